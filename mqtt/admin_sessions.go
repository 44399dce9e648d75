package mqtt

import (
	"errors"
	"iter"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// ErrNoSession is returned for a ClientID that has no session.
var ErrNoSession = errors.New("mqtt: no session with this client ID")

// SessionInfo is a snapshot of a session and its current connection.
type SessionInfo struct {
	ClientID string
	Username string
	// Version is the protocol version of the last connection; 0 if the session never had one.
	Version packets.Version
	// Connected reports whether the session has a Network Connection. Remote, Listener, CleanStart, KeepAlive
	// and ConnectedAt describe that connection, and are zero without one.
	Connected   bool
	Remote      string
	Listener    string
	CleanStart  bool
	KeepAlive   time.Duration
	ConnectedAt time.Time
	// DisconnectedAt is when the last connection closed; zero while connected.
	DisconnectedAt time.Time
	// SessionExpiryInterval is in seconds; 4294967295 is never.
	SessionExpiryInterval uint32
	// Durability is the guarantee that an acknowledgement gives for this session's state: "fsync", "os" or
	// "none", or "memory" if the session is not stored.
	Durability string
	// ExpiresAt is when a disconnected session expires; zero means no time limit.
	ExpiresAt     time.Time
	Subscriptions int
	// Queued is the number of messages waiting for room in the in-flight window or for a connection.
	Queued, QueuedMaximum           int
	QueuedBytes, QueuedBytesMaximum int64
	// QueuePolicy specifies what happens when the queue reaches these limits. With DefaultQueuePolicy, a client's session
	// ends at QueuedBytesMaximum.
	QueuePolicy QueuePolicy
	// Full reports whether that has happened: the session takes no more QoS 1 and 2 messages, and ends when it has
	// delivered the queued ones.
	Full bool
	// QueueUsage is the share of its limits that the queue uses, from 0 to 1. DefaultLimit reports whether the operator
	// has set no limit for it; see Capabilities.GuaranteedQueueBytes.
	QueueUsage   float64
	DefaultLimit bool
	// RaisesQoS0 reports whether QoS 0 messages are delivered at QoS 1, and so are queued too:
	// the session belongs to a Collector.
	RaisesQoS0 bool
	// Inflight is the number of QoS 1 and 2 messages sent and not yet acknowledged. InflightMaximum is the
	// client's Receive Maximum, capped by the server's limit.
	Inflight, InflightMaximum int
	// InflightReceived is the number of QoS 2 messages from the client that await its PUBREL.
	InflightReceived int
	// MaximumPacketSize is the largest packet that the connected client accepts, 0
	// if it declared no limit.
	MaximumPacketSize uint32
	// PendingBytes is the number of bytes waiting to be written to the connection.
	PendingBytes int64
	// BytesReceived and the three counters after it cover the current connection, and are zero without one.
	// Messages are PUBLISH packets, including resends.
	BytesReceived, BytesSent       int64
	MessagesReceived, MessagesSent int64
	// Silence is how long a connected client has acknowledged nothing while QoS 1 or 2 messages were in
	// flight to it; 0 if none is in flight.
	Silence time.Duration
	// DeliveryTime is the latency of QoS 1 and 2 messages from their arrival at the server to their
	// acknowledgement by the client. It is a moving average, or the age of the oldest pending message if that
	// is greater. Messages read from the store are timed from that read. It is 0 without a connection.
	DeliveryTime time.Duration
	// Lag is the age of the oldest message that is queued or in flight, not counting the time before the client
	// connected. Unlike DeliveryTime, it is 0 as soon as the client has caught up. It is also 0 without a
	// connection, and for the server's own sessions.
	Lag time.Duration
	// Will describes the connection's Will Message, or the one that waits for its delay. It is zero without one.
	Will WillInfo
	// Dropped counts, since the server started, the messages for this session that were dropped and the
	// PUBLISH packets from its client that were rejected. QoS 0 messages for an offline client are not
	// counted. Lost breaks the number down by reason.
	Dropped int64
	Lost    Losses
}

// WillInfo describes a Will Message without its payload.
type WillInfo struct {
	Topic        string
	QoS          byte
	Retain       bool
	PayloadBytes int
	Delay        time.Duration // the Will Delay Interval
}

// SessionOrder is the sort order of a session listing.
type SessionOrder int

const (
	// SessionsAnyOrder is hash order. It is stable while the server runs, and is the cheapest, since a page
	// scans only a few shards.
	SessionsAnyOrder SessionOrder = iota
	// SessionsByClientID is alphabetical. This order and all that follow scan every session for each page.
	SessionsByClientID
	// SessionsByConnectedAt lists the oldest connection first, and offline sessions last.
	SessionsByConnectedAt
	// SessionsByQueued lists the longest queue first.
	SessionsByQueued
	// SessionsByDropped lists the session with the most dropped messages first.
	SessionsByDropped
	// SessionsByDeliveryTime lists the slowest subscriber first.
	SessionsByDeliveryTime
	// SessionsBySilence lists the session with the greatest SessionInfo.Silence first.
	SessionsBySilence
	// SessionsByLag lists the session with the greatest SessionInfo.Lag first.
	SessionsByLag
	// SessionsByLost is like SessionsByDropped, but does not count withheld deliveries.
	SessionsByLost
	// SessionsByQueueUsage lists the session with the greatest SessionInfo.QueueUsage first.
	SessionsByQueueUsage
)

// SessionQuery selects the sessions to list. The zero value lists the first hundred.
type SessionQuery struct {
	// After is the Next of the previous page, or "" for the first page. A session that exists throughout is
	// listed exactly once in SessionsAnyOrder and SessionsByClientID; in other orders, one that changes
	// position may be listed twice or not at all.
	After string
	// Limit is the page size, at most 10,000; 0 means 100.
	Limit int
	// Offset skips sessions, as an alternative to After, in all orders except
	// SessionsAnyOrder.
	Offset int
	Order  SessionOrder
	// Search selects ClientIDs and usernames that contain it, ignoring case.
	Search string
	// Tenant, Username and Listener, if not empty, select exact matches. With Tenant, Search applies to local names.
	Tenant   string
	Username string
	Listener string
	// Network, if valid, selects sessions whose client address is in that network.
	Network netip.Prefix
	// Connected, if not nil, selects sessions with or without a connection.
	Connected *bool
	// Selector, if not nil, narrows the selection further.
	Selector SessionSelector
	// Losses, if not nil, also counts for SessionsByDropped and SessionsByLost.
	Losses LossRecords
}

// SessionSelector selects sessions by what the server does not know about them. It is called without locks.
type SessionSelector interface {
	SelectsSession(clientID string) bool
}

// LossRecords has counts of dropped messages that begin before the server started. A session's own count applies if it is higher.
type LossRecords interface {
	// RecordedLosses returns the deliveries that the ACL has withheld from a client, and all its other dropped messages.
	RecordedLosses(clientID string) (lost, withheld int64)
}

// SessionPage is one page of a listing.
type SessionPage struct {
	Sessions []SessionInfo
	// Next is the cursor for the next page, or "" on the last page. In SessionsAnyOrder a page may be shorter
	// than Limit, or even empty, and still not be the last.
	Next string
	// Total is the number of sessions that match the query, or -1 in SessionsAnyOrder, which does not count
	// them.
	Total int
}

// sessionScanBudget limits the sessions scanned for one page in SessionsAnyOrder.
const sessionScanBudget = 100_000

// Sessions lists sessions page by page. No lock is held for longer than it
// takes to copy the list of one shard.
func (s *Server) Sessions(q SessionQuery) (SessionPage, error) {
	if err := s.loadForAccess(); err != nil {
		return SessionPage{}, err
	}
	after, err := s.parseCursor(q.After, int(q.Order))
	if err != nil {
		return SessionPage{}, err
	}
	limit, offset := pageSize(q.Limit), max(0, q.Offset)
	if q.Order == SessionsAnyOrder {
		offset = 0
	}
	q.Search = strings.ToLower(q.Search)
	sel := selection[*session]{limit: offset + limit + 1, after: after}
	page := SessionPage{Total: -1}
	first, looked := 0, 0
	if q.Order == SessionsAnyOrder {
		if after != nil {
			first = int(min(max(after.N, 0), registryShards))
		}
	} else {
		page.Total = 0
	}
	var shard []*session
	appendShard := s.shardReader(q.Tenant)
	for i := first; i < registryShards; i++ {
		shard = appendShard(shard[:0], i)
		for _, sess := range shard {
			if !q.matches(sess) || q.Selector != nil && !q.Selector.SelectsSession(sess.clientID) {
				continue
			}
			if page.Total >= 0 {
				page.Total++
			}
			sel.offer(sess.rank(&q, i), sess)
		}
		if q.Order == SessionsAnyOrder && sel.full() {
			break
		}
		if looked += len(shard); q.Order == SessionsAnyOrder && looked >= sessionScanBudget && i+1 < registryShards {
			page.Next = s.cursor(int(q.Order), rank{N: int64(i + 1)})
			break
		}
	}
	list := sel.sorted()
	list = list[min(offset, len(list)):]
	if len(list) > limit {
		list = list[:limit]
		page.Next = s.cursor(int(q.Order), list[limit-1].at)
	}
	page.Sessions = make([]SessionInfo, len(list))
	for i := range list {
		page.Sessions[i] = list[i].value.info()
	}
	return page, nil
}

// Clients returns the connected clients, in no particular order. No lock is held
// while the caller iterates.
func (s *Server) Clients() iter.Seq[*Client] {
	return func(yield func(*Client) bool) {
		var shard []*session
		for i := range registryShards {
			shard = s.registry.appendShard(shard[:0], i)
			for _, sess := range shard {
				if c := sess.online.Load(); c != nil && !yield(c) {
					return
				}
			}
		}
	}
}

// Messages returns the number of PUBLISH packets received from the client, and the number queued for writing
// to it, since it connected.
func (c *Client) Messages() (received, sent int64) {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	return c.received.messages.Load(), c.out.messages
}

// LastMessageAt returns when the last PUBLISH packet was received from the client, or the zero time if there was none.
func (c *Client) LastMessageAt() time.Time {
	if c.received.messages.Load() == 0 {
		return time.Time{}
	}
	return c.server.clock.Wall(instant(c.received.lastMessage.Load()))
}

// SessionCount is the number of sessions, with and without a connection.
func (s *Server) SessionCount() int {
	s.loadOrLog()
	return int(s.stats.connected.Load() + s.stats.offline.Load())
}

// Session describes the session of a ClientID; ok is false if there is none.
func (s *Server) Session(clientID string) (info SessionInfo, ok bool) {
	s.loadOrLog()
	return s.loadedSession(clientID)
}

func (s *Server) loadedSession(clientID string) (info SessionInfo, ok bool) {
	sess := s.registry.find(clientID)
	if sess == nil {
		return info, false
	}
	return sess.info(), true
}

// matches reports whether the query selects the session. It takes the session's
// lock only if the query requires it.
func (q *SessionQuery) matches(s *session) bool {
	if !s.isOfTenant(q.Tenant) || q.Username != "" && s.owner() != q.Username {
		return false
	}
	clientID := s.clientID
	if q.Tenant != "" {
		_, clientID = SplitClientID(clientID)
	}
	if q.Search != "" && !strings.Contains(strings.ToLower(clientID), q.Search) &&
		!strings.Contains(strings.ToLower(s.owner()), q.Search) {
		return false
	}
	if q.Connected == nil && q.Listener == "" && !q.Network.IsValid() {
		return true
	}
	c := s.current()
	if q.Connected != nil && *q.Connected != (c != nil) {
		return false
	}
	if q.Network.IsValid() && (c == nil || !comesFrom(c, q.Network)) {
		return false
	}
	return q.Listener == "" || c != nil && c.listener == q.Listener
}

// comesFrom reports whether the address of a client is in a network.
func comesFrom(c *Client, network netip.Prefix) bool {
	remote, err := netip.ParseAddrPort(c.RemoteAddr())
	return err == nil && network.Contains(remote.Addr().Unmap().WithZone(""))
}

// owner returns the username that owns the session, or "" if it has no owner.
func (s *session) owner() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.username
}

