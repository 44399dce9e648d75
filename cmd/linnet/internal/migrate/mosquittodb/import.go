package mosquittodb

import (
	"errors"
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Imported counts what Import has imported.
type Imported struct {
	Sessions, Subscriptions int
	// Messages are on their way to clients, queued or in flight.
	Messages int
	Retained int
	// LeftOut are records that cannot be imported: queued messages of QoS 0, and topics,
	// filters and client identifiers that MQTT does not allow.
	LeftOut int
	// Final reports whether Mosquitto wrote the file on shutdown. Otherwise later changes are
	// missing.
	Final bool
}

// Warnings say which parts of the file were not imported.
func (i *Imported) Warnings(file string) (list []string) {
	if !i.Final {
		list = append(list, file+" was written while Mosquitto ran: what has changed since then is missing. Stop Mosquitto first, it writes the file when it ends")
	}
	if i.LeftOut > 0 {
		list = append(list, fmt.Sprintf("%d records of %s are left out: queued messages of QoS 0, or topics, filters and client identifiers that MQTT does not allow", i.LeftOut, file))
	}
	return list
}

// ErrUsed is matched by the error of Import for a store that a server has used.
var ErrUsed = errors.New("the store has been used already")

// Import writes the contents of a mosquitto.db into a store that no server has ever used and that
// is not in use now. The file is not changed. After an error the store may hold a partial import,
// which the next Import replaces, even from another file. It needs memory for the largest message,
// plus about 50 bytes for each message queued for a client.
func Import(file string, to mqtt.Store) (*Imported, error) {
	info, err := os.Stat(file)
	if err != nil {
		return nil, fmt.Errorf("import from Mosquitto: %w", err)
	}
	state, err := to.Load()
	if err == nil && !state.At.IsZero() {
		err = ErrUsed
	}
	if err != nil {
		return nil, fmt.Errorf("import %s: %w", file, err)
	}
	im := &importer{
		file: file, written: info.ModTime(), store: to, next: state.NextSession,
		sessions: map[string]*session{}, unreleased: map[uint64]*message{}, lastRetained: map[string]uint64{},
	}
	// Most of the heap is one list without pointers: it costs little to collect garbage often.
	defer debug.SetGCPercent(debug.SetGCPercent(20))
	if err := im.run(state); err != nil {
		return nil, fmt.Errorf("import from Mosquitto: %w", err)
	}
	found := im.found // let the rest of the importer be freed
	return &found, nil
}

// importer reads the file several times: messages come before their receivers in it.
type importer struct {
	file    string
	written time.Time
	store   mqtt.Store
	found   Imported

	next     uint64 // number of the next session
	sessions map[string]*session

	receivers    receivers
	unreleased   map[uint64]*message // QoS 2 messages that clients have yet to release, by number
	lastRetained map[string]uint64   // of those, the last for a topic

	tx      mqtt.StoreTx
	pending int64 // approximate bytes in tx
	to      []mqtt.StoredReference
}

// session is one of those that are imported.
type session struct {
	mqtt.StoredSession
	index uint32 // from 1, in the order of the file
	next  uint64 // the queue position of its next message
	total uint64 // size of all its messages
}

func (im *importer) run(before *mqtt.StoredState) error {
	clients, err := im.count() // finds damage, too, before anything is written
	if err != nil {
		return err
	}
	im.tx = im.store.Begin()
	im.clear(before, clients)
	// No number up to that of a deleted session is reused: if this import is interrupted, no
	// session of the next one gets the messages that it leaves.
	im.tx.DeleteSession(im.next + clients)
	if err := im.each(im.first); err != nil {
		return err
	}
	if len(im.unreleased) > 0 {
		if err := im.each(im.release); err != nil {
			return err
		}
	}
	if err := im.each(im.second); err != nil {
		return err
	}
	for _, s := range im.sessions {
		im.tx.PutSession(&s.StoredSession)
		if err := im.wrote(len(s.ClientID)); err != nil {
			return err
		}
	}
	im.tx.PutTotals(time.Now(), nil)
	return im.commit(mqtt.StoreSynced)
}

// count returns an upper bound on the sessions in the file, and indexes its messages.
func (im *importer) count() (clients uint64, err error) {
	named := 0 // messages, once for each receiver
	err = im.each(func(record any) error {
		switch r := record.(type) {
		case *client:
			clients++
		case *message:
			im.receivers.add(r.number, len(r.topic)+len(r.payload)+messageOverhead)
		case *delivery, retained:
			named++
		}
		return nil
	})
	im.receivers.expect(named)
	return clients, err
}

// clear removes what an interrupted attempt left behind. Sessions are written last, so there
// may be only data under their numbers, for as many sessions as the file has. A store reserves
// up to 1024 numbers after the used ones.
func (im *importer) clear(before *mqtt.StoredState, clients uint64) {
	for n := im.next - min(im.next-1, clients+1024); n < im.next; n++ {
		im.tx.DeleteSession(n)
	}
	for i := range before.Retained {
		im.tx.Unretain(before.Retained[i].Topic)
	}
}

// each calls f for each record of the file.
func (im *importer) each(f func(record any) error) error {
	for record, err := range records(im.file) {
		if err == nil {
			err = f(record)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// first is the first pass, which determines the recipients of each message.
func (im *importer) first(record any) error {
	switch r := record.(type) {
	case header:
		im.found.Final = r.final
	case *client:
		im.client(r)
	case *delivery:
		return im.delivery(r)
	case *subscription:
		return im.subscription(r)
	case retained:
		if m := im.receivers.find(uint64(r)); m != nil {
			im.receivers.give(m, receiver{})
		}
	}
	return nil
}

// messageOverhead is what a queued message counts for besides its bytes.
const messageOverhead = 128

func (im *importer) client(r *client) {
	if r.clientID == "" || !utf8.ValidString(r.clientID) {
		im.found.LeftOut++
		return
	}
	im.found.Sessions++
	s := &session{index: uint32(im.found.Sessions), next: 1}
	s.Session, s.ClientID, s.SessionExpiryInterval = im.next, r.clientID, r.expiry
	s.Version, s.SentBefore, s.DisconnectedAt = packets.V5, 1, r.left
	if r.expiry == expiryNever {
		s.Version = packets.V311
	}
	if r.left.IsZero() {
		s.DisconnectedAt = im.written
	}
	im.sessions[r.clientID] = s
	im.next++
}

func (im *importer) subscription(r *subscription) error {
	s := im.sessions[r.clientID]
	if s == nil || r.QoS > 2 || topics.ValidFilter(r.Filter) != nil {
		im.found.LeftOut++
		return nil
	}
	im.found.Subscriptions++
	im.tx.PutSubscription(s.Session, &mqtt.StoredSubscription{Session: s.Session, Subscription: r.Subscription, SubscriptionID: r.id})
	return im.wrote(len(r.Filter))
}

// delivery gives a message its position in a session's queue. A message that was sent keeps its packet
// identifier [MQTT-4.4.0-1], which is derived from the position.
func (im *importer) delivery(r *delivery) error {
	s, m := im.sessions[r.clientID], im.receivers.find(r.message)
	switch {
	case m == nil: // the message has expired
		return nil
	case s == nil || r.qos == 0 || r.qos > 2:
		im.found.LeftOut++
		return nil
	case r.inbound:
		im.tx.PutReceived(s.Session, r.packetID)
		im.unreleased[r.message] = nil
		return im.wrote(0)
	}
	sent := r.state != queued && r.packetID != 0
	if sent {
		const identifiers = math.MaxUint16
		s.next += (uint64(r.packetID) + identifiers - 1 - (s.next-1)%identifiers) % identifiers
	}
	to := s.receive(m)
	to.qos, to.retain, to.ids = r.qos, r.retain, im.receivers.shared(r.ids)
	im.found.Messages++
	if sent {
		s.SentBefore = s.next
	}
	if r.state.released() {
		im.tx.Release(s.Session, to.place, to.total)
		return im.wrote(0)
	}
	im.receivers.give(m, to)
	return nil
}

// receive gives a message the next position in a session's queue.
func (s *session) receive(m *known) receiver {
	s.total += uint64(m.size)
	to := receiver{session: s.index, place: s.next, total: s.total}
	s.next++
	return to
}

// second is the second pass, which writes the messages.
func (im *importer) second(record any) error {
	r, ok := record.(*message)
	if !ok {
		return nil
	}
	to, isRetained := im.references(r)
	if len(to) == 0 && !isRetained {
		return nil
	}
	if topics.ValidName(r.topic) != nil || r.qos > 2 {
		im.found.LeftOut++
		im.found.Messages -= len(to)
		return nil
	}
	body := &mqtt.StoredBody{Topic: r.topic, Payload: r.payload, Origin: r.origin, QoS: r.qos, Retain: r.retain}
	if !r.expires.IsZero() {
		body.ExpiresAt = r.expires.UnixNano()
	}
	var err error
	if body.Properties, err = forwarded(&r.properties); err != nil {
		return fmt.Errorf("%s: a message to %q: %w", im.file, r.topic, err)
	}
	if len(to) > 0 {
		im.tx.Enqueue(body, to)
	}
	if isRetained && len(r.payload) > 0 {
		body.Retain, body.Seq = true, r.number&(1<<62-1)
		im.tx.Retain(body)
		im.found.Retained++
	}
	return im.wrote(2 * len(r.payload))
}

// references returns who gets a message, and whether it is retained.
func (im *importer) references(r *message) (to []mqtt.StoredReference, isRetained bool) {
	m := im.receivers.find(r.number)
	if m == nil { // Mosquitto has rewritten the file
		return nil, false
	}
	to = im.to[:0]
	for one := range im.receivers.of(m) {
		if one.session == 0 {
			isRetained = r.number >= im.lastRetained[r.topic]
			continue
		}
		to = append(to, mqtt.StoredReference{
			Session: im.next - uint64(im.found.Sessions) + uint64(one.session) - 1,
			Place:   one.place, Total: one.total, QoS: one.qos, Retain: one.retain, IDs: im.receivers.ids[one.ids],
		})
	}
	slices.Reverse(to)
	im.to = to
	return to, isRetained
}

// forwarded encodes what a receiver gets of the properties, without their length.
func forwarded(p *packets.Properties) ([]byte, error) {
	p.Unset(packets.PropSubscriptionID)
	p.Unset(packets.PropTopicAlias)
	p.Unset(packets.PropMessageExpiryInterval)
	encoded, err := p.Append(nil, packets.TypePublish)
	for err == nil && encoded[0]&0x80 != 0 {
		encoded = encoded[1:]
	}
	if err != nil {
		return nil, err
	}
	return encoded[1:], nil
}

// commitBytes is how many bytes are committed at a time.
const commitBytes = 1 << 20

// wrote commits what was written once there is enough.
func (im *importer) wrote(bytes int) error {
	im.pending += int64(bytes) + messageOverhead
	if im.pending < commitBytes {
		return nil
	}
	err := im.commit(mqtt.StoreWritten)
	im.tx, im.pending = im.store.Begin(), 0
	return err
}

func (im *importer) commit(level mqtt.StoreLevel) error {
	done := make(chan error, 1)
	im.tx.Commit(level, func(err error) { done <- err })
	return <-done
}
