package access

import (
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/ldapauth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/hooks/auth/redis"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/redisclient"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// forEachDatabase calls visit for each configured database. open creates its backend, without waiting for a connection.
func forEachDatabase(a *config.Access, remembered *verified.Passwords, log *slog.Logger, visit func(key string, open func() (*directory.Source, error))) {
	add := func(name string, open func(url string, o directory.Options) (*directory.Source, error)) {
		d := a.Directory(name)
		if !d.URL.Given() {
			return
		}
		visit(name, func() (*directory.Source, error) {
			url, err := d.URL.Reveal()
			if err != nil {
				return nil, err
			}
			o, err := directoryOptions(name, d, log)
			if err != nil {
				return nil, err
			}
			o.Verified = remembered
			return open(url, o)
		})
	}
	add("postgresql", func(url string, o directory.Options) (*directory.Source, error) {
		c := &a.PostgreSQL
		return postgresql.New(postgresql.Options{URL: url, Users: c.Users, Rights: c.Rights, Changes: c.Changes, Connections: c.Connections, Options: o})
	})
	add("mysql", func(url string, o directory.Options) (*directory.Source, error) {
		c := &a.MySQL
		return mysql.New(mysql.Options{URL: url, Users: c.Users, Rights: c.Rights, Changes: c.Changes, Connections: c.Connections, Options: o})
	})
	add("redis", func(url string, o directory.Options) (*directory.Source, error) {
		c := &a.Redis
		redisclient.SetLogger(log)
		authorities, err := loadCAs(c.CAFile)
		if err != nil {
			return nil, err
		}
		users, rights := c.Keys()
		return redis.New(redis.Options{URL: url, Layout: redis.Layout(c.Layout), Users: users, Rights: rights, ByClientID: c.ByClientID, Authorities: authorities, Options: o})
	})
	add("http", func(url string, o directory.Options) (*directory.Source, error) { return openHTTP(&a.HTTP, url, o) })
	add("ldap", func(url string, o directory.Options) (*directory.Source, error) { return ldapauth.New(&a.LDAP, url, o) })
}

func openHTTP(c *config.HTTPUsers, url string, o directory.Options) (*directory.Source, error) {
	header, err := config.HeaderOf(c.Header)
	if err != nil {
		return nil, err
	}
	h := httpauth.Options{
		LoginURL: url, RightsURL: c.Rights, Get: c.Method == "get", Form: c.Body == "form", Put: c.Method == "put", ByClientID: c.ByClientID, Header: header, Wildcards: c.Wildcards, Options: o,
	}
	if c.Rights == "none" {
		h.RightsURL, h.WithoutRights = "", true
	}
	switch c.Format {
	case "go-auth":
		h.GoAuth = &httpauth.GoAuth{SuperuserURL: c.Superuser, Answer: c.Answer}
	case "emqx":
		h.EMQX = &httpauth.EMQX{Parameters: pairs(c.Parameters)}
		if len(c.RightsParameters) > 0 {
			h.EMQX.RightsParameters = map[string]string{}
			maps.Copy(h.EMQX.RightsParameters, pairs(slices.DeleteFunc(slices.Clone(c.RightsParameters), func(p string) bool { return p == config.None })))
		}
	}
	secure, err := outbound.TLS{CAFile: c.CAFile}.Config()
	if err != nil {
		return nil, err
	}
	h.Transport = outbound.NewTransport(secure)
	return httpauth.New(h)
}

// loadCAs reads the CA certificates in ca_file, nil without one.
func loadCAs(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	return pemfile.PoolIn(file)
}

// directoryOptions returns the settings that all kinds have in common.
func directoryOptions(name string, d *config.Directory, log *slog.Logger) (directory.Options, error) {
	key, err := d.HashKey.Reveal()
	o := directory.Options{
		Name: name, Format: passwd.Format{Hash: d.Hash, Key: []byte(key), Salted: d.Salted, TextSalt: d.SaltEncoding == "utf-8"},
		Timeout: d.Timeout, Refresh: d.Refresh, AdmitKnown: d.AdmitKnown, Logger: log,
	}
	if d.Hash == "pbkdf2" {
		o.Format.Digest, o.Format.Rounds = d.PBKDF2Digest, d.PBKDF2Rounds
	}
	return o, err
}

// Alarms reports databases and hooks that are unreachable or slow, and roles that are missing.
func (a *Access) Alarms() []apitypes.Alarm {
	return append(a.current.Load().alarms(), a.hookAlarms()...)
}

func (a *policy) alarms() []apitypes.Alarm {
	all := a.refusalAlarms()
	for _, d := range a.databases {
		if s := d.Stats(); s.Err != nil {
			state, help := "been unreachable", "the broker retries automatically; see the log for the error"
			if errors.Is(s.Err, ldapauth.ErrServiceAccount) {
				state, help = "rejected the service account", "check the account, access.ldap.bind_dn and bind_password; the log says when the broker tries again"
			}
			all = append(all, apitypes.Alarm{
				Name: "access_source", Subject: d.Name(), Text: fmt.Sprintf("authentication backend %s has %s since %s", d.Name(), state, s.Since.Format(time.RFC3339)),
				Help: help,
			})
		} else if s.Slow {
			all = append(all, apitypes.Alarm{
				Name: "access_source", Subject: d.Name(), Text: "authentication backend " + d.Name() + " is slow, which delays logins",
				Help: "check the backend's load and the network",
			})
		}
		all = append(all, missingGroupAlarms(d)...)
	}
	if a.tokens != nil {
		if err := a.tokens.Err(); err != nil {
			all = append(all, apitypes.Alarm{
				Name: "access_source", Subject: "jwt", Text: "authentication backend jwt cannot load its key set",
				Help: "the broker retries automatically; see the log for the error",
			})
		}
	}
	return append(all, a.missingRoleAlarms()...)
}
