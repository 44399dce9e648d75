package acme

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
)

const (
	fetchTimeout    = 10 * time.Second
	maxSnapshotSize = 16 << 20
	// warnAfterFailures is the number of failed fetches before a warning. A few are normal during an election.
	warnAfterFailures = 30
)

// snapshot is what the leader sends to another node, as JSON. It has no account keys.
type snapshot struct {
	Certificates map[string]*entry `json:"certificates"`
	Challenges   map[string]string `json:"challenges"`
	Temporary    []byte            `json:"temporary"` // DER, without its key
	Internal     *authority.Served `json:"internal,omitempty"`
}

// ServeNode sends the certificates and pending challenges to an authenticated node of the cluster, and closes
// the connection. It sends nothing unless this node leads.
func (m *Manager) ServeNode(conn net.Conn) {
	defer conn.Close()
	v := m.view()
	s := snapshot{Certificates: v.state.Certificates, Challenges: m.challenges.all(), Internal: m.Internal()}
	if v.temporary != nil {
		s.Temporary = v.temporary.Certificate[0]
	}
	if m.leading.Load() && (s.Temporary != nil || s.Internal != nil) && conn.SetWriteDeadline(time.Now().Add(fetchTimeout)) == nil {
		_ = json.NewEncoder(conn).Encode(s) // the node asks again
	}
}

// follower is the role of a node that does not order. While it runs, nothing else changes the state.
type follower struct {
	m       *Manager
	dial    func(context.Context) (net.Conn, error)
	wake    chan struct{} // capacity 1: requests for a fetch are coalesced
	stopped chan struct{}
	next    atomic.Pointer[fetch] // has not started yet
	last    json.RawMessage       // the snapshot in effect
	pending map[string]string     // its challenges
}

// fetch is one request to the leader.
type fetch struct {
	done       chan struct{}
	challenges map[string]string // written before done is closed
}

// Follow serves the leader's certificates and challenges until stop is called. dial connects to its ServeNode.
func (m *Manager) Follow(dial func(context.Context) (net.Conn, error)) (stop func()) {
	f := &follower{m: m, dial: dial, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
	f.next.Store(&fetch{done: make(chan struct{})})
	m.follower.Store(f)
	m.setRole(f.run)
	return func() {
		m.follower.Store(nil)
		close(f.stopped)
		m.setRole(nil)
	}
}

// challenges returns the challenges that are pending on the leader now. Concurrent callers share a fetch, so a
// flood of requests costs the leader one at a time.
func (f *follower) challenges() map[string]string {
	next := f.next.Load()
	select {
	case f.wake <- struct{}{}:
	default:
	}
	select {
	case <-next.done:
		return next.challenges
	case <-f.stopped:
		return nil
	}
}

func (f *follower) run(ctx context.Context) {
	for failures := 0; ; {
		current := f.next.Swap(&fetch{done: make(chan struct{})})
		if err := f.refresh(ctx); err == nil {
			failures, current.challenges = 0, f.pending
		} else if failures++; failures == warnAfterFailures {
			f.m.view().log.Warn("cannot get certificates from the leader; check that it has the same acme and internal_ca settings", "err", err)
		}
		close(current.done)
		select {
		case <-f.wake:
		case <-time.After(tickInterval):
		case <-ctx.Done():
			return
		}
	}
}

// refresh fetches the leader's snapshot and puts it into effect.
func (f *follower) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	conn, err := f.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })() // fails only if it is closed
	var text json.RawMessage
	if err := json.NewDecoder(io.LimitReader(conn, maxSnapshotSize)).Decode(&text); err != nil || bytes.Equal(text, f.last) {
		return err
	}
	var s snapshot
	err = json.Unmarshal(text, &s)
	v := *f.m.view()
	v.state = state{Certificates: s.Certificates}
	if err := errors.Join(err, v.state.parse()); err != nil {
		return err
	}
	f.m.publish(&v, s.Temporary)
	f.m.internal.Store(s.Internal)
	f.last, f.pending = text, s.Challenges
	return nil
}
