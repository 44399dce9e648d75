package access

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// names is the hook that determines a client's username and client ID. It precedes the hooks that use them.
type names struct{ a *policy }

type identitySettings struct {
	field          string
	ignoreUsername bool
}

// identityFields maps the values used in the configuration to fields.
var identityFields = map[string]tlsid.Field{
	config.CommonName: tlsid.CommonName, config.SANDNS: tlsid.DNSName, config.SANEmail: tlsid.Email, config.SANURI: tlsid.URI, config.Subject: tlsid.Subject,
}

func (a *Access) openIdentities() (err error) {
	a.identities = map[identitySettings]*tlsid.Hook{}
	for name, field := range identityFields {
		for _, ignore := range []bool{false, true} {
			if a.identities[identitySettings{name, ignore}], err = tlsid.New(tlsid.Options{Field: field, IgnoreUsername: ignore}); err != nil {
				return err
			}
		}
	}
	return nil
}

// certificateHook returns nil if the client's listener does not identify users by certificate.
func (a *policy) certificateHook(cl *mqtt.Client) *tlsid.Hook {
	l := a.listener(cl.Listener())
	return a.identities[identitySettings{l.TLS.Identity, l.TLS.IgnoreUsername}]
}

// ID names the hook.
func (names) ID() string { return "names" }

// OnConnect sets the username, unless ReplaceClientID has.
func (h names) OnConnect(cl *mqtt.Client, pk *packets.Connect) error {
	if l := h.a.listener(cl.Listener()); !l.UsernameAsID {
		return h.setUsername(cl, pk, l)
	}
	return nil
}

const errNeedsUsername = refusal("the listener has username_as_client_id, but the client sent no username")

// ReplaceClientID returns the username if the listener makes that the client ID.
func (h names) ReplaceClientID(cl *mqtt.Client, pk *packets.Connect) (string, error) {
	l := h.a.listener(cl.Listener())
	if !l.UsernameAsID {
		return "", nil
	}
	err := h.setUsername(cl, pk, l)
	if err == nil && pk.Username == "" {
		err = errNeedsUsername
	}
	return pk.Username, err
}

// setUsername removes the credentials if the listener ignores them, and takes the name from a certificate or token.
func (h names) setUsername(cl *mqtt.Client, pk *packets.Connect, l *config.Listener) error {
	if l.IgnoreUsers {
		pk.Username, pk.UsernameFlag, pk.Password, pk.PasswordFlag = "", false, nil, false
	}
	if hook := h.a.certificateHook(cl); hook != nil {
		if err := hook.OnConnect(cl, pk); err != nil {
			return err
		}
	}
	if h.a.tokens != nil && l.Allows("jwt") {
		h.a.tokens.Identify(cl, pk)
	}
	return nil
}

var (
	_ mqtt.OnConnect        = names{}
	_ mqtt.ClientIDReplacer = names{}
)
