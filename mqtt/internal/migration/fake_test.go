package migration

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// member is a Host whose sessions are lists of filters and topics. It has one peer.
type member struct {
	*Coordinator
	peer *Peer
	out  chan func(*Link) // to the peer; survives links, like the durable queue
	wg   *sync.WaitGroup
	done chan struct{}

	mu       sync.Mutex
	other    *member
	sessions map[string]*session
	records  map[string][]byte
}

// newPair returns two members that are not linked. It must be called in a synctest bubble.
func newPair(t *testing.T) (a, b *member) {
	t.Helper()
	wg, done := new(sync.WaitGroup), make(chan struct{})
	t.Cleanup(func() {
		close(done)
		wg.Wait()
	})
	a, b = &member{wg: wg, done: done}, &member{wg: wg, done: done}
	a.other, b.other = b, a
	for _, m := range []*member{a, b} {
		m.sessions, m.records, m.out = map[string]*session{}, map[string][]byte{}, make(chan func(*Link), 1000)
	}
	a.start("a", "b")
	b.start("b", "a")
	return a, b
}

// start gives the member a new Coordinator with the stored records, as a restart does.
func (m *member) start(name, peer string) {
	m.Coordinator = New(Config{
		Name: name, Host: m, Clock: clock.New(nil), Stored: true, Log: slog.New(slog.DiscardHandler), MayLog: func() bool { return true },
		Go: func(f func()) bool { m.wg.Go(f); return true }, Done: m.done,
	})
	m.peer = m.AddPeer(peer, m)
	for _, record := range maps.Clone(m.records) {
		m.Load(record)
	}
}

// connect does what the server does for a CONNECT, and returns the name of the peer that has the session.
func (m *member) connect(clientID string, cleanStart bool, filters ...string) (owner string) {
	<-time.After(time.Millisecond) // CONNECTs are ordered by their times
	claim := m.Claim(clientID)
	defer m.Release(claim)
	m.AwaitClaims(claim)
	if claim.Owner() != "" {
		return claim.Owner()
	}
	now := time.Now().UnixMicro()
	m.add(clientID, State{Expiry: 60, ConnectedAt: now}, filters)
	m.SessionOpened(Connect{ClientID: clientID, At: now, CleanStart: cleanStart, Answers: claim.Answers()}, nil, func() {})
	return ""
}

func (m *member) add(clientID string, state State, filters []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	state.Stored = true
	m.sessions[clientID] = &session{m: m, clientID: clientID, state: state, filters: filters}
}

func (m *member) publish(clientID string, topics ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sessions[clientID].queue = append(m.sessions[clientID].queue, topics...)
}

// expect checks a session's filters and queue, and that no conflict record is left. Without filters, there must
// be no session.
func (m *member) expect(t *testing.T, clientID string, filters, queue []string) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	var got session
	if s := m.sessions[clientID]; s != nil {
		got = *s
	}
	if !slices.Equal(got.filters, filters) || !slices.Equal(got.queue, queue) || len(m.records) > 0 {
		t.Errorf("member %s: filters %q, queue %q, records %q; want %q and %q", m.config.Name, got.filters, got.queue, m.records, filters, queue)
	}
}

func (m *member) Session(clientID string) Session {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.sessions[clientID]; s != nil {
		return s
	}
	return nil
}

func (m *member) DurableSessions() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.sessions))
}

func (m *member) CreateTarget(info *SessionInfo, announce func()) func() {
	announce()
	m.add(info.ClientID, State{Expiry: info.Expiry}, nil)
	return func() {}
}

func (m *member) ImportInflightState(*InflightState)     {}
func (m *member) ExpectReturn(string) bool               { return false }
func (m *member) CancelWills(string, string, int64) bool { return false }
func (m *member) Share() (int, int64, bool)              { return 2, 1000, true }

func (m *member) PutConflict(name string, value []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.records[name] = value
	if value == nil {
		delete(m.records, name)
	}
}

func (m *member) Commit(fill func(PutFunc)) error {
	fill(m.PutConflict)
	return nil
}

