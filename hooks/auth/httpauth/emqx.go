package httpauth

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/internal/placeholder"
	"github.com/linnetmq/linnet/hooks/auth/internal/tenantfield"
	"github.com/linnetmq/linnet/mqtt"
)

// EMQX selects the protocol of EMQX 5. LoginURL is the URL of its authenticator, and RightsURL that of its
// authorizer, which is queried for each topic. Without a RightsURL, all permissions come from the acl list in
// the login response or, with WithoutRights, from other sources.
//
// https://docs.emqx.com/en/emqx/latest/access-control/authn/http.html
//
// https://docs.emqx.com/en/emqx/latest/access-control/authz/http.html
type EMQX struct {
	// Parameters are sent by name. In their values, and in the query strings of both URLs,
	// ${username}, ${password}, ${clientid}, ${peerhost} (the client's address), ${topic}
	// and ${action} (publish or subscribe) are replaced with the request's values. A
	// parameter without a value, such as the password in a request about a topic, is left
	// out. By default all are sent under these names. ${peerport}, ${listener} and, for a
	// certificate verified by TLS, ${cert_common_name} and ${cert_subject} are also
	// supported.
	Parameters map[string]string
	// RightsParameters, unless nil, are sent to RightsURL in place of Parameters.
	RightsParameters map[string]string
}

// defaultParameters are sent unless others are configured.
var defaultParameters = map[string]string{
	"username": "${username}", "password": "${password}", "clientid": "${clientid}", "peerhost": "${peerhost}",
	"topic": "${topic}", "action": "${action}",
}

// requestPlaceholders are the placeholders that describe the request rather than the client.
var requestPlaceholders = []string{"password", "topic", "action"}

// loginTemplates returns the parameters for LoginURL.
func (e *EMQX) loginTemplates() map[string]string {
	if len(e.Parameters) == 0 {
		return defaultParameters
	}
	return e.Parameters
}

// authzTemplates returns the parameters for RightsURL.
func (e *EMQX) authzTemplates() map[string]string {
	if e.RightsParameters == nil {
		return e.loginTemplates()
	}
	return e.RightsParameters
}

// check finds placeholders that would be sent unexpanded.
func (e *EMQX) check(o *Options) error {
	for _, address := range []string{o.LoginURL, o.RightsURL} {
		if before, _, _ := strings.Cut(address, "?"); strings.Contains(before, "${") {
			return fmt.Errorf("%s: in a URL, ${...} is allowed only in the query string, after the question mark", o.Name)
		}
	}
	for _, name := range e.names(o) {
		if !slices.Contains(requestPlaceholders, name) && !placeholder.Is(name) {
			return fmt.Errorf("%s: %w", o.Name, placeholder.Unknown(name, "${password}, ${topic}, ${action}, "+placeholder.Known))
		}
	}
	return nil
}

