package features

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

func TestHistoryRefusesTooManyTopics(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		options := testkit.HistoryOptions(mqtt.MessageHistory{})
		options.Capabilities.MaximumHistoryTopics = 2
		sc := testkit.NewScenarioWith(t, v, options)
		for _, topic := range []string{"s/a/1", "s/a/2", "s/b"} {
			sc.Keep(topic, "old", topic)
		}
		if got := sc.HistoryPayloads(mqtt.HistoryQuery{Filter: "s/a/+", Last: 1}); !slices.Equal(got, []string{"s/a/1", "s/a/2"}) {
			t.Errorf("at the limit: %q", got)
		}
		err := sc.ReadMessageHistory(t.Context(), mqtt.HistoryQuery{Filter: "s/#", Last: 1}, func(m *mqtt.HistoryMessage) bool {
			t.Errorf("a part of the answer: %s", m.Topic)
			return true
		})
		if !errors.Is(err, mqtt.ErrHistoryTopics) {
			t.Errorf("beyond the limit: %v", err)
		}
		sub := sc.ConnectDurable("sub")
		testkit.SubscribeSince(sub, v, "s/#", "1", 1)
		sub.ExpectDisconnect(packets.ErrQuotaExceeded)
		testkit.Advance(time.Minute)
		sc.Expect("sub")
		if got := sc.MessageHistoryStats().Refused; got != 2 {
			t.Errorf("%d requests count as refused", got)
		}
	})
}

func TestHistoryCutsMoreTopicsThanAReaderMayHold(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		options := testkit.HistoryOptions(mqtt.MessageHistory{MaximumMessages: 1})
		options.Capabilities.MaximumHistoryTopics = 8
		sc := testkit.NewScenarioWith(t, v, options)
		var want []string
		for i := range 50 {
			want = append(want, fmt.Sprint("s/", i))
			sc.Keep(want[i], "old", want[i])
		}
		testkit.Advance(time.Minute)
		sc.ExpectHistory("s/#", want...)
	})
}

func TestHistoryReadersShareTheMemoryBudget(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		const topics = 2000 // a third of the budget
		options := testkit.HistoryOptions(mqtt.MessageHistory{})
		options.MemoryBudget = 1 << 20
		sc := testkit.NewScenarioWith(t, v, options)
		for i := range topics {
			if err := sc.Publish(fmt.Sprint("s/", i), nil, false, 0); err != nil {
				t.Fatal(err)
			}
		}
		first, second := sc.ConnectLimited("first", 1), sc.ConnectClean("second")
		testkit.SubscribeSince(first, v, "s/#", "1", 1)
		testkit.Advance(time.Second)
		testkit.SubscribeSince(second, v, "s/#", "1", 0)
		testkit.Advance(5 * time.Second)
		testkit.ExpectNothing(t, second)
		if held := sc.Stats().HeldBytes; held < topics*160 {
			t.Errorf("%d bytes are held", held)
		}
		first.Close()
		for range topics {
			second.Message()
		}
		testkit.Advance(time.Second)
		if held := sc.Stats().HeldBytes; held >= topics*160 {
			t.Errorf("%d bytes are held after both are done", held)
		}
	})
}

func TestHistoryAfterTheClockWasAhead(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		const year = 365 * 24 * time.Hour
		var offset atomic.Int64
		options := testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour})
		options.WallClock = func() time.Time { return time.Now().Add(30*year + time.Duration(offset.Load())) }
		sc := testkit.NewScenarioWith(t, v, options)
		offset.Store(int64(year))
		sc.Keep("s/a", "ahead")
		offset.Store(0)
		sc.Keep("s/b", "1", "2")
		sc.Crash()
		testkit.Advance(40 * time.Minute)
		sub := sc.ConnectClean("sub")
		testkit.SubscribeSince(sub, v, "s/b", "1h", 1)
		sc.Keep("s/b", "3")
		testkit.ExpectMessages(t, sub, "1", "2", "3")
		testkit.ExpectNothing(t, sub)
		testkit.Advance(time.Second)
		now := options.WallClock()
		if got := sc.HistoryPayloads(mqtt.HistoryQuery{Filter: "s/#", From: now.Add(-time.Minute), To: now}); !slices.Equal(got, []string{"3"}) {
			t.Errorf("the last minute: %q", got)
		}
		testkit.Advance(30 * time.Minute)
		sc.ExpectHistory("s/#", "3", "ahead")
		if lead := sc.MessageHistoryStats().ClockLead; lead != 0 {
			t.Errorf("timestamps are %v ahead", lead)
		}

		offset.Store(int64(-30 * year)) // a clock that is wrong now
		sc.Keep("s/c", "behind")
		if lead := sc.MessageHistoryStats().ClockLead; lead < year {
			t.Errorf("timestamps are %v ahead", lead)
		}
		offset.Store(0)
		sc.ExpectHistory("s/c", "behind")
	})
}

func TestHistorySubscriptionReplacesTheEarlierOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		sc := testkit.NewScenarioWith(t, packets.V5, testkit.HistoryOptions(mqtt.MessageHistory{MaximumBytes: 1 << 20}))
		c := sc.ConnectDurable("d")
		for _, filter := range []string{"$history/1h/s/other", "$history/1h/s/#", "$history/2h/s/#", "$history/3h/s/#"} {
			c.Subscribe(filter, 1)
		}
		sc.Crash()
		c = sc.ConnectDurable("d")
		c.Subscribe("$history/4h/s/#", 1)
		sc.Keep("s/a", "x")
		testkit.ExpectMessages(t, c, "x")
		if info, _ := sc.Session("d"); info.Subscriptions != 2 {
			t.Errorf("%d subscriptions, want one for each of two filters", info.Subscriptions)
		}
	})
}
