package storage

import (
	"encoding/binary"
	"fmt"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/memberqueue"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Up to release 0.8, several brokers could share the load as members. This file keeps the forms that only they have
// stored from reaching the server; docs/dev/store-format.md describes them.

// stampUnit is the unit of a retained message's stamp, in nanoseconds.
const stampUnit = 16_000

// cutStamp splits stored properties into a member's stamp, or 0, and the message's own. The stamp has the form of two
// Subscription Identifiers, which no published message has. Each is one more than a half of its 48 bits.
func cutStamp(stored []byte) (stamp int64, properties []byte) {
	properties = stored
	for range 2 {
		if len(properties) == 0 || properties[0] != byte(packets.PropSubscriptionID) {
			return 0, stored
		}
		id, n := binary.Uvarint(properties[1:])
		if n <= 0 {
			return 0, stored
		}
		stamp, properties = stamp<<24|int64((id-1)&(1<<24-1)), properties[1+n:]
	}
	return stamp, properties
}

// MemberQueues is for the migration of the linnet program. It reports whether that has converted the store, and otherwise
// reads the session records to find the queues that a member has kept for others.
func (s *Store) MemberQueues() (queues []mqtt.StoredSession, converted bool, err error) {
	if converted, err = s.membersConverted(); converted || err != nil {
		return nil, converted, err
	}
	records := s.records
	records.damaged = func([]byte, error) {} // Load reports it
	from, to := prefixRange(prefixSession)
	err = records.scan(from, to, func(key []byte, d decoder) (bool, error) {
		var session mqtt.StoredSession
		err := d.session(&session)
		if err == nil && len(key) == numberKeySize && memberqueue.Is(session.ClientID) {
			session.Session = numberIn(key)
			queues = append(queues, session)
		}
		return true, err
	})
	return queues, false, err
}

func (s *Store) membersConverted() (converted bool, err error) {
	err = s.Notes(memberqueue.ConvertedNotebook, "", "", func(string, []byte) bool {
		converted = true
		return false
	})
	return converted, err
}

// checkMemberQueues refuses a store in which the server would take the records of a member queue for plain messages.
func (l *loader) checkMemberQueues() error {
	for i := range l.state.Sessions {
		session := &l.state.Sessions[i]
		if !memberqueue.Is(session.ClientID) {
			continue
		}
		if converted, err := l.store.membersConverted(); converted || err != nil {
			return err
		}
		_, last, err := l.store.QueueEnds(session.Session)
		if err != nil {
			return err
		}
		if last.Place > 0 {
			return fmt.Errorf("the session %s has messages for a former member; start the linnet program once on this store to convert them, "+
				"or export them and delete the session with release 0.9: %w", session.ClientID, kv.ErrFormat)
		}
	}
	return nil
}
