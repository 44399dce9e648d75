package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/linnetmq/linnet/internal/eventpost"
	"github.com/linnetmq/linnet/internal/hosts"
)

// oauthTransport adds an OAuth 2 token to requests. It is not safe for concurrent use.
type oauthTransport struct {
	config   clientcredentials.Config
	provider *http.Client // requests tokens
	host     string       // the provider's host, for error messages
	next     http.RoundTripper
	token    *oauth2.Token // nil until a token has been obtained
}

func newOAuthTransport(o *OAuth, provider *http.Client, next http.RoundTripper) (*oauthTransport, error) {
	u, err := hosts.ParseHTTP(o.TokenURL)
	if err != nil {
		return nil, fmt.Errorf("oauth.token_url: %w", err)
	}
	if o.ClientID == "" || o.ClientSecret == "" {
		return nil, errors.New("oauth: both client_id and client_secret_file are required")
	}
	l := &oauthTransport{provider: provider, host: u.Host, next: cmp.Or(next, http.DefaultTransport)}
	l.config.TokenURL, l.config.ClientID, l.config.ClientSecret, l.config.Scopes = o.TokenURL, o.ClientID, o.ClientSecret, o.Scopes
	if o.Audience != "" {
		l.config.EndpointParams = url.Values{"audience": {o.Audience}}
	}
	return l, nil
}

// RoundTrip makes a request with the token. If the token was revoked before it expired, it
// retries once with a new one.
func (l *oauthTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	old := l.token.Valid()
	resp, err := l.send(r)
	if err != nil || resp.StatusCode != http.StatusUnauthorized {
		return resp, err
	}
	if l.token = nil; !old {
		return resp, nil
	}
	_ = resp.Body.Close() // the response is discarded
	return l.send(r)
}

// CloseIdleConnections is called by the method of http.Client.
func (l *oauthTransport) CloseIdleConnections() {
	l.provider.CloseIdleConnections()
	if next, ok := l.next.(*http.Transport); ok {
		next.CloseIdleConnections()
	}
}

func (l *oauthTransport) send(r *http.Request) (_ *http.Response, err error) {
	if !l.token.Valid() {
		if l.token, err = l.config.Token(context.WithValue(r.Context(), oauth2.HTTPClient, l.provider)); err != nil {
			return nil, fmt.Errorf("%w: %s did not issue a token: %s", eventpost.ErrLogin, l.host, describeTokenError(err))
		}
	}
	r = r.Clone(r.Context())
	if r.GetBody != nil {
		if r.Body, err = r.GetBody(); err != nil {
			return nil, err
		}
	}
	l.token.SetAuthHeader(r)
	return l.next.RoundTrip(r)
}

// describeTokenError describes a failed token request. It omits the response body, which may repeat the
// secret.
func describeTokenError(err error) string {
	if e, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return fmt.Sprintf("the server returned %s, error %.50q; check token_url, client_id, client_secret and scopes under oauth", e.Response.Status, e.ErrorCode)
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	return err.Error() + "; check token_url and ca_file under oauth"
}
