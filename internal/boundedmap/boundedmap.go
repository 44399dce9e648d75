// Package boundedmap provides a map of bounded size, for state keyed by client identities, which an attacker
// can invent freely.
package boundedmap

// Map evicts roughly the least recently used entries: entries live in two generations, and when
// the younger is full, the older is dropped. It is not safe for concurrent use.
type Map[K comparable, V any] struct {
	size       int // maximum entries per generation
	young, old map[K]*V
}

// New returns a Map that holds up to limit entries, and at least half as many before it evicts one. If limit
// is less than two, it holds two.
func New[K comparable, V any](limit int) Map[K, V] {
	return Map[K, V]{size: max(limit/2, 1), young: map[K]*V{}}
}

// Find returns the entry of k, nil if there is none.
func (m *Map[K, V]) Find(k K) *V {
	if v := m.young[k]; v != nil {
		return v
	}
	v := m.old[k]
	if v != nil {
		delete(m.old, k)
		m.put(k, v)
	}
	return v
}

// Get returns the entry of k, creating it if needed.
func (m *Map[K, V]) Get(k K) *V {
	if v := m.Find(k); v != nil {
		return v
	}
	v := new(V)
	m.put(k, v)
	return v
}

func (m *Map[K, V]) put(k K, v *V) {
	if len(m.young) >= m.size {
		m.old, m.young = m.young, map[K]*V{}
	}
	m.young[k] = v
}

// Len returns how many entries there are.
func (m *Map[K, V]) Len() int { return len(m.young) + len(m.old) }

// Clear removes all entries.
func (m *Map[K, V]) Clear() { m.young, m.old = map[K]*V{}, nil }
