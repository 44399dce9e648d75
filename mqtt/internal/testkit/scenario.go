package testkit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Scenario is a broker that crashes and restarts on one disk, with durable clients that
// come back to it:
//
//	sc := testkit.NewScenario(t, packets.V5)
//	sc.Offline("sub", "t", 1)
//	sc.MustPublish("t", "x", 1)
//	sc.Crash()
//	sc.Expect("sub", "x")
//
// The disk can fail, and the server that runs can be asked and told everything, too.
type Scenario struct {
	*Disk
	*mqtttest.Server
	T            *testing.T
	Version      packets.Version // of the clients
	StartOptions *mqtt.Options
}

func NewScenario(t *testing.T, v packets.Version, hooks ...any) *Scenario {
	t.Helper()
	return NewScenarioWith(t, v, nil, hooks...)
}

func NewScenarioWith(t *testing.T, v packets.Version, opts *mqtt.Options, hooks ...any) *Scenario {
	t.Helper()
	sc := &Scenario{Disk: NewDisk(), T: t, Version: v, StartOptions: opts}
	sc.StartServer(hooks...)
	return sc
}

// StartServer starts a server with these hooks on the disk.
func (sc *Scenario) StartServer(hooks ...any) {
	sc.T.Helper()
	sc.Server = sc.NewServer(sc.T, sc.StartOptions, hooks...)
}

// Crash has the server write nothing from this moment on, and starts the next one.
func (sc *Scenario) Crash(hooks ...any) {
	sc.T.Helper()
	sc.StartServer(hooks...)
}

// StopServer stops the server in an orderly way; start starts the next one.
func (sc *Scenario) StopServer() {
	sc.T.Helper()
	if err := sc.Close(); err != nil {
		sc.T.Fatal(err)
	}
}

// ConnectDurable connects a client with a durable session.
func (sc *Scenario) ConnectDurable(clientID string) *mqtttest.Client {
	sc.T.Helper()
	return Dial(sc.T, sc.Server, sc.Version, clientID)
}

// ConnectLimited is connect with a Receive Maximum.
func (sc *Scenario) ConnectLimited(clientID string, receiveMaximum uint16) *mqtttest.Client {
	sc.T.Helper()
	return mqtttest.Dial(sc.T, sc.Server, WithReceiveMaximum(DurableConnect(sc.Version, clientID), receiveMaximum))
}

// ConnectClean connects a client with a new session that ends with the connection.
func (sc *Scenario) ConnectClean(clientID string) *mqtttest.Client {
	sc.T.Helper()
	return mqtttest.Dial(sc.T, sc.Server, CleanConnect(sc.Version, clientID))
}

// BusyMember connects a client that takes one message at a time and has not acknowledged one,
// so that what it gets by the filter waits; and the client that published that message.
func (sc *Scenario) BusyMember(clientID, filter string, qos byte) (member, pub *mqtttest.Client) {
	sc.T.Helper()
	member = sc.ConnectLimited(clientID, 1)
	member.Subscribe("own", 1)
	member.Subscribe(filter, qos)
	pub = sc.ConnectClean("pub")
	pub.Publish("own", "in flight", 1, false)
	ExpectPublish(sc.T, member, "in flight")
	return member, pub
}

// Offline has a client with a durable session subscribe and leave.
func (sc *Scenario) Offline(clientID, filter string, qos byte) {
	sc.T.Helper()
	Offline(sc.T, sc.Server, DurableConnect(sc.Version, clientID), filter, qos)
}

// MustPublish publishes from the server itself, which must accept the message.
func (sc *Scenario) MustPublish(topic, payload string, qos byte) {
	sc.T.Helper()
	Publish(sc.T, sc.Server, topic, payload, qos, false)
}

// MustEndSession ends a session as an administrator does.
func (sc *Scenario) MustEndSession(clientID string) {
	sc.T.Helper()
	if err := sc.DeleteSession(clientID); err != nil {
		sc.T.Error(err)
	}
}

// EndUnstored ends a session while the disk is stopped, which then fails. What pub has sent
// meanwhile stays without an answer.
func (sc *Scenario) EndUnstored(clientID string, resume func(), pub *mqtttest.Client) {
	sc.T.Helper()
	go func() { _ = sc.DeleteSession(clientID) }() //arch:ok ends when the store goes on
	synctest.Wait()
	sc.Fail(ErrDisk)
	resume()
	ExpectUnanswered(sc.T, pub)
	sc.Fail(nil)
	Advance(time.Second)
}

// ReleaseTwice sends the same PUBREL twice, of which the disk takes the second one only when
// resume is called.
func (sc *Scenario) ReleaseTwice(pub *mqtttest.Client, packetID uint16) (resume func()) {
	sc.T.Helper()
	synctest.Wait()
	resume = sc.Stop()
	for range 2 {
		pub.Send(&packets.Pubrel{PacketID: packetID})
		synctest.Wait()
	}
	sc.Step()
	mqtttest.Expect[*packets.Pubcomp](pub)
	return resume
}

// Expect connects a client with a durable session, which receives these messages in this
// order, and no others.
func (sc *Scenario) Expect(clientID string, payloads ...string) {
	sc.T.Helper()
	ExpectMessages(sc.T, sc.ConnectDurable(clientID), payloads...)
}

// FailNow is fail for a server that is to know of it: nothing is tried any more, so that
// no outcome is unknown.
func (sc *Scenario) FailNow(err error) {
	sc.T.Helper()
	sc.Disk.FailNow(sc.T, sc.Server, err)
}

// FailBeforeRepair lets writes fail while the server has yet to write its state again.
func (sc *Scenario) FailBeforeRepair(fail func(error)) {
	sc.T.Helper()
	sc.Disk.FailUnmended(sc.T, sc.Server, fail)
}

// ExpectNothingLeft checks that after a second no message is there for anybody.
func (sc *Scenario) ExpectNothingLeft() {
	sc.T.Helper()
	Advance(time.Second)
	if st := sc.Stats(); st.Queued != 0 || st.Inflight != 0 {
		sc.T.Errorf("%d queued, %d in flight", st.Queued, st.Inflight)
	}
}

// ExpectAccounted checks that the figures know what became of every message.
func (sc *Scenario) ExpectAccounted() {
	sc.T.Helper()
	synctest.Wait() // the counters are read one by one, so the last acknowledgment must have been handled
	if n := sc.Stats().Deliveries.Unaccounted(); n != 0 {
		sc.T.Errorf("%d deliveries are not accounted for", n)
	}
}
