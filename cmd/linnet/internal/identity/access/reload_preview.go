package access

import (
	"errors"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Refuses reports whether Commit would disconnect a client, provided that the backends and their files stay the same. It changes nothing.
func (r *Reload) Refuses(cl *mqtt.Client) bool {
	a := r.next
	if cl.Inline() || isDashboardClient(cl) {
		return false
	}
	err := a.checkLogin(cl)
	if err == nil && a.checksPrincipals() {
		err = a.recheckPrincipal(cl)
	}
	return errors.Is(err, packets.ErrNotAuthorized)
}
