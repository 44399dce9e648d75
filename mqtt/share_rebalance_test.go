package mqtt_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// An idle subscriber takes over everything that is queued for a connected one that acknowledges nothing.
func TestIdleSubscriberTakesOverABacklog(t *testing.T) {
	t.Parallel()
	for _, inStore := range []bool{false, true} {
		for _, joinsLate := range []bool{false, true} {
			t.Run(fmt.Sprintf("store %t, joins late %t", inStore, joinsLate), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newDisk().serveIf(t, inStore, quiet())
					stuck, idle := mqtttest.Dial(t, s, withReceiveMaximum(durableConnect(packets.V5, "stuck"), 1)), mqtttest.Dial(t, s, durableConnect(packets.V5, "idle"))
					if stuck.Subscribe(sharedT, 1); !joinsLate {
						idle.Subscribe(sharedT, 1)
					}
					want := publishMany(t, mqtttest.Dial(t, s, cleanConnect(packets.V5, "pub")), "t", "m", 1500, 1)
					if joinsLate {
						idle.Subscribe(sharedT, 1)
					}
					inflight := string(mqtttest.Expect[*packets.Publish](stuck).Payload)
					expectOnce(t, idle, slices.DeleteFunc(want, func(p string) bool { return p == inflight }))
					if st := s.Stats(); st.Queued != 0 || st.Deliveries.Unaccounted() != 0 {
						t.Errorf("%d queued, %d not accounted for", st.Queued, st.Deliveries.Unaccounted())
					}
				})
			})
		}
	}
}

func TestBacklogIsTakenOverFromBehindMessagesToResend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := newScenario(t, packets.V5)
		stuck := sc.connectLimited("stuck", 2)
		stuck.Subscribe(sharedT, 1)
		want := publishMany(t, sc.connectClean("pub"), "t", "m", 10, 1)
		stuck.Close()
		synctest.Wait()
		sc.connectLimited("stuck", 1)
		idle := sc.connect("idle")
		synctest.Wait()
		idle.Subscribe(sharedT, 1)
		expectOnce(t, idle, want[2:])
	})
}

func TestStoredBacklogIsNotRebalancedIntoMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newDisk().serve(t, quiet())
		mqtttest.Dial(t, s, withReceiveMaximum(durableConnect(packets.V5, "slow"), 1)).Subscribe(sharedT, 1)
		publishMany(t, mqtttest.Dial(t, s, cleanConnect(packets.V5, "pub")), "t", "m", 50, 1)
		clean := mqtttest.Dial(t, s, cleanConnect(packets.V5, "clean"))
		clean.Subscribe(sharedT, 1)
		advance(5 * time.Second)
		clean.Ping()
	})
}

// Strategies that keep messages together do not give up a connected subscriber's backlog.
func TestBacklogStaysWithAConnectedSubscriberOfItsKey(t *testing.T) {
	t.Parallel()
	for _, strategy := range []mqtt.ShareStrategy{mqtt.Sticky, mqtt.HashClient, mqtt.HashTopic} {
		synctest.Test(t, func(t *testing.T) {
			sc := newScenarioWith(t, packets.V5, &mqtt.Options{SharedStrategy: strategy})
			slow, pub := sc.busyMember("slow", sharedT, 1)
			publishMany(t, pub, "t", "m", 10, 1)
			idle := sc.connect("idle")
			idle.Subscribe(sharedT, 1)
			advance(5 * time.Second)
			idle.Ping()
			slow.Ping()
		})
	}
}

// With a hash strategy, a subscriber that replaces an offline one gets that one's backlog before newer messages.
func TestNewMessagesFollowTheBacklogOfAnOfflineSubscriber(t *testing.T) {
	t.Parallel()
	for _, inStore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newDisk().serveIf(t, inStore, &mqtt.Options{SharedStrategy: mqtt.HashTopic, SysTopicResendInterval: -1})
			offline(t, s, durableConnect(packets.V5, "old"), sharedT, 1)
			pub := mqtttest.Dial(t, s, cleanConnect(packets.V5, "pub"))
			want := publishMany(t, pub, "t", "before", 1500, 1)
			c := mqtttest.Dial(t, s, withReceiveMaximum(durableConnect(packets.V5, "new"), 20))
			c.Subscribe(sharedT, 1)
			want = append(want, publishMany(t, pub, "t", "after", 50, 1)...)
			expectMessages(t, c, want...)
			advance(2 * time.Second)
			pub.Publish("t", "direct", 1, false)
			if info, _ := s.Session("old"); info.Queued > 0 {
				t.Errorf("%d messages are still queued for the offline subscriber", info.Queued)
			}
			expectMessages(t, c, "direct")
		})
	}
}
