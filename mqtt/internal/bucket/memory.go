package bucket

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
)

// Memory is a Bucket in memory. The zero value is empty. Its records are sorted and split into pages, so that an
// update moves only the records of one page.
type Memory struct {
	mu    sync.Mutex
	pages [][]record // no page is empty; values are replaced, never modified
}

type record struct {
	key   string
	value []byte
}

const recordsPerPage = 256

// Range implements Bucket. No lock is held while f runs. It never fails.
func (m *Memory) Range(from, to string, f func(key string, value []byte) bool) error {
	for {
		rec, found := m.first(from, to)
		if !found || !f(rec.key, rec.value) {
			return nil
		}
		from = rec.key + "\x00"
	}
}

// Update implements Bucket. f must not read the bucket. It never fails.
func (m *Memory) Update(_ context.Context, f func(Writer)) error {
	m.Apply(f)
	return nil
}

// Apply is Update without a context or an error.
func (m *Memory) Apply(f func(Writer)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f((*memoryWriter)(m))
}

// memoryWriter is a Memory whose lock is held.
type memoryWriter Memory

func (w *memoryWriter) Put(key string, value []byte) {
	m, rec := (*Memory)(w), record{key, bytes.Clone(value)}
	switch page, i, found := m.findLocked(key); {
	case value != nil && found:
		m.pages[page][i] = rec
	case value != nil:
		m.insertLocked(page, i, rec)
	case found:
		m.removeLocked(page, i, i+1)
	}
}

func (m *Memory) insertLocked(page, i int, rec record) {
	switch {
	case len(m.pages) == 0:
		m.pages = append(m.pages, nil)
	case page == len(m.pages):
		page, i = page-1, len(m.pages[page-1])
	}
	records := slices.Insert(m.pages[page], i, rec)
	if m.pages[page] = records; len(records) > recordsPerPage {
		half := len(records) / 2
		m.pages[page] = slices.Clone(records[:half])
		m.pages = slices.Insert(m.pages, page+1, slices.Clone(records[half:]))
	}
}

func (m *Memory) removeLocked(page, from, to int) {
	if m.pages[page] = slices.Delete(m.pages[page], from, to); len(m.pages[page]) == 0 {
		m.pages = slices.Delete(m.pages, page, page+1)
	}
}

func (w *memoryWriter) DeleteRange(from, to string) {
	m := (*Memory)(w)
	for {
		page, first, _ := m.findLocked(from)
		if page == len(m.pages) {
			return
		}
		end := len(m.pages[page])
		if to != "" {
			end, _ = slices.BinarySearchFunc(m.pages[page], to, compareKey)
		}
		if end <= first {
			return
		}
		m.removeLocked(page, first, end)
	}
}

func (m *Memory) first(from, to string) (record, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if page, i, _ := m.findLocked(from); page < len(m.pages) && (to == "" || m.pages[page][i].key < to) {
		return m.pages[page][i], true
	}
	return record{}, false
}

// findLocked returns the position of the first record at or after key; page is len(m.pages) if there is none.
func (m *Memory) findLocked(key string) (page, i int, found bool) {
	page, _ = slices.BinarySearchFunc(m.pages, key, func(records []record, key string) int { return compareKey(records[len(records)-1], key) })
	if page < len(m.pages) {
		i, found = slices.BinarySearchFunc(m.pages[page], key, compareKey)
	}
	return page, i, found
}

func compareKey(n record, key string) int { return strings.Compare(n.key, key) }
