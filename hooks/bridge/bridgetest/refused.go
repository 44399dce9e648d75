package bridgetest

import (
	"strconv"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// refusedTimeout is how long a target may take for a Load that includes rejected messages.
const refusedTimeout = time.Minute

// AmongRefused tests dead-lettering. It forwards a Load through a bridge to a target that is not open yet, at
// QoS 1 and on the topics prefix + ClientID. For each function in spoil it mixes in one more message, which
// the function must alter so that the target rejects it. The test fails unless the target finishes within a
// minute and exactly these messages are dead-lettered, or wait for their destination. AmongRefused returns them. Use Arrivals to
// verify what the remote system received.
func (l Load) AmongRefused(t *testing.T, target bridge.Target, prefix string, spoil ...func(*packets.Publish)) (refused []*bridge.Refused) {
	t.Helper()
	b, err := bridge.New(bridge.Options{Name: "test", Filters: []string{"#"}, Target: target})
	if err != nil {
		t.Fatal(err)
	}
	b.Pause() // so that all messages are in flight at once
	l.publishAmong(t, mqtttest.NewServer(t, b), prefix, spoil)
	b.Resume()
	again, late := time.NewTicker(10*time.Millisecond), time.After(refusedTimeout)
	defer again.Stop()
	for st := b.Status(); st.Waiting > 0 && (!st.Degraded || st.Waiting > st.Deferred || st.Waiting+st.Refused > len(spoil)); st = b.Status() {
		select {
		case <-again.C:
		case <-late:
			t.Fatalf("after %v the bridge says %+v", refusedTimeout, b.Status())
		}
	}
	add := func(r *bridge.Refused) bool { refused = append(refused, r); return true }
	if err := b.Refused(0, add); err != nil {
		t.Fatal(err)
	}
	b.Deferred(0, add)
	if st := b.Status(); len(refused) != len(spoil) || st.Forwarded != int64(l.Devices*l.Messages) {
		t.Fatalf("%d messages are put aside, want %d; the bridge says %+v", len(refused), len(spoil), st)
	}
	return refused
}

func (l Load) publishAmong(t *testing.T, s *mqtttest.Server, prefix string, spoil []func(*packets.Publish)) {
	t.Helper()
	devices := make([]*mqtttest.Client, l.Devices)
	for i := range devices {
		devices[i] = mqtttest.Dial(t, s, mqtttest.Connect("device"+strconv.Itoa(i)))
	}
	all, gap := l.Devices*l.Messages, max(1, l.Devices*l.Messages/(len(spoil)+1))
	for i := range all {
		c, topic := devices[i%l.Devices], prefix+"device"+strconv.Itoa(i%l.Devices)
		if i%gap == gap-1 && i/gap < len(spoil) {
			pk := &packets.Publish{Topic: topic, Payload: []byte("0"), QoS: 1, PacketID: 1<<16 - 1}
			spoil[i/gap](pk)
			c.Send(pk)
			mqtttest.Expect[*packets.Puback](c)
		}
		c.Publish(topic, strconv.Itoa(i/l.Devices+1), 1, false)
	}
}
