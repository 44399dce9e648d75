package mqtt

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"

	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/packets"
)

// Listener accepts connections for a Server. Implementations need not import this package, and those in
// package listeners do not.
type Listener interface {
	// ID names the listener, unique within a server.
	ID() string
	// Address is the address bound by Listen, such as "127.0.0.1:1883".
	Address() string
	// Protocol is "tcp", "tls", "ws", "wss", "unix", "memory" or a custom name.
	Protocol() string
	// Listen binds the address. Its error should name the address and suggest a fix.
	Listen(log *slog.Logger) error
	// Serve accepts connections until Close, and calls establish for each on its own goroutine. establish
	// returns when the connection has closed or no longer needs that goroutine. Serve returns after all those
	// calls have returned; its result is nil after Close.
	Serve(establish func(net.Conn) error) error
	// Close stops accepting. It may be called twice, and does not close established connections.
	Close(ctx context.Context) error
}

// ErrListenerIDExists is returned by AddListener for an ID that is already in use.
var ErrListenerIDExists = errors.New("mqtt: a listener with this ID already exists")

// AddListener binds the listener's address. Its connections are served once
// Serve is called, or at once if the server is already running.
func (s *Server) AddListener(l Listener) error {
	if s.invalid != nil {
		return s.invalid
	}
	if l == nil {
		return errors.New("mqtt: add listener: the listener is nil")
	}
	if err := s.reserveListenerID(l.ID()); err != nil {
		return err
	}
	if asker, asks := l.(PortAdvisor); asks {
		asker.KnowPorts(func(protocol string) string { return s.siblingPort(l, protocol) })
	}
	err := l.Listen(s.log)
	if _, named := errors.AsType[*errinfo.ListenerError](err); err != nil && !named {
		err = fmt.Errorf("listener %q: %w", l.ID(), err)
	}
	if closed := s.finishBind(l, err); closed != nil {
		return errors.Join(closed, l.Close(context.Background())) // it accepts nothing yet, so there is nothing to wait for
	}
	return err
}

// addPendingListeners adds the listeners from the options. After an error it may be retried.
func (s *Server) addPendingListeners() error {
	s.pendingListenersMu.Lock()
	defer s.pendingListenersMu.Unlock()
	for ; len(s.pendingListeners) > 0; s.pendingListeners = s.pendingListeners[1:] {
		if err := s.AddListener(s.pendingListeners[0]); err != nil {
			return err
		}
	}
	return nil
}

// reserveListenerID reserves a listener's ID, so that the slow bind can run without holding s.mu.
func (s *Server) reserveListenerID(id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state >= stateStopping {
		return ErrServerClosed
	}
	_, taken := s.binding[id]
	if taken || slices.ContainsFunc(s.listeners, func(other Listener) bool { return other.ID() == id }) {
		return fmt.Errorf("listener %q: %w", id, ErrListenerIDExists)
	}
	s.binding[id] = struct{}{}
	return nil
}

// finishBind records the result of binding a listener. It fails if the server has stopped meanwhile.
func (s *Server) finishBind(l Listener, failed error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.binding, l.ID())
	if failed != nil {
		return nil
	}
	if s.state >= stateStopping {
		return ErrServerClosed
	}
	s.listeners = append(s.listeners, l)
	delete(s.removed, l.ID())
	if s.state == stateServing {
		s.serveListener(l)
	}
	return nil
}

// RemoveListener closes the listener with an ID, if there is one, and disconnects its clients with Reason Code 0x98. Their
// Will Messages are published, and their durable sessions remain. It waits until the listener has stopped or ctx ends;
// the listener is removed in either case.
func (s *Server) RemoveListener(ctx context.Context, id string) error {
	s.mu.Lock()
	stopped := s.accepting[id]
	l := s.takeListenerLocked(id)
	if l == nil {
		s.mu.Unlock()
		return nil
	}
	s.removed[id] = true
	s.mu.Unlock()
	clients := slices.DeleteFunc(s.connections(), func(c *Client) bool { return c.listener != id })
	err := l.Close(ctx)
	for i, c := range clients {
		c.stop(ErrListenerRemoved)
		yieldWhileStopping(i)
	}
	s.log.Info("listener removed", "listener", id, "address", l.Address(), "clients", len(clients))
	if stopped != nil {
		err = errors.Join(err, wait(ctx, stopped))
	}
	return err
}

// CloseListener closes and removes a listener, so that another with the same ID can be added. Unlike RemoveListener, it
// leaves the clients connected, unless their connections depend on the listener's socket, as with QUIC.
func (s *Server) CloseListener(ctx context.Context, id string) error {
	s.mu.Lock()
	l := s.takeListenerLocked(id)
	s.mu.Unlock()
	if l == nil {
		return nil
	}
	return l.Close(ctx)
}

// takeListenerLocked unregisters a listener and returns it, or nil if there is none.
func (s *Server) takeListenerLocked(id string) Listener {
	i := slices.IndexFunc(s.listeners, func(l Listener) bool { return l.ID() == id })
	if i < 0 {
		return nil
	}
	l := s.listeners[i]
	s.listeners = slices.Delete(s.listeners, i, i+1)
	delete(s.accepting, id)
	return l
}

// SetListenerOptions replaces the options that are maps by listener ID, such as ListenerPacketSize, with those of o, and
// ignores its other fields. Call it before adding a listener to a running server. Do not change the values of a listener that
// has clients, because they learn their limits when they connect. After an error nothing has changed.
func (s *Server) SetListenerOptions(o *Options) error {
	s.currentMu.Lock()
	defer s.currentMu.Unlock()
	next := s.current.Load().Options
	next.copyListenerOptions(o)
	if err := next.validate(); err != nil {
		return err
	}
	s.storeOptions(next)
	return nil
}

// Listeners returns the listeners in the order they were added.
func (s *Server) Listeners() []Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.listeners)
}

// siblingPort returns the port of the first listener with the given protocol that clients of here can also
// reach, because it is bound to the same host or to all addresses. It returns "" if there is none.
func (s *Server) siblingPort(here Listener, protocol string) string {
	own, _, _ := net.SplitHostPort(here.Address()) // "" for a Unix socket, whose clients have no ports
	for _, l := range s.Listeners() {
		host, port, err := net.SplitHostPort(l.Address())
		if err == nil && l.Protocol() == protocol && (host == own || host == "" || net.ParseIP(host).IsUnspecified()) {
			return port
		}
	}
	return ""
}

// listener returns the listener with an ID, or nil.
func (s *Server) listener(id string) Listener {
	for _, l := range s.Listeners() {
		if l.ID() == id {
			return l
		}
	}
	return nil
}

// serveListener runs a listener's accept loop. s.mu is held.
func (s *Server) serveListener(l Listener) {
	s.log.Info("listening", "listener", l.ID(), "protocol", l.Protocol(), "address", l.Address())
	stopped := make(chan struct{})
	s.accepting[l.ID()] = stopped
	s.goroutines.Go(func() {
		defer close(stopped)
		err := l.Serve(func(conn net.Conn) error { return s.establish(l.ID(), conn) })
		if err != nil && !s.isClosed() {
			s.log.Error("listener stopped", "listener", l.ID(), "err", err)
		}
	})
}

// PortAdvisor is a listener that can tell a client with the wrong protocol which port to use.
type PortAdvisor interface {
	KnowPorts(port func(protocol string) string)
}

// ErrListenerRemoved is why the clients of a removed listener are disconnected.
var ErrListenerRemoved error = &packets.Error{Code: packets.ErrAdministrativeAction, Detail: "the listener was removed"}
