package traffic

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// With very many messages it counts a sample, and the results are approximately right.
func TestBusiestTopicsOfVeryMany(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	now := time.Now()
	c := &topicCounter{at: now}
	second := func(messages int) {
		for i := range messages {
			topic := "often"
			if i%4 == 3 { // in turn
				topic = "rare"
			}
			c.OnRouted(nil, &packets.Publish{Topic: topic}, 2)
		}
		now = now.Add(time.Second)
		c.tick(now)
	}
	for range 30 {
		second(200_000)
	}
	if n := c.mask.Load() + 1; n != 32 {
		t.Errorf("one of %d, want 32", n)
	}
	got := c.busiest(now, 2, topicSortKeys["received"])
	for i, want := range []float64{150_000, 50_000} {
		topic := got.Topics[i]
		if r := topic.ReceivedRate; r < 0.9*want || r > 1.1*want || topic.RoutedRate < 1.99*r || topic.RoutedRate > 2.01*r {
			t.Errorf("%s: %v per second, %v routed", topic.Topic, r, topic.RoutedRate)
		}
	}
	second(100)
	second(100)
	if n := c.mask.Load() + 1; n != 1 {
		t.Errorf("one of %d of a few", n)
	}
}

func TestTopicValuesAreBounded(t *testing.T) {
	t.Parallel()
	x := lastValues{byTopic: make(map[string]*lastValue)}
	for i := range maximumValueTopics + 1 {
		x.record(&packets.Publish{Topic: fmt.Sprint("t/", i)}, 1)
	}
	if len(x.byTopic) != maximumValueTopics || !x.full {
		t.Errorf("%d topics, full %t", len(x.byTopic), x.full)
	}
	x = lastValues{byTopic: make(map[string]*lastValue)}
	for i := range maximumValueTopics {
		x.record(&packets.Publish{Topic: fmt.Sprint(strings.Repeat("l", MaximumTopicLength), i)}, 1)
	}
	if x.bytes > maximumValueBytes || !x.full {
		t.Errorf("%d bytes, full %t", x.bytes, x.full)
	}
}
