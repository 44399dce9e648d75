package crash

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// The tests in this file are the scripted counterparts of the searches that "make acceptance" runs. They stop the broker
// when no packet is on its way, so the outcome does not depend on timing.

// groupConfig returns a configuration file that declares the same consumer group as declaresGroup.
func groupConfig(t *testing.T) string {
	t.Helper()
	return configFile(t, "consumers: [{name: ingest, filter: 'meter/#', order: topic}]")
}

func configFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(path, []byte("admin: {address: '127.0.0.1:0'}\n"+text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestKillLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, engine string
		change       func(*testing.T, *Process)
	}{
		{"pebble", "pebble", func(t *testing.T, p *Process) {
			p.Program, p.Env = program.Raced(t), append(p.Env, "GORACE=halt_on_error=1")
		}},
		{"durability os", "pebble", func(_ *testing.T, p *Process) { p.Args = append(p.Args, "--durability", "os") }},
		{"one processor", "pebble", func(_ *testing.T, p *Process) { p.Env = append(p.Env, "GOMAXPROCS=1") }},
		{"restart in place", "pebble", func(t *testing.T, p *Process) { need.FullRun(t); p.Restart = true }},
		{"bolt", "bolt", nil},
		{"badger", "badger", nil},
		{"redis", "redis", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			p := withEngine(t, tt.engine, "--config", groupConfig(t))
			defer p.End()
			if tt.change != nil {
				tt.change(t, p)
			}
			mustKeepAcknowledged(t, p)
		})
	}
}

// The disk forgets everything that was not synced.
func TestPowerCutLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	b := &InProcess{Options: pebbleStore(mqtt.DurabilityFsync, nil), Hooks: []any{declaresGroup{}}}
	defer b.End()
	mustKeepAcknowledged(t, b)
}

// Otherwise the test above would prove nothing.
func TestPowerCutLosesWhatWasNotSynced(t *testing.T) {
	t.Parallel()
	b := &InProcess{Options: pebbleStore(mqtt.DurabilityFsync, func(files vfs.FS) vfs.FS { return lyingDisk{files} })}
	defer b.End()
	dialBroker(t, b)("publisher", false).Publish("state", "lost", 1, true)
	mustKill(t, b)
	reader := dialBroker(t, b)("reader", false)
	reader.Subscribe("state", 0)
	reader.Publish("state", "live", 0, false)
	expectPayload(t, reader, "live")
}

// mustKeepAcknowledged kills a broker right after it has acknowledged messages of each kind.
func mustKeepAcknowledged(t *testing.T, b Broker) {
	t.Helper()
	connect := dialBroker(t, b)
	offline, slow, publisher := connect("offline", true), connect("slow", true), connect("publisher", true)
	offline.Subscribe("q/#", 2)
	offline.Disconnect(packets.CodeSuccess)
	slow.Subscribe("slow", 1)
	publisher.Publish("slow", "in flight", 1, false)
	inFlight := mqtttest.Expect[*packets.Publish](slow)
	publisher.Publish("state", "retained", 1, true)
	publisher.Publish("meter/1", "for the group", 1, false)
	publisher.Publish("q/1", "QoS 1", 1, false)
	publisher.Publish("q/2", "QoS 2", 2, false)
	unreleased := &packets.Publish{Topic: "q/2", Payload: []byte("unreleased"), QoS: 2, PacketID: publisher.PacketID()}
	publisher.Send(unreleased)
	mqtttest.Expect[*packets.Pubrec](publisher)

	mustKill(t, b)
	connect = dialBroker(t, b)
	publisher, unreleased.Dup = connect("publisher", true), true
	publisher.Send(unreleased)
	mqtttest.Expect[*packets.Pubrec](publisher)
	publisher.Send(&packets.Pubrel{PacketID: unreleased.PacketID})
	mqtttest.Expect[*packets.Pubcomp](publisher)
	publisher.Publish("q/2", "last", 2, false)

	offline = connect("offline", true)
	for _, want := range []string{"QoS 1", "QoS 2", "unreleased", "last"} {
		if pk := mqtttest.Expect[*packets.Publish](offline); string(pk.Payload) != want {
			t.Fatalf("the durable session got %q, want %q", pk.Payload, want)
		}
	}
	if pk := mqtttest.Expect[*packets.Publish](connect("slow", true)); !pk.Dup || pk.PacketID != inFlight.PacketID || string(pk.Payload) != "in flight" {
		t.Errorf("got %+v, want %+v again with DUP", pk, inFlight)
	}
	reader := connect("reader", false)
	reader.Subscribe("state", 1)
	expectPayload(t, reader, "retained")
	reader.Subscribe("$share/ingest/meter/#", 1)
	expectPayload(t, reader, "for the group")
}

