package mqtt

import "sync/atomic"

// subscriberTable holds the subscribers of one shared subscription, in no particular order. Updates take
// constant time under a lock, and reads are lock-free.
//
// Subscribers occupy the first slots, and a removed one is replaced by the last. A concurrent reader may see
// a subscriber twice, and can miss one only if changes was incremented meanwhile.
type subscriberTable struct {
	table   atomic.Pointer[[]atomic.Pointer[subscription]]
	len     atomic.Int64
	changes atomic.Uint64 // incremented before and after a slot is emptied or reused
}

const smallestTable = 4

// slots returns the occupied slots, some of which may be emptied concurrently.
func (t *subscriberTable) slots() []atomic.Pointer[subscription] {
	n := int(t.len.Load())
	table := t.table.Load()
	if table == nil {
		return nil
	}
	return (*table)[:min(n, len(*table))]
}

// all returns a copy.
func (t *subscriberTable) all() []*subscription {
	slots := t.slots()
	list := make([]*subscription, 0, len(slots))
	for i := range slots {
		if m := slots[i].Load(); m != nil {
			list = append(list, m)
		}
	}
	return list
}

// has reports whether m is in the table.
func (t *subscriberTable) has(m *subscription) bool {
	for {
		before := t.changes.Load()
		slots := t.slots()
		if at := int(m.groupIndex.Load()); at < len(slots) && slots[at].Load() == m {
			return true
		}
		if t.changes.Load() == before {
			return false
		}
	}
}

// put adds m, replacing old if that is not nil. The lock is held.
func (t *subscriberTable) put(m, old *subscription) {
	defer t.changes.Add(1)
	if old != nil {
		m.groupIndex.Store(old.groupIndex.Load())
		(*t.table.Load())[m.groupIndex.Load()].Store(m)
		return
	}
	n := int(t.len.Load())
	table := t.table.Load()
	if table == nil || n == len(*table) {
		table = t.resize(max(smallestTable, 2*n))
	}
	m.groupIndex.Store(int32(n))
	t.changes.Add(1)
	(*table)[n].Store(m)
	t.len.Store(int64(n + 1))
}

// remove removes m and returns the number of remaining subscribers. The lock is held.
func (t *subscriberTable) remove(m *subscription) (left int) {
	defer t.changes.Add(1)
	left = int(t.len.Load()) - 1
	table := *t.table.Load()
	last := table[left].Load()
	at := m.groupIndex.Load()
	table[at].Store(last)
	last.groupIndex.Store(at)
	t.changes.Add(1)
	table[left].Store(nil)
	t.len.Store(int64(left))
	if len(table) > smallestTable && left <= len(table)/4 {
		t.resize(len(table) / 2)
	}
	return left
}

// resize copies the subscribers to a table of another size. Readers of the old table see a snapshot. The lock
// is held.
func (t *subscriberTable) resize(size int) *[]atomic.Pointer[subscription] {
	table := make([]atomic.Pointer[subscription], size)
	slots := t.slots()
	for i := range slots {
		table[i].Store(slots[i].Load())
	}
	t.table.Store(&table)
	return &table
}
