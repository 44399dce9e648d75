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
	// Results reads a 2xx answer to the given number of events. It returns a Result for each, or
	// none if the status says all. After an error the request counts as failed.
	Results(body []byte, events int) ([]Result, error)
	// Wait reads how long an answer asks the sender to wait; 0 if it does not.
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
	Reason string // in the receiver's words
}

// request returns the request for events.
func (s *Sender) request(events []Event) (*Request, error) {
	if s.options.Form != nil {
		return s.options.Form.Request(events), nil
	}
	notices := make([]any, len(events))
	for i := range events {
		notices[i] = events[i].Notice
	}
	body, err := json.Marshal(map[string]any{"events": notices})
	return s.webhookRequest(body), err
}

func (s *Sender) webhookRequest(body []byte) *Request {
	return &Request{Method: http.MethodPost, URL: s.options.URL, Header: http.Header{"Content-Type": {"application/json"}}, Body: body}
}

// settleEach finishes the events that a 2xx answer accepts or refuses, and returns the others.
// The answer becomes what was said of the first of those.
func (s *Sender) settleEach(a *response, r *Request, events []Event) (left []Event) {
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
		v := verdictOf(result.Status)
		if v == taken {
			events[i].Done(nil)
			continue
		}
		err := fmt.Errorf("the answer about the message is %d: %s", result.Status, s.excerpt(r, []byte(result.Reason)))
		if v == refused {
			events[i].Done(fmt.Errorf("post to %s: %w", s.address, err))
		} else if left = append(left, events[i]); len(left) == 1 {
			a.status, a.err = result.Status, err
		}
	}
	return left
}