// names returns the placeholders in use, sorted.
func (e *EMQX) names(o *Options) []string {
	var names []string
	for _, text := range slices.Concat(slices.Collect(maps.Values(e.Parameters)), slices.Collect(maps.Values(e.RightsParameters)), []string{o.LoginURL, o.RightsURL}) {
		for _, found := range placeholder.Pattern.FindAllStringSubmatch(text, -1) {
			names = append(names, found[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// fill replaces placeholders with values; ok is false if one has none.
func fill(text string, values map[string]string) (filled string, ok bool) {
	ok = true
	filled = placeholder.Pattern.ReplaceAllStringFunc(text, func(p string) string {
		value, has := values[p]
		ok = ok && has
		return value
	})
	return filled, ok
}

// fillQuery is fill for a URL's query string, where each value must remain a
// single value.
func fillQuery(address string, values map[string]string) string {
	before, query, found := strings.Cut(address, "?")
	if !found || !strings.Contains(query, "${") {
		return address
	}
	all, _ := url.ParseQuery(query) // invalid parts are dropped
	for _, list := range all {
		for i := range list {
			list[i], _ = fill(list[i], values)
		}
	}
	return before + "?" + all.Encode()
}

// emqx implements EMQX's authentication protocol. A login response may include the permissions.
type emqx struct {
	*service
	names []string // placeholders in use
}

// Key returns the username, the ClientID and the certificate fields that are sent. The service is also
// queried for a client without a username.
func (e *emqx) Key(r *auth.Request) string {
	if r.ClientID == "" {
		return ""
	}
	key := []string{r.Username, r.ClientID}
	for _, name := range e.names {
		if strings.HasPrefix(name, "cert_") {
			key = append(key, placeholder.Value(name, r))
		}
	}
	return strings.Join(key, "\x00")
}

// emqxResponse is the response to both kinds of request.
type emqxResponse struct {
	Result    string // allow, deny or ignore
	Superuser any    `json:"is_superuser"`
	Expires   *int64 `json:"expire_at"` // seconds since 1970
	ACL       auth.Rights
	Tenant    tenantfield.Name // not part of EMQX's protocol
}

// query makes one request; more holds values in addition to the client's. A 4xx response means that the
// service has no opinion.
func (e *emqx) query(ctx context.Context, to string, r *auth.Request, templates, more map[string]string) (a emqxResponse, err error) {
	values := maps.Clone(more)
	for _, name := range slices.Concat(e.names, []string{placeholder.Username, placeholder.ClientID, "peerhost"}) {
		if placeholder.Is(name) {
			values["${"+name+"}"] = placeholder.Value(name, r)
		}
	}
	p := parameters{}
	for name, text := range templates {
		if value, ok := fill(text, values); ok {
			p[name] = value
		}
	}
	status, body, err := e.do(ctx, fillQuery(to, values), p)
	switch {
	case err != nil:
		return a, err
	case status == http.StatusNoContent:
		return emqxResponse{Result: "allow"}, nil
	case status != http.StatusOK:
		return emqxResponse{Result: "ignore"}, nil
	}
	if form, err := url.ParseQuery(string(body)); err == nil && form.Has("result") && !json.Valid(body) {
		return parseFormResponse(form)
	}
	if err := json.Unmarshal(body, &a); err != nil {
		return a, fmt.Errorf(`%w: the service did not return JSON such as {"result": "allow"}: %w`, directory.ErrNoAnswer, err)
	}
	return a, nil
}

// parseFormResponse parses a response like result=allow&is_superuser=true, which EMQX also accepts
// (parse_body in emqx_authn_http.erl). A form cannot express the restrictions of a login, so one that has acl
// or expire_at is invalid.
func parseFormResponse(form url.Values) (emqxResponse, error) {
	if form.Has("acl") || form.Has("expire_at") {
		return emqxResponse{}, fmt.Errorf("%w: the service must send acl and expire_at in JSON", directory.ErrNoAnswer)
	}
	return emqxResponse{Result: form.Get("result"), Superuser: form.Get("is_superuser"), Tenant: tenantfield.Name(form.Get("tenant"))}, nil
}

// Login verifies the password.
func (e *emqx) Login(ctx context.Context, r *auth.Request) (*directory.User, error) {
	a, err := e.query(ctx, e.o.LoginURL, r, e.o.EMQX.loginTemplates(), map[string]string{"${password}": string(r.Password)})
	if err != nil {
		return nil, err
	}
	user := &directory.User{Refused: a.Result == "deny", Rights: a.ACL, ByLogin: true, Tenant: string(a.Tenant)}
	if !user.Refused && a.Result != "allow" {
		return nil, nil
	}
	user.Rights.Everything = slices.Contains([]any{true, "true", "1", 1.0}, a.Superuser)
	if a.Expires != nil {
		user.Expires = time.Unix(*a.Expires, 0)
		if time.Until(user.Expires) > 100*365*24*time.Hour {
			return nil, fmt.Errorf("%w: the service's expire_at is not a Unix time in seconds", directory.ErrNoAnswer)
		}
	}
	return user, nil
}

// Lookup makes no request: the result of a login stays valid, and other users are unknown.
func (*emqx) Lookup(context.Context, *auth.Request) (*directory.User, error) {
	return &directory.User{ByLogin: true}, nil
}

// emqxTopics adds per-topic authorization requests.
type emqxTopics struct{ emqx }

// Decide requests the decision for a topic.
func (e *emqxTopics) Decide(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	a, err := e.query(ctx, e.o.RightsURL, r, e.o.EMQX.authzTemplates(), map[string]string{"${topic}": r.Topic, "${action}": r.Action.String()})
	decision := map[string]mqtt.Decision{"allow": mqtt.Allow, "deny": mqtt.Deny}[a.Result] // else Pass
	return auth.Verdict{Decision: decision, Rule: e.o.Name}, err
}

// Wildcards returns Options.Wildcards.
func (e *emqxTopics) Wildcards() bool { return e.o.Wildcards }

var (
	_ directory.Judge   = (*emqx)(nil)
	_ directory.Judge   = (*emqxTopics)(nil)
	_ directory.Decider = (*emqxTopics)(nil)
)
