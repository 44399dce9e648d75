package mqtt

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/linnetmq/linnet/topics"
)

const (
	// catchUpInterval is the time between two rounds of a catchUp.
	catchUpInterval = 10 * time.Second
	// catchUpPatience is how long a round goes on without progress.
	catchUpPatience = 30 * time.Second
	// queuePause is the time between two questions whether a member has sent its queue.
	queuePause = 20 * time.Millisecond
)

// catchUp fetches from a member's history what its link has not brought: messages of QoS 0 from while there was
// none, those that were dropped or not stored, and all earlier ones if this member is new. In each round it
//
//  1. notes the member's latest mark, and waits until what was queued by then has come;
//  2. if the link is new or something was lost, reads the member's messages from the stored time to that mark,
//     and keeps those that are not here;
//  3. stores how far it has all of them.
//
// Readers wait for the first round, as long as it makes progress.
type catchUp struct {
	*link
	histories *messageHistories

	awaited  bool // by readers
	hasBegun bool
	previous mark  // the member's latest in the round before
	losses   int64 // the member's and this one's, at that time
}

// memberState is what a member says of its history, and of its queue for the one that asks.
type memberState struct {
	latest       mark
	unsent, next int64 // places in the queue
	dropped      int64
}

func (st memberState) append(dst []byte) []byte {
	return appendNumbers(dst, int64(st.latest), st.unsent, st.next, st.dropped)
}

func (l *link) state() memberState {
	s := l.session
	st := memberState{latest: s.server.histories.latest(), dropped: s.losses().Total()}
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
		st.unsent = int64(b.loaded.peek().place)
	default:
		st.unsent = int64(b.from)
	}
	return st
}

