package mqtt

// commitRecord identifies a notebook record that is written in the same commit as messages: a history entry, a
// delayed message, or a note of a Batch, such as a Kafka offset. If the commit's outcome is unknown, the record is
// rolled back with the messages. A surviving offset would otherwise skip messages that were never stored.
type commitRecord struct {
	notebook string
	key      string
	size     int64
	owner    recordOwner // nil for the notes of a Batch
	sender   *Client     // the publisher of a history entry, or nil
}

// recordOwner is notified when the commit of its record has finished.
type recordOwner interface {
	// Committed runs on a goroutine of the store, and must not block.
	Committed(key string, size int64, stored bool)
}

// putRecord adds a record to the publication's transaction. The store must be a NoteStore.
func (r *router) putRecord(record commitRecord, value []byte) {
	st := r.begin()
	if tx, ok := st.tx.(NoteTx); ok {
		raiseFormat(tx)
		tx.PutNote(record.notebook, Note{Key: record.key, Value: value})
	}
	st.records = append(st.records, record)
}

// commitRecords lists the records of one commit.
type commitRecords []commitRecord

func (records commitRecords) committed(err error) {
	for i := range records {
		if r := &records[i]; r.owner != nil {
			r.owner.Committed(r.key, r.size, err == nil)
		}
	}
}

// countUnstored counts the messages of a failed commit that only a history would have stored. Those that have
// durable subscribers are counted for the subscribers.
func (c *commit) countUnstored() {
	if c.err == nil || len(c.deliveries) > 0 {
		return
	}
	for _, r := range c.records {
		if r.sender == nil {
			continue
		}
		if sess := r.sender.session.Load(); !c.isAwaited() || !sess.retries(codeFor(storeRefusal(c.err))) {
			c.server.stats.drop(DropNotStored, sess)
		}
	}
}

// remove adds the deletion of the records to a transaction. Their publisher was not acknowledged and will resend
// the messages.
func (records commitRecords) remove(tx StoreTx) {
	if noteTx, ok := tx.(NoteTx); ok {
		for _, r := range records {
			noteTx.PutNote(r.notebook, Note{Key: r.key})
		}
	}
}
