package auth

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// FromHook turns a hook of package mqtt that authenticates, checks an ACL, or both, into a
// Source. For methods that return a bool, true is Allow and false is Pass. The hook's Attach
// and Stop are called with those of the chain; its Init is not. The chain caches its decisions
// about publishing. Its OnACLCheck is also called for each delivery, in place of any OnDeliveryCheck.
// If other sources narrow a subscription, or the Source is wrapped in another, it must answer immediately.
func FromHook(name string, hook any) (Source, error) {
	s := &hookSource{name: name, hook: hook}
	switch h := hook.(type) {
	case mqtt.ConnectAuthenticator:
		s.authenticate = h.OnConnectAuthenticate
	case mqtt.BoolAuthenticator:
		s.authenticate = func(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
			return allowIf(h.OnConnectAuthenticate(cl, pk)), nil
		}
	}
	switch h := hook.(type) {
	case mqtt.ACLChecker:
		s.authorize = h.OnACLCheck
	case mqtt.BoolACLChecker:
		s.authorize = func(cl *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
			return allowIf(h.OnACLCheck(cl, topic, write)), nil
		}
	}
	switch {
	case s.authenticate != nil && s.authorize != nil:
		return &bothSource{authSource{s}, aclSource{s}}, nil
	case s.authenticate != nil:
		return authSource{s}, nil
	case s.authorize != nil:
		return aclSource{s}, nil
	}
	return nil, fmt.Errorf("authentication backend %s: %T implements neither OnConnectAuthenticate nor OnACLCheck", name, hook)
}

func allowIf(yes bool) mqtt.Decision {
	if yes {
		return mqtt.Allow
	}
	return mqtt.Pass
}

// hookSource holds the methods of a hook.
type hookSource struct {
	name         string
	hook         any
	authenticate func(*mqtt.Client, *packets.Connect) (mqtt.Decision, error)
	authorize    func(*mqtt.Client, string, bool) (mqtt.Decision, error)
	isChained    atomic.Bool // a chain has recognized it, and has the server check each delivery
}

// wrappedHook is a source that FromHook has returned for a hook with OnACLCheck.
type wrappedHook interface{ aclHook() *hookSource }

func (s aclSource) aclHook() *hookSource { return s.h }

var _ mqtt.ACLChain = (*Hook)(nil)

// WrapsACLChecker reports whether a source from FromHook has an OnACLCheck, which is then called for each delivery.
func (h *Hook) WrapsACLChecker() bool { return h.chain != nil && h.chain.wrapsHook }

var errNeedsClient = errors.New("this backend can be queried only for connected clients")

// authSource adapts a hook that authenticates.
type authSource struct{ h *hookSource }

// Name returns the name.
func (s authSource) Name() string { return s.h.name }

// Authenticate calls the hook.
func (s authSource) Authenticate(_ context.Context, r *Request) (mqtt.Decision, string, error) {
	if r.Client == nil || r.Packet == nil {
		return mqtt.Deny, "", errNeedsClient
	}
	d, err := s.h.authenticate(r.Client, r.Packet)
	return d, s.h.name, err
}

var (
	_ mqtt.Attacher = authSource{}
	_ mqtt.Attacher = aclSource{}
	_ mqtt.Attacher = (*bothSource)(nil)
	_ mqtt.Stopper  = authSource{}
	_ mqtt.Stopper  = aclSource{}
	_ mqtt.Stopper  = (*bothSource)(nil)
)

// Attach passes the server to the hook.
func (s authSource) Attach(server *mqtt.Server) { s.h.attach(server) }

// Stop stops the hook.
func (s authSource) Stop() error { return s.h.stop() }

// aclSource adapts a hook that authorizes.
type aclSource struct{ h *hookSource }

// Name returns the name.
func (s aclSource) Name() string { return s.h.name }

// Authorize calls the hook; a Receive is checked as a subscription.
func (s aclSource) Authorize(_ context.Context, r *Request) (Verdict, error) {
	if r.Client == nil {
		return Verdict{Decision: mqtt.Deny}, errNeedsClient
	}
	d, err := s.h.authorize(r.Client, r.Topic, r.Action == Publish)
	v := Verdict{Decision: d, Rule: s.h.name}
	if r.Action != Publish {
		v.Narrower = !s.h.isChained.Load()
		v.Until = time.Now() // it is not cached
	}
	return v, err
}

// Attach passes the server to the hook.
func (s aclSource) Attach(server *mqtt.Server) { s.h.attach(server) }

// Stop stops the hook.
func (s aclSource) Stop() error { return s.h.stop() }

func (h *hookSource) attach(server *mqtt.Server) {
	if a, ok := h.hook.(mqtt.Attacher); ok {
		a.Attach(server)
	}
}

func (h *hookSource) stop() error {
	if s, ok := h.hook.(mqtt.Stopper); ok {
		return s.Stop()
	}
	return nil
}

// bothSource adapts a hook that authenticates and authorizes.
type bothSource struct {
	authSource
	aclSource
}

// Name returns the name.
func (s *bothSource) Name() string { return s.authSource.Name() }

// Attach passes the server to the hook.
func (s *bothSource) Attach(server *mqtt.Server) { s.authSource.Attach(server) }

// Stop stops the hook.
func (s *bothSource) Stop() error { return s.authSource.Stop() }
