package adminauth

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// Limits on requests to the provider.
const (
	requestTimeout       = 20 * time.Second
	maximumResponseBytes = 1 << 20
	maximumConnections   = 16
)

// newClient returns the HTTP client for all requests to the provider.
func newClient(c *config.OIDC) (*http.Client, error) {
	base := &http.Transport{Proxy: http.ProxyFromEnvironment, MaxConnsPerHost: maximumConnections, IdleConnTimeout: pollInterval / 2, TLSHandshakeTimeout: requestTimeout}
	if c.CAFile != "" {
		roots, err := pemfile.PoolIn(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("admin.oidc.ca_file: %w", err)
		}
		base.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return &http.Client{Transport: transport{base, c.Issuer}, Timeout: requestTimeout}, nil
}

// transport limits the size of responses, and refuses unencrypted requests, including those after a redirect.
type transport struct {
	*http.Transport
	issuer string
}

// RoundTrip sends a request.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := checkEndpoint(t.issuer, r.URL.String()); err != nil {
		return nil, err
	}
	response, err := t.Transport.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maximumResponseBytes)
	}
	return response, err
}

// checkEndpoint requires HTTPS, unless both the issuer and the endpoint use HTTP on localhost.
func checkEndpoint(issuer, endpoint string) error {
	u, err := url.Parse(endpoint)
	if err == nil && (u.Scheme == "https" || u.Scheme == "http" && strings.HasPrefix(issuer, "http:") && loopback.Host(u.Hostname())) {
		return nil
	}
	return fmt.Errorf("the provider's endpoint %q is not an https URL; if the provider is behind a proxy, configure its public URL there", endpoint)
}
