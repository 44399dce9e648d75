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

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/history"
	"github.com/linnetmq/linnet/mqtt/internal/linkproto"
)

// Each member records the messages of all members, so a history can be read without a peer. The messages
// arrive over the links as for any subscriber, with the timestamp that the publisher's member assigned.
// Whatever a link fails to deliver is fetched later; see catchUp.

// ErrMemberAway is matched by the error of an operation that needs all members, if one is unreachable or does
// not answer.
var ErrMemberAway = errors.New("a member is unreachable")

// provenanceOf returns the provenance of a message that arrived with the given metadata.
func (l *link) provenanceOf(n linkproto.Metadata) provenance {
	at, ok := n.Timestamp()
	if !ok {
		return provenance{Member: l.name, Time: history.MaxTime}
	}
	return provenance{Member: l.name, Time: seqTime(at)}
}

// advertiseFilters advertises the histories' filters to all peers, as if a client had subscribed to them
// permanently. A delta of -1 withdraws them.
func (hs *messageHistories) advertiseFilters(list []MessageHistory, delta int32) {
	for _, h := range list {
		for _, filter := range h.Filters {
			hs.server.members.countFilter(filter, delta, 0)
		}
	}
}

const fetchedNotebook = "messages-from"

// historyLinks is the catch-up state that all links share.
type historyLinks struct {
	server      *Server
	name        string        // this member's name, or "" without members
	checkpoints *Notebook     // checkpoints: for each peer, the time up to which we have its messages
	fetching    chan struct{} // semaphore, held during a catchUp round, because two peers may have the same messages
	advanced    atomic.Int64  // when a catchUp that readers wait for last made progress

	mu       sync.Mutex
	behind   int           // new links whose first round has not finished
	caughtUp chan struct{} // closed when behind drops to 0
}

func (hl *historyLinks) init(s *Server) {
	hl.server, hl.checkpoints, hl.fetching = s, s.internalNotebook(fetchedNotebook), make(chan struct{}, 1)
	if o := s.options.Members; o != nil {
		hl.name = o.Name
	}
}

// fallBehind makes readers wait until the returned function is called. That function is idempotent.
func (hl *historyLinks) fallBehind() (caughtUp func()) {
	hl.advance()
	hl.mu.Lock()
	defer hl.mu.Unlock()
	if hl.behind++; hl.behind == 1 {
		hl.caughtUp = make(chan struct{})
	}
	return sync.OnceFunc(func() {
		hl.mu.Lock()
		defer hl.mu.Unlock()
		if hl.behind--; hl.behind == 0 {
			close(hl.caughtUp)
			hl.caughtUp = nil
		}
	})
}

func (hl *historyLinks) advance() { hl.advanced.Store(int64(hl.server.clock.Now())) }

// awaited returns a channel that is closed when this member has caught up, or nil if it is not behind.
func (hl *historyLinks) awaited() <-chan struct{} {
	hl.mu.Lock()
	defer hl.mu.Unlock()
	return hl.caughtUp
}

func (hl *historyLinks) isBehind() bool { return hl.awaited() != nil }

// awaitCaughtUp waits until the peers have had time to link and their messages have been fetched, or there
// has been no progress for the given timeout.
func (hl *historyLinks) awaitCaughtUp(ctx context.Context, timeout time.Duration) error {
	m := hl.server.members
	if m == nil || !m.serving.Load() {
		return nil
	}
	err := hl.await(ctx, m.Ready(), nil)
	for caughtUp := hl.awaited(); err == nil && caughtUp != nil; caughtUp = hl.awaited() {
		left := timeout - time.Duration(hl.server.clock.Now()-instant(hl.advanced.Load()))
		if left <= 0 {
			break
		}
		err = hl.await(ctx, caughtUp, time.After(left))
	}
	return err
}

// awaitFetched is like awaitCaughtUp, but also waits for a later round that is in progress.
func (hl *historyLinks) awaitFetched(ctx context.Context) error {
	if err := hl.awaitCaughtUp(ctx, catchUpTimeout); err != nil {
		return err
	}
	if err := hl.startFetching(ctx); err != nil {
		return err
	}
	<-hl.fetching
	return nil
}

// startFetching acquires the semaphore fetching.
func (hl *historyLinks) startFetching(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case hl.fetching <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-hl.server.done:
		return ErrServerClosed
	}
}

func (hl *historyLinks) await(ctx context.Context, event <-chan struct{}, timeout <-chan time.Time) error {
	select {
	case <-event:
	case <-timeout:
	case <-ctx.Done():
		return ctx.Err()
	case <-hl.server.done:
		return ErrServerClosed
	}
	return nil
}

