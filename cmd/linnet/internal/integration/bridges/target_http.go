package bridges

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
	"github.com/linnetmq/linnet/internal/outbound"
)

// newHTTP creates the target that is an HTTP address.
func newHTTP(b *config.Bridge, log *slog.Logger) (bridge.Target, error) {
	h := &b.HTTP
	o := webhook.Options{
		Method: h.Method, Headers: h.Headers, Body: h.Body, Batch: h.Batch, Answer: webhook.Answer(h.Answer),
		BatchSize: h.BatchSize, BatchDelay: h.BatchDelay, Timeout: h.Timeout, Attempts: h.Attempts,
	}
	if h.Format != "auto" {
		o.Format = webhook.Format(h.Format)
	}
	var err error
	if o.URL, err = urlOf(h); err != nil {
		return nil, err
	}
	if o.Secret, err = h.Secret.Reveal(); err != nil {
		return nil, err
	}
	if o.Header, err = config.HeaderOf(h.Header); err != nil {
		return nil, fmt.Errorf("header: %w", err)
	}
	if h.HasTLS() {
		if !strings.HasPrefix(strings.ToLower(o.URL), "https:") {
			return nil, errors.New("tls: has no effect unless the URL starts with https")
		}
		if o.TLS, err = certificates(&h.TLS, log); err != nil {
			return nil, err
		}
	}
	if h.OAuth.Given() {
		if o.OAuth, err = oauthOf(&h.OAuth); err != nil {
			return nil, err
		}
	}
	t, err := webhook.New(o)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // without the package's name, which is not a setting of a bridge
	}
	return t, nil
}

// urlOf returns the URL template, which may be secret.
func urlOf(h *config.BridgeHTTP) (string, error) {
	secretURL, err := h.SecretURL.Reveal()
	if err != nil {
		return "", fmt.Errorf("url_file: %w", err)
	}
	return cmp.Or(h.URL, strings.TrimSpace(secretURL)), nil
}

// splitOrigin returns the parts of a URL template that cannot contain placeholders.
func splitOrigin(template string) (scheme, authority string) {
	scheme, rest, _ := strings.Cut(template, "://")
	return scheme, rest[:strings.IndexAny(rest+"/", "/?#")]
}

func oauthOf(c *config.BridgeOAuth) (o *webhook.OAuth, err error) {
	o = &webhook.OAuth{TokenURL: c.TokenURL, ClientID: c.ClientID, Scopes: c.Scopes, Audience: c.Audience}
	if o.ClientSecret, err = c.ClientSecret.Reveal(); err != nil {
		return nil, fmt.Errorf("oauth.client_secret_file: %w", err)
	}
	if o.TLS, err = (outbound.TLS{CAFile: c.CAFile}).Config(); err != nil {
		return nil, fmt.Errorf("oauth.%w", err)
	}
	return o, nil
}