// current returns the session's connection, or nil if it is offline.
func (s *session) current() *Client {
	if c := s.online.Load(); c != nil {
		return c
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.client
}

func (q *SessionQuery) lossesOf(s *session) (lost, withheld int64) {
	if q.Losses != nil {
		lost, withheld = q.Losses.RecordedLosses(s.clientID)
	}
	own := s.losses()
	return max(lost, own.Total()-own.Withheld()), max(withheld, own.Withheld())
}

// rank is the session's position in an order; shard is its shard in the registry.
func (s *session) rank(q *SessionQuery, shard int) rank {
	at := rank{ID: s.clientID}
	switch q.Order {
	case SessionsAnyOrder:
		at.N = int64(shard)
	case SessionsByConnectedAt:
		at.N = 1<<63 - 1
		if c := s.current(); c != nil {
			at.N = c.connectedAt.UnixNano() //arch:ok it puts them in order
		}
	case SessionsByQueued:
		_ = s.openQueue() // a failure is logged
		s.mu.Lock()
		at.N = -int64(s.queued())
		s.mu.Unlock()
	case SessionsByDropped:
		lost, withheld := q.lossesOf(s)
		at.N = -lost - withheld
	case SessionsByDeliveryTime:
		s.mu.Lock()
		at.N = -int64(s.slowness(s.server.clock.Now()))
		s.mu.Unlock()
	case SessionsBySilence:
		s.mu.Lock()
		at.N = -int64(s.silence(s.server.clock.Now()))
		s.mu.Unlock()
	case SessionsByLag:
		s.mu.Lock()
		at.N = -int64(s.lag(s.server.clock.Now()))
		s.mu.Unlock()
	case SessionsByLost:
		lost, _ := q.lossesOf(s)
		at.N = -lost
	case SessionsByQueueUsage:
		_ = s.openQueue() // a failure is logged
		s.mu.Lock()
		at.N = -int64(1e6 * s.queueUsage())
		s.mu.Unlock()
	case SessionsByClientID:
	}
	return at
}

// info returns a snapshot of the session.
func (s *session) info() SessionInfo {
	_ = s.openQueue() // a failure is logged, and the other fields are still valid
	s.mu.Lock()
	c := s.client
	limits := s.reportedLimits()
	info := SessionInfo{
		ClientID: s.clientID, Username: s.username, Version: s.version, Connected: c != nil,
		SessionExpiryInterval: s.effectiveExpiry(), Subscriptions: s.subscriptions.len(),
		Queued: s.queued(), QueuedMaximum: limits.messages,
		QueuedBytes: s.queuedBytes(), QueuedBytesMaximum: limits.bytes, QueuePolicy: limits.policy,
		Full: s.isSealed(), QueueUsage: s.queueUsage(), DefaultLimit: s.hasDefaultLimit(),
		RaisesQoS0: s.collector.keepsQoS0(),
		Inflight:   int(s.window.used), InflightMaximum: int(s.server.current.Load().Capabilities.MaximumInflight),
		InflightReceived: len(s.qos2.received), Lost: s.losses(),
	}
	clk := s.server.clock
	info.Dropped = info.Lost.Total()
	info.DeliveryTime, info.Silence = s.slowness(clk.Now()), s.silence(clk.Now())
	info.Lag, info.Will = s.lag(clk.Now()), s.willInfo()
	if c == nil && s.disconnectedAt != 0 {
		info.DisconnectedAt = clk.Wall(s.disconnectedAt)
	}
	info.Durability = s.durability()
	if c == nil && s.expiresAt != 0 {
		info.ExpiresAt = clk.Wall(s.expiresAt)
	}
	s.mu.Unlock()
	if c != nil {
		info.Remote, info.Listener, info.CleanStart = c.RemoteAddr(), c.listener, c.cleanStart
		info.KeepAlive, info.ConnectedAt = c.KeepAlive(), c.connectedAt
		info.InflightMaximum, info.MaximumPacketSize = int(c.receiveMaximum), c.maximumPacketSize
		info.BytesReceived, info.MessagesReceived = c.received.bytes.Load(), c.received.messages.Load()
		c.out.mu.Lock()
		info.PendingBytes, info.BytesSent, info.MessagesSent = int64(c.out.pending), c.out.bytes, c.out.messages
		c.out.mu.Unlock()
	}
	return info
}

// received counts the bytes and PUBLISH packets read from a connection.
type received struct {
	bytes, messages atomic.Int64
	lastMessage     atomic.Int64 // an instant
}

// add adds the counts of one batch.
func (r *received) add(t *traffic, now instant) {
	r.bytes.Add(t.bytesIn)
	if n := t.in[packets.TypePublish].packets; n > 0 {
		r.lastMessage.Store(int64(now))
		r.messages.Add(int64(n))
	}
}