func mustKill(t *testing.T, b Broker) {
	t.Helper()
	if err := b.Kill(); err != nil {
		t.Fatal(err)
	}
}

func expectPayload(t *testing.T, c *mqtttest.Client, want string) {
	t.Helper()
	if got := c.Message().Payload; string(got) != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// The target accepts nothing from the first process.
func TestKillLosesNothingQueuedForABridge(t *testing.T) {
	t.Parallel()
	arrived := make(chan string, 100) // more than can arrive
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var batch struct{ Events []struct{ Payload string } }
		if r.URL.Path != "/second" || json.NewDecoder(r.Body).Decode(&batch) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for _, e := range batch.Events {
			arrived <- e.Payload
		}
	}))
	defer target.Close()
	p := linnet(t)
	defer p.End()
	start := func(path string) *mqtttest.Client {
		p.Args = []string{"--config", configFile(t, "bridges: [{name: cloud, filters: [meter], http: {url: '"+target.URL+path+"'}}]")}
		return dialBroker(t, p)("meter", false)
	}
	meter := start("/first")
	meter.Publish("meter", "1", 1, false)
	meter.Publish("meter", "2", 2, false)
	mustKill(t, p)
	start("/second").Publish("meter", "3", 1, false)
	for _, want := range []string{"1", "2", "3"} {
		select {
		case got := <-arrived:
			if got != want {
				t.Fatalf("the target got %s, want %s", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("%s has not arrived\n%s", want, p.Log())
		}
	}
}

// Each fault follows an acknowledged message for a durable session and a consumer group.
func TestClusterLosesNothingAcknowledged(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	c := &numbering{Cluster: cluster(t), t: t}
	c.Args = []string{"--config", configFile(t, "consumers: [{name: ingest, filter: meter}]")}
	r := planKeptRun(t, c.Cluster, "durable")
	r.must(r.recover())
	offline := &packets.Connect{Version: packets.V5, ClientID: "offline", Properties: packets.Properties{SessionExpiryInterval: 3600}}
	c.insist(offline, subscription("meter"), func(packets.Packet) (packets.Packet, bool) { return nil, false })
	var acknowledged []int
	for _, fault := range []func(leader int) error{
		func(leader int) error { return c.kill(leader) },
		c.shutDown,
		func(int) error { return c.kill(0, 1, 2) },
	} {
		acknowledged = append(acknowledged, c.publish("meter"))
		r.must(fault(int(c.leader.Load())))
		r.must(r.recover())
	}
	last := c.publish("meter")
	c.expectOnce("the session", c.receive(offline, "meter", last), acknowledged)
	worker := &packets.Connect{Version: packets.V5, ClientID: "worker", Properties: offline.Properties}
	c.expectOnce("the group", c.receive(worker, "$share/ingest/meter", last), acknowledged)
}

// An overloaded machine can cause a link to time out, which closes the connection. So the test has a few attempts.
func TestEdgeNodeKeepsAConnection(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	r := planKeptRun(t, cluster(t), "durable")
	var err error
	for range 4 {
		r.must(r.recover())
		if err = r.publishThroughAFailover(); err == nil {
			return
		}
	}
	t.Errorf("%v\n%s", err, r.Log())
}

func (r *keptRun) publishThroughAFailover() error {
	conn, err := r.connect()
	if err != nil {
		return err
	}
	l := newLink(conn, 0, packets.V311)
	defer l.close()
	exchange := func(pk packets.Packet, want packets.Type) error {
		sent := l.send(pk)
		if answer, err := l.receive(); err != nil || answer.Type() != want {
			return fmt.Errorf("got %v, want %v: %w", answer, want, errors.Join(sent, err))
		}
		return nil
	}
	if err := exchange(&packets.Connect{Version: packets.V311, ClientID: "kept"}, packets.TypeConnack); err != nil {
		return err
	}
	if err := exchange(&packets.Publish{Topic: "state", Payload: []byte("before"), QoS: 1, Retain: true, PacketID: 1}, packets.TypePuback); err != nil {
		return err
	}
	r.must(r.kill(int(r.leader.Load())))
	return exchange(&packets.Publish{Topic: "state", Payload: []byte("after"), QoS: 1, Retain: true, PacketID: 2}, packets.TypePuback)
}
