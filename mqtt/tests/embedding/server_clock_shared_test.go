package embedding

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A server crashes, and another one goes on with its store, on a machine whose clock is an hour
// ahead. With a time that both share nothing expires early.
func TestServersOnTwoHostsShareAClock(t *testing.T) {
	t.Parallel()
	for _, shared := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			d, behind := testkit.NewDisk(), func() time.Time { return time.Now().Add(-time.Hour) }
			s := d.NewServer(t, &mqtt.Options{WallClock: behind})
			session := func(id string) *packets.Connect {
				pk := testkit.DurableConnect(packets.V5, id)
				pk.Properties.SessionExpiryInterval = 600
				return pk
			}
			testkit.Offline(t, s, session("away"), "t", 1)
			mqtttest.Dial(t, s, session("connected"))
			for _, retain := range []bool{true, false} {
				if err := s.PublishPacket(testkit.Expiring("t", "m", retain)); err != nil {
					t.Fatal(err)
				}
			}
			testkit.Advance(100 * time.Second)

			next := new(mqtt.Options)
			if shared {
				next.WallClock = behind
			}
			s = d.NewServer(t, next)
			for _, id := range []string{"away", "connected"} {
				if _, kept := s.Session(id); kept != shared {
					t.Errorf("with a shared time %v: session %q is there: %v", shared, id, kept)
				}
			}
			if m, kept := s.RetainedMessage("t"); kept != shared {
				t.Errorf("with a shared time %v: the retained message is there: %v, %v", shared, kept, m)
			}
		})
	}
}
