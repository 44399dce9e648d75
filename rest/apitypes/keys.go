package apitypes

import (
	"slices"
	"time"
)

// Scope is a set of permissions of a login.
type Scope string

const (
	// ScopeMetrics allows reading metrics and health.
	ScopeMetrics Scope = "metrics"
	// ScopeInspect allows reading everything except payloads and secrets.
	ScopeInspect Scope = "inspect"
	// ScopeRead allows reading everything except secrets.
	ScopeRead Scope = "read"
	// ScopePublish allows publishing messages.
	ScopePublish Scope = "publish"
	// ScopeAdmin allows everything.
	ScopeAdmin Scope = "admin"
	// ScopeCertificates allows issuing device certificates to existing users. Only an API key can have it.
	ScopeCertificates Scope = "certificates"
)

// Scopes lists the scopes that any login can have, the narrowest first.
func Scopes() []Scope {
	return []Scope{ScopeMetrics, ScopeInspect, ScopeRead, ScopePublish, ScopeAdmin}
}

// Includes reports whether the scope grants everything that another does.
func (s Scope) Includes(other Scope) bool {
	looks := []Scope{ScopeMetrics, ScopeInspect, ScopeRead} // each includes those before it
	return s == ScopeAdmin || s == other || slices.Contains(looks, other) && slices.Index(looks, s) > slices.Index(looks, other)
}

// Key is an API key without its secret.
type Key struct {
	ID      string    `json:"id" doc:"The ID of the API key, which is also the public part of its token."`
	Name    string    `json:"name" doc:"The purpose of the API key."`
	Scopes  []Scope   `json:"scopes" enum:"metrics,inspect,read,publish,admin,certificates" doc:"The permissions of the API key. metrics: read metrics and health. inspect: read everything except payloads. read: read everything. publish: publish messages. admin: full access. certificates: issue device certificates."`
	Tenant  string    `json:"tenant,omitzero" doc:"The tenant that the API key is confined to. Omitted for an operator's key."`
	Creator string    `json:"creator,omitzero" doc:"Who created the API key, directly or through other keys. Omitted if that is unknown."`
	Account string    `json:"account,omitzero" doc:"The account that owns the API key. Deleting the account revokes the key."`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero" doc:"When the API key expires. Omitted if it never expires."`
	Used    time.Time `json:"used,omitzero" doc:"When the API key was last used since the broker started, to the minute."`
}
