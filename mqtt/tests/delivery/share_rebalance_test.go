package delivery

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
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
					s := testkit.NewDisk().ServeIf(t, inStore, testkit.QuietOptions())
					stuck, idle := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "stuck"), 1)), mqtttest.Dial(t, s, testkit.DurableConnect(packets.V5, "idle"))
					if stuck.Subscribe(testkit.SharedFilter, 1); !joinsLate {
						idle.Subscribe(testkit.SharedFilter, 1)
					}
					want := testkit.PublishMany(t, mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub")), "t", "m", 1500, 1)
					if joinsLate {
						idle.Subscribe(testkit.SharedFilter, 1)
					}
					inflight := string(mqtttest.Expect[*packets.Publish](stuck).Payload)
					testkit.ExpectOnce(t, idle, slices.DeleteFunc(want, func(p string) bool { return p == inflight }))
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
		sc := testkit.NewScenario(t, packets.V5)
		stuck := sc.ConnectLimited("stuck", 2)
		stuck.Subscribe(testkit.SharedFilter, 1)
		want := testkit.PublishMany(t, sc.ConnectClean("pub"), "t", "m", 10, 1)
		stuck.Close()
		synctest.Wait()
		sc.ConnectLimited("stuck", 1)
		idle := sc.ConnectDurable("idle")
		synctest.Wait()
		idle.Subscribe(testkit.SharedFilter, 1)
		testkit.ExpectOnce(t, idle, want[2:])
	})
}

func TestStoredBacklogIsNotRebalancedIntoMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := testkit.NewDisk().NewServer(t, testkit.QuietOptions())
		mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "slow"), 1)).Subscribe(testkit.SharedFilter, 1)
		testkit.PublishMany(t, mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub")), "t", "m", 50, 1)
		clean := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "clean"))
		clean.Subscribe(testkit.SharedFilter, 1)
		testkit.Advance(5 * time.Second)
		clean.Ping()
	})
}

// Strategies that keep messages together do not give up a connected subscriber's backlog.
func TestBacklogStaysWithAConnectedSubscriberOfItsKey(t *testing.T) {
	t.Parallel()
	for _, strategy := range []mqtt.ShareStrategy{mqtt.Sticky, mqtt.HashClient, mqtt.HashTopic} {
		synctest.Test(t, func(t *testing.T) {
			sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{SharedStrategy: strategy})
			slow, pub := sc.BusyMember("slow", testkit.SharedFilter, 1)
			testkit.PublishMany(t, pub, "t", "m", 10, 1)
			idle := sc.ConnectDurable("idle")
			idle.Subscribe(testkit.SharedFilter, 1)
			testkit.Advance(5 * time.Second)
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
			s := testkit.NewDisk().ServeIf(t, inStore, &mqtt.Options{SharedStrategy: mqtt.HashTopic, SysTopicResendInterval: -1})
			testkit.Offline(t, s, testkit.DurableConnect(packets.V5, "old"), testkit.SharedFilter, 1)
			pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
			want := testkit.PublishMany(t, pub, "t", "before", 1500, 1)
			c := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "new"), 20))
			c.Subscribe(testkit.SharedFilter, 1)
			want = append(want, testkit.PublishMany(t, pub, "t", "after", 50, 1)...)
			testkit.ExpectMessages(t, c, want...)
			testkit.Advance(2 * time.Second)
			pub.Publish("t", "direct", 1, false)
			if info, _ := s.Session("old"); info.Queued > 0 {
				t.Errorf("%d messages are still queued for the offline subscriber", info.Queued)
			}
			testkit.ExpectMessages(t, c, "direct")
		})
	}
}
