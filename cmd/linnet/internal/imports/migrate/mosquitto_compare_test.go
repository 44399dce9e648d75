package migrate

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testcert"
	"github.com/linnetmq/linnet/test/testport"
)

// scenario is a mosquitto.conf, and what both Mosquitto and Linnet do with it.
type scenario struct {
	name string
	// conf has "; " between its lines. PORT is the broker's port, and REMOTE the address of a remote broker that
	// the test plays. OPEN is a listener for everybody, and BRIDGE adds a connection to it.
	conf    string
	observe func(r *scenarioRun)
	want    string
}

func (s *scenario) text() string {
	const open = "listener PORT 127.0.0.1; allow_anonymous true"
	text := strings.NewReplacer("OPEN", open, "BRIDGE", open+"; connection b; address REMOTE; restart_timeout 1; bridge_protocol_version mqttv311").Replace(s.conf)
	return strings.ReplaceAll(text, "; ", "\n") + "\n"
}

func allScenarios() []scenario {
	return slices.Concat(clientScenarios, bridgeScenarios, socketScenarios())
}

// scenarioRun is one broker in a scenario.
type scenarioRun struct {
	*testing.T
	dir, url string
	command  []string
	process  *brokerproc.Process
	remote   *net.TCPListener
	tls      *tls.Config // of clients
	seen     []string

	fileCA, pathCA, systemCA, revoked *testcert.Certificate
}

func (r *scenarioRun) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// saw records observations.
func (r *scenarioRun) saw(values ...any) {
	r.seen = append(r.seen, strings.TrimSpace(fmt.Sprintln(values...)))
}

func (r *scenarioRun) write(name, text string) {
	r.must(os.MkdirAll(filepath.Dir(filepath.Join(r.dir, name)), 0o700))
	r.must(os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
}

func named(commonName string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: commonName}}
}

// prepare writes the files that scenarios refer to.
func (r *scenarioRun) prepare(conf string) {
	r.write("mosquitto.conf", "user root\n"+conf)
	r.write("dynamic.json", `{"defaultACLAccess": {"publishClientSend": false}, "clients": [], "groups": [], "roles": []}`)
	r.write("acl", "pattern readwrite %u/#\n")
	r.write("more/a.conf", "retain_available false\n")
	r.fileCA, r.pathCA = testcert.Authority("file"), testcert.Authority("path")
	r.systemCA = testcert.Authority("system")
	r.revoked = r.fileCA.Issue(named("revoked"))
	middle, until := r.fileCA.Below("middle"), time.Now().Add(time.Hour)
	server := middle.Issue(testcert.ForHosts("127.0.0.1"))
	for name, text := range map[string]string{
		"ca": r.fileCA.PEM(), "cas/a.pem": r.pathCA.PEM(), "cas/b.pem": middle.PEM(), "cert": server.PEM(), "key": server.KeyPEM(),
		"system": r.systemCA.PEM(),
		"crl":    testcert.ListPEM(r.fileCA.Revoke(until, nil, r.revoked.SerialNumber)) + testcert.ListPEM(r.pathCA.Revoke(until, nil)),
	} {
		r.write(name, text)
	}
	if strings.Contains(conf, "capath") {
		r.must(exec.Command(need.Program(r, "openssl"), "rehash", r.dir+"/cas").Run())
	}
	if strings.Contains(conf, "password_file") {
		r.must(exec.Command("mosquitto_passwd", "-b", "-c", r.dir+"/users", "ann", "secret").Run())
	}
}

func (r *scenarioRun) start() {
	env := []string{"SSL_CERT_FILE=" + r.dir + "/system"} // the system's CAs
	p, err := brokerproc.Start(r.Context(), brokerproc.Options{Command: r.command, Dir: r.dir, LogFile: r.dir + "/output", Env: env})
	r.must(err)
	r.process = p
	r.Cleanup(func() {
		if <-p.Done(); r.Failed() {
			r.Log(p.Log())
		}
	})
}

// try connects with MQTT 5.0, and returns nil if the broker refuses.
func (r *scenarioRun) try(pk packets.Connect) *mqtttest.Client {
	target, err := client.ParseURL(r.url)
	r.must(err)
	var conn net.Conn
	r.must(r.process.Await(r.Context(), func() error {
		if conn, err = target.Dial(r.Context(), new(net.Dialer), r.tls); errors.Is(err, syserr.ECONNREFUSED) {
			return err
		}
		return nil
	}))
	if err != nil {
		return nil
	}
	r.Cleanup(func() { conn.Close() })
	pk.Version = packets.V5
	b, _ := pk.Append(nil, packets.V5)
	conn.Write(b)
	reader := packets.NewReader(iotest.OneByteReader(conn), 0) // it must not read ahead
	reader.SetVersion(packets.V5)
	answer, _ := reader.ReadPacket()
	c := mqtttest.NewClient(r, conn, packets.V5)
	if c.Connack, _ = answer.(*packets.Connack); c.Connack == nil || c.Connack.Code.Failed() {
		return nil
	}
	return c
}

