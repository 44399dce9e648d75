package access

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// identities sets the username from the client certificate, as configured for each listener.
type identities map[string]*tlsid.Hook // by listener

// identityFields maps the values used in the configuration to fields.
var identityFields = map[string]tlsid.Field{
	config.CommonName: tlsid.CommonName, config.SANDNS: tlsid.DNSName, config.SANEmail: tlsid.Email, config.SANURI: tlsid.URI,
}

// addIdentities adds the hook if a listener needs it. It must precede the hooks that use the username.
func (a *Access) addIdentities() error {
	all := identities{}
	for i := range a.config.Listeners {
		l := &a.config.Listeners[i]
		if l.TLS.Identity == "" {
			continue
		}
		hook, err := tlsid.New(tlsid.Options{Field: identityFields[l.TLS.Identity], IgnoreUsername: l.TLS.IgnoreUsername})
		if err != nil {
			return err
		}
		all[l.ID] = hook
	}
	if len(all) == 0 {
		return nil
	}
	return a.server.AddHook(all, nil)
}

// ID names the hook.
func (identities) ID() string { return "tls-identity" }

// OnConnect names the client by its certificate.
func (all identities) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	if hook := all[cl.Listener()]; hook != nil {
		return hook.OnConnect(cl, pk)
	}
	return nil
}

// OnConnectAuthenticate admits clients with a certificate.
func (all identities) OnConnectAuthenticate(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if hook := all[cl.Listener()]; hook != nil {
		return hook.OnConnectAuthenticate(cl, pk)
	}
	return mqtt.Pass, nil
}

// ignoreUsers is a hook with the set of listeners that ignore usernames and passwords.
type ignoreUsers map[string]bool

func (a *Access) ignoreUsersListeners() ignoreUsers {
	all := ignoreUsers{}
	for i := range a.config.Listeners {
		if a.config.Listeners[i].IgnoreUsers {
			all[a.config.Listeners[i].ID] = true
		}
	}
	return all
}

// addIgnoreUsers adds the hook if a listener needs it. It must precede the hooks that use the username.
func (a *Access) addIgnoreUsers() error {
	all := a.ignoreUsersListeners()
	if len(all) == 0 {
		return nil
	}
	return a.server.AddHook(all, nil)
}

// ID names the hook.
func (ignoreUsers) ID() string { return "ignore-users" }

// OnConnect removes the credentials.
func (all ignoreUsers) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	if all[cl.Listener()] {
		pk.Username, pk.UsernameFlag, pk.Password, pk.PasswordFlag = "", false, nil, false
	}
	return nil
}

var (
	_ mqtt.OnConnect            = ignoreUsers(nil)
	_ mqtt.OnConnect            = identities(nil)
	_ mqtt.ConnectAuthenticator = identities(nil)
)
