package config

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
)

// Admin says where the management API listens; an empty address switches it off.
type Admin struct {
	Address      string       // host:port
	TLS          Certificates // no encryption unless TLS.Given()
	ProxyTrusted []string
	Users        []AdminUser

	OIDC           OIDC
	TrustedHeaders TrustedHeaders
}

// AdminUser is a local user of the management API.
type AdminUser struct {
	Name     string
	Password Secret
	Loopback bool // may log in from localhost only, with a password of any length; see ProxyTrusted

	PasswordHash Secret   // in place of Password
	Scopes       []string // none means full access
	Tenant       string   // "" for an operator
}

// MinPasswordLength is the minimum length of an administrator's password.
const MinPasswordLength = 8

// Credentials returns the usernames with their passwords, in two sets: users who may log in from anywhere,
// and users who may log in from localhost only. It omits users with a password hash.
func (a *Admin) Credentials() (all, local map[string]string, err error) {
	all, local = map[string]string{}, map[string]string{}
	for i := range a.Users {
		u := &a.Users[i]
		if u.PasswordHash.Given() {
			continue
		}
		password, err := u.Password.Reveal()
		if err == nil && len(password) < MinPasswordLength && !u.Loopback {
			err = errShortPassword
		}
		if err != nil {
			return nil, nil, fmt.Errorf("admin.users[%d]: %w", i, err)
		}
		if u.Loopback {
			local[u.Name] = password
		} else {
			all[u.Name] = password
		}
	}
	return all, local, nil
}

var errShortPassword = fmt.Errorf("the password is shorter than %d characters and easy to guess; use a longer one, or set loopback: true", MinPasswordLength)

// AdminID is the ID of the listener of the management API, TryID that of the
// dashboard's test clients.
const (
	AdminID = "admin"
	TryID   = "linnet-dashboard"
)

// Listener is the API's listener.
func (a *Admin) Listener() Listener {
	l := NewListener(AdminID, HTTP, a.Address)
	l.TLS, l.ProxyTrusted = a.TLS, a.ProxyTrusted
	return l
}

// AdminAt returns the WebSocket listener whose port the management API shares,
// nil if the API has a port of its own.
func (c *Config) AdminAt() *Listener {
	if _, port, err := net.SplitHostPort(c.Admin.Address); err != nil || port == "0" {
		return nil
	}
	i := slices.IndexFunc(c.Listeners, func(l Listener) bool { return l.Protocol == WebSocket && sameSocket(l.Address, c.Admin.Address) })
	if i < 0 {
		return nil
	}
	return &c.Listeners[i]
}

// sameSocket reports whether two addresses bind the same socket. Go listens on all IPv4 and IPv6 addresses for an empty
// host, 0.0.0.0 and [::] alike.
func sameSocket(a, b string) bool { return canonicalAddress(a) == canonicalAddress(b) }

func canonicalAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if ip := net.ParseIP(host); ip.IsUnspecified() {
		host = ""
	} else if ip != nil {
		host = ip.String()
	}
	return net.JoinHostPort(host, port)
}

func (v *validation) admin() {
	if own := v.c.Admin.Listener(); own.Secure() {
		v.certificates("admin.tls", &own)
	} else {
		v.acme("admin.tls", &own.TLS)
	}
	address := v.c.Admin.Address
	if address == "" {
		return
	}
	v.adminUsers(v.c.Admin.Users)
	v.oidc(&v.c.Admin.OIDC)
	v.trustedHeaders(&v.c.Admin.TrustedHeaders)
	_, port, err := net.SplitHostPort(address)
	if err != nil || ValidPort(port) != nil {
		v.add("admin.address", "%q is not a valid address; use host:port, for example %s, or off", address, DefaultAdmin)
	}
	i := slices.IndexFunc(v.c.Listeners, func(l Listener) bool { return sameSocket(l.Address, address) && !l.OverUDP() })
	if i >= 0 && port != "0" && v.c.Listeners[i].Protocol != WebSocket {
		v.add("admin.address", "%s is already used by %s, whose protocol is %s; the management API can share an address only with a ws listener", address, Element("listeners", i), v.c.Listeners[i].Protocol)
	}
	if v.c.AdminAt() != nil && v.c.Admin.TLS.Given() {
		v.add("admin.tls", "%s is shared with a ws listener, which does not use TLS; give the management API its own address", address)
	}
	if v.c.AdminAt() != nil && len(v.c.Admin.ProxyTrusted) > 0 {
		v.add("admin.proxy_trusted", "%s is shared with a ws listener; set proxy_trusted on that listener instead", address)
	}
}

func (v *validation) adminUsers(users []AdminUser) {
	first := map[string]int{}
	for i := range users {
		path, name := Element("admin.users", i), users[i].Name
		if why := LoginNameProblem(name); why != "" {
			v.add(path+".name", "%s", why)
		} else if j, twice := first[name]; twice {
			v.add(path+".name", "the name %q is already used by %s", name, Element("admin.users", j))
		} else {
			first[name] = i
		}
		switch plain, hashed := users[i].Password.Given(), users[i].PasswordHash.Given(); {
		case !plain && !hashed:
			v.add(path+".password", "password or password_file is required, unless password_hash is set")
		case plain && hashed:
			v.add(path+".password_hash", "set either a password or its hash, not both")
		}
		if _, given := v.c.positions[path+".tenant"]; given || users[i].Tenant != "" {
			if err := mqtt.ValidTenantName(users[i].Tenant); err != nil {
				v.add(path+".tenant", "%v", err)
			}
		}
		if _, given := v.c.positions[path+".scopes"]; given && len(users[i].Scopes) == 0 {
			v.add(path+".scopes", "list at least one scope, or remove this setting for full access")
		}
	}
}

// LoginNameProblem returns why a name cannot be used to log in, or "" if it can.
func LoginNameProblem(name string) string {
	switch {
	case name == "":
		return "a name is required"
	case strings.Contains(name, ":"):
		return "HTTP basic authentication does not allow a colon in a username; choose another name"
	}
	return ""
}
