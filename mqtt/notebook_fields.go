package mqtt

import "encoding/binary"

// These functions encode the fields of the server's internal records, such as message histories and delayed
// messages.

// appendField appends a length-prefixed byte string.
func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

// appendNumbers appends unsigned varints.
func appendNumbers(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// appendOrdered appends a non-negative number in big-endian form, so that keys sort numerically.
func appendOrdered(dst []byte, n int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(n)) }

const orderedSize = 8

// orderedIn decodes the number that appendOrdered wrote at the start of key.
func orderedIn(key string) int64 { return int64(binary.BigEndian.Uint64([]byte(key[:orderedSize]))) }

// fieldReader decodes a record's value. The slices it returns alias the input. After truncated input it sets
// short and returns zero values.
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

// internalRecord identifies a record that the server writes in a publisher's commit.
type internalRecord struct {
	notebook string
	key      string
	size     int64
	owner    interface {
		// committed is called by the store when the commit has finished. It must not block.
		committed(note *internalRecord, stored bool)
	}
}

// putInternalRecord adds a record to the publication's transaction. The store must be a NoteStore.
func (r *router) putInternalRecord(note internalRecord, value []byte) {
	st := r.begin()
	if tx, ok := st.tx.(NoteTx); ok {
		raiseFormat(tx)
		tx.PutNote(note.notebook, Note{Key: note.key, Value: value})
	}
	st.records = append(st.records, note)
}

// internalRecords lists the records of one commit.
type internalRecords []internalRecord

func (notes internalRecords) committed(err error) {
	for i := range notes {
		notes[i].owner.committed(&notes[i], err == nil)
	}
}

// remove adds the deletion of the records to a transaction. Their publisher was not acknowledged and will
// resend the messages.
func (notes internalRecords) remove(tx StoreTx) {
	if noteTx, ok := tx.(NoteTx); ok {
		for _, note := range notes {
			noteTx.PutNote(note.notebook, Note{Key: note.key})
		}
	}
}
