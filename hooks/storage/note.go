package storage

import (
	"bytes"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// Note is a decoded notebook record, for inspection tools. A notebook is a key-value bucket; see
// mqtt.Notebook.
type Note struct {
	Notebook string `json:"notebook"`
	Key      []byte `json:"key"`
	Value    []byte `json:"value"`
}

// appendNoteKey appends the store key of a notebook record. The name is length-prefixed, so that the keys of
// different notebooks never interleave.
func appendNoteKey(dst []byte, notebook, key string) []byte {
	return append(appendField(append(dst, prefixNote), notebook), key...)
}

// noteRange returns the range of store keys for a notebook's records with from <= key < to.
func noteRange(notebook, from, to string) (first, end []byte) {
	first, end = appendNoteKey(nil, notebook, from), appendNoteKey(nil, notebook, to)
	if to == "" {
		end = kv.PrefixEnd(end)
	}
	return first, end
}

// IsNote reports whether a key belongs to a notebook record.
func IsNote(key []byte) bool { return len(key) > 0 && key[0] == prefixNote }

// RunEnd returns the first key after the run that contains key, or nil if there is none. A run is a
// contiguous key range: one kind of record, one notebook, or the messages of one history. Each grows
// independently, so an engine may benefit from keeping them in separate files.
func RunEnd(key []byte) []byte {
	n := min(1, len(key))
	if len(key) > 1 && key[0] == prefixNote && key[1] < 0x80 && len(key) >= 2+int(key[1]) {
		n = 2 + int(key[1])
		if i := bytes.IndexByte(key[n:], 0); i >= 0 && string(key[2:n]) == "messages" {
			n = min(len(key), n+i+2) // the history's name, a zero byte, and a byte that selects messages or statistics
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

// decodeNote parses the key of a notebook record, and returns it with its value.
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