// startCatchingUp is called for a new link before anything is read from it. Its goroutine ends with the link.
func (l *link) startCatchingUp() {
	s := l.members.server
	if s.histories.active == nil {
		return
	}
	c, caughtUp := &catchUp{link: l, histories: &s.histories, awaited: true}, s.histories.links.fallBehind()
	s.spawn(func() {
		defer caughtUp()
		for ctx := l.client.Context(); ; {
			if err := c.round(ctx); err != nil && !l.client.Ending() && s.limitedWarnings.allows() {
				s.log.Warn("the history may lack messages of a member: it is asked again soon", "member", l.name, "err", err)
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
	if err := x.take(ctx, x.links.fetching); err != nil {
		return err
	}
	defer func() { <-x.links.fetching }()
	c.advance()
	q, err := c.firstQuestion(st.latest)
	if err != nil {
		return err
	}
	has, losses := c.previous, st.dropped+x.unstored.Load() // later ones of QoS 0 may still be dropped
	if !c.hasBegun || losses != c.losses {
		if err := c.fetch(ctx, q); err != nil {
			return err
		}
		has = st.latest
	}
	if has > q.after {
		if err := c.noteHas(ctx, has, false); err != nil {
			return err
		}
	}
	c.hasBegun, c.previous, c.losses = true, st.latest, losses
	return nil
}

// noteHas stores the time up to which the member's messages are here, and whether this member is still new.
func (c *catchUp) noteHas(ctx context.Context, until mark, stillNew bool) error {
	value := appendNumbers(nil, int64(until))
	if stillNew {
		value = append(value, 1)
	}
	return c.histories.links.book.Write(ctx, Note{Key: c.name, Value: value})
}

// advance has readers go on waiting.
func (c *catchUp) advance() {
	if c.awaited {
		c.histories.links.advance()
	}
}

// firstQuestion asks for what may be missing. A new member asks for the messages of all members, until one has given it
// all of them: some may be away, or gone for good.
func (c *catchUp) firstQuestion(until mark) (q pageQuestion, err error) {
	q.until = until
	err = c.histories.links.book.Range("", "", func(member string, value []byte) bool {
		fields := fieldReader{rest: value}
		if has := mark(fields.number()); member == c.name {
			q.after = has
		}
		if stillNew := fields.number() != 0; !stillNew {
			q.member = c.name
		}
		return true
	})
	return q, err
}

// ask is askHistory with a limit, and not while nothing can be stored.
func (c *catchUp) ask(ctx context.Context, question []byte) (*fieldReader, error) {
	if c.histories.server.storeRefuses() {
		return nil, errors.New("the store takes no messages")
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpPatience)
	defer cancel()
	return c.askHistory(ctx, question)
}

func (c *catchUp) askState(ctx context.Context) (memberState, error) {
	fields, err := c.ask(ctx, []byte{askState})
	if err != nil {
		return memberState{}, err
	}
	return memberState{mark(fields.number()), fields.number(), fields.number(), fields.number()}, nil
}

// awaitQueue returns the member's state, when all that it had queued at that time has come.
func (c *catchUp) awaitQueue(ctx context.Context) (memberState, error) {
	clock := c.histories.server.clock
	first, err := c.askState(ctx)
	for st, deadline := first, clock.after(catchUpPatience); err == nil && st.unsent < first.next; {
		if clock.now() > deadline || !c.pause(queuePause) {
			return first, errors.New("its queue for this member does not advance")
		}
		before := st.unsent
		if st, err = c.askState(ctx); st.unsent > before {
			deadline = clock.after(catchUpPatience)
			c.advance()
		}
	}
	return first, err
}

// pageQuestion asks for the first messages with after < time <= until. The answer is the time up to which that is
// all of them, and the messages.
type pageQuestion struct {
	after, until mark
	member       string // where they were published, "" for anywhere
}

func (q pageQuestion) encode() []byte {
	return append(appendNumbers(nil, askPage, int64(q.after), int64(q.until)), q.member...)
}

func readPageQuestion(fields *fieldReader) pageQuestion {
	q := pageQuestion{after: mark(fields.number()), until: mark(fields.number())}
	q.member = string(fields.rest)
	return q
}

func (l *link) appendPage(dst []byte, q pageQuestion) ([]byte, error) {
	s := l.members.server
	if q.after < 0 || q.after >= q.until || q.until > s.histories.latest() {
		return nil, errUnexpected("question about a history")
	}
	reader := l.history.reader.Swap(nil)
	if reader == nil || reader.began != q.until || reader.member != q.member {
		reader = s.histories.reader("", q.until)
		reader.member = q.member
	}
	page, reached, err := reader.page(l.client.Context(), q.after, q.until)
	if reached < q.until {
		l.history.reader.Store(reader)
	}
	dst, now := appendNumbers(dst, int64(reached)), s.clock.now()
	for _, found := range page {
		m, left := found.message, int64(0)
		if isOwnTopic(m.Topic) { // each member has its own $SYS
			continue
		}
		if m.expires != 0 {
			left = max(1, int64(m.expires-now))
		}
		dst = appendNumbers(dst, int64(found.time), int64(flagsOf(m.QoS, m.Retain)), left)
		dst = appendField(appendField(appendField(dst, found.member), m.Topic), m.Origin)
		dst = appendField(appendField(dst, m.properties), m.Payload)
	}
	return dst, err
}

// readCopy reads one message of what appendPage has written.
func readCopy(fields *fieldReader, pub *publication) (from provenance, err error) {
	from = provenance{time: mark(fields.number()), copied: true}
	flags := byte(fields.number())
	if left := fields.number(); left > 0 {
		pub.expires = pub.router.now + instant(left)
	}
	pub.qos, pub.retain = min(flags&keptQoS, 2), flags&keptRetain != 0
	from.member, pub.topic, pub.originID = string(fields.field()), string(fields.field()), string(fields.field())
	pub.properties, pub.payload = fields.field(), fields.field()
	if fields.short || from.time <= 0 || from.member == "" || topics.ValidName(pub.topic) != nil {
		return from, errUnexpected("message of a history")
	}
	return from, nil
}

// fetch keeps those of the messages that are not here. It notes each page, so that the next goes on from there.
func (c *catchUp) fetch(ctx context.Context, q pageQuestion) error {
	x := c.histories
	own := x.reader("", x.latest())
	own.member = q.member
	if err := x.awaitSettled(ctx, own.began); err != nil {
		return err
	}
	known := knownMessages{sweep: own.newSweep(q.after, own.began, bareInOrder)}
	began, fetched := x.server.clock.now(), 0
	for q.after < q.until {
		fields, err := c.ask(ctx, q.encode())
		if err != nil {
			return err
		}
		reached := mark(fields.number())
		if reached <= q.after {
			return errUnexpected("page of a history")
		}
		n, err := c.keepCopies(ctx, fields, &known)
		if err == nil && reached < q.until {
			err = c.noteHas(ctx, reached, q.member == "")
		}
		if q.after, fetched = reached, fetched+n; err != nil {
			return err
		}
		c.advance()
	}
	if fetched > 0 {
		x.server.log.Info("history fetched from a member", "member", c.name, "messages", fetched,
			"took", time.Duration(x.server.clock.now()-began).Round(time.Millisecond))
	}
	return nil
}

// keepCopies stores the messages of a page that are not known, and counts them.
func (c *catchUp) keepCopies(ctx context.Context, page *fieldReader, known *knownMessages) (kept int, err error) {
	s := c.histories.server
	in := &inbound{router: router{server: s, now: s.clock.now()}}
	var pubs []publication
	var from []provenance
	for len(page.rest) > 0 { // nothing is kept yet: readers would wait for its commit
		pub := publication{router: &in.router}
		p, err := readCopy(page, &pub)
		if err != nil {
			return 0, err
		}
		if has, err := known.has(ctx, p); err != nil {
			return 0, err
		} else if !has {
			pubs, from = append(pubs, pub), append(from, p)
		}
	}
	for i := range pubs {
		if in.keep(in.server.histories.keeperOf(pubs[i].topic), &pubs[i], from[i]) {
			kept++
		}
	}
	if kept == 0 {
		return 0, nil
	}
	return kept, <-in.commitAwaited(StoreWritten)
}

// knownMessages says which messages were here when a fetch began. It is asked in the order of time.
type knownMessages struct {
	sweep *sweep
	page  []foundMessage
}

func (k *knownMessages) has(ctx context.Context, p provenance) (has bool, err error) {
	for k.sweep.reached < p.time && !k.sweep.isOver() {
		if k.page, err = k.sweep.page(ctx); err != nil {
			return false, err
		}
	}
	sought := &foundMessage{keptMessage: keptMessage{at: p.time}, member: p.member}
	_, has = slices.BinarySearchFunc(k.page, sought, func(m foundMessage, sought *foundMessage) int { return m.compare(sought) })
	return has, nil
}
