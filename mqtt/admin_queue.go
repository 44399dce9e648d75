package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// QueuedMessage is a message that a session's client has not acknowledged.
type QueuedMessage struct {
	// ID identifies the message in its session, for PurgeOptions.IDs. It can change when the message is sent.
	ID string
	// Packet has the QoS of the delivery (for a collector, as published), and the remaining Message Expiry Interval, which
	// is 0 if it has expired. Its payload must not be changed.
	Packet *packets.Publish
	// Publisher is the ClientID of the publisher.
	Publisher string
	// Sent reports whether the message was sent to the client, or may have been; see [Server.PurgeQueue].
	Sent bool
	// Shared reports whether it arrived through a shared subscription.
	Shared bool
	// QueuedAt is when it was queued, to about a second. It is zero if that is unknown, as for a message that was retained,
	// imported, moved from another session, or queued by release 0.7.
	QueuedAt time.Time
}

// QueuePage is a part of a session's messages.
type QueuePage struct {
	Messages []QueuedMessage
	// Next is the cursor of the next page, or "" on the last one. Other pages may be short or empty.
	Next string
}

var errInternalQueue = errors.New("mqtt: the queue of a consumer group cannot be listed or purged by topic")

// A cursor is a sequence number of the backlog or the window, or memoryCursor plus one of the in-memory queue.
const memoryCursor = 1 << 63

// QueuedMessages returns a page of a client's or collector's queued and unacknowledged messages, oldest first. The
// QoS 0 messages of a stored session come last. after is the previous page's Next, or "". A page has at most limit
// messages (default 100), and ends after about a megabyte. An unknown ClientID gives [ErrNoSession].
func (s *Server) QueuedMessages(ctx context.Context, clientID, after string, limit int) (page QueuePage, err error) {
	from, err := strconv.ParseUint(cmp.Or(after, "0"), 10, 64)
	if err != nil {
		return page, fmt.Errorf("mqtt: invalid cursor %q; use the one from the previous page", after)
	}
	sess, err := s.clientSession(ctx, clientID)
	if err != nil {
		return page, err
	}
	l := queueListing{limit: cmp.Or(max(0, limit), 100), clock: s.clock, isCollected: !sess.belongsToClient()}
	if sess.backlog != nil && from < memoryCursor {
		if err := l.addStored(ctx, sess, from); err != nil {
			return page, fmt.Errorf("list the queue of %q: %w", clientID, err)
		}
	}
	if l.page.Next == "" {
		l.addInMemory(sess, from)
	}
	return l.page, nil
}

func (s *Server) clientSession(ctx context.Context, clientID string) (*session, error) {
	if err := s.awaitClosed(ctx, s.serving); err != nil {
		return nil, err
	}
	switch sess := s.registry.find(clientID); {
	case s.isClosed():
		return nil, ErrServerClosed
	case sess == nil:
		return nil, ErrNoSession
	case strings.HasPrefix(clientID, ConsumerGroupPrefix):
		return nil, errInternalQueue
	default:
		return sess, nil
	}
}

// queueListing builds a QueuePage.
type queueListing struct {
	page  QueuePage
	limit int
	bytes int64
	clock clock.Clock

	isCollected bool // the messages may begin with the metadata for a collector
}

// add appends an entry. If the page is full, it ends it at the entry's cursor and returns false.
func (l *queueListing) add(e queueEntry, cursor uint64) bool {
	if len(l.page.Messages) == l.limit || l.bytes >= maximumLoadedBytes {
		l.page.Next = strconv.FormatUint(cursor, 10)
		return false
	}
	l.bytes += e.msg.size()
	e.retain = e.msg.Retain
	m := QueuedMessage{
		ID: e.id(cursor), Packet: e.packet(l.clock.Now()), Publisher: e.msg.Origin, Sent: e.maybeSent, Shared: e.shared, QueuedAt: e.queuedTime(l.clock),
	}
	if l.isCollected {
		if about, err := TakeCollected(m.Packet); err == nil {
			m.Packet.QoS, m.Packet.Retain, m.Publisher = about.QoS, about.Retain, about.ClientID
		}
	}
	l.page.Messages = append(l.page.Messages, m)
	return true
}

func (l *queueListing) addStored(ctx context.Context, s *session, from uint64) error {
	end, err := s.beginScan(ctx)
	if err != nil || from >= end {
		return err
	}
	next, err := s.scanPage(from, end, l.limit, func(page []queueEntry) {
		for _, e := range page {
			l.add(e, e.seq)
		}
	})
	if next < end {
		l.page.Next = strconv.FormatUint(next, 10)
	}
	return err
}

func (l *queueListing) addInMemory(s *session, from uint64) {
	s.mu.Lock()
	defer s.unlock()
	for _, e := range s.unstoredSent() {
		if e.seq >= from && e.msg != zeroCopyPlaceholder && !l.add(e, e.seq) {
			return
		}
	}
	for p := s.queue.first; p < s.queue.next; p++ {
		d := s.queue.at(p)
		if d.msg != nil && memoryCursor+d.seq >= from && !l.add(d.entry(), memoryCursor+d.seq) {
			return
		}
	}
}

// unstoredSent returns the unacknowledged and the deferred deliveries of a session without a backlog, in order. s.mu is held.
func (s *session) unstoredSent() []queueEntry {
	list := s.unstoredDeferred()
	for _, d := range s.unstoredInflight() {
		list = append(list, d.entry())
	}
	slices.SortFunc(list, func(a, b queueEntry) int { return cmp.Compare(a.seq, b.seq) })
	return list
}

// unstoredInflight returns the unacknowledged deliveries of a session without a backlog. s.mu is held.
func (s *session) unstoredInflight() (list []*delivery) {
	if s.backlog != nil {
		return nil
	}
	for _, d := range s.window.ordered() {
		if !d.isAccepted() {
			list = append(list, d)
		}
	}
	return list
}

// entry describes a delivery that is not in a backlog.
func (d *delivery) entry() queueEntry {
	return queueEntry{delivery: *d, maybeSent: d.state != unused, dup: d.queued() && d.state == unsent, shared: d.group != nil}
}

// id returns QueuedMessage.ID. It has a checksum, because a later session with the same ClientID uses the cursors again.
func (e *queueEntry) id(cursor uint64) string {
	sum := crc32.Update(crc32.ChecksumIEEE([]byte(e.msg.Topic)), crc32.IEEETable, e.msg.Payload)
	return fmt.Sprintf("%x-%08x", bits.RotateLeft64(cursor, 1), sum) // the rotation shortens memoryCursor
}

// queuedTime returns QueuedMessage.QueuedAt.
func (e *queueEntry) queuedTime(c clock.Clock) time.Time {
	if at := e.arrivalTime(); at != 0 && e.queuedAt.IsZero() { // it is not in the store
		return c.Wall(at)
	}
	return e.queuedAt
}
