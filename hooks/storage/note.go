package storage

import (
	"bytes"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// Note is a record of a notebook, for people and tools.
type Note struct {
	Notebook string `json:"notebook"`
	Key      []byte `json:"key"`
	Value    []byte `json:"value"`
}

// appendNoteKey appends the key of a note. The name is length-prefixed, so that no
// notebook's keys lie among those of another.
func appendNoteKey(dst []byte, notebook, key string) []byte {
	return append(appendField(append(dst, prefixNote), notebook), key...)
}

// noteRange returns the keys of the store between which the notes with from <= key < to lie.
func noteRange(notebook, from, to string) (first, end []byte) {
	first, end = appendNoteKey(nil, notebook, from), appendNoteKey(nil, notebook, to)
	if to == "" {
		end = kv.PrefixEnd(end)
	}
	return first, end
}

// IsNote reports whether a key is that of a note.
func IsNote(key []byte) bool { return len(key) > 0 && key[0] == prefixNote }

// RunEnd returns the first key after the run that a key is in, nil if there is none. A run is a kind of record,
// a notebook, or the messages of one history. Each grows by itself, so an engine may do well to keep them apart.
func RunEnd(key []byte) []byte {
	n := min(1, len(key))
	if len(key) > 1 && key[0] == prefixNote && key[1] < 0x80 && len(key) >= 2+int(key[1]) {
		n = 2 + int(key[1])
		if i := bytes.IndexByte(key[n:], 0); i >= 0 && string(key[2:n]) == "messages" {
			n = min(len(key), n+i+2) // its name, 0, and whether they are messages or figures
		}
	}
	return kv.PrefixEnd(key[:n])
}

// Notes implements mqtt.NoteStore.
func (s *Store) Notes(notebook, from, to string, f func(key string, value []byte) bool) error {
	if to != "" && from >= to {
		return nil
	}
	first, end := noteRange(notebook, from, to)
	head := len(first) - len(from)
	return s.records.scan(first, end, func(key []byte, d decoder) (bool, error) {
		return f(string(key[head:]), d.rest), nil
	})
}

// PutNote implements mqtt.NoteTx.
func (t *tx) PutNote(notebook string, note mqtt.Note) {
	t.key = appendNoteKey(t.key[:0], notebook, note.Key)
	if note.Value == nil {
		t.batch.Delete(t.key)
		return
	}
	t.value = append(append(t.value[:0], format), note.Value...)
	t.put()
}

// DeleteNotes implements mqtt.NoteTx.
func (t *tx) DeleteNotes(notebook, from, to string) {
	t.batch.DeleteRange(noteRange(notebook, from, to))
}

// decodeNote parses the key of a note, and returns the note with its value.
func decodeNote(key, value []byte) (*Note, error) {
	d := decoder{rest: key[1:]}
	notebook := d.bytes()
	if d.err != nil {
		return nil, errKeyShape
	}
	return &Note{Notebook: string(notebook), Key: d.rest, Value: value}, nil
}

var (
	_ mqtt.NoteStore = (*Store)(nil)
	_ mqtt.NoteTx    = (*tx)(nil)
)
