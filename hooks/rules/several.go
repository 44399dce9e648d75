package rules

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/packets"
)

// Several returns a target that fans each message out to several others. A message is done
// when all of them are done with it, and is redelivered to all if one does not finish in
// time. A resent dead letter goes to all of them, except those from bridge.NamedPart that already have it.
func Several(targets ...bridge.Target) bridge.Target {
	if len(targets) == 1 {
		return targets[0]
	}
	parts := make([]bridge.Target, len(targets))
	for i, t := range targets {
		parts[i] = bridge.Part(t)
	}
	return &several{targets: parts, down: make([]error, len(targets))}
}

type several struct {
	targets []bridge.Target
	link    bridge.Link

	mu   sync.Mutex
	down []error // by target: why it is down; nil if it is up
}

var errNotYet = errors.New("the target has not responded yet")

// Open opens all targets, or none if one fails.
func (s *several) Open(link bridge.Link) error {
	s.link = link
	for i := range s.down {
		s.down[i] = errNotYet
	}
	for i, t := range s.targets {
		if err := t.Open(&partLink{s, i}); err != nil {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			for _, opened := range s.targets[:i] {
				err = errors.Join(err, opened.Close(ctx))
			}
			return err
		}
	}
	return nil
}

// Send passes the message to each target in order.
func (s *several) Send(m *bridge.Message, done func(error)) {
	var mu sync.Mutex
	var errs []error
	left := len(s.targets)
	for _, t := range s.targets {
		t.Send(m, func(err error) {
			mu.Lock()
			errs = append(errs, err)
			left--
			isLast, all := left == 0, errs
			mu.Unlock()
			if isLast {
				done(joinResults(all))
			}
		})
	}
}

// joinResults combines the results of all targets. A target that has no use for the message must not hide
// another one's refusal, or the message would not reach the dead-letter queue.
func joinResults(all []error) error {
	unwanted := func(err error) bool { return errors.Is(err, bridge.ErrNoNews) }
	if slices.ContainsFunc(all, func(err error) bool { return err != nil && !unwanted(err) }) {
		all = slices.DeleteFunc(all, unwanted)
	}
	return errors.Join(all...)
}

// Close closes all targets concurrently.
func (s *several) Close(ctx context.Context) error {
	errs := make([]error, len(s.targets))
	var closing sync.WaitGroup
	for i, t := range s.targets {
		closing.Go(func() { errs[i] = t.Close(ctx) })
	}
	closing.Wait()
	return errors.Join(errs...)
}

// partLink is the link of one of several targets.
type partLink struct {
	*several
	i int
}

// Lease implements lease.Holder.
func (l *partLink) Lease() lease.Check { return lease.Of(l.link) }

// Up marks the target as up; the group is up when all its targets are.
func (l *partLink) Up() { l.set(nil) }

// Down records why the target is down.
func (l *partLink) Down(err error) { l.set(err) }

func (l *partLink) set(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down[l.i] = err
	var trouble []error
	waits := false
	for _, why := range l.down {
		if errors.Is(why, errNotYet) {
			waits = true
		} else if why != nil {
			trouble = append(trouble, why)
		}
	}
	if len(trouble) > 0 {
		l.link.Down(errors.Join(trouble...))
	} else if !waits {
		l.link.Up()
	}
}

// Publish publishes a message from the target.
func (l *partLink) Publish(pk *packets.Publish, done func(error)) { l.link.Publish(pk, done) }