// connect starts or resumes a durable session.
func (r *scenarioRun) connect(clientID string) *mqtttest.Client {
	r.Helper()
	c := r.try(packets.Connect{ClientID: clientID, Properties: packets.Properties{SessionExpiryInterval: 3600}})
	if c == nil {
		r.Fatal(clientID + " was refused")
	}
	return c
}

// publish sends messages, and waits until the broker has handled them.
func (r *scenarioRun) publish(topic string, qos byte, retain bool, payloads ...string) {
	c := r.connect("publisher")
	for _, payload := range payloads {
		c.Publish(topic, payload, qos, retain)
	}
	c.Ping()
}

// receive records the next messages, and returns the last one.
func (r *scenarioRun) receive(c *mqtttest.Client, n int) (pk *packets.Publish) {
	r.Helper()
	for range n {
		pk = c.Message()
		r.saw(pk.Topic + "=" + string(pk.Payload))
	}
	return pk
}

func TestSameBehaviorAsMosquitto(t *testing.T) {
	t.Parallel()
	commands := [][]string{{need.Program(t, "mosquitto"), "-c", "mosquitto.conf"}, {program.Linnet(t), "-c", "mosquitto.conf", "--admin", "off"}}
	var runs sync.WaitGroup // most of the time is spent waiting, so t.Parallel would allow too few
	slots := make(chan struct{}, 8)
	for _, s := range allScenarios() {
		for _, command := range commands {
			slots <- struct{}{}
			runs.Go(func() {
				defer func() { <-slots }()
				t.Run(s.name+"/"+filepath.Base(command[0]), func(t *testing.T) { s.run(t, command) })
			})
		}
	}
	runs.Wait()
}

func (s *scenario) run(t *testing.T, command []string) {
	port := testport.For(t)
	r := &scenarioRun{T: t, dir: t.TempDir(), url: "mqtt://127.0.0.1:" + port, command: command}
	var err error
	r.remote, err = net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	r.must(err)
	defer r.remote.Close()
	r.remote.SetDeadline(time.Now().Add(2 * time.Minute))
	r.prepare(strings.NewReplacer("PORT", port, "REMOTE", r.remote.Addr().String(), "CLOSED", testport.Address(t), "DIR", r.dir).Replace(s.text()))
	r.start()
	s.observe(r)
	if got := strings.Join(r.seen, " "); got != s.want {
		t.Errorf("got  %s\nwant %s", got, s.want)
	}
}

// reports returns all that the import says about a file.
func reports(text string) string {
	cfg, err := Import(Mosquitto, "f", []byte(strings.ReplaceAll(text, "; ", "\n")))
	if err != nil {
		return ""
	}
	return strings.Join(slices.Concat(cfg.Imported.Lost, cfg.Imported.Warnings, cfg.Imported.Missing), "\n")
}

// A setting that is accepted silently must be in a scenario.
func TestEveryMosquittoSettingIsReportedOrCompared(t *testing.T) {
	t.Parallel()
	var covered []string
	for _, s := range slices.Concat(allScenarios(), manualScenarios) {
		for line := range strings.Lines(s.text()) {
			covered = append(covered, strings.Fields(line)[0])
		}
	}
	const prerequisites = "persistence true; listener 1; allow_anonymous true; certfile c; keyfile k; cafile a; require_certificate true; connection b; address h; topic t; bridge_cafile a; "
	for name := range mosquittoSettings() {
		isReported := func(value string) bool {
			return regexp.MustCompile(`(, |of )` + regexp.QuoteMeta(name) + `\b`).MatchString(reports(prerequisites + name + " " + value))
		}
		if !slices.Contains(covered, name) && !slices.ContainsFunc([]string{"true", "1", "1d", "::1"}, isReported) {
			t.Errorf("%s is neither reported nor in a scenario", name)
		}
	}
}

func TestLinesWithoutEffectAreReported(t *testing.T) {
	t.Parallel()
	const bridge = "connection b; address h; "
	for text, want := range map[string]string{
		"listener 1; allow_anonymous false; listener 2; allow_anonymous true":                  "line 2, allow_anonymous: has no effect, because line 4",
		"listener 1; allow_anonymous true; max_connections 1; listener 2; max_connections 2":   "",
		"per_listener_settings true; listener 1; password_file a; listener 2; password_file b": "",
		"listener 1; max_topic_alias 1; listener 2":                                            "line 2, max_topic_alias",
		"listener 1; certfile c; keyfile k; crlfile r":                                         "line 4, crlfile",
		"listener 1; certfile c; keyfile k; cafile a; capath missing":                          "capath missing: has no effect",
		"persistence false":                                       "still stores",
		bridge + "topic # both venus/":                            `"venus/" is read as QoS 0`,
		bridge + "topic $CONTROL/# in":                            "do not work through a bridge",
		bridge + "topic t; bridge_receive_maximum 5":              "mqttv50",
		bridge + "topic t; bridge_insecure true":                  "not encrypted",
		bridge + "topic t; cleansession true; cleansession false": "line 4, cleansession",
	} {
		if got := reports(text); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
