package crash

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// The kernel accepts connections for a suspended member. When the member resumes, it must serve the clients that still
// wait, and ignore the CONNECT of one that has given up and connected to another member.
func TestAbandonedConnectTakesNothingOver(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	r, ctx := newRollout(t, time.Minute), testContext(t)
	defer r.close()
	_, err := r.Start(ctx)
	r.must(err)
	resume, err := r.pause(0)
	r.must(err)
	sendConnect := func(pk *packets.Connect) *link {
		conn, err := r.dialMember(ctx, 0)
		r.must(err)
		l := newLink(conn, 0, pk.Version)
		r.must(l.send(pk))
		return l
	}
	device := &packets.Connect{Version: packets.V5, ClientID: "device", CleanStart: true}
	waiting := sendConnect(&packets.Connect{Version: packets.V5, ClientID: "waiting", CleanStart: true})
	defer waiting.close()
	sendConnect(device).close()
	current, err := r.connectTo(ctx, 1, device)
	r.must(err)
	defer current.close()
	r.must(wait(ctx, 2*time.Second)) // a shorter pause does not count as a suspension
	r.must(resume())

	if ack, ok := r.exchange(ctx, waiting).(*packets.Connack); !ok || ack.Code.Failed() {
		t.Errorf("the client that has waited got %+v", ack)
	}
	r.must(r.await(ctx, false))
	pk := r.exchange(ctx, current, new(packets.Pingreq))
	if _, ok := pk.(*packets.Pingresp); !ok {
		t.Errorf("the device's current connection got %+v\n%s", pk, r.Log())
	}
}
