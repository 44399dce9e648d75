package mqtt

import "encoding/binary"

// The server's own notes, those of message histories and delayed messages, are made of these fields.

// appendField appends a length and as many bytes.
func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// appendNumbers appends what fieldReader.number reads.
func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// appendOrdered appends a number that is not negative so that keys sort as the numbers do.
func appendOrdered(dst []byte, n int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(n)) }

const orderedSize = 8

// orderedIn reads what appendOrdered wrote at the beginning of key.
func orderedIn(key string) int64 { return int64(binary.BigEndian.Uint64([]byte(key[:orderedSize]))) }

// fieldReader takes a value apart. What it returns are views, and zero once the value has proved too short.
type fieldReader struct {
	rest  []byte
	short bool
}

func (r *fieldReader) number() int64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.rest, r.short = nil, true
		return 0
	}
	r.rest = r.rest[size:]
	return int64(n)
}

func (r *fieldReader) field() []byte {
	n := r.number()
	if n < 0 || n > int64(len(r.rest)) {
		r.rest, r.short = nil, true
		return nil
	}
	field := r.rest[:n:n]
	r.rest = r.rest[n:]
	return field
}

// internalRecord is a note that the server writes in the commit of a publisher.
type internalRecord struct {
	notebook string
	key      string
	size     int64
	owner    interface {
		// committed is called by the store when the commit is over. It must not block.
		committed(note *internalRecord, stored bool)
	}
}

// putInternalRecord adds a note to what the publication changes in the store, which is a NoteStore.
func (r *router) putInternalRecord(note internalRecord, value []byte) {
	st := r.begin()
	if tx, ok := st.tx.(NoteTx); ok {
		raiseFormat(tx)
		tx.PutNote(note.notebook, Note{Key: note.key, Value: value})
	}
	st.records = append(st.records, note)
}

// internalRecords are those of one commit.
type internalRecords []internalRecord

func (notes internalRecords) committed(err error) {
	for i := range notes {
		notes[i].owner.committed(&notes[i], err == nil)
	}
}

// remove adds their removal to a transaction: their publisher was not acknowledged, and will send them again.
func (notes internalRecords) remove(tx StoreTx) {
	if noteTx, ok := tx.(NoteTx); ok {
		for _, note := range notes {
			noteTx.PutNote(note.notebook, Note{Key: note.key})
		}
	}
}
