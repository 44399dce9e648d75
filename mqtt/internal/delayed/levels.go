package delayed

import (
	"maps"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/usage"
)

// levelEntries are the pending messages whose topics are below one first level, which is the name of their tenant.
type levelEntries struct {
	keys  map[int64]string // by ID
	bytes int64
}

func (s *Scheduler) addToLevelLocked(e *entry) {
	if e.level == "" {
		return
	}
	l := s.byLevel[e.level]
	if l == nil {
		l = &levelEntries{keys: make(map[int64]string)}
		s.byLevel[e.level] = l
	}
	l.keys[e.id] = e.key
	l.bytes += e.size
}

func (s *Scheduler) removeFromLevelLocked(e *entry) {
	if l := s.byLevel[e.level]; l != nil {
		l.bytes -= e.size
		if delete(l.keys, e.id); len(l.keys) == 0 {
			delete(s.byLevel, e.level)
		}
	}
}

// Usage returns the size of the pending messages whose topics are below a first level.
func (s *Scheduler) Usage(level string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.byLevel[level]; l != nil {
		return l.bytes
	}
	return 0
}

// MemoryOf is Memory for the messages that Usage counts.
func (s *Scheduler) MemoryOf(level string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.memoryFor(s.byLevel[level].size())
}

// size returns the number and size of the messages; l may be nil.
func (l *levelEntries) size() (messages, bytes int64) {
	if l == nil {
		return 0, 0
	}
	return int64(len(l.keys)), l.bytes
}

// exceedsShareLocked applies usage.ExceedsShare to a tenant's new message. memory is the total with that message.
func (s *Scheduler) exceedsShareLocked(e *entry, memory int64) bool {
	limits := s.cfg.Limits()
	messages, bytes := s.byTenant[e.owner.tenant].messages, s.byTenant[e.owner.tenant].bytes
	return usage.ExceedsShare(messages, s.stats.Messages, limits.Messages) ||
		usage.ExceedsShare(bytes+e.size, s.stats.Bytes+e.size, limits.Bytes) ||
		usage.ExceedsShare(s.memoryFor(messages+1, bytes+e.size), memory, limits.MemoryBudget/2)
}

func (s *Scheduler) keysOf(level string) map[int64]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.byLevel[level]; l != nil {
		return maps.Clone(l.keys)
	}
	return nil
}

// IDs returns the messages that Usage counts.
func (s *Scheduler) IDs(level string) []int64 { return slices.Collect(maps.Keys(s.keysOf(level))) }

// ListLevel is List for the messages that Usage counts. It reads no others.
func (s *Scheduler) ListLevel(level string, due time.Time, id int64, f func(*Message) bool) (err error) {
	keys := slices.Sorted(maps.Values(s.keysOf(level)))
	i, _ := slices.BinarySearch(keys, keyAfter(due, id))
	for more := true; more && err == nil && i < len(keys); i++ {
		err = s.listRange(keys[i], keys[i]+"\x00", func(m *Message) bool {
			more = f(m)
			return false
		})
	}
	return err
}
