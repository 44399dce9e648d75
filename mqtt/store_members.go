package mqtt

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// Up to release 0.8, several brokers could share the load as members. This file reads what only a member has stored;
// docs/dev/store-format.md describes those records.

// memberQueuePrefix begins the ClientID of a session in which a member has queued messages for another one.
const memberQueuePrefix = CollectorPrefix + "member:"

// IsMemberQueue reports whether a ClientID is that of a queue which release 0.8 or earlier has kept for another member.
// Such a session has no subscriptions, never expires, and cannot be resumed. [Server.QueuedMessages] reads its messages,
// and [Server.DeleteSession] discards them.
func IsMemberQueue(clientID string) bool { return strings.HasPrefix(clientID, memberQueuePrefix) }

var errMemberQueue = errors.New("mqtt: the queue of a former member can only be read and deleted")

// memberStamp is a big-endian number that a member has stored with a message, or zero. For a retained message, it is the
// time of publication in memberStampUnits since 1970.
type memberStamp [6]byte

const memberStampUnit = 16 // microseconds

// cutMemberStamp splits stored properties into the stamp and the message's own. The stamp has the form of two Subscription
// Identifiers, which no published message has. Each is one more than a half of the stamp.
func cutMemberStamp(stored []byte) (stamp memberStamp, properties []byte) {
	properties = stored
	for i := 0; i < len(stamp); i += 3 {
		if len(properties) == 0 || properties[0] != byte(packets.PropSubscriptionID) {
			return memberStamp{}, stored
		}
		id, n := binary.Uvarint(properties[1:])
		if n <= 0 {
			return memberStamp{}, stored
		}
		half := id - 1
		copy(stamp[i:], []byte{byte(half >> 16), byte(half >> 8), byte(half)})
		properties = properties[1+n:]
	}
	return stamp, properties
}

// time returns when a retained message was published, or zero without a stamp.
func (stamp memberStamp) time() time.Time {
	if stamp == (memberStamp{}) {
		return time.Time{}
	}
	units := int64(binary.BigEndian.Uint16(stamp[:]))<<32 | int64(binary.BigEndian.Uint32(stamp[2:]))
	return clock.FromMicroseconds(units * memberStampUnit)
}

// memberNotebooks held the state of the protocols between members. None of them has a message that no queue has.
var memberNotebooks = []string{"members/cleared", "members/doubts", "members/ledgers", "messages-from"}

// checkedNotebook stores, by the number of a member queue's session, the sequence number before which that queue has only
// messages. It saves reading a long queue at every start.
const checkedNotebook = "members/checked"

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

// unwrapForwarded turns a delivery of a member queue into the plain message, and reports whether it has one.
func unwrapForwarded(sd *StoredDelivery) (plain StoredDelivery, isMessage bool) {
	plain = *sd
	plain.Reference.IDs = nil  // they held the metadata of the link
	plain.Reference.Share = "" // or it would move to a subscriber here
	if sd.Released || sd.Body.Topic != transferTopic {
		return plain, !sd.Released
	}
	head, payload, _ := bytes.Cut(sd.Body.Payload, []byte("\n"))
	var record transferRecord
	if json.Unmarshal(head, &record) != nil {
		return plain, true // the operator may still make sense of it
	}
	plain.Body = StoredBody{
		Topic: record.Topic, Payload: payload, Properties: record.Properties, Origin: record.Origin,
		QoS: record.QoS, Retain: record.Retain, ExpiresAt: sd.Body.ExpiresAt, Seq: sd.Body.Seq,
	}
	plain.Reference.QoS = record.QoS
	return plain, record.Topic != ""
}

// detachMemberQueues removes the subscriptions and QoS 2 state of the member queues from a state that is about to be
// loaded, so that they never receive a message. It returns their numbers.
func detachMemberQueues(state *StoredState) map[uint64]bool {
	queues := make(map[uint64]bool)
	for i := range state.Sessions {
		if record := &state.Sessions[i]; IsMemberQueue(record.ClientID) {
			queues[record.Session] = true
		}
	}
	if len(queues) > 0 {
		state.Subscriptions = slices.DeleteFunc(state.Subscriptions, func(sub StoredSubscription) bool { return queues[sub.Session] })
		state.Received = slices.DeleteFunc(state.Received, func(id StoredReceived) bool { return queues[id.Session] })
	}
	return queues
}

// cleanUpAfterMembers deletes what only members could use. It runs before any queue is opened, and rewrites no message.
// So every step can be repeated, and after a crash or an error the next start finishes the work.
func (s *Server) cleanUpAfterMembers(queues map[uint64]bool) error {
	checked, err := s.loadNumbers(checkedNotebook)
	if err != nil {
		return err
	}
	for number := range queues {
		err = errors.Join(err, s.cleanMemberQueue(number, uint64(checked[number])))
	}
	for number := range checked {
		if !queues[number] {
			s.storeChecked(number, 0)
		}
	}
	for _, name := range memberNotebooks {
		err = errors.Join(err, s.dropNotebook(name))
	}
	return err
}

// cleanMemberQueue deletes everything but the messages from a member queue, starting at a sequence number.
func (s *Server) cleanMemberQueue(session, from uint64) error {
	var obsolete []uint64
	end := from
	err := s.options.Store.Queue(session, from, math.MaxUint64, func(sd *StoredDelivery) bool {
		if _, isMessage := unwrapForwarded(sd); !isMessage {
			obsolete = append(obsolete, sd.Reference.Place)
		}
		end = sd.Reference.Place + 1
		return true
	})
	if err != nil || end == from {
		return err
	}
	var changes storeChanges
	for places := range slices.Chunk(obsolete, maximumLoaded) {
		tx := s.options.Store.Begin()
		for _, place := range places {
			tx.Dequeue(session, place)
		}
		s.commitChange(tx, &changes, nil)
	}
	if err := s.await(&changes, DurabilityOS); err != nil {
		return err
	}
	s.storeChecked(session, end)
	return nil
}

// storeChecked writes a record of checkedNotebook, or deletes it if end is 0.
func (s *Server) storeChecked(session, end uint64) {
	tx := s.options.Store.Begin()
	putNumber(tx, checkedNotebook, session, int64(end))
	s.commitLazily(tx)
}

// dropNotebook deletes all records of a notebook. It writes nothing if there are none.
func (s *Server) dropNotebook(name string) error {
	key, err := bucket.FirstKey(s.internalNotebook(name).bucket(), "", "")
	if err != nil || key == "" {
		return err
	}
	tx := s.options.Store.Begin()
	if notes, ok := tx.(NoteTx); ok {
		notes.DeleteNotes(name, "", "")
	}
	s.commitLazily(tx)
	return nil
}
