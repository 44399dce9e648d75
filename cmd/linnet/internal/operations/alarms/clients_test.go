package alarms

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// expect polls a source after a delay, and compares the names and subjects of its alarms.
func expect(t *testing.T, source Source, after time.Duration, want string) {
	t.Helper()
	<-time.After(after)
	synctest.Wait()
	var got []string
	for _, a := range source() {
		got = append(got, strings.TrimSpace(a.Name+" "+a.Subject))
	}
	if text := strings.Join(got, ", "); text != want {
		t.Errorf("alarms %q, want %q", text, want)
	}
}

func TestSlowSubscriber(t *testing.T) {
	t.Parallel()
	for _, window := range []uint16{1, 100} { // the backlog is queued, or in flight
		synctest.Test(t, func(t *testing.T) {
			s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 10}})
			slow, queues := slowSubscribers(s.Server, 30*time.Second), Queues(s.Server)
			connect := mqtttest.Connect("c")
			connect.CleanStart, connect.Properties.SessionExpiryInterval, connect.Properties.ReceiveMaximum = false, 7200, window
			c := mqtttest.Dial(t, s, connect)
			c.Subscribe("t", 1)
			c.Close()
			publisher := mqtttest.Dial(t, s, mqtttest.Connect("p"))
			for range 8 {
				expect(t, queues, interval, "")
				publisher.Publish("t", "x", 1, false)
			}
			expect(t, queues, interval, "queue_nearly_full c")
			expect(t, slow, time.Hour, "")
			c = mqtttest.Dial(t, s, connect)
			expect(t, slow, interval, "") // the time offline does not count
			for range 8 {
				expect(t, slow, interval, "slow_subscriber c")
				c.Message()
			}
			expect(t, slow, interval, "")
			expect(t, queues, 0, "")
		})
	}
}

func TestLostBacklog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		slow, publisher := slowSubscribers(s.Server, 30*time.Second), mqtttest.Dial(t, s, mqtttest.Connect("p"))
		for range 2 { // the first session ends before it lags
			mqtttest.Dial(t, s, mqtttest.Connect("c")).Subscribe("t", 1)
			publisher.Publish("t", "x", 1, false)
			expect(t, slow, interval, "")
		}
		expect(t, slow, interval, "slow_subscriber c")
		mqtttest.Dial(t, s, mqtttest.Connect("c"))
		expect(t, slow, interval, "messages_lost session_ended")
		expect(t, slow, recentPeriod, "")

		connect := mqtttest.Connect("durable")
		connect.Properties.SessionExpiryInterval = 3600
		durable, other := mqtttest.Dial(t, s, connect), mqtttest.Dial(t, s, mqtttest.Connect("other"))
		durable.Subscribe("t", 1)
		publisher = mqtttest.Dial(t, s, mqtttest.Connect("p"))
		publisher.Publish("t", "x", 1, false)
		expect(t, slow, 2*interval, "slow_subscriber durable")
		other.Subscribe("t", 1)
		publisher.Publish("t", "x", 1, false)
		other.Close()
		durable.Close()
		expect(t, slow, interval, "") // only the other session has ended
	})
}

// A queue that keeps its length has a lag of its length divided by the rate.
func TestQueueProgress(t *testing.T) {
	t.Parallel()
	for queued, want := range map[int]time.Duration{0: 0, 900: 0, 4500: 4 * interval} {
		synctest.Test(t, func(t *testing.T) {
			var p queueProgress
			var got time.Duration
			for i := range int64(20) {
				<-time.After(interval)
				got = p.update(&mqtt.SessionInfo{Queued: queued, MessagesSent: 1000 * i}, 30*time.Second)
			}
			if got != want {
				t.Errorf("%d queued: lag %v, want %v", queued, got, want)
			}
		})
	}
}

func TestTakeovers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hook := NewTakeovers()
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, hook)
		for range 2 * takeoverLimit {
			mqtttest.Dial(t, s, mqtttest.Connect("modem"))
			expect(t, hook.Alarms, 2*takeoverGap, "")
		}
		for range takeoverLimit + 1 {
			expect(t, hook.Alarms, time.Second, "")
			mqtttest.Dial(t, s, mqtttest.Connect("twin"))
			mqtttest.Dial(t, s, mqtttest.Connect("script")).Disconnect(packets.CodeSuccess)
		}
		expect(t, hook.Alarms, time.Second, "client_takeover twin")
		if got := ForSubscribers(hook.Alarms())[0]; strings.Contains(got.Subject+got.Text+got.Help, "twin") {
			t.Errorf("$SYS would reveal the client: %+v", got)
		}
		expect(t, hook.Alarms, takeoverGap, "")
	})
}

func TestLossesAndFailingRules(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stats := &mqtt.Stats{Dropped: map[string]int64{"not_authorized": 5, "expired": 1, "not_connected": 1, "session_ended": 1}}
		stats.Deliveries.Dropped = map[string]int64{"not_authorized": 5}
		losses := Losses(func() *mqtt.Stats { return stats })
		expect(t, losses, 0, "")
		stats.Dropped["not_authorized"] += manyFailures
		expect(t, losses, 0, "messages_lost not_authorized")
		expect(t, losses, recentPeriod, "")

		failed := map[string]int64{"good": 0, "bad": 2 * manyFailures}
		rules := FailingRules(func() (_, _ map[string]int64) { return failed, failed })
		expect(t, rules, 0, "rule_failing bad")
		expect(t, rules, recentPeriod, "")
		failed["bad"] = manyFailures // replaced, and failing again
		expect(t, rules, 0, "rule_failing bad")
	})
}
