package access

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// identities sets the username from the client certificate, as configured for each listener.
type identities struct {
	live  *liveConfig
	hooks map[identitySettings]*tlsid.Hook
}

type identitySettings struct {
	field          string
	ignoreUsername bool
}

// identityFields maps the values used in the configuration to fields.
var identityFields = map[string]tlsid.Field{
	config.CommonName: tlsid.CommonName, config.SANDNS: tlsid.DNSName, config.SANEmail: tlsid.Email, config.SANURI: tlsid.URI,
}

// addIdentities adds the hook if there are users. It must precede the hooks that use the username.
func (a *Access) addIdentities() error {
	if !a.config.DefinesUsers() {
		return nil
	}
	all := identities{&a.live, map[identitySettings]*tlsid.Hook{}}
	for name, field := range identityFields {
		for _, ignore := range []bool{false, true} {
			hook, err := tlsid.New(tlsid.Options{Field: field, IgnoreUsername: ignore})
			if err != nil {
				return err
			}
			all.hooks[identitySettings{name, ignore}] = hook
		}
	}
	return a.server.AddHook(all, nil)
}

// hookFor returns nil if the client's listener does not identify users by certificate.
func (all identities) hookFor(cl *mqtt.Client) *tlsid.Hook {
	l := all.live.listener(cl.Listener())
	return all.hooks[identitySettings{l.TLS.Identity, l.TLS.IgnoreUsername}]
}

// ID names the hook.
func (identities) ID() string { return "tls-identity" }

// OnConnect names the client by its certificate.
func (all identities) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	if hook := all.hookFor(cl); hook != nil {
		return hook.OnConnect(cl, pk)
	}
	return nil
}

// OnConnectAuthenticate admits clients with a certificate.
func (all identities) OnConnectAuthenticate(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if hook := all.hookFor(cl); hook != nil {
		return hook.OnConnectAuthenticate(cl, pk)
	}
	return mqtt.Pass, nil
}

// ignoreUsers is a hook for the listeners that ignore usernames and passwords.
type ignoreUsers struct{ live *liveConfig }

func (all ignoreUsers) at(listener string) bool { return all.live.listener(listener).IgnoreUsers }

// addIgnoreUsers adds the hook. It must precede the hooks that use the username.
func (a *Access) addIgnoreUsers() error { return a.server.AddHook(ignoreUsers{&a.live}, nil) }

// ID names the hook.
func (ignoreUsers) ID() string { return "ignore-users" }

// OnConnect removes the credentials.
func (all ignoreUsers) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	if all.at(cl.Listener()) {
		pk.Username, pk.UsernameFlag, pk.Password, pk.PasswordFlag = "", false, nil, false
	}
	return nil
}

var (
	_ mqtt.OnConnect            = ignoreUsers{}
	_ mqtt.OnConnect            = identities{}
	_ mqtt.ConnectAuthenticator = identities{}
)
