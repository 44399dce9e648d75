package mqtt

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// MemberPrefix begins the ClientID of the session in which messages wait for another member.
const MemberPrefix = CollectorPrefix + "member:"

// MaximumMembers is how many members there may be, this one included.
const MaximumMembers = 32

// ErrNoMember is matched by the error for a name that is not among the other members.
var ErrNoMember = errors.New("not a member")

// MembersOptions make a server one of several that behave as one broker. The program connects
// them, see [Members].
type MembersOptions struct {
	// Name is that of this member, Others are those of all the others.
	Name   string
	Others []string
	// MaximumMessages and MaximumBytes bound what waits for each other member. From half of them on, only
	// what its last known filters match is added. Beyond them the oldest messages are dropped or, with
	// RejectPublish, new ones are refused. The default is 10,000,000 messages and 10 GiB with a Store,
	// and 1,000,000 messages and 256 MiB without.
	MaximumMessages int
	MaximumBytes    int64
	// HandOn relays a client to the member that has its session, where the program gives the connection
	// to EstablishConnection. read is all that was read from c.Conn(), beginning with the CONNECT. HandOn
	// returns when the connection is over; the server closes it then, and when it stops. An error means
	// that nothing was written to the client, which is told that the server is unavailable.
	//
	// Without HandOn no member is asked for sessions, and a ClientID must always reach the same member.
	HandOn func(member string, c *Client, read []byte) error `json:"-"`
	// RefuseWhileAway refuses a client that asks for a durable session and has none here, while a member that may
	// have it does not answer. By default it gets a new session, which is merged into the old one later.
	RefuseWhileAway bool
}

// ValidMemberName returns an error unless name has 1 to 63 letters, digits and hyphens.
func ValidMemberName(name string) error {
	other := func(r rune) bool {
		return r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
	}
	if name == "" || len(name) > 63 || strings.ContainsFunc(name, other) {
		return fmt.Errorf("the name of a member has 1 to 63 letters, digits and hyphens, not %.80q", name)
	}
	return nil
}

// Members links a server to the other members. Each pair of them needs one connection: one side
// gives it to ServeDialed, the other to ServeAccepted. What is published at one member then reaches
// the subscribers of all. The methods may be called from any goroutine.
type Members struct {
	server *Server
	name   string
	handOn func(member string, c *Client, read []byte) error
	limits atomic.Pointer[queueLimits]
	peers  atomic.Pointer[[]*peer] // those that have their session, sorted by name
	serves atomic.Bool
	ready  chan struct{}
	wake   chan struct{} // holds one: the server may be ready

	refuses   atomic.Bool // see MembersOptions.RefuseWhileAway
	leaves    atomic.Bool
	inLedgers atomic.Int64 // see maximumInLedgers

	identifying atomic.Bool // QoS 1 messages get IDs, see updateIdentifyingLocked

	durability Durability // of links, which carry the messages of all listeners

	theirs peerFilters
	stamps stamps

	changing sync.Mutex // held while members are added or removed; taken before all others
	begun    bool

	mu       sync.Mutex // a leaf, but for the outbound queues of links and the store
	byName   map[string]*peer
	links    uint32 // how many there have been
	own      ownFilters
	claims   map[string]*claim     // by ClientID
	merging  map[string]*doubt     // by ClientID, the sessions that are being merged into another member's
	ledgers  map[*session]struct{} // the sessions that keep one
	echoes   uint64                // the number of the last echo that was asked for
	progress chan struct{}         // closed and replaced when a member has confirmed filters

	hasConflicts bool    // a session here may still be merged into another member's
	rejoinedAt   instant // when a link last came up while there was no other
	awake        wakefulness
}

