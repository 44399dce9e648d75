// Package outbound creates the HTTP clients and TLS configurations for connections to other systems, so that
// all destinations treat CAs, proxies, timeouts and redirects alike.
package outbound

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"time"
)

// Each caller limits the duration of a whole request, by its context or by Client.Timeout.
const (
	dialTimeout      = 30 * time.Second
	handshakeTimeout = 20 * time.Second
	idleTimeout      = time.Minute
	maxIdlePerHost   = 64
	maxRedirects     = 10
)

// healthCheck closes an HTTP/2 connection that has gone silent. Unlike in HTTP/1.1, a request that times out leaves
// its connection open, so all later requests would use it too. On a slow link, the ping waits behind a request's body,
// so it must not time out before the request does.
func healthCheck() *http.HTTP2Config {
	return &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 2 * time.Minute}
}

// NewTransport returns a transport that uses the proxy in HTTPS_PROXY, HTTP_PROXY and NO_PROXY. secure may be nil.
func NewTransport(secure *tls.Config) *http.Transport {
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig: secure.Clone(), TLSHandshakeTimeout: handshakeTimeout, ForceAttemptHTTP2: true,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: maxIdlePerHost, HTTP2: healthCheck(),
	}
}

// RedirectPolicy is NoRedirects or SecureRedirects.
type RedirectPolicy func(next *http.Request, via []*http.Request) error

// NoRedirects is for requests with messages or secrets, which are meant only for the configured address. The
// caller gets the redirect as the response.
func NoRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// SecureRedirects follows redirects, but not from HTTPS to HTTP.
func SecureRedirects(next *http.Request, via []*http.Request) error {
	if len(via) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	if from := via[len(via)-1].URL; from.Scheme == "https" && next.URL.Scheme != "https" {
		return fmt.Errorf("%s redirects to an address that is not an https URL; configure the final https URL, or correct the redirect", from.Host)
	}
	return nil
}

// NewClient returns a client. A nil transport means the settings of http.DefaultTransport, which an embedding
// program may have changed or replaced.
func NewClient(transport http.RoundTripper, redirects RedirectPolicy) *http.Client {
	if standard, ok := http.DefaultTransport.(*http.Transport); ok && transport == nil && standard.ForceAttemptHTTP2 { // other clones offer HTTP/2 without speaking it
		if clone := standard.Clone(); clone.HTTP2 == nil || reflect.ValueOf(*clone.HTTP2).IsZero() { // net/http fills in an empty one
			clone.HTTP2, transport = healthCheck(), clone
		}
	}
	return &http.Client{Transport: transport, CheckRedirect: redirects}
}
