package testkit

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// ConnectForever connects the client "c" with a session that never expires, unless change is not nil and says otherwise.
func (sc *Scenario) ConnectForever(change func(*packets.Connect)) *mqtttest.Client {
	sc.T.Helper()
	pk := DurableConnect(sc.Version, "c")
	if sc.Version == packets.V5 {
		pk.Properties.SessionExpiryInterval = math.MaxUint32
	}
	if change != nil {
		change(pk)
	}
	return mqtttest.Dial(sc.T, sc.Server, pk)
}

// SubscribeAndLeave leaves the client "c" offline, with a subscription to "t".
func (sc *Scenario) SubscribeAndLeave(change func(*packets.Connect)) {
	sc.T.Helper()
	c := sc.ConnectForever(change)
	c.Subscribe("t", 1)
	c.Disconnect(packets.CodeSuccess)
	Advance(time.Second)
}

func (sc *Scenario) ExpectSync(want bool, do func()) {
	sc.T.Helper()
	before := sc.Syncs.Load()
	do()
	if got := sc.Syncs.Load() > before; got != want {
		sc.T.Errorf("waited for a sync: %v, want %v", got, want)
	}
}

// lifecycle events only: what is left without the packets.
func withoutPackets(lines []string) (kept []string) {
	for _, line := range lines {
		if len(line) < 8 || line[:8] != "OnPacket" && line[:8] != "OnAccept" && line[:8] != "OnConnec" && line[:8] != "OnACLChe" {
			kept = append(kept, line)
		}
	}
	return kept
}

func (d *Recorder) ExpectEvents(t *testing.T, want ...string) {
	t.Helper()
	synctest.Wait()
	kept := withoutPackets(d.Take())
	(&Recorder{lines: kept}).Expect(t, want...)
}

// ExpectBoth is expectEvents for two series of events that go on side by side.
func (d *Recorder) ExpectBoth(t *testing.T, one, other []string) {
	t.Helper()
	synctest.Wait()
	var rest []string
	for _, line := range withoutPackets(d.Take()) {
		if len(one) > 0 && line == one[0] {
			one = one[1:]
		} else {
			rest = append(rest, line)
		}
	}
	(&Recorder{lines: rest}).Expect(t, other...)
	(&Recorder{}).Expect(t, one...)
}

func (sc *Scenario) Retain(topic, payload string, qos byte) {
	sc.T.Helper()
	if err := sc.Publish(topic, []byte(payload), true, qos); err != nil {
		sc.T.Error(err)
	}
}

// EditStore shuts the server down, and changes its store as another program would.
func (sc *Scenario) EditStore(edit func(tx mqtt.NoteTx, session uint64)) {
	sc.T.Helper()
	sc.StopServer()
	store := sc.Store(sc.T)
	defer store.Close()
	state, err := store.Load()
	if err != nil {
		sc.T.Fatal(err)
	}
	tx, _ := store.Begin().(mqtt.NoteTx)
	edit(tx, state.Sessions[0].Session)
	tx.Commit(mqtt.StoreSynced, nil)
}

// Dump returns all that is on the disk.
func (d *Disk) Dump(t *testing.T) (all []byte) {
	t.Helper()
	err := d.Memory.Range(nil, nil, false, func(k, v []byte) bool {
		all = append(append(all, k...), v...)
		return true
	})
	if err != nil {
		t.Error(err)
	}
	return all
}

var ErrDisk = errors.New("input/output error")

// FailUnmended lets the disk fail once more right after the server has mended what
// it stores: it does not do so again for some seconds.
func (d *Disk) FailUnmended(t *testing.T, s *mqtttest.Server, fail func(error)) {
	t.Helper()
	d.FailNow(t, s, ErrDisk)
	d.Fail(nil)
	Advance(time.Second)
	fail(ErrDisk)
}

// ExpectUnanswered waits for the end of the connection, and for nothing before it.
func ExpectUnanswered(t *testing.T, c *mqtttest.Client) {
	t.Helper()
	for _, pk := range c.ReceiveUntilClosed() {
		if bye, ok := pk.(*packets.Disconnect); !ok || bye.Code != packets.ErrUnspecified {
			t.Errorf("got %s", pk.Type())
		}
	}
}
