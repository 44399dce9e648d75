//go:build acceptance

//acceptance:part kafka

package kafka_test

import (
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// apache is a node of Apache Kafka on this machine, in KRaft mode. Its classes are those
// of testdata/pom.xml; scripts/acceptance-kafka.sh says where they are.
type apache struct {
	t             *testing.T
	dir           string
	plain, secure string // addresses; the second with TLS and a login by SCRAM
	controller    string
	settings      []string // lines of server.properties
	node          *exec.Cmd
}

// What scripts/acceptance-kafka.sh sets: where the classes are, and the program linnet.
const (
	classpath = "LINNET_TEST_KAFKA_CLASSPATH"
	program   = "LINNET_TEST_PROGRAM"
)

func startApache(t *testing.T, settings ...string) *apache {
	t.Helper()
	if os.Getenv(classpath) == "" {
		t.Fatalf("%s is not set: run make acceptance", classpath)
	}
	a := &apache{t: t, controller: testport.Address(t), settings: settings}
	return a.begin("node.id=1\nprocess.roles=broker,controller", ",CONTROLLER://"+a.controller)
}

// addBroker starts node 2 of the cluster.
func (a *apache) addBroker() *apache {
	a.t.Helper()
	second := &apache{t: a.t, controller: a.controller, settings: a.settings}
	return second.begin("node.id=2\nprocess.roles=broker", "")
}

// begin configures, formats and starts a node.
func (a *apache) begin(identity, moreListeners string) *apache {
	t := a.t
	t.Helper()
	a.dir, a.plain, a.secure = t.TempDir(), testport.Address(t), testport.Address(t)
	cert := testcert.Local()
	a.write("server.pem", cert.KeyPEM()+cert.PEM())
	a.write("server.properties", identity+`
controller.quorum.voters=1@`+a.controller+`
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://`+a.plain+`,SASL_SSL://`+a.secure+moreListeners+`
advertised.listeners=PLAINTEXT://`+a.plain+`,SASL_SSL://`+a.secure+`
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
sasl.enabled.mechanisms=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
ssl.keystore.type=PEM
ssl.keystore.location=`+filepath.Join(a.dir, "server.pem")+`
log.dirs=`+filepath.Join(a.dir, "data")+`
num.partitions=4
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.cleaner.dedupe.buffer.size=8000000
`+strings.Join(a.settings, "\n"))
	format := a.java("kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", filepath.Join(a.dir, "server.properties"),
		"--add-scram", "SCRAM-SHA-512=[name=ann,password=secret]")
	if out, err := format.CombinedOutput(); err != nil {
		t.Fatalf("format: %v\n%s", err, out)
	}
	a.Start()
	t.Cleanup(a.Kill)
	return a
}

func (a *apache) write(name, text string) {
	a.t.Helper()
	if err := os.WriteFile(filepath.Join(a.dir, name), []byte(text), 0o600); err != nil {
		a.t.Fatal(err)
	}
}

func (a *apache) java(args ...string) *exec.Cmd {
	return exec.Command("java", append([]string{"-Xmx512m", "-XX:+UseSerialGC", "-cp", os.Getenv(classpath)}, args...)...)
}

// Start starts the node on what it has stored.
func (a *apache) Start() {
	a.t.Helper()
	a.node = a.java("kafka.Kafka", filepath.Join(a.dir, "server.properties"))
	log, err := os.OpenFile(filepath.Join(a.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		a.t.Fatal(err)
	}
	defer log.Close()
	a.node.Stdout, a.node.Stderr = log, log
	if err := a.node.Start(); err != nil {
		a.t.Fatal(err)
	}
}

// Kill ends the node as a lost machine would.
func (a *apache) Kill() {
	_ = a.node.Process.Kill()
	_ = a.node.Wait()
}

func (a *apache) open(o kafka.Options) (*kafka.Target, *bridgetest.Link) {
	a.t.Helper()
	if o.Brokers == nil {
		o.Brokers = []string{a.plain}
	}
	return open(a.t, nil, o)
}

// sendAll sends n messages of some devices, each device's numbered from 1, and returns
// how many were not taken.
func sendAll(t *testing.T, target bridge.Target, devices, n int, payload string) {
	t.Helper()
	var all sync.WaitGroup
	for i := range n {
		all.Add(1)
		m := published("device"+strconv.Itoa(i%devices), strconv.Itoa(i/devices+1)+payload)
		m.At = time.Now() // Kafka deletes what is older than a week
		target.Send(m, func(err error) {
			if err != nil {
				t.Error(err)
			}
			all.Done()
		})
	}
	all.Wait()
}

// wantAll reads a topic to its end, where each device has its messages in their order; one
// may be there again.
func (a *apache) wantAll(topic string, load bridgetest.Load) {
	a.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(a.plain), kgo.ConsumeTopics(topic))
	if err != nil {
		a.t.Fatal(err)
	}
	defer client.Close()
	arrivals, records := bridgetest.Arrivals{Load: load}, 0
	for complete := false; !complete; {
		for _, r := range client.PollFetches(a.t.Context()).Records() {
			if complete, err = arrivals.Add(string(r.Key), r.Value); err != nil {
				a.t.Fatal(err)
			}
			records++
		}
	}
	a.t.Logf("%d records of %d messages, all in their order", records, load.Devices*load.Messages)
}

// TestApacheKafka forwards to Apache's own server.
func TestApacheKafka(t *testing.T) {
	a := startApache(t)

	t.Run("login over TLS", func(t *testing.T) {
		o := kafka.Options{
			Brokers: []string{a.secure}, Topic: "secure", CreateTopics: true, TLS: &tls.Config{RootCAs: testcert.Local().Pool(), MinVersion: tls.VersionTLS12},
			Username: "ann", Password: "secret", Mechanism: "scram-sha-512",
		}
		target, _ := open(t, nil, o)
		sendAll(t, target, 10, 1000, "")
		a.wantAll("secure", bridgetest.Load{Devices: 10, Messages: 100})
		o.Password = "wrong"
		_, link := open(t, nil, o)
		link.AwaitDown(t, "check username, password and mechanism")
		o.TLS = nil
		_, link = open(t, nil, o)
		link.AwaitDown(t, "tls endpoint")
	})

	t.Run("a missing topic", func(t *testing.T) {
		target, link := a.open(kafka.Options{Topic: "later"})
		link.AwaitDown(t, `topic "later" does not exist; create it`)
		wait := sendLater(t, target, numbered(10)...)
		creator, _ := a.open(kafka.Options{Topic: "later", CreateTopics: true})
		send(t, creator, published("x", "x"))
		wait()
	})

	t.Run("good messages pass refused ones", func(t *testing.T) {
		target, err := kafka.New(kafka.Options{Brokers: []string{a.plain}, Topic: "${topic}", CreateTopics: true, MaximumMessageSize: 2 << 20})
		if err != nil {
			t.Fatal(err)
		}
		load, began := bridgetest.Load{Devices: 1, Messages: 1000}, time.Now()
		for _, r := range load.AmongRefused(t, target, "",
			func(pk *packets.Publish) { pk.Payload = make([]byte, 1<<20+1000) }, // beyond message.max.bytes
			func(pk *packets.Publish) { pk.Topic = "__consumer_offsets" },
			func(pk *packets.Publish) { pk.Topic = strings.Repeat("x", 250) },
		) {
			t.Log(r.Reason)
		}
		t.Log("done after", time.Since(began))
		a.wantAll("device0", load)
	})

	t.Run("throughput", func(t *testing.T) {
		const n = 1_000_000
		target, _ := a.open(kafka.Options{Topic: "fast", CreateTopics: true})
		sendAll(t, target, 1000, 100_000, "") // Java warms up
		payload := " " + strings.Repeat("x", 250)
		cpu, start := processTime(), time.Now()
		sendAll(t, target, 1000, n, payload)
		took := time.Since(start)
		t.Logf("%d messages of 256 bytes in %s: %.0f/s, %.2f µs of processor time here for each", n, took.Round(time.Millisecond), n/took.Seconds(), float64((processTime()-cpu).Nanoseconds())/1000/n)
	})

	t.Run("order over kills", func(t *testing.T) {
		const n = 1_000_000
		target, _ := a.open(kafka.Options{Topic: "killed", CreateTopics: true})
		var sent atomic.Bool
		var killing sync.WaitGroup
		killing.Go(func() {
			for i := 0; i < 3 && !sent.Load(); i++ {
				time.Sleep(3 * time.Second) //nolint:forbidigo // under load, at any moment
				a.Kill()
				a.Start()
			}
		})
		sendAll(t, target, 1000, n, "")
		sent.Store(true)
		killing.Wait()
		a.wantAll("killed", bridgetest.Load{Devices: 1000, Messages: n / 1000})
	})

	t.Run("order over kills of the broker too", func(t *testing.T) {
		a.write("linnet.yaml", fmt.Sprintf("bridges: [{name: there, filters: [+], kafka: {brokers: [%q], topic: both, create_topics: true}}]", a.plain))
		broker := &crash.Process{Program: os.Getenv(program), Dir: t.TempDir(), Args: []string{"-c", filepath.Join(a.dir, "linnet.yaml")}}
		t.Cleanup(func() { _ = broker.Kill() }) // it may be over
		load := bridgetest.Load{Devices: 200, Messages: 1000}
		load.KillBoth(t.Context(), t, broker, a)
		a.wantAll("both", load)
	})
}

func processTime() time.Duration {
	var use syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &use)
	return time.Duration(use.Utime.Nano() + use.Stime.Nano())
}
