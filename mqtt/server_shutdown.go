package mqtt

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// Shutdown stops accepting connections, waits until every client has received its pending messages, and
// closes the server. Each MQTT 5.0 client is sent a DISCONNECT (0x8B) once nothing is pending for it, or once
// it has acknowledged nothing for three seconds. The remaining clients are disconnected shortly before the
// deadline of ctx. If connections had to be aborted, Shutdown returns the error of ctx.
//
// With a Store, all of this takes at most half a second: messages for durable sessions are persisted, and
// other clients are waiting for the next server to start.
//
// A concurrent call waits for the first one, and aborts the remaining connections if its own ctx ends first.
// A call after the server has stopped returns nil immediately. Shutdown waits for hooks, so a hook must call
// Shutdown or Close on a separate goroutine.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	if s.state >= stateStopping {
		s.mu.Unlock()
		return s.awaitStopped(ctx)
	}
	s.state = stateStopping
	s.stoppingAt = s.clock.WallNow()
	close(s.stopping)
	drained := make(chan struct{})
	if len(s.clients) == 0 {
		close(drained)
	} else {
		s.drained = drained
	}
	listeners := slices.Clone(s.listeners)
	s.mu.Unlock()
	for _, l := range listeners {
		if err := l.Close(ctx); err != nil {
			s.log.Warn("cannot close listener", "listener", l.ID(), "err", err)
		}
	}
	timeout, cancel := s.drainContext(ctx)
	defer cancel()
	s.disconnectClients(timeout, drained)
	err := wait(timeout, drained)
	if ctx.Err() == nil {
		err = nil // a client that did not finish in time is not an error
	}
	s.finishClose()
	close(s.stopped)
	return err
}

// Stopping returns a channel that is closed when the server starts to shut down, because of Shutdown, Close,
// or a lost store (ErrStoreLost). Call Shutdown to wait until it has stopped.
func (s *Server) Stopping() <-chan struct{} { return s.stopping }

// endWithoutStore shuts the server down after its store is lost. Clients must reconnect to its successor, so
// their pending messages are not drained.
func (s *Server) endWithoutStore() {
	for i, c := range s.connections() {
		c.stop(packets.ErrServerShuttingDown)
		yieldWhileStopping(i)
	}
	ctx, cancel := context.WithTimeout(context.Background(), noticeTime)
	defer cancel()
	_ = s.Shutdown(ctx) // aborted connections have already been sent a DISCONNECT
}

// storeLost returns the store's error if it matches ErrStoreLost, otherwise nil.
func (o *Options) storeLost() error {
	if o.Store == nil {
		return nil
	}
	if err := o.Store.Err(); errors.Is(err, ErrStoreLost) {
		return err
	}
	return nil
}

// drainContext returns a context that ends when clients have run out of time to receive pending messages.
func (s *Server) drainContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.options.Store == nil {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, drainTimeoutWithStore)
}

const (
	// drainTimeoutWithStore is how long clients may delay the shutdown of a server with a store.
	drainTimeoutWithStore = 500 * time.Millisecond
	// disconnectInterval is the time between checks for clients with nothing left
	// to receive.
	disconnectInterval = 50 * time.Millisecond
	// disconnectSilence is how long shutdown waits for a client that acknowledges nothing.
	disconnectSilence = 3 * time.Second
	// noticeTime is the most time reserved at the end for notifying the remaining clients.
	noticeTime = time.Second
)

// disconnectClients disconnects each client once it has received its pending messages, since nothing may
// follow a DISCONNECT [MQTT-3.14.4-1]. It returns when all have been disconnected, which is before the
// deadline of ctx if there is one.
func (s *Server) disconnectClients(ctx context.Context, drained <-chan struct{}) {
	start, unfinished, stopped := s.clock.Now(), 0, 0
	left := s.connections()
	disconnect := func(last bool) {
		var kept []*Client
		elapsed := time.Duration(s.clock.Now() - start)
		left = slices.DeleteFunc(left, func(c *Client) bool {
			if c.kept() != nil {
				waits := !last && (elapsed < pauseTime || c.delaysHandOver())
				if !waits {
					kept = append(kept, c)
				}
				return !waits
			}
			waits := c.hasUndelivered()
			if waits && !last && !c.isSilent(start) {
				return false
			}
			if waits && !c.isStored() {
				unfinished++
			}
			c.stop(packets.ErrServerShuttingDown)
			yieldWhileStopping(stopped)
			stopped++
			return true
		})
		s.handOverAll(kept)
	}
	look := time.NewTicker(disconnectInterval)
	defer look.Stop()
	notice := time.NewTimer(untilNotice(ctx))
	defer notice.Stop()
	for disconnect(false); len(left) > 0; {
		select {
		case <-look.C:
			disconnect(false)
		case <-notice.C:
			disconnect(true)
		case <-ctx.Done():
			disconnect(true)
		case <-drained:
			return
		}
	}
	if unfinished > 0 && ctx.Err() == nil {
		s.log.Warn("clients disconnected before receiving all pending messages", "clients", unfinished)
	}
}

