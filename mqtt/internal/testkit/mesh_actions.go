package testkit

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// holdingHook holds up the reader of a message to "hold" until it is closed.
type holdingHook chan struct{}

func (h holdingHook) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if pk.Topic == "hold" {
		<-h
	}
	return pk, nil
}

// SendAndHold publishes at a member what its reader gathers, and does not let go of before release.
func (m *Mesh) SendAndHold(member string, batch ...packets.Packet) (pub *mqtttest.Client, release func()) {
	m.T.Helper()
	hook := make(holdingHook)
	if err := m.At(member).AddHook(hook, nil); err != nil {
		m.T.Fatal(err)
	}
	release = sync.OnceFunc(func() { close(hook) })
	m.T.Cleanup(release)
	pub = m.Clean(member, "pub")
	pub.Send(append(batch, &packets.Publish{Topic: "hold"})...)
	synctest.Wait()
	return pub, release
}

// HoldBatchForProvisional holds a batch from c to a, and then creates a provisional session there. In the other order the
// message would have an ID, and be in no batch.
func (m *Mesh) HoldBatchForProvisional() (pub *mqtttest.Client, release func()) {
	m.T.Helper()
	m.Clean("a", "other").Subscribe("new", 0)
	pub, release = m.SendAndHold("c", QoS1(1, "new", "gathered"))
	m.ProvisionalSession().Close()
	return pub, release
}

// ExpectSessionAt checks which members have a session of a ClientID.
func (m *Mesh) ExpectSessionAt(clientID string, want ...string) {
	m.T.Helper()
	Advance(time.Second)
	var got []string
	for _, name := range m.Names {
		if _, ok := m.At(name).Session(clientID); ok {
			got = append(got, name)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		m.T.Errorf("the session is at %v, want %v", got, want)
	}
}

// FailOver kills b under x, and connects that at a. Both sessions have the filter "old". "gap" was published between them.
func (m *Mesh) FailOver() *mqtttest.Client {
	m.T.Helper()
	m.Durable("b", "x").Subscribe("old", 2)
	Advance(time.Minute)
	m.Kill("b")
	Publish(m.T, m.At("a"), "old", "gap", 2, false)
	c := m.Durable("a", "x")
	c.Subscribe("old", 2)
	return c
}

// ExpectOnly checks the payloads of QoS 2 that a client gets, and that nothing else comes.
func ExpectOnly(t *testing.T, c *mqtttest.Client, want ...string) {
	t.Helper()
	var got []string
	for _, pk := range Receive(c, len(want)) {
		got = append(got, string(pk.Payload))
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %.200q, want %.200q", got, want)
	}
	ExpectAcross(t, c)
}

func (m *Mesh) ExpectNoDedupSets() {
	m.T.Helper()
	Advance(30 * time.Second)
	for _, name := range m.Names {
		_ = m.At(name).Notebook("members/ledgers").Range("", "", func(key string, value []byte) bool {
			m.T.Errorf("%s still has %q: %.100q", name, key, value)
			return false
		})
	}
}

// PublishRow publishes n messages to "old" at QoS 1, and returns their payloads.
func (m *Mesh) PublishRow(member, prefix string, n int) []string {
	m.T.Helper()
	pub := m.Clean(member, "")
	defer pub.Close()
	return PublishMany(m.T, pub, "old", prefix, n, 1)
}

// KeepUp has a subscriber acknowledge 90 messages from the given members.
func (m *Mesh) KeepUp(c *mqtttest.Client, members ...string) {
	m.T.Helper()
	for i := range 9 {
		ExpectOnly(m.T, c, m.PublishRow(members[i%len(members)], fmt.Sprint("had", i, "-"), 10)...)
	}
}

func (m *Mesh) Leave(name string) {
	m.T.Helper()
	if err := m.At(name).Members().Leave(); err != nil {
		m.T.Fatal(err)
	}
}

// Remove stops and removes a member that has left.
func (m *Mesh) Remove(name string) {
	m.T.Helper()
	if leaving, sessions := m.At(name).Members().Leaving(); !leaving || sessions > 0 {
		m.T.Fatalf("leaving: %t, with %d sessions", leaving, sessions)
	}
	m.Kill(name)
	m.Names = slices.DeleteFunc(m.Names, func(other string) bool { return other == name })
	for _, other := range m.Names {
		if err := m.At(other).Members().Remove(name); err != nil {
			m.T.Fatal(err)
		}
	}
}

// ProvisionalSession gives x a session at b with the filter "old", cuts b off from a, and connects x at a, where it
// subscribes to "old" and "new".
func (m *Mesh) ProvisionalSession() *mqtttest.Client {
	m.T.Helper()
	Offline(m.T, m.At("b"), Durable("x"), "old", 2)
	m.Wire("a", "b").Cut()
	Advance(4 * time.Second)
	c := m.Durable("a", "x")
	c.Subscribe("old", 2)
	c.SubscribeWith(packets.Properties{SubscriptionIDs: []uint32{7}}, packets.Subscription{Filter: "new", QoS: 2})
	return c
}

// RetainedAt returns a member's retained messages as "topic=payload topic=payload".
func (m *Mesh) RetainedAt(name string) string {
	m.T.Helper()
	var all []string
	stop, err := m.At(name).SubscribeFunc("#", func(pk *packets.Publish) {
		if pk.Retain {
			all = append(all, fmt.Sprintf("%s=%s", pk.Topic, pk.Payload))
		}
	})
	if err != nil {
		m.T.Fatal(err)
	}
	stop()
	return strings.Join(all, " ")
}

func (m *Mesh) ExpectRetained(want string) {
	m.T.Helper()
	for _, name := range m.Names {
		if got := m.RetainedAt(name); got != want {
			m.T.Errorf("%s has %.200q, want %.200q", name, got, want)
		}
	}
}

// Workers connects a client to the shared subscription at each of the given members.
func (m *Mesh) Workers(members ...string) (all []*mqtttest.Client) {
	m.T.Helper()
	for i, name := range members {
		c := m.Clean(name, fmt.Sprint("worker", i))
		c.Subscribe("$share/g/t/+", 1)
		all = append(all, c)
	}
	return all
}

// ExpectAcross is ExpectMessages for messages that may still be on a link.
func ExpectAcross(t *testing.T, c *mqtttest.Client, payloads ...string) {
	t.Helper()
	for _, want := range payloads {
		if got := string(c.Message().Payload); got != want {
			t.Fatalf("got %.40q, want %.40q", got, want)
		}
	}
	Advance(time.Second)
	c.Ping()
}

// TimeOf returns how long f takes.
func TimeOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func QoS1(id uint16, topic, payload string) *packets.Publish {
	return &packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, PacketID: id}
}

