package mqtt

import (
	"context"
	"errors"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/history"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
	"github.com/linnetmq/linnet/topics"
)

const (
	// catchUpInterval is the time between two rounds of a catchUp.
	catchUpInterval = 10 * time.Second
	// catchUpTimeout is how long a round may run without progress.
	catchUpTimeout = 30 * time.Second
	// queuePollInterval is how often a peer is asked whether it has sent its queue.
	queuePollInterval = 20 * time.Millisecond
)

// catchUp fetches from a peer's history the messages that the link did not deliver: QoS 0 messages from while
// the link was down, messages that were dropped or not stored, and all earlier messages if this member is
// new. Each round has three steps:
//
//  1. Get the peer's latest timestamp, and wait until everything that it had queued by then has arrived.
//  2. If the link is new or messages were lost, read the peer's messages from the checkpoint to that
//     timestamp, and record those that are missing here.
//  3. Store the new checkpoint.
//
// History readers wait for the first round, as long as it makes progress.
type catchUp struct {
	*link
	histories *messageHistories

	awaited  bool // readers are waiting for this round
	hasBegun bool
	previous seqTime // the peer's latest timestamp in the previous round
	losses   int64   // the peer's and our losses in the previous round
}

// peerHistoryState is a peer's report on its history, and on its queue for the requesting member.
type peerHistoryState struct {
	latest       seqTime
	unsent, next int64 // sequence numbers in the queue
	dropped      int64
}

func (st peerHistoryState) append(dst []byte) []byte {
	return bucket.AppendNumbers(dst, int64(st.latest), st.unsent, st.next, st.dropped)
}

func (l *link) state() peerHistoryState {
	s := l.session
	st := peerHistoryState{latest: s.server.histories.Latest(), dropped: s.losses().Total()}
	s.mu.Lock()
	defer s.unlock()
	b := s.backlog
	if b == nil || s.openQueueLocked() != nil {
		return st
	}
	switch st.next = int64(b.next); {
	case len(s.resend) > 0:
	case b.idle():
		st.unsent = st.next
	case b.loaded.len > 0:
		st.unsent = int64(b.loaded.peek().seq)
	default:
		st.unsent = int64(b.from)
	}
	return st
}

// startCatchingUp is called for a new link before anything is read from it. Its goroutine ends with the link.
func (l *link) startCatchingUp() {
	s := l.members.server
	if !s.histories.enabled.Load() {
		s.spawn(func() {
			select {
			case <-s.histories.whenEnabled:
				l.startCatchingUp()
			case <-l.done:
			}
		})
		return
	}
	c, caughtUp := &catchUp{link: l, histories: &s.histories, awaited: true}, s.histories.links.fallBehind()
	s.spawn(func() {
		defer caughtUp()
		for ctx := l.client.Context(); ; {
			if err := c.round(ctx); err != nil && !l.client.Ending() && s.limitedWarnings.allows() {
				s.log.Warn("message history may be missing messages from a member; retrying", "member", l.name, "err", err)
			}
			caughtUp()
			if c.awaited = false; !c.pause(catchUpInterval) {
				return
			}
		}
	})
}

func (c *catchUp) round(ctx context.Context) error {
	st, err := c.awaitQueue(ctx)
	if err != nil {
		return err
	}
	x := c.histories
	if err := x.links.startFetching(ctx); err != nil {
		return err
	}
	defer func() { <-x.links.fetching }()
	c.advance()
	q, err := c.firstPageRequest(st.latest)
	if err != nil {
		return err
	}
	has, losses := c.previous, st.dropped+x.Failures() // later QoS 0 messages may still be dropped
	if !c.hasBegun || losses != c.losses {
		if err := c.fetch(ctx, q); err != nil {
			return err
		}
		has = st.latest
	}
	if has > q.after {
		if err := c.storeCheckpoint(ctx, has, false); err != nil {
			return err
		}
	}
	c.hasBegun, c.previous, c.losses = true, st.latest, losses
	return nil
}

// storeCheckpoint stores the time up to which we have the peer's messages, and whether this member is still
// new.
func (c *catchUp) storeCheckpoint(ctx context.Context, until seqTime, stillNew bool) error {
	value := bucket.AppendNumbers(nil, int64(until))
	if stillNew {
		value = append(value, 1)
	}
	return c.histories.links.checkpoints.Write(ctx, Note{Key: c.name, Value: value})
}

// advance reports progress, so that readers keep waiting.
func (c *catchUp) advance() {
	if c.awaited {
		c.histories.links.advance()
	}
}

// firstPageRequest returns the request for the messages that may be missing. A new member requests the
// messages of all members until one peer has supplied them, because some members may be unreachable or
// removed.
func (c *catchUp) firstPageRequest(until seqTime) (q pageRequest, err error) {
	q.until = until
	err = c.histories.links.checkpoints.Range("", "", func(member string, value []byte) bool {
		fields := bucket.Reader{Rest: value}
		if has := seqTime(fields.Number()); member == c.name {
			q.after = has
		}
		if stillNew := fields.Number() != 0; !stillNew {
			q.member = c.name
		}
		return true
	})
	return q, err
}

