package migration

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/internal/memberqueue"
	"github.com/linnetmq/linnet/mqtt"
)

// memberNotebooks held the state of the protocols between members, and the progress of release 0.9 in their queues.
// None of them has a message that no queue has.
var memberNotebooks = []string{"members/checked", "members/cleared", "members/doubts", "members/ledgers", "messages-from"}

// The limits of one write, in deliveries and in bytes of their payloads.
const batchDeliveries, batchBytes = 1000, 1 << 20

// transferTopic is the topic of a transferRecord.
const transferTopic = "$SYS/member/parcel"

// transferRecord was a part of a session that was moving to another member. It is stored as a line of JSON, followed
// by the payload. Without a topic it has no message, but a step of the protocol or a copy of subscriptions.
type transferRecord struct {
	Topic      string `json:"topic"`
	Origin     string `json:"origin"`
	Properties []byte `json:"properties"`
	QoS        byte   `json:"qos"`
	Retain     bool   `json:"retain"`
}

// ConvertMembers rewrites the queues that a member has kept for others as plain messages. Call it before a server uses
// the store. After an error the store may not load, and another call continues the work.
func ConvertMembers(store *storage.Store, log *slog.Logger) error {
	queues, converted, err := store.MemberQueues()
	if converted || err != nil {
		return err
	}
	if len(queues) > 0 {
		log.Info("converting the queues of former members", "queues", len(queues))
	}
	// Without queues, the store loads as it is. So it may be full, which only a running broker can change.
	if err := convertMembers(store, queues); err != nil && len(queues) > 0 {
		return fmt.Errorf("convert the queues of former members: %w; start again once the store accepts writes, "+
			"or export the queues and delete their sessions with release 0.9", err)
	}
	return nil
}

// convertMembers writes the marker last, so an interrupted conversion is repeated.
func convertMembers(store *storage.Store, queues []mqtt.StoredSession) error {
	err := commit(store, func(tx mqtt.NoteTx) {
		for _, name := range memberNotebooks {
			tx.DeleteNotes(name, "", "")
		}
	})
	for i := 0; err == nil && i < len(queues); i++ {
		err = convertQueue(store, &queues[i])
	}
	if err != nil {
		return err
	}
	return commit(store, func(tx mqtt.NoteTx) {
		tx.PutNote(memberqueue.ConvertedNotebook, mqtt.Note{Key: "queues", Value: []byte{1}})
	})
}

// convertQueue replaces each delivery at its own sequence number, so that no message is ever missing or stored twice.
func convertQueue(store *storage.Store, session *mqtt.StoredSession) error {
	var next uint64
	for more := true; more; {
		var batch []*mqtt.StoredDelivery
		size := 0
		more = false
		err := store.Queue(session.Session, next, math.MaxUint64, func(d *mqtt.StoredDelivery) bool {
			batch, size, next = append(batch, d), size+len(d.Body.Payload), d.Reference.Place+1
			more = len(batch) == batchDeliveries || size >= batchBytes
			return !more
		})
		if err == nil {
			err = commit(store, func(tx mqtt.NoteTx) {
				for _, d := range batch {
					convertDelivery(tx, d)
				}
			})
		}
		if err != nil {
			return err
		}
	}
	session.SentBefore = next // a member started sending without waiting for this record to be stored
	return commit(store, func(tx mqtt.NoteTx) {
		tx.ResetSession(session.Session) // its subscriptions and QoS 2 state belonged to the link
		tx.PutSession(session)
	})
}

// convertDelivery writes the plain form of a delivery, or deletes one that has no message.
func convertDelivery(tx mqtt.StoreTx, d *mqtt.StoredDelivery) {
	ref, body := d.Reference, d.Body
	record, payload, isTransfer := decodeTransfer(&body)
	switch {
	case d.Released, isTransfer && record.Topic == "":
		tx.Dequeue(ref.Session, ref.Place)
		return
	case isTransfer:
		body.Topic, body.Payload, body.Properties, body.Origin = record.Topic, payload, record.Properties, record.Origin
		body.QoS, body.Retain, ref.QoS = record.QoS, record.Retain, record.QoS
	case len(ref.IDs) == 0 && ref.Share == "":
		return
	}
	ref.IDs = nil  // they held the metadata of the link
	ref.Share = "" // or it would move to a subscriber here
	tx.Enqueue(&body, []mqtt.StoredReference{ref})
}

// decodeTransfer reports false for a record that it cannot read, which then stays for the operator to make sense of.
func decodeTransfer(body *mqtt.StoredBody) (record transferRecord, payload []byte, ok bool) {
	if body.Topic != transferTopic {
		return record, nil, false
	}
	head, payload, _ := bytes.Cut(body.Payload, []byte("\n"))
	err := json.Unmarshal(head, &record)
	return record, payload, err == nil && record.QoS <= 2 && record.Topic != transferTopic // the last would be unwrapped again
}

// commit writes a transaction and waits until it is on the disk.
func commit(store *storage.Store, change func(mqtt.NoteTx)) error {
	tx, _ := store.Begin().(mqtt.NoteTx) // true of every transaction of a storage.Store
	change(tx)
	result := make(chan error, 1) // buffered, because the store must not block
	tx.Commit(mqtt.StoreSynced, func(err error) { result <- err })
	return <-result
}
