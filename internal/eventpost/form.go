package eventpost

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// Form describes the requests and responses of a receiver that was not built for webhooks.
type Form interface {
	// Request returns the request for some or all of the events of a Deliver call.
	Request(events []Event) *Request
	// Results parses a 2xx response to a request with the given number of events. It returns a Result for
	// each event, or none if the status code applies to all. After an error, the request is treated as
	// failed.
	Results(body []byte, events int) ([]Result, error)
	// Wait returns the retry delay that a response body requests, or 0.
	Wait(body []byte) time.Duration
}

// Request is an HTTP request to make.
type Request struct {
	Method, URL string
	Header      http.Header // besides Options.Header
	Body        []byte
}

// Result is the outcome of one event of a request.
type Result struct {
	Status int    // the status that the event would have had on its own
	Reason string // the receiver's error message
}

// request returns the request for events.
func (s *Sender) request(events []Event) (*Request, error) {
	if s.options.Form != nil {
		return s.options.Form.Request(events), nil
	}
	payloads := make([]any, len(events))
	for i := range events {
		payloads[i] = events[i].Notice
	}
	body, err := json.Marshal(map[string]any{"events": payloads})
	return s.webhookRequest(body), err
}

func (s *Sender) webhookRequest(body []byte) *Request {
	return &Request{Method: http.MethodPost, URL: s.options.URL, Header: http.Header{"Content-Type": {"application/json"}}, Body: body}
}

// applyResults completes the events that a 2xx response accepts or rejects individually, and returns the
// others. It replaces the status and error in a with those of the first event it returns.
func (s *Sender) applyResults(a *response, r *Request, events []Event) (remaining []Event) {
	if s.options.Form == nil || a.err != nil {
		return events
	}
	results, err := s.options.Form.Results(a.body, len(events))
	if err != nil {
		a.status, a.err = http.StatusInternalServerError, fmt.Errorf("%w: %s", err, s.excerpt(r, a.body))
	}
	if results == nil {
		return events
	}
	for i, result := range results {
		v := s.verdictOf(result.Status)
		if v == accepted {
			events[i].Done(nil)
			continue
		}
		err := fmt.Errorf("the result for this message has status %d: %s", result.Status, s.excerpt(r, []byte(result.Reason)))
		if v == rejected {
			events[i].Done(s.refusal(&response{status: result.Status, err: err}))
		} else if remaining = append(remaining, events[i]); len(remaining) == 1 {
			a.status, a.err = result.Status, err
		}
	}
	return remaining
}
