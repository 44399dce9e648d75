package configapi

import (
	"context"
	"errors"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Confirmation is the part of a request that allows it to disconnect clients.
type Confirmation struct {
	Disconnect bool `query:"disconnect" doc:"Make the change even if it disconnects clients, or is a reset that turns authentication off. Otherwise the status is then 428, and nothing changes."`
}

// Confirmer returns an error if the effects of a change are not confirmed. It is called once, before anything changes.
type Confirmer func(effects []apitypes.Effect) error

// confirmer asks a caller about all effects if it wants that. Any other caller must confirm those in always, and with
// apitypes.ConfirmLockouts also lockouts.
func (c Confirmation) confirmer(ctx context.Context, always ...apitypes.EffectCode) Confirmer {
	if rest.AsksAboutLockouts(ctx) {
		always = append(always, apitypes.ClientsLockedOut)
	}
	switch {
	case rest.Asks(ctx):
		return func(effects []apitypes.Effect) error { return rest.Confirm(ctx, effects...) }
	case c.Disconnect:
		return nil
	}
	return func(effects []apitypes.Effect) error {
		err := rest.RequireConfirmation(ctx, slices.DeleteFunc(effects, func(e apitypes.Effect) bool { return !slices.Contains(always, e.Code) })...)
		if question, ok := errors.AsType[*rest.Unconfirmed](err); ok {
			question.Add(&huma.ErrorDetail{Location: "query.disconnect", Message: "must be true to make the change anyway"})
		}
		return err
	}
}
