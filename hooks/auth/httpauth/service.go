package httpauth

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/internal/outbound"
)

// service is the remote HTTP service, for any protocol.
type service struct {
	o      *Options
	client *http.Client
	login  func(ctx context.Context, r *auth.Request) (*directory.User, error)
	failed atomic.Bool // its last response was a serverError
	silent atomic.Bool // its last request got no response
}

func newService(o *Options) *service {
	s := &service{o: o, client: outbound.NewClient(o.Transport, outbound.NoRedirects)}
	if s.client.Transport == nil {
		s.client.Transport = outbound.NewTransport(nil)
	}
	return s
}

// maxResponseBytes limits how much of a response is read.
const maxResponseBytes = 1 << 20

// protocolErrors are the statuses of a service, or a proxy in front of it, that did not understand the
// request. They imply nothing about the password.
var protocolErrors = []int{http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusRequestTimeout, http.StatusUnsupportedMediaType}

// serverError is a 5xx or 429 response: the service is failing, possibly for this request only.
type serverError string

func (b serverError) Error() string { return "the service returned " + string(b) }

// Is makes it match directory.ErrNoAnswer.
func (serverError) Is(target error) bool { return target == directory.ErrNoAnswer }

// parameters holds request parameters, which are strings and numbers.
type parameters map[string]any

// do makes a request. Errors omit the URL, because its query may contain a password.
func (s *service) do(ctx context.Context, to string, p parameters) (status int, body []byte, err error) {
	req, err := s.request(ctx, to, p)
	if err != nil {
		return 0, nil, err
	}
	resp, err := s.client.Do(req)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err
	}
	if err != nil {
		s.silent.Store(true)
		return 0, nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // it was only read
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	failed := resp.StatusCode >= http.StatusInternalServerError || resp.StatusCode == http.StatusTooManyRequests
	s.failed.Store(failed)
	s.silent.Store(err != nil)
	switch {
	case err != nil:
		return 0, nil, err
	case failed:
		return 0, nil, serverError(resp.Status)
	case resp.StatusCode >= http.StatusMultipleChoices && resp.StatusCode < http.StatusBadRequest:
		return 0, nil, fmt.Errorf("%w: the service returned %s; use the URL that it redirects to", directory.ErrNoAnswer, resp.Status)
	case slices.Contains(protocolErrors, resp.StatusCode):
		return 0, nil, fmt.Errorf("%w: the service returned %s; check the URL, the method and the body format", directory.ErrNoAnswer, resp.Status)
	case len(body) > maxResponseBytes:
		return 0, nil, fmt.Errorf("%w: the response exceeds %d bytes", directory.ErrNoAnswer, maxResponseBytes)
	}
	return resp.StatusCode, body, nil
}

func (s *service) request(ctx context.Context, to string, p parameters) (*http.Request, error) {
	values := url.Values{}
	for name, value := range p {
		values.Set(name, fmt.Sprint(value))
	}
	method, kind, body := http.MethodPost, "application/json", []byte(nil)
	if s.o.Put {
		method = http.MethodPut
	}
	switch {
	case s.o.Get && (s.o.GoAuth == nil || s.o.Form):
		separator := "?"
		if strings.Contains(to, "?") {
			separator = "&"
		}
		method, kind, to = http.MethodGet, "", to+separator+values.Encode()
	case s.o.Form:
		kind, body = "application/x-www-form-urlencoded", []byte(values.Encode())
	default:
		var err error
		if body, err = json.Marshal(p); err != nil {
			return nil, err
		}
		if s.o.Get { // mosquitto-go-auth sends a body all the same
			method = http.MethodGet
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, to, bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("cannot build a request from the URL")
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	req.Header["Idempotency-Key"] = []string{} // not sent; makes http.Transport retry if an idle connection turns out to be closed
	maps.Copy(req.Header, s.o.Header)
	return req, nil
}

// Ping opens a connection, to the proxy if there is one. That is not enough for a service that has failed: it
// must answer a login without name and password. One that did not respond at all counts as recovered even on
// an error response, which may be due to the missing name.
func (s *service) Ping(ctx context.Context) error {
	if silent := s.silent.Load(); silent || s.failed.Load() {
		_, err := s.login(ctx, new(auth.Request))
		if body, ok := errors.AsType[serverError](err); ok && !silent {
			return errors.New(body.Error())
		} else if ok {
			s.failed.Store(false)
		}
		if errors.Is(err, directory.ErrNoAnswer) {
			return nil
		}
		return err
	}
	u, err := s.nextHop()
	if err != nil {
		return err
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}[u.Scheme])
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if err != nil {
		return err
	}
	return conn.Close()
}

// nextHop returns the address of the service, or of the proxy that leads to it.
func (s *service) nextHop() (*url.URL, error) {
	u, err := url.Parse(s.o.LoginURL)
	transport, ok := s.client.Transport.(*http.Transport)
	if err != nil || !ok || transport.Proxy == nil {
		return u, err
	}
	proxy, err := transport.Proxy(&http.Request{URL: u})
	return cmp.Or(proxy, u), err
}

// Close closes idle connections.
func (s *service) Close() error {
	s.client.CloseIdleConnections()
	return nil
}
