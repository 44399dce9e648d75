package mqtt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Each member keeps the messages of all, so a reader needs no other. They come by the links as for any subscriber,
// with the time that they got at their publisher's member. What a link has not brought is fetched: see catchUp.

// ErrMemberAway is matched by the error of what needs all members, if one has no link or does not answer.
var ErrMemberAway = errors.New("a member is away")

// provenance is where and when a message was published. It is zero for one of this member.
type provenance struct {
	member    string
	time      mark // lastMark if that member has no history for it
	copied    bool // it was fetched, and goes to no subscriber
	corrected bool // it is of this server, with a time before its mark: see correctTime
}

// hasTime reports whether the message's time is not its mark.
func (p provenance) hasTime() bool { return p.member != "" || p.corrected }

func (p provenance) flags() byte {
	switch {
	case p.copied:
		return keptForeign | keptCopied
	case p.hasTime():
		return keptForeign
	}
	return 0
}

// timeOf returns the time of a message that has got a mark here.
func (p provenance) timeOf(at mark) mark {
	if !p.hasTime() {
		return at
	}
	return min(at, p.time)
}

// clockLead is how far the clock of another member may be ahead. Marks follow it that far, so that an answer is
// later than its question at all members. A clock that is wrong by years must not set theirs.
const clockLead = mark(time.Minute / time.Microsecond)

// followed returns what the message's mark must be at least.
func (p provenance) followed(now mark) mark {
	if p.time > now+clockLead {
		return 0
	}
	return p.time
}

// timed returns the note with the time of a message, unless that is 0. It has no shared subscriptions yet.
func (n note) timed(at mark) note {
	if at == 0 {
		return n
	}
	return n.flagged(noteTimed).with(uint64(at) >> (2 * halfBits)).with(uint64(at))
}

// provenanceOf returns that of a message which came with a note.
func (l *link) provenanceOf(n note) provenance {
	if !n.has(noteTimed) || len(n) < 7 {
		return provenance{member: l.name, time: lastMark}
	}
	return provenance{member: l.name, time: mark(n.numberAt(3)<<(2*halfBits)|n.numberAt(5)) & (1<<62 - 1)}
}

// askMembers has the other members send what the histories keep, as if a client subscribed to it for good.
func (x *messageHistories) askMembers() {
	for _, h := range x.active {
		for _, filter := range h.Filters {
			x.server.members.countFilter(filter, 1, 0)
		}
	}
}

const fetchedNotebook = "messages-from"

// historyLinks is what the histories have for all links together.
type historyLinks struct {
	server   *Server
	name     string        // of this member, "" if it is none
	book     *Notebook     // by member, the time up to which its messages are here
	fetching chan struct{} // has one during the round of a catchUp: two members may have the same messages
	advanced atomic.Int64  // the instant at which a catchUp that readers wait for last made progress

	mu       sync.Mutex
	behind   int           // links that are new, and whose members' messages are not all here
	caughtUp chan struct{} // closed when that is 0 again
}

func (x *historyLinks) init(s *Server) {
	x.server, x.book, x.fetching = s, s.ownNotebook(fetchedNotebook), make(chan struct{}, 1)
	if o := s.options.Members; o != nil {
		x.name = o.Name
	}
}

// fallBehind has readers wait until the returned function is called, once or more often.
func (x *historyLinks) fallBehind() (caughtUp func()) {
	x.advance()
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.behind++; x.behind == 1 {
		x.caughtUp = make(chan struct{})
	}
	return sync.OnceFunc(func() {
		x.mu.Lock()
		defer x.mu.Unlock()
		if x.behind--; x.behind == 0 {
			close(x.caughtUp)
			x.caughtUp = nil
		}
	})
}

func (x *historyLinks) advance() { x.advanced.Store(int64(x.server.clock.now())) }

// awaited returns a channel that is closed when this member is not behind any more, nil if it is not now.
func (x *historyLinks) awaited() <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.caughtUp
}

func (x *historyLinks) isBehind() bool { return x.awaited() != nil }

// awaitCaughtUp waits until the members have had their time to link, and their messages are here, or none
// has come for as long as its patience lasts.
func (x *historyLinks) awaitCaughtUp(ctx context.Context, patience time.Duration) error {
	m := x.server.members
	if m == nil || !m.serves.Load() {
		return nil
	}
	err := x.await(ctx, m.Ready(), nil)
	for caughtUp := x.awaited(); err == nil && caughtUp != nil; caughtUp = x.awaited() {
		left := patience - time.Duration(x.server.clock.now()-instant(x.advanced.Load()))
		if left <= 0 {
			break
		}
		err = x.await(ctx, caughtUp, time.After(left))
	}
	return err
}

// awaitFetched is awaitCaughtUp that also waits for a fetch under way, which readers do not.
func (x *historyLinks) awaitFetched(ctx context.Context) error {
	if err := x.awaitCaughtUp(ctx, catchUpPatience); err != nil {
		return err
	}
	if err := x.server.histories.take(ctx, x.fetching); err != nil {
		return err
	}
	<-x.fetching
	return nil
}

