package access

import (
	"errors"
	"sync/atomic"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
)

// liveConfig gives hooks the settings of the current listeners, which a reload may add and remove.
type liveConfig struct{ atomic.Pointer[config.Config] }

// unconfigured stands for a listener that is not in the configuration, such as the dashboard's.
var unconfigured config.Listener

// listener returns the settings of a listener. They must not be changed.
func (c *liveConfig) listener(id string) *config.Listener {
	if l := c.Load().Listener(id); l != nil {
		return l
	}
	return &unconfigured
}

// prepareListeners opens what the listeners of next need. apply must be called before new listeners accept clients, and
// after the clients of removed ones have been disconnected. config.ListenersNeedRestart ensures that the backends exist.
func (a *Access) prepareListeners(next *config.Config) (apply func(), err error) {
	usePasswords, useACLs := func() {}, func() {}
	var ofPasswords, ofACLs error
	if a.passwords != nil {
		usePasswords, ofPasswords = a.passwords.prepareListeners(next)
	}
	if a.aclFiles != nil {
		useACLs, ofACLs = a.aclFiles.prepareListeners(next)
	}
	return func() {
		usePasswords()
		useACLs()
		a.live.Store(next)
		if err := a.limits.SetListenerOptions(limitOptions(next)); err != nil {
			a.log.Error("cannot apply the limits of listeners", "err", err) // cannot happen with a validated configuration
		}
	}, errors.Join(ofPasswords, ofACLs)
}

// anyListener reports whether a condition holds for a listener whose clients can have usernames.
func (a *Access) anyListener(holds func(*config.Listener) bool) bool {
	all := a.live.Load().Listeners
	for i := range all {
		if l := &all[i]; l.ForClients() && (!l.IgnoreUsers || l.TLS.Identity != "") && holds(l) {
			return true
		}
	}
	return false
}

// authenticates reports whether a listener's choice of backends includes a source.
func (a *Access) authenticates(s auth.Source, listener string) bool {
	key := keyOf(s)
	return key == anonymousBackend || a.live.listener(listener).Allows(key)
}