// deleteAtMembers makes all peers delete the messages that match a filter, if this member has a history.
func (hl *historyLinks) deleteAtMembers(ctx context.Context, filter string) (err error) {
	m := hl.server.members
	if m == nil || !hl.server.histories.enabled.Load() {
		return nil
	}
	var apart error // two peers are not linked, so the messages queued between them are not deleted
	for _, p := range *m.peers.Load() {
		unlinked, failure := p.deleteHistory(ctx, filter)
		switch {
		case failure != nil:
			err = errors.Join(err, fmt.Errorf("%w: %s still has these messages; repeat the deletion later", failure, p.name))
		case unlinked != "":
			apart = fmt.Errorf("%w: %s has no link to %s and may still receive these messages from it; repeat the deletion later",
				ErrMemberAway, p.name, unlinked)
		}
	}
	return cmp.Or(err, apart)
}

// deleteHistory makes the peer delete the messages that match a filter. It returns the peer's result of
// anyUnlinked.
func (p *peer) deleteHistory(ctx context.Context, filter string) (unlinked string, err error) {
	p.members.mu.Lock()
	l := p.link
	p.members.mu.Unlock()
	if l == nil {
		return "", ErrMemberAway
	}
	fields, err := l.requestHistory(ctx, append([]byte{deleteRequestKind}, filter...))
	if err != nil {
		return "", err
	}
	return string(fields.Rest), nil
}

// anyUnlinked returns the name of a peer whose link is down, or "".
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

// History requests and responses are sent on linkproto.TopicHistory. A request consists of a number, a
// kind and more fields. A response repeats the number, followed by an error text, or by an empty string and
// the result.

// The kinds of requests.
const (
	stateRequestKind  = iota // see peerHistoryState
	pageRequestKind          // see pageRequest
	deleteRequestKind        // followed by the filter
)

// historyRequests is the state of history requests on one link.
type historyRequests struct {
	reader atomic.Pointer[history.Reader] // continues after the last page that the peer requested

	mu      sync.Mutex
	asked   int64
	waiting map[int64]chan []byte // each has capacity 1
}

// requestHistory sends a request, and returns the fields of the peer's response.
func (l *link) requestHistory(ctx context.Context, question []byte) (*bucket.Reader, error) {
	t, answer := &l.history, make(chan []byte, 1)
	t.mu.Lock()
	if t.asked++; t.waiting == nil {
		t.waiting = make(map[int64]chan []byte)
	}
	number := t.asked
	t.waiting[number] = answer
	t.mu.Unlock()
	defer t.take(number)
	l.sendControl(linkproto.TopicHistory, true, append(bucket.AppendNumbers(nil, number), question...))
	l.client.flush()
	select {
	case b := <-answer:
		fields := &bucket.Reader{Rest: b}
		if failure := fields.Field(); len(failure) > 0 {
			return nil, errors.New(string(failure))
		}
		return fields, nil
	case <-l.done:
		return nil, ErrMemberAway
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// take removes and returns the channel for a request's response. It returns nil if the caller has stopped
// waiting.
func (t *historyRequests) take(number int64) chan<- []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer delete(t.waiting, number)
	return t.waiting[number]
}

// handleHistory handles a request or a response, without blocking the link's reader.
func (l *link) handleHistory(b []byte, isQuestion bool) {
	fields := &bucket.Reader{Rest: bytes.Clone(b)}
	number := fields.Number()
	if !isQuestion {
		if answer := l.history.take(number); answer != nil {
			answer <- fields.Rest
		}
		return
	}
	l.members.server.spawn(func() {
		head := bucket.AppendNumbers(nil, number)
		answer, err := l.answerHistory(bucket.AppendField(head, ""), fields)
		if err != nil {
			answer = bucket.AppendField(head, err.Error())
		}
		l.sendControl(linkproto.TopicHistory, false, answer)
		l.client.flush()
	})
}

// answerHistory appends the fields of the response to a request.
func (l *link) answerHistory(dst []byte, question *bucket.Reader) ([]byte, error) {
	switch kind := question.Number(); {
	case question.Short:
	case kind == stateRequestKind:
		return l.state().append(dst), nil
	case kind == pageRequestKind:
		return l.appendPage(dst, readPageRequest(question))
	case kind == deleteRequestKind && validPlainFilter(string(question.Rest)) == nil:
		s, filter := l.members.server, string(question.Rest)
		unlinked := l.members.anyUnlinked() // checked first, because delete waits only for links that are up
		deleted, err := s.histories.delete(l.client.Context(), filter)
		s.log.Info("message history deleted at a member's request", "member", l.name, "filter", filter, "deleted", deleted)
		return append(dst, unlinked...), err
	}
	return nil, linkproto.Unexpected("history request")
}
