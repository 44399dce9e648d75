package traffic

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// Few topics are counted exactly.
func TestSketchOfFewTopics(t *testing.T) {
	t.Parallel()
	var x sketch
	for i := range sketchSize {
		for range i%7 + 1 {
			x.add(fmt.Sprint("t/", i), 1, 2, 10)
		}
	}
	x.add("t/5", 100, 0, 0)
	list := x.top(sketchSize+1, (*sketchEntry).messages)
	if len(list) != sketchSize || list[0].topic != "t/5" || list[0].messages() != 106 || list[0].routed != 12 || list[0].bytes != 60 {
		t.Fatalf("%d topics, the first %+v", len(list), list[0])
	}
	if second := list[1]; second.messages() != 7 || second.topic != "t/1000" {
		t.Errorf("the second is %+v", second)
	}
	if top := x.top(1, topicSortKeys["routed"]); top[0].routed != 14 {
		t.Errorf("most routed: %+v", top[0])
	}
}

// Among very many topics the busiest are found, and no figure is too large.
func TestSketchOfManyTopics(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	chance := rand.New(rand.NewPCG(1, 2))
	var x sketch
	truth := map[string]float64{}
	for range 300_000 {
		topic := fmt.Sprint("rare/", chance.IntN(100_000))
		if n := chance.IntN(100); n < 20 {
			topic = fmt.Sprint("often/", n)
		}
		truth[topic]++
		x.add(topic, 1, 1, 1)
	}
	if len(x.byTopic) != sketchSize || len(x.heap) != sketchSize {
		t.Fatalf("%d and %d topics are remembered", len(x.byTopic), len(x.heap))
	}
	for i, h := range x.top(sketchSize, (*sketchEntry).messages) {
		if h.messages() > truth[h.topic] || h.count < truth[h.topic] {
			t.Errorf("%s: between %v and %v, and there were %v", h.topic, h.messages(), h.count, truth[h.topic])
		}
		if i < 20 && (h.topic[:5] != "often" || h.messages() < 0.9*truth[h.topic]) {
			t.Errorf("place %d: %s with %v of %v", i, h.topic, h.messages(), truth[h.topic])
		}
	}
}

// What is long ago counts less, and then nothing.
func TestSketchDecays(t *testing.T) {
	t.Parallel()
	var x sketch
	x.add("old", 8, 8, 8)
	x.decay(0.5)
	x.add("new", 3, 3, 3)
	list := x.top(2, (*sketchEntry).messages)
	if list[0].topic != "old" || list[0].messages() != 4 || list[1].messages() != 3 {
		t.Errorf("%+v %+v", list[0], list[1])
	}
	for range 6 {
		x.decay(0.5)
		x.add("new", 1, 1, 1)
	}
	if list := x.top(2, (*sketchEntry).messages); len(list) != 1 || list[0].topic != "new" || len(x.byTopic) != 1 {
		t.Errorf("%d topics are remembered", len(list))
	}
}
