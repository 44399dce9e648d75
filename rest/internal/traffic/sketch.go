package traffic

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"
)

// sketchSize is the number of topics that a sketch tracks.
const sketchSize = 1024

// sketch finds the topics with the most messages in bounded memory. It uses the Space-Saving algorithm of
// Metwally, Agrawal and El Abbadi: a new topic replaces the one with the lowest count, and inherits that
// count as its error.
type sketch struct {
	byTopic map[string]*sketchEntry
	heap    sketchHeap
}

// sketchEntry is a topic that the sketch tracks.
type sketchEntry struct {
	topic        string
	count, error float64 // count is too high by at most error
	routed       float64 // routed and bytes are counted since the topic entered the sketch
	bytes        float64
	index        int // position in the heap
}

// messages is the guaranteed lower bound of the topic's messages.
func (h *sketchEntry) messages() float64 { return h.count - h.error }

// add counts messages of a topic.
func (s *sketch) add(topic string, messages, routed, bytes float64) {
	h := s.byTopic[topic]
	switch {
	case h != nil:
	case len(s.heap) < sketchSize:
		h = &sketchEntry{topic: strings.Clone(topic)}
		heap.Push(&s.heap, h)
	default:
		h = s.heap[0]
		delete(s.byTopic, h.topic)
		h.topic, h.error, h.routed, h.bytes = strings.Clone(topic), h.count, 0, 0
	}
	if s.byTopic == nil {
		s.byTopic = make(map[string]*sketchEntry)
	}
	s.byTopic[h.topic] = h
	h.count += messages
	h.routed += routed
	h.bytes += bytes
	heap.Fix(&s.heap, h.index)
}

// evictBelow is the decayed count below which a topic is dropped.
const evictBelow = 0.1

// decay multiplies all counts by a factor, and drops the topics that fall below evictBelow.
func (s *sketch) decay(factor float64) {
	s.heap = slices.DeleteFunc(s.heap, func(h *sketchEntry) bool {
		h.count *= factor
		h.error *= factor
		h.routed *= factor
		h.bytes *= factor
		if h.count < evictBelow {
			delete(s.byTopic, h.topic)
		}
		return h.count < evictBelow
	})
	for i, h := range s.heap {
		h.index = i
	}
	heap.Init(&s.heap)
}

// top returns the n topics that rank highest according to by.
func (s *sketch) top(n int, by func(*sketchEntry) float64) []*sketchEntry {
	list := slices.Clone(s.heap)
	slices.SortFunc(list, func(a, b *sketchEntry) int { return cmp.Or(cmp.Compare(by(b), by(a)), cmp.Compare(a.topic, b.topic)) })
	return list[:min(n, len(list))]
}

// sketchHeap is a min-heap of topics, ordered by count.
type sketchHeap []*sketchEntry

// Len returns the number of topics.
func (s sketchHeap) Len() int { return len(s) }

// Less compares counts.
func (s sketchHeap) Less(i, j int) bool { return s[i].count < s[j].count }

// Swap exchanges two topics.
func (s sketchHeap) Swap(i, j int) {
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

// Push adds a topic.
func (s *sketchHeap) Push(h any) {
	added, ok := h.(*sketchEntry)
	if !ok {
		return // nothing else is pushed
	}
	added.index = len(*s)
	*s = append(*s, added)
}

// Pop removes the last topic.
func (s *sketchHeap) Pop() any {
	last := (*s)[len(*s)-1]
	*s = (*s)[:len(*s)-1]
	return last
}

var _ heap.Interface = (*sketchHeap)(nil)
