package storagetest

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// NewModel returns the reference that every store is compared with. It uses maps
// in memory, shares no code with the stores, favors simplicity over speed, and
// loses its data at Close.
func NewModel() mqtt.Store {
	return &model{
		sessions: map[uint64]mqtt.StoredSession{}, subscriptions: map[sessionKey[string]]mqtt.StoredSubscription{},
		received: map[sessionKey[uint16]]bool{}, queued: map[sessionKey[uint64]]mqtt.StoredDelivery{}, retained: map[string]mqtt.StoredBody{},
	}
}

// sessionKey identifies an item of a session: a filter, a packet identifier or a sequence number in its
// queue.
type sessionKey[K comparable] struct {
	session uint64
	at      K
}

type model struct {
	mu            sync.Mutex
	closed        bool
	sessions      map[uint64]mqtt.StoredSession
	subscriptions map[sessionKey[string]]mqtt.StoredSubscription
	received      map[sessionKey[uint16]]bool
	queued        map[sessionKey[uint64]]mqtt.StoredDelivery
	retained      map[string]mqtt.StoredBody
	at            time.Time
	totals        *mqtt.Stats
	used          uint64 // the highest session number
}

var errModelClosed = errors.New("the model is closed")

func (m *model) Begin() mqtt.StoreTx { return &modelTx{m: m} }
func (*model) Err() error            { return nil }
func (*model) Pending() int64        { return 0 }
func (*model) Watch(func(error))     {}

func (m *model) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	return nil
}

func (m *model) Load() (*mqtt.StoredState, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errModelClosed
	}
	m.dropDuplicates()
	state := &mqtt.StoredState{At: m.at, Totals: m.totals, NextSession: m.used + 1}
	for _, s := range m.sessions {
		state.Sessions = append(state.Sessions, s)
	}
	for at, sub := range m.subscriptions {
		if s, known := m.sessions[at.session]; known {
			sub.Session, sub.ClientID = at.session, s.ClientID
			state.Subscriptions = append(state.Subscriptions, sub)
		}
	}
	for at := range m.received {
		if _, known := m.sessions[at.session]; known {
			state.Received = append(state.Received, mqtt.StoredReceived{Session: at.session, PacketID: at.at})
		}
	}
	for _, body := range m.retained {
		state.Retained = append(state.Retained, body)
	}
	return state, nil
}

// dropDuplicates keeps only the newest session of each client.
func (m *model) dropDuplicates() {
	newest := map[string]uint64{}
	for number, s := range m.sessions {
		newest[s.ClientID] = max(newest[s.ClientID], number)
	}
	for number, s := range m.sessions {
		if s.ClientID != "" && number != newest[s.ClientID] {
			m.deleteSession(number)
		}
	}
}

func (m *model) deleteSession(session uint64) {
	m.resetSession(session, nil)
	maps.DeleteFunc(m.queued, func(at sessionKey[uint64], _ mqtt.StoredDelivery) bool { return at.session == session })
}

func (m *model) resetSession(session uint64, received []uint16) {
	delete(m.sessions, session)
	maps.DeleteFunc(m.subscriptions, func(at sessionKey[string], _ mqtt.StoredSubscription) bool { return at.session == session })
	maps.DeleteFunc(m.received, func(at sessionKey[uint16], _ bool) bool {
		return at.session == session && !slices.Contains(received, at.at)
	})
}

// queue lists a session's deliveries in order.
func (m *model) queue(session, from, to uint64) (list []mqtt.StoredDelivery, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errModelClosed
	}
	for at, d := range m.queued {
		if at.session == session && from <= at.at && at.at < to {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b mqtt.StoredDelivery) int {
		if a.Reference.Place < b.Reference.Place {
			return -1
		}
		return 1
	})
	return list, nil
}

func (m *model) Queue(session, from, to uint64, f func(*mqtt.StoredDelivery) bool) error {
	list, err := m.queue(session, from, to)
	for i := range list {
		if !f(&list[i]) {
			break
		}
	}
	return err
}