// peer is another member as this one knows it, whether or not there is a link.
type peer struct {
	members *Members
	name    string
	session *session      // what waits for it; set with bit, before it is among Members.peers
	bit     uint32        // stands for it in sets of members
	turn    chan struct{} // holds one while a link is served

	lease   atomic.Pointer[lease] // nil: its filters are not known
	waiting atomic.Int64          // mirrors the length of its queue
	compare atomic.Bool           // its retained messages may differ
	hasTold atomic.Bool           // all its filters were known at some time
	seen    atomic.Uint64         // the place of the last preview from it

	fullThere atomic.Pointer[fullFilters] // what it has told on this link

	_        cacheLine // publishers on all cores read what is above for each message
	sent     atomic.Int64
	_        cacheLine
	received atomic.Int64
	_        cacheLine

	// Guarded by session.mu.
	riders    riders
	previewed uint64 // it has seen the previews up to this place
	paused    bool   // its backlog waits for flagResume

	// Guarded by Members.mu.
	wanted      bool // it is among the members, and not just a session in the store
	link        *link
	since       instant
	err         error
	copied      bool    // its retained messages have come
	confirmed   uint64  // it knows the changes of own filters up to this number
	pinged      instant // when its last PINGREQ came; before the first, when it was added
	doubts      doubts
	heirs       heirs
	echoed      uint64 // the highest number that it has echoed
	hadStandIns bool   // at its last echo

	reportedUntil instant // it has reported all clients that connected to it before this time
}

// cacheLine keeps apart what different cores write.
type cacheLine [64]byte

// newMembers returns nil for a server without members.
func newMembers(s *Server, o *MembersOptions) (*Members, error) {
	if o == nil {
		return nil, nil
	}
	m := &Members{
		server: s, name: o.Name, handOn: o.HandOn, ready: make(chan struct{}), wake: make(chan struct{}, 1),
		byName: make(map[string]*peer), claims: make(map[string]*claim), merging: make(map[string]*doubt), progress: make(chan struct{}),
		own: ownFilters{byName: make(map[string]ownFilter)}, stamps: stamps{cleared: make(map[string]stamp)},
		ledgers: make(map[*session]struct{}),
	}
	m.durability = s.options.strictestDurability()
	m.peers.Store(new([]*peer))
	m.SetQueue(o.MaximumMessages, o.MaximumBytes)
	m.SetRefuseWhileAway(o.RefuseWhileAway)
	err := ValidMemberName(o.Name)
	for _, name := range o.Others {
		err = errors.Join(err, m.Add(name))
	}
	if err != nil {
		return m, fmt.Errorf("options: Members: %w", err)
	}
	return m, nil
}

// Members returns the server's links to other members, nil without Options.Members.
func (s *Server) Members() *Members { return s.members }

// Name returns the name of this member.
func (m *Members) Name() string { return m.name }

// Ready returns a channel that is closed when the server knows the filters and has the retained messages
// of all members, or three seconds after Serve if some are away. A server that began without retained
// messages waits for those that are on their way, however long it takes. CONNECTs wait until then.
func (m *Members) Ready() <-chan struct{} { return m.ready }

// SetQueue changes MembersOptions.MaximumMessages and MaximumBytes; 0 is the default.
func (m *Members) SetQueue(messages int, bytes int64) {
	limits := queueLimits{messages: 10_000_000, bytes: 10 << 30, policy: DropOldest}
	if m.server.options.Store == nil {
		limits.messages, limits.bytes = 1_000_000, 256<<20
	}
	if m.server.options.Capabilities.QueuePolicy == RejectPublish {
		limits.policy = RejectPublish
	}
	if messages > 0 {
		limits.messages = messages
	}
	if bytes > 0 {
		limits.bytes = bytes
	}
	m.limits.Store(&limits)
}

// SetRefuseWhileAway changes MembersOptions.RefuseWhileAway.
func (m *Members) SetRefuseWhileAway(refuse bool) { m.refuses.Store(refuse) }

// Add adds another member. Everything that is published from now on waits for it until it is linked.
// Adding one twice is harmless.
func (m *Members) Add(name string) error {
	if err := ValidMemberName(name); err != nil {
		return err
	}
	if name == m.name {
		return fmt.Errorf("add member %s: that is the name of this member", name)
	}
	m.changing.Lock()
	defer m.changing.Unlock()
	if m.wantedPeer(name) != nil {
		return nil
	}
	if wanted, _ := m.known(); len(wanted) == MaximumMembers-1 {
		return fmt.Errorf("add member %s: there may be %d members at most", name, MaximumMembers)
	}
	p := m.peerOf(MemberPrefix + name)
	m.mu.Lock()
	p.wanted = true
	m.mu.Unlock()
	if m.begun {
		p.begin()
	}
	return nil
}

