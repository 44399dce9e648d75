package tlsid

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Rechecker is a hook that rechecks TLS clients when the server runs
// RecheckAccess, so that the connections of a revoked certificate are closed.
type Rechecker struct {
	// Ask returns why a client of a listener must be disconnected, or nil if it
	// may stay; for example, the result of Recheck on the listener's
	// tlsconf.Source.
	Ask func(listener string, state *tls.ConnectionState) error
}

// ID returns the hook's ID.
func (*Rechecker) ID() string { return "tls-recheck" }

var _ mqtt.FallibleAttacher = (*Rechecker)(nil)

// Attach makes AddHook refuse a Rechecker without Ask.
func (r *Rechecker) Attach(*mqtt.Server) error {
	if r.Ask == nil {
		return errors.New("the Ask field is required")
	}
	return nil
}

// OnReadmit rejects, with 0x87, a client for which Ask returns an error.
func (r *Rechecker) OnReadmit(cl *mqtt.Client) error {
	state := conninfo.TLSState(cl.Conn())
	if state == nil {
		return nil
	}
	if err := r.Ask(cl.Listener(), state); err != nil {
		return fmt.Errorf("%w: %w", packets.ErrNotAuthorized, err)
	}
	return nil
}

var _ mqtt.OnReadmit = (*Rechecker)(nil)
