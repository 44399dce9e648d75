package broker_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/packets"
)

// newStoreTarget reports a new store to its target, as the executable does.
type newStoreTarget struct {
	*broker.Target

	isNew bool
	lost  *atomic.Int64
}

func (t newStoreTarget) Open(link bridge.Link) error {
	return t.Target.Open(newStoreLink{link, t})
}

type newStoreLink struct {
	bridge.Link

	target newStoreTarget
}

func (l newStoreLink) HasNewStore() bool { return l.target.isNew }

func (l newStoreLink) ReportNoSubscriber() { l.target.lost.Add(1) }

// replace continues with the same configuration and an empty store.
func (s *site) replace() {
	s.newStore, s.lost = true, new(atomic.Int64)
	s.restore(memory.New())
	s.newStore = false
}

// These cases check the promise for a replaced broker in docs/dev/mqtt-bridge.md.
func TestOnlyAReplacementReportsMissingSubscribers(t *testing.T) {
	t.Parallel()
	const commands = 30
	for name, test := range map[string]struct {
		event func(s *site, cloud *node)
		lost  int64
	}{
		"replacement":                  {func(s *site, _ *node) { s.replace() }, commands},
		"restart before it connects":   {func(s *site, _ *node) { s.replace(); s.restart(false) }, commands},
		"bridge added to an old store": {func(s *site, _ *node) { s.restore(memory.New()) }, 0},
		"no earlier session":           {func(s *site, cloud *node) { s.loseSession(cloud); s.replace(); s.reconnect(); s.restart(false) }, 0},
		"a minute later":               {func(s *site, _ *node) { s.replace(); s.reconnect(); wait(time.Minute) }, 0},
	} {
		for _, version := range []packets.Version{packets.V311, packets.V5} {
			t.Run(fmt.Sprint(name, "/", version), func(t *testing.T) {
				withSite(t, broker.Options{Version: version, ReceiveMaximum: 3}, func(t *testing.T, s *site, cloud *node) {
					s.lost = new(atomic.Int64)
					s.reconnect()
					test.event(s, cloud)
					var received atomic.Int64
					_, err := s.server.Load().SubscribeFunc("in/valve", func(*packets.Publish) { received.Add(1) })
					must(t, err)
					for i := range commands {
						cloud.send("in/unused", fmt.Sprint(i), byte(1+i%2))
					}
					cloud.write("in/state", "retained", 1)
					cloud.send("in/valve", "open", 1)
					s.reconnect()
					if n := received.Load(); n != 1 {
						t.Errorf("the subscriber has %d messages, want 1", n)
					}
					if st := s.bridge.Status(); !st.Connected || st.Dropped["refused"] != test.lost || s.lost.Load() != test.lost {
						t.Errorf("%d commands are lost, but the alarm counts %d, and the status is %+v", test.lost, s.lost.Load(), st)
					}
				})
			})
		}
	}
}