// untilNotice returns how long clients may keep receiving before they must be disconnected to meet the
// deadline of ctx.
func untilNotice(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return forever
	}
	left := time.Until(deadline)
	return left - min(left/10, noticeTime)
}

// hasUndelivered reports whether the client has queued or unacknowledged messages.
func (c *Client) hasUndelivered() bool {
	sess := c.session.Load()
	if c.isCollector {
		return !c.Ending() // a collector watches Stopping and disconnects by itself
	}
	return sess != nil && !c.Ending() && (!c.out.isDrained() || sess.hasUndelivered())
}

// isStored reports whether the client's pending messages survive a restart.
func (c *Client) isStored() bool {
	sess := c.session.Load()
	return sess != nil && sess.backlog != nil
}

// hasUndelivered reports whether the session has queued or unacknowledged messages.
func (s *session) hasUndelivered() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasQueued() || s.window.used > 0 || len(s.cursors) > 0
}

// isSilent reports whether the client's outbound buffer is drained and the client has sent nothing for
// disconnectSilence, counted from the given instant at the earliest.
func (c *Client) isSilent(from instant) bool {
	return c.out.isDrained() && c.server.clock.Now()-max(from, instant(c.lastReceived.Load())) >= instant(disconnectSilence)
}

// awaitStopped waits for a Shutdown in progress, and aborts the remaining connections when ctx ends.
func (s *Server) awaitStopped(ctx context.Context) error {
	err := wait(ctx, s.stopped)
	if err != nil {
		s.killAll()
		<-s.stopped
	}
	return err
}

// wait waits for done or the end of ctx, whose error it returns.
func wait(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	default:
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// killAll closes all remaining connections without sending anything.
func (s *Server) killAll() {
	for i, c := range s.connections() {
		c.kill(ErrServerClosed)
		yieldWhileStopping(i)
	}
}

// Close aborts all connections and closes the server, even if a Shutdown is waiting for them. A second call
// is harmless.
func (s *Server) Close() error {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if err := s.Shutdown(ended); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// finishClose aborts the remaining connections, waits for every goroutine, stops the hooks and closes the
// store.
func (s *Server) finishClose() {
	s.killAll()
	close(s.done)
	s.spawnMu.Lock()
	s.noSpawn = true
	s.spawnMu.Unlock()
	s.goroutines.Wait()
	s.linkReaders.Wait()
	s.mu.Lock()
	s.state = stateClosed
	s.mu.Unlock()
	set := s.hooks.Load()
	for _, notify := range set.onStopped {
		notify()
	}
	for _, hook := range slices.Backward(set.hooks) {
		s.stopHook(hook)
	}
	s.closeStore()
}

// LeaveIdle is for a program that is about to replace this server with a new one. It detaches the connections
// of idle clients from the server but keeps them open, so that the clients do not all reconnect at once. The
// returned function disconnects them, spread evenly over a period, or immediately if one sends something.
// Call it on a separate goroutine; it returns when all are disconnected.
//
// A client is idle if it has nothing to send or receive, and cannot miss messages because its session is
// stored or has no subscriptions. On systems that cannot poll such connections, no client counts as idle.
func (s *Server) LeaveIdle() (clients int, disconnect func(over time.Duration)) {
	left := socket.NewUnserved()
	if left == nil {
		return 0, func(time.Duration) {}
	}
	bye := packets.Disconnect{Code: packets.ErrServerShuttingDown}
	encoded, _ := bye.Append(nil, packets.V5) // cannot fail for this packet
	for _, c := range s.connections() {
		if !c.isIdle() {
			continue
		}
		last := encoded
		if _, layered := c.transport.(socket.Layered); layered || c.version != packets.V5 {
			last = nil // the TLS and WebSocket layers needed to send it are gone
		}
		if left.Keep(c.transport, last) {
			c.kill(ErrServerClosed)
		}
	}
	return left.Len(), left.End
}

// isIdle reports whether LeaveIdle may detach the client.
func (c *Client) isIdle() bool {
	sess := c.session.Load()
	if sess == nil || !c.parked.Load() || c.reader.Load() != nil || c.acks.Load() != nil || c.hasUndelivered() {
		return false
	}
	sess.mu.Lock()
	defer sess.unlock()
	return sess.backlog != nil || sess.subscriptions.len() == 0
}