// DeviceWithWill is the CONNECT of x with the Will "offline". A delay and an expiry are in seconds.
func DeviceWithWill(cleanStart bool, expiry, delay uint32) *packets.Connect {
	pk := WithWill(Durable("x"), "offline")
	pk.CleanStart, pk.Properties.SessionExpiryInterval = cleanStart, expiry
	pk.Will.QoS, pk.Will.Properties.WillDelayInterval = 1, delay
	return pk
}

func (m *Mesh) Dial(member string, pk *packets.Connect) *mqtttest.Client {
	m.T.Helper()
	return mqtttest.Dial(m.T, m.At(member), pk)
}

// Stop shuts a member down gracefully.
func (m *Mesh) Stop(name string) {
	m.T.Helper()
	if err := m.At(name).Shutdown(m.T.Context()); err != nil {
		m.T.Fatal(err)
	}
	m.Kill(name)
}

// ReconnectAfterMerge connects again if the broker has closed the connection to merge its session.
func (m *Mesh) ReconnectAfterMerge(c *mqtttest.Client, pk *packets.Connect) *mqtttest.Client {
	m.T.Helper()
	if pk.CleanStart {
		return c
	}
	c.ExpectDisconnect(packets.ErrSessionTakenOver)
	return m.Dial("b", pk)
}

func (m *Mesh) ExpectNoConflicts(names ...string) {
	m.T.Helper()
	Advance(time.Second)
	for _, name := range names {
		_ = m.At(name).Notebook("members/doubts").Range("", "", func(_ string, value []byte) bool {
			m.T.Errorf("%s still has %s", name, value)
			return false
		})
	}
}
