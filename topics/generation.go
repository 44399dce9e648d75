package topics

import "sync/atomic"

// stripes is the number of counters that first levels share by their hash.
const stripes = 256

// generations counts the changes to an Index: one counter for filters that begin with a wildcard, and striped
// counters for the others, by their first level.
//
// A writer increments a counter after its change is visible, and a reader loads the counters before it
// matches. So if a reader missed a change, the increment came after its load, and its generation is stale, as
// it must be. If it saw the change, its generation may be stale anyway, which only costs another Match. In
// the opposite order, a reader could cache an old result under the new generation forever.
type generations struct {
	wild    atomic.Uint64
	stripes [stripes]atomic.Uint64
}

// stripe returns the counter for the first level of a topic or filter.
func (g *generations) stripe(s string) *atomic.Uint64 {
	return &g.stripes[hashLevel(firstLevel(s))%stripes]
}

// changed records a change to filter. The change must already be visible to readers.
func (g *generations) changed(filter string) {
	if startsWild(filter) {
		g.wild.Add(1)
		return
	}
	g.stripe(filter).Add(1)
}

// Tracker returns the [Index.Generation] of one topic without hashing the topic each time.
type Tracker struct{ stripe, wild *atomic.Uint64 }

// Track returns a Tracker for a topic. It holds no resources.
func (idx *Index[K, V]) Track(topic string) Tracker {
	t := Tracker{stripe: idx.gens.stripe(topic)}
	if !startsDollar(topic) { // [MQTT-4.7.2-1]
		t.wild = &idx.gens.wild
	}
	return t
}

// Generation returns the topic's current generation.
func (t Tracker) Generation() uint64 {
	// The sum of two counters that only grow stays the same only if both do, though they are loaded one after the other.
	n := t.stripe.Load()
	if t.wild != nil {
		n += t.wild.Load()
	}
	return n
}

// Generation returns a number that changes whenever the result of
// Match(topic) may have changed; equal numbers mean an equal result. Read it
// before calling Match, keep both, and match again when it differs. It
// changes, too, for some filters that do not match topic.
func (idx *Index[K, V]) Generation(topic string) uint64 { return idx.Track(topic).Generation() }

// Outdate changes the Generation of all topics. A caller that uses the
// generation to cache more than Match's result calls it after that other data
// has changed.
func (idx *Index[K, V]) Outdate() {
	for i := range idx.gens.stripes {
		idx.gens.stripes[i].Add(1)
	}
}
