package auth

import (
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Detach keeps who the client is and who admitted it, without its connection and its cached decisions.
func (id *identity) Detach() any {
	r := id.request
	r.detached = !r.isRestored()
	r.Client, r.will = nil, ""
	return &identity{request: r, by: id.by}
}

// OnRevocationCheck refuses a client whose user is known to be deleted or disabled: no source would
// admit it, and it was not admitted by something that cannot be asked, such as a token.
func (h *Hook) OnRevocationCheck(cl *mqtt.Client) error {
	id := h.identity(cl)
	r, sole := id.request, h.options.SoleAuthenticator
	if id.by == nil && (!r.isRestored() || sole == nil || !sole(r.Listener)) {
		return nil // another hook may have admitted it
	}
	r.Action = Connect
	ctx, cancel := h.context()
	defer cancel()
	for _, a := range h.chain.authenticators {
		admitted, err := false, errors.ErrUnsupported
		if users, ok := a.(UserChecker); ok {
			admitted, err = users.CheckUser(ctx, &r)
		}
		switch unsupported := errors.Is(err, errors.ErrUnsupported); {
		case admitted, unsupported && (id.by == nil || id.by == a):
			return nil
		case err != nil && !unsupported:
			return notKnown(fmt.Errorf("access source %s: %w", a.Name(), err))
		}
	}
	return fmt.Errorf("%w: the user is deleted or disabled", packets.ErrNotAuthorized)
}

// OnExclusiveCheck requires permission for the filter itself, even with Options.PartialSubscriptions:
// otherwise a client that may receive nothing could keep all others from subscribing.
func (h *Hook) OnExclusiveCheck(cl *mqtt.Client, filter string) error {
	id := h.identity(cl)
	v, err := h.decide(id, question{filter, Subscribe})
	switch {
	case cannotTell(err):
		return notKnown(err)
	case err != nil:
		return err
	case v.Decision == mqtt.Allow, v.Decision == mqtt.Pass && (h.options.PassUndecided || v.ByLogin && id.request.isRestored()):
		return nil
	}
	return fmt.Errorf("%w: an exclusive subscription needs permission for the whole filter", packets.ErrNotAuthorized)
}

var (
	_ mqtt.RevocationChecker = (*Hook)(nil)
	_ mqtt.ExclusiveChecker  = (*Hook)(nil)
	_ mqtt.Detacher          = (*identity)(nil)
)
