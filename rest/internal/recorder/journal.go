package recorder

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"sync"

	"github.com/linnetmq/linnet/mqtt"
)

// RecentLimit is the capacity of each list of recent events.
const RecentLimit = 1000

// journal is a ring buffer of the latest entries of one kind. It is a dataset. Entries are numbered and
// rotate through a fixed set of notebook keys, so nothing ever needs to be deleted.
type journal[T any] struct {
	prefix string // key prefix in the notebook
	size   int

	mu      sync.Mutex
	entries []T   // a ring, once it is full
	oldest  int   // index of the oldest entry
	next    int64 // the number of the next entry
	saved   int64 // entries below this number have been handed to the notebook
}

// storedEntry is the persisted form of an entry.
type storedEntry[T any] struct {
	Number int64 `json:"number"`
	Entry  T     `json:"entry"`
}

func newJournal[T any](name string, size int) *journal[T] {
	return &journal[T]{prefix: name + "/", size: size}
}

func (j *journal[T]) add(v T) { j.put(v, nil) }

// put adds an entry, or overwrites the last one if replaces returns true for it.
func (j *journal[T]) put(v T, replaces func(last *T) bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if n := len(j.entries); n > 0 && replaces != nil && replaces(j.atLocked(n-1)) {
		*j.atLocked(n - 1), j.saved = v, min(j.saved, j.next-1)
		return
	}
	j.next++
	if len(j.entries) < j.size {
		j.entries = append(j.entries, v)
		return
	}
	j.entries[j.oldest], j.oldest = v, (j.oldest+1)%j.size
}

// erase replaces the matching entries with zero values, which readers must skip.
func (j *journal[T]) erase(match func(*T) bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var zero T
	for i := range j.entries {
		if v := j.atLocked(i); match(v) {
			*v, j.saved = zero, min(j.saved, j.next-int64(len(j.entries)-i))
		}
	}
}

// atLocked returns an entry; 0 is the oldest.
func (j *journal[T]) atLocked(i int) *T { return &j.entries[(j.oldest+i)%len(j.entries)] }

// list returns the matching entries, oldest first. A nil match selects all.
func (j *journal[T]) list(match func(*T) bool) []T {
	j.mu.Lock()
	defer j.mu.Unlock()
	list := []T{} // not nil, which would be null in JSON
	for i := range j.entries {
		if v := j.atLocked(i); match == nil || match(v) {
			list = append(list, *v)
		}
	}
	return list
}

// newest returns the latest entries up to limit, newest first.
func (j *journal[T]) newest(limit int) []T {
	list := j.list(nil)
	slices.Reverse(list)
	return list[:min(limit, len(list))]
}

// load inserts the notebook's entries before those added so far.
func (j *journal[T]) load(book *mqtt.Notebook) error {
	var stored []storedEntry[T]
	err := readNotes(book, j.prefix, func(n *storedEntry[T]) { stored = append(stored, *n) })
	if len(stored) == 0 {
		return err
	}
	slices.SortFunc(stored, func(a, b storedEntry[T]) int { return cmp.Compare(a.Number, b.Number) })
	old := make([]T, len(stored))
	for i := range stored {
		old[i] = stored[i].Entry
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.saved = stored[len(stored)-1].Number + 1
	j.next = j.saved + int64(len(j.entries))
	all := slices.Concat(old, j.entries[j.oldest:], j.entries[:j.oldest])
	j.entries, j.oldest = all[max(0, len(all)-j.size):], 0
	return err
}

func (j *journal[T]) unsaved() []mqtt.Note {
	j.mu.Lock()
	news := make([]T, min(j.next-j.saved, int64(len(j.entries))))
	for i := range news {
		news[i] = *j.atLocked(len(j.entries) - len(news) + i)
	}
	first := j.next - int64(len(news))
	j.saved = j.next
	j.mu.Unlock()
	notes := make([]mqtt.Note, len(news))
	for i := range news {
		n := first + int64(i)
		notes[i] = jsonNote(j.prefix+strconv.FormatInt(n%int64(j.size), 10), storedEntry[T]{n, news[i]})
	}
	return notes
}

// jsonNote returns a record with v as JSON. If v cannot be encoded, as with a time after the year 9999, the
// record deletes the key.
func jsonNote(key string, v any) mqtt.Note {
	value, _ := json.Marshal(v) // nil after an error
	return mqtt.Note{Key: key, Value: value}
}

// readNotes calls f for each record whose key begins with prefix. It skips records that cannot be decoded.
func readNotes[T any](book *mqtt.Notebook, prefix string, f func(*T)) error {
	return book.Range(prefix, prefix+"\xff", func(_ string, value []byte) bool {
		if v := new(T); json.Unmarshal(value, v) == nil {
			f(v)
		}
		return true
	})
}
