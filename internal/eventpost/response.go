package eventpost

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// response is the outcome of a request.
type response struct {
	status     int           // 0 if there was no response
	retryAfter time.Duration // how long the receiver asks us to wait
	err        error         // nil if the receiver accepted the batch
	body       []byte        // its beginning, except for a Form
	hungUp     bool          // connected, but the connection closed without a response
	timedOut   bool          // connected, but no response arrived in time
}

// isTimeout reports whether the request timed out, here or at a proxy in front of the receiver.
func (a *response) isTimeout() bool {
	return errors.Is(a.err, context.DeadlineExceeded) || a.status == http.StatusGatewayTimeout
}

// mayBePoison reports whether an apparent outage may be caused by an event that makes the receiver hang, or
// crash behind a proxy.
func (a *response) mayBePoison() bool {
	return a.retryAfter == 0 && (a.timedOut || a.status == http.StatusBadGateway || a.status == http.StatusGatewayTimeout)
}

// verdict classifies a response.
type verdict int

const (
	accepted    verdict = iota
	rejected            // rejected because of its content
	failed              // failed because of its content, or for another reason
	unavailable         // the receiver did not process it
)

func verdictOf(status int) verdict {
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity:
		return rejected
	case 0, http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
		http.StatusInsufficientStorage: // "considered to be temporary" (RFC 4918, section 11.5)
		return unavailable
	}
	if status >= http.StatusOK && status < http.StatusMultipleChoices {
		return accepted
	}
	return failed
}

// mayBeMisconfigured reports whether a status code may indicate a wrong URL or wrong credentials.
func mayBeMisconfigured(status int) bool {
	return verdictOf(status) == failed && status < http.StatusInternalServerError
}

// classify returns the verdict for a response. If the settings may be at fault, it probes with an empty
// batch: if that is rejected too, all events stay queued until the settings are fixed. Otherwise one event is
// at fault, and must not block the others forever: a firewall may reject something that any client can
// publish. A Form has no side-effect-free request to probe with.
func (s *Sender) classify(ctx context.Context, a *response) verdict {
	if a.hungUp && s.options.Suspect != nil { // a single event can make a firewall or a crashing handler drop the connection
		return failed
	}
	if s.options.Form != nil && a.status == http.StatusUnauthorized {
		return unavailable
	}
	if s.options.Form != nil || !mayBeMisconfigured(a.status) {
		return s.verdictOf(a.status)
	}
	empty := s.post(ctx, s.webhookRequest([]byte(`{"events":[]}`)))
	a.retryAfter = max(a.retryAfter, empty.retryAfter)
	if mayBeMisconfigured(empty.status) || verdictOf(empty.status) == unavailable {
		return unavailable
	}
	return s.verdictOf(a.status)
}

// verdictOf adds the status codes that Options.Refused covers.
func (s *Sender) verdictOf(status int) verdict {
	if s.options.Refused != nil && (status == http.StatusForbidden || status == http.StatusNotFound) {
		return rejected
	}
	return verdictOf(status)
}

// refusal returns the error for a rejected event.
func (s *Sender) refusal(a *response) error {
	if s.options.Refused == nil {
		return s.explain(a)
	}
	return s.options.Refused(a.status, s.explain(a))
}

// ErrLogin is matched by the errors of a Client that could not log in. They include their own remedy.
var ErrLogin = errors.New("authentication failed")

// explain returns the error of a failed response, with a suggested fix.
func (s *Sender) explain(a *response) error {
	remedy := remedies[a.status]
	if errors.Is(a.err, ErrLogin) {
		remedy = ""
	} else if a.hungUp {
		remedy = "; the connection closed without a response; check the endpoint's log and url"
	} else if _, ok := errors.AsType[x509.UnknownAuthorityError](a.err); ok {
		remedy = "; set the bridge's tls.ca_file to the CA that signed the endpoint's certificate"
	}
	return fmt.Errorf("request to %s: %w%s", s.address, a.err, remedy)
}

// remedies suggests a fix for some status codes.
var remedies = map[int]string{
	0:                            "; check that the service is running and that the url setting is correct", // no response
	http.StatusUnauthorized:      "; check the credentials in header and secret",
	http.StatusForbidden:         "; check the credentials in header and secret",
	http.StatusNotFound:          "; check url",
	http.StatusMethodNotAllowed:  "; check that url accepts the method, which is POST by default",
	http.StatusMovedPermanently:  "; redirects are not followed, so set url to the redirect target",
	http.StatusFound:             "; redirects are not followed, so set url to the redirect target",
	http.StatusTemporaryRedirect: "; redirects are not followed, so set url to the redirect target",
	http.StatusPermanentRedirect: "; redirects are not followed, so set url to the redirect target",
}