// Remove ends the link to a member and drops what waits for it.
func (m *Members) Remove(name string) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	p := m.wantedPeer(name)
	if p == nil {
		return fmt.Errorf("remove member %s: %w", name, ErrNoMember)
	}
	rest := slices.DeleteFunc(slices.Clone(*m.peers.Load()), func(other *peer) bool { return other == p })
	m.peers.Store(&rest)
	m.mu.Lock()
	p.wanted = false
	delete(m.byName, name)
	links := m.links
	m.mu.Unlock()
	if !m.begun {
		return nil
	}
	if p.takeTurn(errMemberRemoved) == nil {
		<-p.turn
	}
	p.forgetDoubts()
	m.server.log.Info("member removed", "member", name, "dropped_messages", p.session.undelivered())
	m.theirs.forget(p.bit, links+1)
	m.changed()
	_ = m.server.DeleteSession(p.session.clientID) // it is gone if somebody else was faster
	return nil
}

var errMemberRemoved = errors.New("the member was removed")

// peerOf returns the member that a session with this ClientID is for, nil if there is none; m may be nil.
func (m *Members) peerOf(clientID string) *peer {
	if m == nil || !strings.HasPrefix(clientID, MemberPrefix) {
		return nil
	}
	name := clientID[len(MemberPrefix):]
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.byName[name]
	if p == nil {
		p = &peer{members: m, name: name, turn: make(chan struct{}, 1)}
		p.doubts.untold, p.doubts.told = make(map[string]*doubt), make(map[string]*doubt)
		p.fullThere.Store(new(fullFilters))
		m.byName[name] = p
	}
	return p
}

// wantedPeer returns the member with a name, nil if there is none.
func (m *Members) wantedPeer(name string) *peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.byName[name]; p != nil && p.wanted {
		return p
	}
	return nil
}

// isWanted reports whether p is one of the members; it may be nil.
func (p *peer) isWanted() bool { return p != nil && p.members.wantedPeer(p.name) == p }

// known returns the members, and the former ones that the store had a session for.
func (m *Members) known() (wanted, former []*peer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.byName {
		if p.wanted {
			wanted = append(wanted, p)
		} else {
			former = append(former, p)
		}
	}
	return wanted, former
}

// begin makes the sessions of the members, once the store is loaded and before anything is published;
// m may be nil.
func (m *Members) begin() {
	if m == nil {
		return
	}
	m.changing.Lock()
	first := !m.begun
	m.begun = true
	wanted, former := m.known()
	if first {
		for _, p := range wanted {
			p.begin()
		}
	}
	m.changing.Unlock()
	if !first { // what follows logs, and a logger may publish
		return
	}
	m.loadCleared()
	m.loadLedgers()
	m.loadDoubts()
	for _, p := range former {
		if sess := m.server.registry.find(MemberPrefix + p.name); sess != nil {
			sess.retireMember()
		}
	}
}

// begin gives the member its session, and everything from now on. Members.changing is held.
func (p *peer) begin() {
	m, s := p.members, p.members.server
	if p.session = s.registry.find(MemberPrefix + p.name); p.session == nil {
		p.session = s.newOwnSession(MemberPrefix + p.name)
	}
	all := append(slices.Clone(*m.peers.Load()), p)
	var taken uint32
	for _, other := range all[:len(all)-1] {
		taken |= other.bit
	}
	p.bit = 1 << bits.TrailingZeros32(^taken)
	m.mu.Lock()
	p.since, p.pinged = s.clock.now(), s.clock.now()
	m.mu.Unlock()
	slices.SortFunc(all, func(a, b *peer) int { return strings.Compare(a.name, b.name) })
	m.peers.Store(&all)
	m.identifying.Store(true) // it has no link yet
}

// retireMember ends the subscriptions of a former member, and its session if nothing waits for it.
func (s *session) retireMember() {
	s.leaveGroups(nil)
	if waits := s.undelivered(); waits > 0 {
		s.server.log.Warn("messages wait for a member that is not configured any more: configure it again, or delete them with its session",
			"client_id", s.clientID, "messages", waits)
		return
	}
	_ = s.server.DeleteSession(s.clientID) // it is gone if somebody else was faster
}

