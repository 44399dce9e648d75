package bridges

import (
	"context"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	remote "github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/packets"
)

// watchedTarget records the outages of an MQTT target, and why its connections end.
type watchedTarget struct {
	*remote.Target
	name      string
	conflicts *conflicts
	online    *sync.Map // see namedHooks.online
	state     *onlineState
	upgraded  *time.Time // see Set.DeliverBacklog
	newStore  *newStore
}

// onlineState is shared by a target and the one that replaces it, so that changing a rule is not an outage.
type onlineState struct {
	mu    sync.Mutex
	since time.Time // zero during an outage
}

// Open implements bridge.Target.
func (t *watchedTarget) Open(link bridge.Link) error {
	t.online.Store(t.name, t.state)
	return t.Target.Open(&watchedLink{link, t})
}

// Close implements bridge.Target.
func (t *watchedTarget) Close(ctx context.Context) error {
	t.online.Delete(t.name)
	return t.Target.Close(ctx)
}

type watchedLink struct {
	bridge.Link
	target *watchedTarget
}

// EndOutage is called by the target for each new connection, and returns when the last outage ended.
func (l *watchedLink) EndOutage() time.Time {
	s := l.target.state
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since.IsZero() {
		s.since = time.Now()
	}
	return s.since
}

// KeepsBacklog implements bridge.BacklogKeeper.
func (l *watchedLink) KeepsBacklog(received time.Time) bool {
	return !received.After(*l.target.upgraded)
}

var _ bridge.BacklogKeeper = (*watchedLink)(nil)

// Down implements bridge.Link.
func (l *watchedLink) Down(err error) {
	t := l.target
	t.state.mu.Lock()
	t.state.since = time.Time{}
	t.state.mu.Unlock()
	t.conflicts.record(t.name, err)
	l.Link.Down(err)
}

// Lease implements lease.Holder.
func (l *watchedLink) Lease() lease.Check { return lease.Of(l.Link) }

// PublishRedelivered passes the DUP flag on, so that a purge does not take the message for a new one.
func (l *watchedLink) PublishRedelivered(pk *packets.Publish, done func(error)) {
	publish := l.Publish
	if link, ok := l.Link.(bridge.RedeliveryLink); ok {
		publish = link.PublishRedelivered
	}
	publish(pk, done)
}

var _ bridge.RedeliveryLink = (*watchedLink)(nil)
