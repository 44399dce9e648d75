package mqtt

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