func (m *member) Enqueue(records ...*TransferRecord) error {
	for _, r := range records {
		payload := r.Encode()
		m.out <- func(l *Link) { m.other.receive(l, DecodeTransferRecord(payload)) }
	}
	return nil
}

func (m *member) receive(l *Link, r *TransferRecord) {
	forTarget, ended := l.HandleRecord(r, m.now())
	switch {
	case !forTarget:
	case r.Topic != "":
		m.publish(r.ClientID, r.Topic)
	default:
		m.mu.Lock()
		for _, sub := range r.Subscriptions {
			if _, gone := ended[sub.Filter]; !gone {
				m.sessions[r.ClientID].filters = append(m.sessions[r.ClientID].filters, sub.Filter)
			}
		}
		m.mu.Unlock()
		l.SubscriptionsArrived(r.ClientID)
	}
}

// session is guarded by its member's lock.
type session struct {
	m              *member
	clientID       string
	state          State
	filters, queue []string
}

func (s *session) State() State { return s.state }

func (s *session) QueueingFilters() []string {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return slices.Sorted(slices.Values(s.filters))
}

func (s *session) Subscriptions() (all []Subscription) {
	for _, filter := range s.QueueingFilters() {
		all = append(all, Subscription{Filter: filter, QoS: 1})
	}
	return all
}

func (s *session) BecomeTarget(source *SessionInfo) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.filters = slices.DeleteFunc(s.filters, func(filter string) bool { return source.Unsubscribed[filter] != 0 })
}

func (s *session) CompleteFilters(int64) []string { return s.QueueingFilters() }
func (s *session) Store()                         {}
func (s *session) Disconnect()                    {}
func (s *session) ExportWill() *InflightState     { return nil }
func (s *session) Evict() func()                  { return s.Delete }

func (s *session) ExportInflightState(bool, bool, func(*Will) bool) *InflightState {
	return new(InflightState)
}

func (s *session) Oldest(*uint64) (records []*TransferRecord, remove func(), more bool) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	for _, topic := range s.queue {
		records = append(records, &TransferRecord{Topic: topic, QoS: 1})
	}
	n := len(records)
	return records, func() {
		s.m.mu.Lock()
		defer s.m.mu.Unlock()
		s.queue = s.queue[n:]
	}, false
}

func (s *session) Delete() {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	delete(s.m.sessions, s.clientID)
}

// conn delivers control messages in order with the member's transfer records.
type conn struct {
	t    *testing.T
	m    *member
	wake chan struct{}
}

// link connects two members until the test ends.
func link(t *testing.T, a, b *member) {
	t.Helper()
	for _, m := range []*member{a, b} {
		c := &conn{t, m, make(chan struct{}, 1)}
		l := m.peer.LinkUp(c, true)
		m.wg.Go(func() {
			for ticks := time.Tick(500 * time.Millisecond); ; {
				l.SendPending()
				select {
				case handle := <-m.other.out:
					handle(l)
				case <-ticks:
					l.Tick(m.now())
				case <-c.wake:
				case <-m.done:
					return
				}
			}
		})
	}
	synctest.Wait()
}

func (c *conn) Send(topic string, flag bool, body []byte) {
	flag, body, _ = linkproto.DecodeControl(linkproto.EncodeControl(flag, body))
	c.m.out <- func(l *Link) {
		if err := l.HandleControl(topic, flag, body); err != nil {
			c.t.Error(err)
		}
	}
}

func (c *conn) SendPaced(topic string, flag bool, body []byte) { c.Send(topic, flag, body) }
func (c *conn) Flush()                                         {}
func (c *conn) Wake()                                          { signal(c.wake) }
func (c *conn) Done() <-chan struct{}                          { return c.m.done }
func (c *conn) Pause(d time.Duration) bool                     { return clock.Sleep(c.m.config.Done, d) }
func (c *conn) Stalled() bool                                  { return false }
func (c *conn) ResumeBacklog()                                 {}
func (c *conn) AwaitRouted() bool                              { return true }
