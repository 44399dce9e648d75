package crash

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/packets"
)

func TestReaderWaitsOnlyForARetainedMessageThatIsBeingReplaced(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name                  string
		acknowledged, arrives bool
		violations            int
	}{
		{"the replacement arrives late", false, true, 0},
		{"nothing arrives", false, false, 1},
		{"an acknowledged message arrives late", true, true, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			for _, e := range slices.Concat(kept(1, false, true), kept(2, false, tt.acknowledged)) {
				w.history.add(e)
			}
			near, far := net.Pipe()
			broker := newLink(far, 0, packets.V311)
			defer broker.close()
			afterPing := []packets.Packet{&packets.Pingresp{}}
			if tt.arrives {
				afterPing = append(afterPing, &packets.Publish{Topic: "r/p/0", Payload: Message{"p", 2}.payload(0)})
			}
			go func() { // the reader reports a failed connection
				for pk := range broker.in {
					switch pk.(type) {
					case *packets.Connect:
						_ = broker.send(&packets.Connack{})
					case *packets.Pingreq:
						_ = broker.send(afterPing...)
					}
				}
			}()
			err := w.readRetained(near)
			if got := w.history.violations(); err != nil || len(got) != tt.violations || len(got) > 0 && got[0].Rule != RetainedWrong {
				t.Errorf("%s: got %v, %v; want %d violations", tt.name, got, err, tt.violations)
			}
		})
	}
}
