package mqtt_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// jumps are what may become of a wall clock.
var jumps = map[string]time.Duration{"an hour forwards": time.Hour, "an hour backwards": -time.Hour}

// Whatever is to happen after some time does so, neither sooner nor later, when
// somebody sets the wall clock meanwhile: also the end of messages that wait in a
// store, where their time is kept.
func TestSettingTheWallClockDoesNotAffectTimers(t *testing.T) {
	t.Parallel()
	for name, jump := range jumps {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := testkit.NewDisk().NewServer(t, nil)
				started := time.Now()
				at := func(seconds int) { // after the start
					testkit.Advance(time.Until(started.Add(time.Duration(seconds) * time.Second)))
				}
				session := func(id string, seconds uint32) *packets.Connect {
					pk := testkit.DurableConnect(packets.V5, id)
					pk.Properties.SessionExpiryInterval = seconds
					return pk
				}
				online := func(id string) bool { _, is := s.Client(id); return is }
				watcher := mqtttest.Dial(t, s, mqtttest.Connect("watcher"))
				watcher.Subscribe("will", 1)
				testkit.Offline(t, s, session("queue", 3600), "queue", 1)
				testkit.Offline(t, s, session("brief", 600), "brief", 1)
				dying := session("dying", 3600)
				dying.WillFlag, dying.Will = true, packets.Will{Topic: "will", Payload: []byte("died"), QoS: 1}
				dying.Will.Properties.WillDelayInterval = 300
				dying.Will.Properties.Set(packets.PropWillDelayInterval)
				mqtttest.Dial(t, s, dying).Close()
				silent := mqtttest.Connect("silent")
				silent.KeepAlive = 60
				mqtttest.Dial(t, s, silent)
				for _, pk := range []*packets.Publish{testkit.Expiring("queue", "before", false), testkit.Expiring("retained", "retained", true)} {
					if err := s.PublishPacket(pk); err != nil {
						t.Fatal(err)
					}
				}

				mqtt.SetWallClock(s.Server, jump)
				if err := s.PublishPacket(testkit.Expiring("queue", "after", false)); err != nil {
					t.Fatal(err)
				}
				at(89)
				if !online("silent") {
					t.Error("disconnected within one and a half times its Keep Alive")
				}
				at(91)
				if online("silent") {
					t.Error("still connected after one and a half times its Keep Alive")
				}
				at(299)
				watcher.Ping() // nothing comes before the answer
				at(301)
				testkit.ExpectMessages(t, watcher, "died")
				at(400)
				queue := mqtttest.Dial(t, s, session("queue", 3600))
				for _, want := range []string{"before", "after"} {
					got := queue.Message()
					if left := got.Properties.MessageExpiryInterval; string(got.Payload) != want || left != 200 {
						t.Errorf("got %q with %d s left, want %q with 200", got.Payload, left, want)
					}
				}
				if _, kept := s.Session("brief"); !kept {
					t.Error("a session of ten minutes is gone too soon")
				}
				if _, kept := s.RetainedMessage("retained"); !kept {
					t.Error("a retained message of ten minutes is gone too soon")
				}
				at(601)
				if _, kept := s.Session("brief"); kept {
					t.Error("a session of ten minutes stays")
				}
				if _, kept := s.RetainedMessage("retained"); kept {
					t.Error("a retained message of ten minutes stays")
				}
			})
		})
	}
}

// Over a restart only the wall clock has gone on. What was stored after somebody
// has set it goes by the new time.
func TestStoredMessageExpiresByTheWallClockAcrossARestart(t *testing.T) {
	t.Parallel()
	for name, jump := range jumps {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				sc.Offline("c", "t", 1)
				mqtt.SetWallClock(sc.Server.Server, jump)
				if err := sc.PublishPacket(testkit.Expiring("t", "kept", false)); err != nil {
					t.Fatal(err)
				}
				testkit.Advance(100 * time.Second)
				sc.Crash()
				mqtt.SetWallClock(sc.Server.Server, jump) // it stays as it was set
				if got := sc.ConnectDurable("c").Message(); got.Properties.MessageExpiryInterval != 500 {
					t.Errorf("%d s left, want 500", got.Properties.MessageExpiryInterval)
				}
			})
		})
	}
}
