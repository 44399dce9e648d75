package auth

import (
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Detach returns a copy that has the client's identity and its authenticating source, but neither its
// connection nor its cached decisions.
func (id *identity) Detach() any {
	r := id.request
	r.detached = !r.isRestored()
	r.Client, r.will = nil, ""
	return &identity{request: r}
}

// OnRevocationCheck rejects a client whose user is known to be deleted or disabled. That is the case if no
// source would let it connect, and it was not authenticated by something that cannot be queried, such as a
// token.
func (h *Hook) OnRevocationCheck(cl *mqtt.Client) error {
	id := h.identity(cl)
	r, sole := id.request, h.options.SoleAuthenticator
	if id.request.by == nil && (!r.isRestored() || sole == nil || !sole(r.Listener)) {
		return nil // another hook may have authenticated it
	}
	r.Action = Connect
	ctx, cancel := h.context()
	defer cancel()
	for _, a := range h.chain.authenticators {
		if !h.chain.serves(a, r.Listener) {
			continue
		}
		allowed, err := false, errors.ErrUnsupported
		if users, ok := a.(UserChecker); ok {
			allowed, err = users.CheckUser(ctx, &r)
		}
		switch unsupported := errors.Is(err, errors.ErrUnsupported); {
		case allowed, unsupported && (id.request.by == nil || id.request.by == a):
			return nil
		case err != nil && !unsupported:
			return unavailableError(fmt.Errorf("authentication backend %s: %w", a.Name(), err))
		}
	}
	return fmt.Errorf("%w: the user has been deleted or disabled", packets.ErrNotAuthorized)
}

// OnExclusiveCheck requires permission for the filter itself, even with Options.PartialSubscriptions:
// otherwise a client that may receive nothing could keep all others from subscribing.
func (h *Hook) OnExclusiveCheck(cl *mqtt.Client, filter string) error {
	id := h.identity(cl)
	v, err := h.decide(id, cacheKey{filter, Subscribe})
	switch {
	case isUnavailable(err):
		return unavailableError(err)
	case err != nil:
		return err
	case v.Decision == mqtt.Allow, v.Decision == mqtt.Pass && (h.options.PassUndecided || v.ByLogin && id.request.isRestored()):
		return nil
	}
	return fmt.Errorf("%w: an exclusive subscription requires permission for the whole filter", packets.ErrNotAuthorized)
}

var (
	_ mqtt.RevocationChecker = (*Hook)(nil)
	_ mqtt.ExclusiveChecker  = (*Hook)(nil)
	_ mqtt.Detacher          = (*identity)(nil)
)
