package access

import (
	"crypto/sha256"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/mqtt"
)

// externalSource is a backend with connections, caches and goroutines: a database, a service or a token issuer.
type externalSource interface {
	auth.Source
	mqtt.Attacher
	mqtt.Stopper
}

// externalBackend is an externalSource with the fingerprint of its settings and their files.
type externalBackend struct {
	source   externalSource
	settings [sha256.Size]byte
}

// openExternal adds the backend with a key to the policy. It calls open unless the previous one has the same settings.
func (a *policy) openExternal(previous *policy, key string, open func() (externalSource, error)) (auth.Source, error) {
	b, settings := previous.external[key], a.config.BackendFingerprint(key)
	if b == nil || b.settings != settings || key == "ldap" && a.mapsLDAPGroups() != previous.mapsLDAPGroups() {
		source, err := open()
		if err != nil {
			return nil, err
		}
		b = &externalBackend{source, settings}
	}
	a.external[key] = b
	switch s := b.source.(type) {
	case *jwt.Source:
		a.tokens = s
	case *directory.Source:
		a.databases = append(a.databases, s)
	case *ldapWithRoles:
		a.databases, a.ldapRoles = append(a.databases, s.Source), s.roles
	}
	return b.source, nil
}

// startBackends starts the external backends that the previous policy lacks.
func (a *policy) startBackends(previous *policy) {
	for key, b := range a.external {
		if b == previous.external[key] {
			continue
		}
		if n, ok := b.source.(auth.Notifier); ok {
			n.Notify(a.Recheck)
		}
		b.source.Attach(a.server)
	}
}

// stopBackends stops the external backends that another policy lacks.
func (a *policy) stopBackends(other *policy) {
	for key, b := range a.external {
		if b == other.external[key] {
			continue
		}
		if err := b.source.Stop(); err != nil {
			a.log.Warn("cannot close authentication backend", "source", key, "err", err)
		}
	}
}