// undelivered counts the messages that wait or are in flight; at least one if the queue cannot be read.
func (s *session) undelivered() int {
	s.mu.Lock()
	defer s.unlock()
	if s.openQueueLocked() != nil {
		return 1
	}
	return s.queued() + int(s.window.used)
}

// queued counts the messages that wait for other members; m may be nil.
func (m *Members) queued() (n int64) {
	if m != nil {
		for _, p := range *m.peers.Load() {
			n += p.waiting.Load()
		}
	}
	return n
}

// run is started by Serve and ends with the server.
func (m *Members) run() {
	s := m.server
	began, isNew, ready := s.clock.now(), !s.retained.hasAny(), false
	m.mu.Lock()
	for _, p := range m.byName {
		p.pinged = began // an earlier run may have answered one just now
	}
	m.mu.Unlock()
	m.checkAwake()
	m.serves.Store(true)
	if s.options.Store != nil {
		tx := s.options.Store.Begin()
		raiseFormat(tx)
		s.commitLazily(tx)
	}
	s.spawn(m.closeLedgers)
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for {
		if !ready && m.isReady(s.clock.now()-began >= instant(memberPatience), isNew) {
			ready = true
			close(m.ready)
		}
		select {
		case <-s.done:
			return
		case <-m.wake:
		case <-ticker.C:
			m.checkAwake()
			m.forgetIdle()
			m.forgetCleared()
		}
	}
}

// changed has run look again.
func (m *Members) changed() { signal(m.wake) }

// signal fills a channel that holds one, unless it is full.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// isReady reports whether clients may come in; late says that members have had their time.
func (m *Members) isReady(late, isNew bool) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range *m.peers.Load() {
		if !late && (!p.copied || p.lease.Load() == nil) || isNew && p.link != nil && !p.copied {
			return false
		}
	}
	return true
}

// MemberStatus describes another member as this one sees it.
type MemberStatus struct {
	Name string
	// Linked reports whether there is a link; Since is when that last changed.
	Linked bool
	Since  time.Time
	// Known reports whether its filters are known. While they are not, it gets every message.
	Known bool
	// Stalled reports whether it is linked but has answered no message for three seconds, as when
	// its disk is full or hangs.
	Stalled bool
	// Filters counts its filters and shared subscriptions.
	Filters int
	// Waiting counts the messages that are queued for it, Unanswered those that are on their way.
	Waiting      int
	WaitingBytes int64
	Unanswered   int
	// Sent counts the messages for it since the server was made, and Dropped those of them that it did
	// not get. Received counts those from it.
	Sent, Received, Dropped int64
	// RoundTrip is how long its last PINGRESP took.
	RoundTrip time.Duration
	// Err is why the last link ended or was refused; nil while there is one.
	Err error
}

// Status describes the other members, sorted by name. There are none before Serve.
func (m *Members) Status() []MemberStatus {
	peers := *m.peers.Load()
	all := make([]MemberStatus, len(peers))
	for i, p := range peers {
		all[i] = p.status()
	}
	return all
}

func (p *peer) status() MemberStatus {
	m, sess := p.members, p.session
	st := MemberStatus{
		Name: p.name, Known: p.lease.Load().holds(m.server.clock.now(), wallNow()),
		Sent: p.sent.Load(), Received: p.received.Load(), Dropped: sess.losses().Total(),
	}
	sess.mu.Lock()
	_ = sess.openQueueLocked() // who publishes is told if it cannot be read
	st.Waiting, st.WaitingBytes, st.Unanswered = sess.queued(), sess.queuedBytes(), int(sess.window.used)
	st.Filters = sess.subscriptions.len() + int(m.theirs.count(p.bit).Load())
	sess.unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	st.Linked, st.Since, st.Err = p.link != nil, m.server.clock.wall(p.since), p.err
	if st.Linked {
		st.RoundTrip, st.Stalled = p.link.roundTrip, p.link.stalled.Load()
	}
	return st
}