func (x *historyLinks) await(ctx context.Context, event <-chan struct{}, timeout <-chan time.Time) error {
	select {
	case <-event:
	case <-timeout:
	case <-ctx.Done():
		return ctx.Err()
	case <-x.server.done:
		return ErrServerClosed
	}
	return nil
}

// deleteAtMembers has all other members delete the messages of a filter, if this one has a history.
func (x *historyLinks) deleteAtMembers(ctx context.Context, filter string) (err error) {
	m := x.server.members
	if m == nil || x.server.histories.active == nil {
		return nil
	}
	var apart error // two others have no link: what waits in the queue between them is not deleted
	for _, p := range *m.peers.Load() {
		unlinked, failure := p.deleteHistory(ctx, filter)
		switch {
		case failure != nil:
			err = errors.Join(err, fmt.Errorf("%w: %s still has these messages: delete them again later", failure, p.name))
		case unlinked != "":
			apart = fmt.Errorf("%w: %s has no link to %s, and may still get these messages from it: delete them again later",
				ErrMemberAway, p.name, unlinked)
		}
	}
	return cmp.Or(err, apart)
}

// deleteHistory has the member delete the messages of a filter, and returns its answer: see Members.anyUnlinked.
func (p *peer) deleteHistory(ctx context.Context, filter string) (unlinked string, err error) {
	p.members.mu.Lock()
	l := p.link
	p.members.mu.Unlock()
	if l == nil {
		return "", ErrMemberAway
	}
	fields, err := l.askHistory(ctx, append([]byte{askDeletion}, filter...))
	if err != nil {
		return "", err
	}
	return string(fields.rest), nil
}

// anyUnlinked returns the name of a member to which there is no link, "" if all have one.
func (m *Members) anyUnlinked() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range *m.peers.Load() {
		if p.link == nil {
			return p.name
		}
	}
	return ""
}

// topicHistory carries questions about histories, for which it says yes, and their answers. A question is a number
// that its answer repeats, its kind, and more fields. An answer goes on with the text of an error, or an empty one and its fields.
const topicHistory = "$SYS/member/history"

// The kinds of questions.
const (
	askState    = iota // see memberState
	askPage            // see pageQuestion
	askDeletion        // of the filter that follows
)

// historyTalk is what the histories have for one link.
type historyTalk struct {
	reader atomic.Pointer[historyReader] // of the last page that the member has asked for

	mu      sync.Mutex
	asked   int64
	waiting map[int64]chan []byte // each holds one
}

// askHistory returns the fields of the member's answer.
func (l *link) askHistory(ctx context.Context, question []byte) (*fieldReader, error) {
	t, answer := &l.history, make(chan []byte, 1)
	t.mu.Lock()
	if t.asked++; t.waiting == nil {
		t.waiting = make(map[int64]chan []byte)
	}
	number := t.asked
	t.waiting[number] = answer
	t.mu.Unlock()
	defer t.take(number)
	l.say(topicHistory, true, append(appendNumbers(nil, number), question...))
	l.client.flush()
	select {
	case b := <-answer:
		fields := &fieldReader{rest: b}
		if failure := fields.field(); len(failure) > 0 {
			return nil, errors.New(string(failure))
		}
		return fields, nil
	case <-l.over:
		return nil, ErrMemberAway
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// take returns where the answer to a question goes, nil if nobody waits for it any more.
func (t *historyTalk) take(number int64) chan<- []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer delete(t.waiting, number)
	return t.waiting[number]
}

// historyCame handles a question or an answer. It does not hold up the link's reader.
func (l *link) historyCame(b []byte, isQuestion bool) {
	fields := &fieldReader{rest: bytes.Clone(b)}
	number := fields.number()
	if !isQuestion {
		if answer := l.history.take(number); answer != nil {
			answer <- fields.rest
		}
		return
	}
	l.members.server.spawn(func() {
		head := appendNumbers(nil, number)
		answer, err := l.answerHistory(appendField(head, ""), fields)
		if err != nil {
			answer = appendField(head, err.Error())
		}
		l.say(topicHistory, false, answer)
		l.client.flush()
	})
}

// answerHistory appends the fields of an answer.
func (l *link) answerHistory(dst []byte, question *fieldReader) ([]byte, error) {
	switch kind := question.number(); {
	case question.short:
	case kind == askState:
		return l.state().append(dst), nil
	case kind == askPage:
		return l.appendPage(dst, readPageQuestion(question))
	case kind == askDeletion && validPlainFilter(string(question.rest)) == nil:
		s, filter := l.members.server, string(question.rest)
		unlinked := l.members.anyUnlinked() // first: delete waits only for links that are up
		deleted, err := s.histories.delete(l.client.Context(), filter)
		s.log.Info("history deleted as a member has asked", "member", l.name, "filter", filter, "deleted", deleted)
		return append(dst, unlinked...), err
	}
	return nil, errUnexpected("question about a history")
}