// request sends a history request with a timeout. It fails while the store rejects writes.
func (c *catchUp) request(ctx context.Context, question []byte) (*bucket.Reader, error) {
	if c.histories.server.storeRefuses() {
		return nil, errors.New("the store is not accepting messages")
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	return c.requestHistory(ctx, question)
}

func (c *catchUp) requestState(ctx context.Context) (peerHistoryState, error) {
	fields, err := c.request(ctx, []byte{stateRequestKind})
	if err != nil {
		return peerHistoryState{}, err
	}
	return peerHistoryState{seqTime(fields.Number()), fields.Number(), fields.Number(), fields.Number()}, nil
}

// awaitQueue returns the peer's state once everything that it had queued at that time has arrived.
func (c *catchUp) awaitQueue(ctx context.Context) (peerHistoryState, error) {
	clk := c.histories.server.clock
	first, err := c.requestState(ctx)
	for st, deadline := first, clk.After(catchUpTimeout); err == nil && st.unsent < first.next; {
		if clk.Now() > deadline || !c.pause(queuePollInterval) {
			return first, errors.New("the other member's queue for this member is stalled")
		}
		before := st.unsent
		if st, err = c.requestState(ctx); st.unsent > before {
			deadline = clk.After(catchUpTimeout)
			c.advance()
		}
	}
	return first, err
}

// pageRequest asks for the first messages with after < time <= until. The response is the time up to which
// the page is complete, followed by the messages.
type pageRequest struct {
	after, until seqTime
	member       string // the member where they were published, or "" for any
}

func (q pageRequest) encode() []byte {
	return append(bucket.AppendNumbers(nil, pageRequestKind, int64(q.after), int64(q.until)), q.member...)
}

func readPageRequest(fields *bucket.Reader) pageRequest {
	q := pageRequest{after: seqTime(fields.Number()), until: seqTime(fields.Number())}
	q.member = string(fields.Rest)
	return q
}

func (l *link) appendPage(dst []byte, q pageRequest) ([]byte, error) {
	s := l.members.server
	if q.after < 0 || q.after >= q.until || q.until > s.histories.Latest() {
		return nil, linkproto.Unexpected("history request")
	}
	reader := l.history.reader.Swap(nil)
	if reader == nil || reader.StartedAt != q.until || reader.Member != q.member {
		reader = s.histories.NewReader("", q.until)
		reader.Member = q.member
	}
	page, reached, err := reader.Page(l.client.Context(), q.after, q.until)
	if reached < q.until {
		l.history.reader.Store(reader)
	}
	dst, now := bucket.AppendNumbers(dst, int64(reached)), s.clock.Now()
	for i := range page {
		found := &page[i]
		m, left := found.Message(), int64(0)
		if isSystemTopic(m.Topic) { // each member has its own $SYS
			continue
		}
		if m.Expires != 0 {
			left = max(1, int64(m.Expires-now))
		}
		dst = bucket.AppendNumbers(dst, int64(found.Time), int64(m.Flags()), left)
		dst = bucket.AppendField(bucket.AppendField(bucket.AppendField(dst, found.Member), m.Topic), m.Publisher)
		dst = bucket.AppendField(bucket.AppendField(dst, m.Properties), m.Payload)
	}
	return dst, err
}

// readCopy decodes one message that appendPage wrote.
func readCopy(fields *bucket.Reader, pub *publication) (from provenance, err error) {
	from = provenance{Time: seqTime(fields.Number()), Copied: true}
	var m history.Message
	m.SetFlags(byte(fields.Number()))
	if left := fields.Number(); left > 0 {
		pub.expires = pub.router.now + instant(left)
	}
	pub.qos, pub.retain = m.QoS, m.Retain
	from.Member, pub.topic, pub.originID = string(fields.Field()), string(fields.Field()), string(fields.Field())
	pub.properties, pub.payload = fields.Field(), fields.Field()
	if fields.Short || from.Time <= 0 || from.Member == "" || topics.ValidName(pub.topic) != nil {
		return from, linkproto.Unexpected("history message")
	}
	return from, nil
}

// fetch records the requested messages that are missing here. It stores a checkpoint after each page, so that
// an interrupted fetch continues from there.
func (c *catchUp) fetch(ctx context.Context, q pageRequest) error {
	x := c.histories
	known, err := x.NewIndex(ctx, q.member, q.after)
	if err != nil {
		return err
	}
	began, fetched := x.server.clock.Now(), 0
	for q.after < q.until {
		fields, err := c.request(ctx, q.encode())
		if err != nil {
			return err
		}
		reached := seqTime(fields.Number())
		if reached <= q.after {
			return linkproto.Unexpected("history page")
		}
		n, err := c.recordMissing(ctx, fields, known)
		if err == nil && reached < q.until {
			err = c.storeCheckpoint(ctx, reached, q.member == "")
		}
		if q.after, fetched = reached, fetched+n; err != nil {
			return err
		}
		c.advance()
	}
	if fetched > 0 {
		x.server.log.Info("message history fetched from member", "member", c.name, "messages", fetched,
			"took", time.Duration(x.server.clock.Now()-began).Round(time.Millisecond))
	}
	return nil
}

// recordMissing stores the messages of a page that are not yet known, and returns their number.
func (c *catchUp) recordMissing(ctx context.Context, page *bucket.Reader, known *history.Index) (kept int, err error) {
	s := c.histories.server
	in := s.newPublisher(nil)
	var pubs []publication
	var from []provenance
	for len(page.Rest) > 0 { // record nothing in this loop: readers would wait for the commit
		pub := publication{router: &in.router}
		p, err := readCopy(page, &pub)
		if err != nil {
			return 0, err
		}
		if has, err := known.Has(ctx, p); err != nil {
			return 0, err
		} else if !has {
			pubs, from = append(pubs, pub), append(from, p)
		}
	}
	for i := range pubs {
		if in.appendRecord(in.server.histories.Match(pubs[i].topic), &pubs[i], from[i]) {
			kept++
		}
	}
	if kept == 0 {
		return 0, nil
	}
	return kept, <-in.commitAwaited(StoreWritten)
}
