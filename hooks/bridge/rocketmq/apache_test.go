//go:build acceptance

//acceptance:part rocketmq

package rocketmq_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/rocketmq"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/testport"
)

// apache is an Apache RocketMQ on this machine: a name server, and a proxy with the broker in
// it. Its classes are those of testdata/pom.xml; scripts/acceptance-rocketmq.sh says where they
// are.
type apache struct {
	t            *testing.T
	dir          string
	names, proxy string // addresses
	node         *exec.Cmd
	mqadmin      func(command string) ([]byte, error)
}

// What scripts/acceptance-rocketmq.sh sets: where the classes are, and the program linnet.
const (
	classpath = "LINNET_TEST_ROCKETMQ_CLASSPATH"
	linnet    = "LINNET_TEST_PROGRAM"
)

// auth has RocketMQ ask for logins and rights. "admin" may do everything.
var auth = map[string]any{
	"authenticationEnabled":                "true",
	"authenticationProvider":               "org.apache.rocketmq.auth.authentication.provider.DefaultAuthenticationProvider",
	"initAuthenticationUser":               `{"username":"admin","password":"secret"}`,
	"innerClientAuthenticationCredentials": `{"accessKey":"admin","secretKey":"secret"}`,
	"authorizationEnabled":                 "true",
	"authorizationProvider":                "org.apache.rocketmq.auth.authorization.provider.DefaultAuthorizationProvider",
}

func startApache(t *testing.T) *apache {
	t.Helper()
	a := configureApache(t, "local")
	a.Start()
	t.Cleanup(a.Kill)
	return a
}

// configureApache starts only the name server. In the proxy mode "cluster", the broker is a separate process.
func configureApache(t *testing.T, mode string, brokerSettings ...string) *apache {
	t.Helper()
	if os.Getenv(classpath) == "" {
		t.Fatalf("%s is not set: run make acceptance", classpath)
	}
	names, broker, proxy := testport.For(t), brokerPort(t), testport.For(t)
	a := &apache{t: t, dir: t.TempDir(), names: "127.0.0.1:" + names, proxy: "127.0.0.1:" + proxy}
	a.mqadmin = func(command string) ([]byte, error) {
		return a.java(strings.Fields("org.apache.rocketmq.tools.command.MQAdminStartup " + command)...).CombinedOutput()
	}
	a.write("conf/tools.yml", "accessKey: admin\nsecretKey: secret\n")
	a.write("names.properties", "bindAddress=127.0.0.1\nlistenPort="+names+"\n")
	of := `
bindAddress=127.0.0.1
brokerIP1=127.0.0.1
brokerIP2=127.0.0.1
listenPort=` + broker + `
haListenPort=` + testport.For(t) + `
namesrvAddr=` + a.names + `
storePathRootDir=` + filepath.Join(a.dir, "store") + `
storePathCommitLog=` + filepath.Join(a.dir, "store/commitlog") + `
authConfigPath=` + filepath.Join(a.dir, "auth") + `
mappedFileSizeCommitLog=67108864
authenticationMetadataProvider=org.apache.rocketmq.auth.authentication.provider.LocalAuthenticationMetadataProvider
authorizationMetadataProvider=org.apache.rocketmq.auth.authorization.provider.LocalAuthorizationMetadataProvider
`
	settings := map[string]any{
		"proxyMode": mode, "grpcServerPort": proxy, "remotingListenPort": testport.For(t), "namesrvAddr": a.names,
		"brokerConfigPath":               filepath.Join(a.dir, "broker.properties"),
		"authenticationMetadataProvider": "org.apache.rocketmq.proxy.auth.ProxyAuthenticationMetadataProvider",
		"authorizationMetadataProvider":  "org.apache.rocketmq.proxy.auth.ProxyAuthorizationMetadataProvider",
	}
	if mode == "cluster" {
		settings["rocketMQClusterName"], settings["localServeAddr"], settings["enableAclRpcHookForClusterMode"] = "DefaultCluster", "127.0.0.1", true
	}
	for name, value := range auth {
		of += fmt.Sprintf("%s=%s\n", name, value)
		settings[name] = value
	}
	text, err := json.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	a.write("broker.properties", of+strings.Join(brokerSettings, "\n"))
	a.write("proxy.json", string(text))
	nameServer := a.start("org.apache.rocketmq.namesrv.NamesrvStartup", "-c", filepath.Join(a.dir, "names.properties"))
	t.Cleanup(func() { end(nameServer) })
	return a
}

