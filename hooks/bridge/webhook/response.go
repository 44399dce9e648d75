package webhook

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/eventpost"
)

// responseParser extracts results from responses, as configured by an Answer. A path that is not set is nil.
type responseParser struct{ list, status, reason, retryAfter bridge.Path }

func parseAnswer(o Answer) (*responseParser, error) {
	if o.Status == "" && o.List+o.Reason != "" {
		return nil, errors.New("answer.status: the path to each result's status is required, for example index.status")
	}
	a := new(responseParser)
	for _, p := range []struct {
		key, text string
		to        *bridge.Path
	}{{"list", o.List, &a.list}, {"status", o.Status, &a.status}, {"reason", o.Reason, &a.reason}, {"retry_after", o.RetryAfter, &a.retryAfter}} {
		var err error
		if *p.to, err = bridge.ParsePath(p.text); err != nil {
			return nil, fmt.Errorf("answer.%s: %w", p.key, err)
		}
	}
	return a, nil
}

// Results implements eventpost.Form.
func (a *responseParser) Results(body []byte, events int) ([]eventpost.Result, error) {
	if a.status == nil {
		return nil, nil
	}
	list := slices.Repeat([]json.RawMessage{body}, events)
	if a.list != nil {
		list = nil
		if json.Unmarshal(a.list.Find(body), &list) != nil || len(list) != events {
			return nil, fmt.Errorf("answer.list does not point to a list with one result per message (expected %d)", events)
		}
	}
	results := make([]eventpost.Result, events)
	for i, text := range list {
		var ok bool
		if results[i], ok = a.result(text); !ok {
			return nil, errors.New("answer.status does not point to an HTTP status code or a boolean")
		}
	}
	return results, nil
}

func (a *responseParser) result(text []byte) (r eventpost.Result, ok bool) {
	switch status := string(a.status.Find(text)); status {
	case "true":
		r.Status = http.StatusOK
	case "false": // this does not show whether the message is at fault
		r.Status = http.StatusInternalServerError
	default:
		r.Status, _ = strconv.Atoi(status) // 0 is invalid
	}
	if r.Status >= http.StatusMultipleChoices {
		if reason := a.reason.Find(text); json.Unmarshal(reason, &r.Reason) != nil {
			r.Reason = string(reason)
		}
	}
	return r, r.Status >= http.StatusOK && r.Status < 600
}

// Wait implements eventpost.Form.
func (a *responseParser) Wait(body []byte) time.Duration {
	if a.retryAfter == nil {
		return 0
	}
	seconds, err := strconv.ParseFloat(string(a.retryAfter.Find(body)), 64)
	if err != nil || !(seconds > 0) {
		return 0
	}
	return time.Duration(min(seconds, time.Hour.Seconds()) * float64(time.Second))
}
