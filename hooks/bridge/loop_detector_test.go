package bridge_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// otherBroker is a target like package broker's.
type otherBroker struct {
	target
	keepsMarks bool
	ended      int // loops
}

func (*otherBroker) Filters() []string  { return []string{"t/#"} }
func (x *otherBroker) KeepsMarks() bool { return x.keepsMarks }
func (x *otherBroker) EndLoop()         { x.ended++ }

// A message that goes round between two brokers is told, with its bridge.
func TestLoopIsDetected(t *testing.T) {
	for _, tt := range []struct {
		name       string
		isBridge   bool // the client that publishes, or is connected at least
		keepsMarks bool
		payload    string // of each message
		brought    bool   // by the target, and not by the client
		marks      []string
		want       int
	}{
		{name: "out, from a bridge", isBridge: true, payload: "on", want: 1},
		{name: "out, from a bridge without marks, to one with", isBridge: true, keepsMarks: true, payload: "on", want: 1},
		{name: "out, from a device", payload: "on"},
		{name: "out, other messages", isBridge: true, payload: "%d"},
		{name: "in, with a bridge back", isBridge: true, payload: "on", brought: true, want: 1},
		{name: "in, without one", payload: "on", brought: true},
		{name: "in, marked, so it ends", isBridge: true, keepsMarks: true, payload: "on", brought: true, marks: []string{"a", "own"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to := &otherBroker{keepsMarks: tt.keepsMarks}
				b := newBridge(t, bridge.Options{Filters: to.Filters(), Target: to})
				s := mqtttest.NewServerWith(t, nil, b)
				connect := mqtttest.Connect("other")
				connect.Version, connect.Bridge = packets.V311, tt.isBridge
				c := mqtttest.Dial(t, s, connect)
				for i := range 100 {
					pk := marked("t/x", tt.marks...)
					pk.Payload = []byte(strings.ReplaceAll(tt.payload, "%d", fmt.Sprint(i)))
					if tt.brought {
						to.link.Publish(pk, nil)
					} else {
						c.Publish(pk.Topic, string(pk.Payload), 1, false)
					}
				}
				synctest.Wait()
				if said := b.Status().LastError; to.ended != tt.want || strings.Contains(said, "loop") != (tt.want > 0) {
					t.Errorf("%d loops were ended, want %d; the bridge says %q", to.ended, tt.want, said)
				}
			})
		})
	}
}
