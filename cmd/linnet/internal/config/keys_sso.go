package config

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/loopback"
)

// AdminScopes are the names of the management API's scopes.
var AdminScopes = [...]string{"metrics", "inspect", "read", "publish", "admin"}

// Grants lists, for each of AdminScopes, the groups that have it.
type Grants [len(AdminScopes)][]string

// OIDC configures single sign-on with OpenID Connect. It is off without an issuer.
type OIDC struct {
	Issuer, ClientID           string
	ClientSecret               Secret
	CAFile, RedirectURL        string
	Scopes                     []string
	UsernameClaim, GroupsClaim string
	Grants                     Grants
	APIAudience                string
	SessionLifetime            time.Duration
}

// OIDCCallback is the path, relative to the dashboard, to which the provider returns the browser.
const OIDCCallback = "login/oidc/callback"

// TrustedHeaders configures logins that a reverse proxy reports in request headers.
type TrustedHeaders struct {
	Enabled                                   bool
	Networks                                  []string
	UserHeader, GroupsHeader, GroupsSeparator string
	Grants                                    Grants
}

func (o *OIDC) keys() Keys {
	return slices.Concat(Keys{
		{
			"issuer", Address(&o.Issuer, "", "an http or https URL", validHTTP),
			"Issuer URL, exactly as the provider reports it, including any trailing slash. It must use https, except on localhost. Default: single sign-on is disabled.",
		},
		{"client_id", AnyText(&o.ClientID, "", "a string"), "Client ID that is registered with the provider."},
	}, secret("client_secret", &o.ClientSecret, "Client secret. Omit it for a public client."), Keys{
		{"ca_file", File(&o.CAFile, ""), "PEM file with the CA certificates that verify the provider. Default: the system's CAs."},
		{
			"redirect_url", Address(&o.RedirectURL, "", "an http or https URL", validHTTP),
			"The dashboard's public URL, followed by " + OIDCCallback + ". Default: derived from the address that the browser uses.",
		},
		{
			"scopes", Words(&o.Scopes, "OAuth scopes such as groups", nil),
			"Scopes to request from the provider, in addition to openid. Default: profile and email.",
		},
		{
			"username_claim", AnyText(&o.UsernameClaim, "preferred_username", "a claim name"),
			"Claim that names the user in the audit log. If it is missing, email or sub is used.",
		},
		{
			"groups_claim", AnyText(&o.GroupsClaim, "groups", "a claim name"),
			"Claim whose values are looked up in grants. Use dots for a nested claim, as in realm_access.roles.",
		},
		o.Grants.key(),
		{
			"api_audience", AnyText(&o.APIAudience, "", "a string"),
			"Accept the provider's JWTs as bearer tokens if their aud claim contains this value. Default: the API does not accept the provider's tokens.",
		},
		{
			"session_lifetime", Duration(&o.SessionLifetime, 8*time.Hour, time.Minute, 7*day, time.Second),
			"Maximum duration of a dashboard login. Changes to a user's groups take effect at the next login.",
		},
	})
}

func (t *TrustedHeaders) keys() Keys {
	return Keys{
		{"enabled", with(gatewayRestart, Boolean(&t.Enabled, false)), "Accept the user and groups that a proxy reports. The proxy must overwrite or remove both headers in every request."},
		{
			"networks", Words(&t.Networks, "networks such as 10.0.0.5/32", validNetwork),
			"Networks of the authenticating proxies. Anyone who connects from them can act as any user. This list is independent of admin.proxy_trusted.",
		},
		{"user_header", Checked(&t.UserHeader, "Remote-User", "a header name", validHeaderName), "Header that contains the username."},
		{"groups_header", Checked(&t.GroupsHeader, "Remote-Groups", "a header name", validHeaderName), "Header that contains the user's groups."},
		{"groups_separator", AnyText(&t.GroupsSeparator, ",", "a string"), "Separator between the groups in groups_header."},
		t.Grants.key(),
	}
}

func (g *Grants) key() Key {
	var ks Keys
	for i, scope := range AdminScopes {
		ks = append(ks, Key{scope, Words(&g[i], "group names", validGroupName), "Groups that have the scope " + scope + "."})
	}
	return Key{"grants", Group(ks), "The groups that have each scope of the management API. Names are case-sensitive. A user who is in none of them has no access."}
}

// Given reports whether any group has a scope.
func (g *Grants) Given() bool { return len(slices.Concat(g[:]...)) > 0 }

func validGroupName(name string) error {
	if name == "" {
		return errors.New("a group name must not be empty")
	}
	return nil
}

func validAdminScope(name string) error {
	if !slices.Contains(AdminScopes[:], name) {
		return fmt.Errorf("use %s", Either(AdminScopes[:]))
	}
	return nil
}

var headerNamePattern = regexp.MustCompile(`^[\w-]+$`)

func validHeaderName(name string) error {
	if !headerNamePattern.MatchString(name) {
		return errors.New("invalid header name")
	}
	return nil
}

const grantsRequired = "nobody could log in; grant a scope to at least one group, as in {admin: [iot-admins], read: [staff]}"

func (v *validation) oidc(o *OIDC) {
	if o.Issuer == "" {
		if o.ClientID != "" || o.Grants.Given() {
			v.add("admin.oidc.issuer", "the provider's issuer URL is required")
		}
		return
	}
	switch u, err := url.Parse(o.Issuer); {
	case err != nil || u.User != nil || strings.ContainsAny(o.Issuer, "?#"):
		v.add("admin.oidc.issuer", "an issuer URL must not have credentials, a query or a fragment")
	case u.Scheme != "https" && !loopback.Host(u.Hostname()):
		v.add("admin.oidc.issuer", "use https, because anyone on the network could otherwise forge logins; for a private CA, set ca_file")
	case strings.HasSuffix(u.Path, "/.well-known/openid-configuration"):
		v.add("admin.oidc.issuer", "this is the URL of the discovery document; use the value of its issuer field")
	}
	if o.ClientID == "" {
		v.add("admin.oidc.client_id", "the client ID that is registered with the provider is required")
	}
	if o.RedirectURL != "" && (!strings.HasSuffix(o.RedirectURL, "/"+OIDCCallback) || strings.ContainsAny(o.RedirectURL, "?#")) {
		v.add("admin.oidc.redirect_url", "use the dashboard's public URL followed by %s, as in https://example.com/broker/%[1]s", OIDCCallback)
	}
	if o.GroupsClaim == "" {
		v.add("admin.oidc.groups_claim", "a claim name is required, such as groups")
	}
	if !o.Grants.Given() {
		v.add("admin.oidc.grants", grantsRequired)
	}
}

func (v *validation) trustedHeaders(t *TrustedHeaders) {
	if !t.Enabled {
		return
	}
	if len(t.Networks) == 0 {
		v.add("admin.trusted_headers.networks", "list the addresses of the authenticating proxies, as in [10.0.0.5/32]; admin.proxy_trusted does not apply here")
	}
	if l := v.c.AdminAt(); l != nil && l.ProxyProtocol && len(l.ProxyTrusted) == 0 {
		v.add("admin.trusted_headers.networks", "any client on a private network could claim one of these addresses in a PROXY header; set proxy_trusted on the listener that the API shares")
	}
	if t.GroupsSeparator == "" {
		v.add("admin.trusted_headers.groups_separator", "a separator is required, such as a comma")
	}
	if !t.Grants.Given() {
		v.add("admin.trusted_headers.grants", grantsRequired)
	}
}