// brokerPort reserves a port of which the second below is free too: the broker listens there as well.
func brokerPort(t *testing.T) string {
	t.Helper()
	for {
		port := testport.Number(t)
		if below, err := net.Listen("tcp", ":"+strconv.Itoa(port-2)); err == nil {
			_ = below.Close()
			return strconv.Itoa(port)
		}
	}
}

func (a *apache) write(name, text string) {
	a.t.Helper()
	name = filepath.Join(a.dir, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		a.t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		a.t.Fatal(err)
	}
}

// java runs one of RocketMQ's programs. With the address of the name server it asks nobody
// for it.
func (a *apache) java(args ...string) *exec.Cmd {
	cmd := exec.Command("java", append([]string{"-Xmx512m", "-XX:+UseSerialGC", "-Duser.home=" + a.dir, "-cp", os.Getenv(classpath)}, args...)...)
	cmd.Env = append(os.Environ(), "ROCKETMQ_HOME="+a.dir, "RMQ_PROXY_HOME="+a.dir, "NAMESRV_ADDR="+a.names)
	return cmd
}

func (a *apache) start(args ...string) *exec.Cmd {
	a.t.Helper()
	cmd := a.java(args...)
	log, err := os.OpenFile(filepath.Join(a.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		a.t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		a.t.Fatal(err)
	}
	return cmd
}

func end(cmd *exec.Cmd) {
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

// Start starts proxy and broker on what they have stored.
func (a *apache) Start() {
	a.t.Helper()
	a.node = a.start("org.apache.rocketmq.proxy.ProxyStartup", "-pc", filepath.Join(a.dir, "proxy.json"))
}

// Kill ends them as a lost machine would.
func (a *apache) Kill() { end(a.node) }

// admin runs a command of mqadmin, which says "success" if it has any.
func (a *apache) admin(command string) {
	a.t.Helper()
	for began := time.Now(); ; <-time.After(time.Second) {
		out, err := a.mqadmin(command + " -c DefaultCluster -n " + a.names)
		if err == nil && bytes.Contains(out, []byte("success")) {
			return
		}
		if time.Since(began) > 5*time.Minute { // the broker may be starting, or may not have registered yet
			a.t.Fatalf("mqadmin %s: %v\n%s", command, err, out)
		}
	}
}

var stored = regexp.MustCompile(`client_id=(device\d+)[,}].* BODY: (\d+)$`)

// wantAll reads a topic until each device has its messages there, in their order; one may be
// there again.
func (a *apache) wantAll(topic string, load bridgetest.Load) {
	a.t.Helper()
	const maxStall = 2 * time.Minute // after the server's restart, the bridge may be waiting for a timeout and a backoff
	for before, progressed := 0, time.Now(); ; {
		records, complete := a.read(topic, load)
		if complete {
			a.t.Logf("%d stored of %d messages, all in their order", records, load.Devices*load.Messages)
			return
		}
		if records != before {
			before, progressed = records, time.Now()
		} else if time.Since(progressed) > maxStall {
			a.t.Fatalf("%d messages are there, and some of %d are missing", records, load.Devices*load.Messages)
		}
	}
}

// consume returns a line for each message of a topic.
func (a *apache) consume(topic string) []byte {
	a.t.Helper()
	out, err := a.mqadmin("consumeMessage -c 10000000 -n " + a.names + " -t " + topic)
	if err != nil {
		a.t.Fatal(err)
	}
	return out
}

func (a *apache) read(topic string, load bridgetest.Load) (records int, complete bool) {
	a.t.Helper()
	var err error
	arrivals := bridgetest.Arrivals{Load: load}
	lines := bufio.NewScanner(bytes.NewReader(a.consume(topic)))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if m := stored.FindSubmatch(lines.Bytes()); m != nil {
			if complete, err = arrivals.Add(string(m[1]), m[2]); err != nil {
				a.t.Fatal(err)
			}
			records++
		}
	}
	return records, complete
}

// TestApacheRocketMQ forwards to Apache's own server.
func TestApacheRocketMQ(t *testing.T) {
	a := startApache(t)
	ann := rocketmq.Options{AccessKey: "ann", SecretKey: "sesame", Topic: "first"}

	t.Run("what is missing", func(t *testing.T) {
		target, link := open(t, a.proxy, ann)
		link.AwaitDown(t, "connection refused")
		link.AwaitDown(t, "User:ann is not found. (code 40100); check access_key and secret_key")
		a.admin("createUser -u ann -p sesame")
		link.AwaitDown(t, "grant access with mqadmin createAcl -s User:ann -r Topic:first -a Pub -d Allow")
		a.admin("createAcl -s User:ann -r Topic:* -a Pub -d Allow")
		link.AwaitDown(t, `topic "first" does not exist; create it with mqadmin updateTopic -t first -a +message.type=FIFO`)
		a.admin("updateTopic -t first -a +message.type=FIFO")
		link.AwaitUp(t)
		if err := bridgetest.Send(t, target, bridgetest.Published("a", "a", "x"))[0]; err != nil {
			t.Error(err)
		}
		wrong := ann
		wrong.SecretKey = "x"
		_, link = open(t, a.proxy, wrong)
		link.AwaitDown(t, "check signature failed. (code 40100); check access_key and secret_key")
	})

	t.Run("refusals", func(t *testing.T) {
		a.admin("updateTopic -t normal")
		a.admin("updateTopic -t delay -a +message.type=DELAY")
		testRefused(t, a.proxy, ann)
	})

	t.Run("good messages pass refused ones", func(t *testing.T) {
		a.admin("updateTopic -t among -a +message.type=FIFO")
		o := ann
		o.Endpoints, o.Topic = []string{a.proxy}, "among"
		target, err := rocketmq.New(o)
		if err != nil {
			t.Fatal(err)
		}
		load, began := bridgetest.Load{Devices: 4, Messages: 250}, time.Now()
		for _, r := range load.AmongRefused(t, target, "",
			func(pk *packets.Publish) { pk.Payload = nil },
			func(pk *packets.Publish) { pk.Payload = make([]byte, 5<<20) },
			func(pk *packets.Publish) {
				pk.Properties.User = []packets.UserProperty{{Key: "a", Value: strings.Repeat("x", 17_000)}}
			},
		) {
			t.Log(r.Reason)
		}
		t.Log("done after", time.Since(began))
		a.wantAll("among", load)
	})

	t.Run("throughput", func(t *testing.T) {
		target, _ := open(t, a.proxy, ann)
		messages := bridgetest.Load{Devices: 1000, Messages: 20}.Published("a")
		bridgetest.Send(t, target, messages...) // Java warms up
		start := time.Now()
		bridgetest.Send(t, target, messages...)
		t.Logf("%.0f messages a second", float64(len(messages))/time.Since(start).Seconds())
	})

	t.Run("order over kills", func(t *testing.T) {
		a.admin("updateTopic -t killed -a +message.type=FIFO")
		o, load := ann, bridgetest.Load{Devices: 100, Messages: 500}
		o.Topic = "killed"
		target, link := open(t, a.proxy, o)
		link.AwaitUp(t)
		var sent atomic.Bool
		var killing sync.WaitGroup
		killing.Go(func() {
			for i := 0; i < 3 && !sent.Load(); i++ {
				time.Sleep(2 * time.Second) //nolint:forbidigo // under load, at any moment
				a.Kill()
				a.Start()
				link.AwaitUp(t)
			}
		})
		for i, err := range bridgetest.Send(t, target, load.Published("a")...) {
			if err != nil {
				t.Errorf("message %d: %v", i, err)
			}
		}
		sent.Store(true)
		killing.Wait()
		a.wantAll("killed", load)
	})

	t.Run("order over kills of the broker too", func(t *testing.T) {
		a.admin("updateTopic -t both -a +message.type=FIFO")
		a.write("linnet.yaml", fmt.Sprintf("bridges: [{name: there, filters: [+], rocketmq: {endpoints: [%q], topic: both, access_key: ann, secret_key: sesame}}]", a.proxy))
		broker := &crash.Process{Program: os.Getenv(linnet), Dir: t.TempDir(), Args: []string{"-c", filepath.Join(a.dir, "linnet.yaml")}}
		t.Cleanup(func() { _ = broker.Kill() }) // it may be over
		load := bridgetest.Load{Devices: 100, Messages: 200}
		load.KillBoth(t.Context(), t, broker, a)
		_, link := open(t, a.proxy, ann)
		link.AwaitUp(t)
		a.wantAll("both", load)
	})
}