func (m *model) QueueEnds(session uint64) (first, last mqtt.StoredReference, err error) {
	list, err := m.queue(session, 0, ^uint64(0))
	if len(list) > 0 {
		first, last = list[0].Reference, list[len(list)-1].Reference
	}
	return first, last, err
}

// modelTx is a list of deferred operations.
type modelTx struct {
	m     *model
	steps []func()
	err   error
}

func (t *modelTx) add(step func()) { t.steps = append(t.steps, step) }

func (t *modelTx) Discard() {}

func (t *modelTx) Commit(_ mqtt.StoreLevel, done func(error)) {
	t.m.mu.Lock()
	if t.m.closed {
		t.err = errModelClosed
	}
	for _, step := range t.steps {
		if t.err == nil {
			step()
		}
	}
	t.m.mu.Unlock()
	if done != nil {
		done(t.err)
	}
}

func (t *modelTx) PutSession(s *mqtt.StoredSession) {
	clone := *s
	if s.Will != nil {
		if _, err := s.Will.Properties.Append(nil, packets.TypeWill); err != nil {
			t.err = err
		}
		w := *s.Will
		clone.Will = &w
	}
	t.add(func() {
		t.m.sessions[clone.Session] = clone
		t.m.used = max(t.m.used, clone.Session)
	})
}

func (t *modelTx) DeleteSession(session uint64) {
	t.add(func() {
		t.m.deleteSession(session)
		t.m.used = max(t.m.used, session)
	})
}

func (t *modelTx) ResetSession(session uint64, received ...uint16) {
	t.add(func() { t.m.resetSession(session, received) })
}

func (t *modelTx) PutSubscription(session uint64, sub *mqtt.StoredSubscription) {
	clone := *sub
	t.add(func() { t.m.subscriptions[sessionKey[string]{session, clone.Filter}] = clone })
}

func (t *modelTx) DeleteSubscription(session uint64, filter string) {
	t.add(func() { delete(t.m.subscriptions, sessionKey[string]{session, filter}) })
}

func (t *modelTx) PutReceived(session uint64, packetID uint16) {
	t.add(func() { t.m.received[sessionKey[uint16]{session, packetID}] = true })
}

func (t *modelTx) DeleteReceived(session uint64, packetID uint16) {
	t.add(func() { delete(t.m.received, sessionKey[uint16]{session, packetID}) })
}

func (t *modelTx) Enqueue(body *mqtt.StoredBody, to []mqtt.StoredReference) {
	clone := copied(body)
	for _, ref := range to {
		ref.IDs = slices.Clone(ref.IDs)
		t.add(func() {
			t.m.queued[sessionKey[uint64]{ref.Session, ref.Place}] = mqtt.StoredDelivery{Reference: ref, Body: clone}
		})
	}
}

func (t *modelTx) Release(session, at, total uint64) {
	ref := mqtt.StoredReference{Session: session, Place: at, Total: total}
	t.add(func() {
		t.m.queued[sessionKey[uint64]{session, at}] = mqtt.StoredDelivery{Reference: ref, Released: true}
	})
}

func (t *modelTx) Dequeue(session, at uint64) {
	t.add(func() { delete(t.m.queued, sessionKey[uint64]{session, at}) })
}

func (t *modelTx) DequeueBefore(session, before uint64) {
	t.add(func() {
		maps.DeleteFunc(t.m.queued, func(at sessionKey[uint64], _ mqtt.StoredDelivery) bool {
			return at.session == session && at.at < before
		})
	})
}

func (t *modelTx) Retain(body *mqtt.StoredBody) {
	clone := copied(body)
	t.add(func() { t.m.retained[clone.Topic] = clone })
}

func (t *modelTx) Unretain(topic string) { t.add(func() { delete(t.m.retained, topic) }) }

func (t *modelTx) PutTotals(at time.Time, totals *mqtt.Stats) {
	t.add(func() { t.m.at, t.m.totals = at, totals })
}

// copied returns a body with its own slices; empty ones are nil.
func copied(b *mqtt.StoredBody) mqtt.StoredBody {
	clone := *b
	clone.Payload, clone.Properties = append([]byte(nil), b.Payload...), append([]byte(nil), b.Properties...)
	return clone
}
