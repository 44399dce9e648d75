package mqtt

import (
	"bytes"
	"slices"
	"strings"
	"sync"
)

// memoryNotebooks holds the notebooks of a server without a NoteStore.
type memoryNotebooks struct {
	mu     sync.Mutex
	byName map[string]*memoryNotes
}

func (b *memoryNotebooks) open(name string) *memoryNotes {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byName == nil {
		b.byName = make(map[string]*memoryNotes)
	}
	if b.byName[name] == nil {
		b.byName[name] = new(memoryNotes)
	}
	return b.byName[name]
}

// memoryNotes holds the records of one in-memory notebook. They are sorted and split into pages, so that an
// update moves only the records of one page.
type memoryNotes struct {
	mu    sync.Mutex
	pages [][]Note // no page is empty; values are replaced, never modified
}

const notesPerPage = 256

func (m *memoryNotes) write(notes []Note) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, note := range notes {
		note.Value = bytes.Clone(note.Value)
		switch page, i, found := m.findLocked(note.Key); {
		case note.Value != nil && found:
			m.pages[page][i] = note
		case note.Value != nil:
			m.insertLocked(page, i, note)
		case found:
			m.removeLocked(page, i, i+1)
		}
	}
}

func (m *memoryNotes) insertLocked(page, i int, note Note) {
	switch {
	case len(m.pages) == 0:
		m.pages = append(m.pages, nil)
	case page == len(m.pages):
		page, i = page-1, len(m.pages[page-1])
	}
	notes := slices.Insert(m.pages[page], i, note)
	if m.pages[page] = notes; len(notes) > notesPerPage {
		half := len(notes) / 2
		m.pages[page] = slices.Clone(notes[:half])
		m.pages = slices.Insert(m.pages, page+1, slices.Clone(notes[half:]))
	}
}

func (m *memoryNotes) removeLocked(page, from, to int) {
	if m.pages[page] = slices.Delete(m.pages[page], from, to); len(m.pages[page]) == 0 {
		m.pages = slices.Delete(m.pages, page, page+1)
	}
}

func (m *memoryNotes) deleteRange(from, to string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for {
		page, first, _ := m.findLocked(from)
		if page == len(m.pages) {
			return
		}
		end := len(m.pages[page])
		if to != "" {
			end, _ = slices.BinarySearchFunc(m.pages[page], to, compareNoteKey)
		}
		if end <= first {
			return
		}
		m.removeLocked(page, first, end)
	}
}

// each calls f for the records in a range, without holding the lock.
func (m *memoryNotes) each(from, to string, f func(key string, value []byte) bool) {
	for {
		note, found := m.first(from, to)
		if !found || !f(note.Key, note.Value) {
			return
		}
		from = note.Key + "\x00"
	}
}

func (m *memoryNotes) first(from, to string) (Note, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if page, i, _ := m.findLocked(from); page < len(m.pages) && (to == "" || m.pages[page][i].Key < to) {
		return m.pages[page][i], true
	}
	return Note{}, false
}

// findLocked returns the position of the first record at or after key; page is len(m.pages) if there is none.
func (m *memoryNotes) findLocked(key string) (page, i int, found bool) {
	page, _ = slices.BinarySearchFunc(m.pages, key, func(notes []Note, key string) int { return compareNoteKey(notes[len(notes)-1], key) })
	if page < len(m.pages) {
		i, found = slices.BinarySearchFunc(m.pages[page], key, compareNoteKey)
	}
	return page, i, found
}

func compareNoteKey(n Note, key string) int { return strings.Compare(n.Key, key) }
