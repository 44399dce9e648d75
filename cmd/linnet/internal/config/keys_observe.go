package config

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/hosts"
	"github.com/linnetmq/linnet/topics"
)

// events are what a webhook can post.
var events = []string{"started", "connected", "disconnected", "subscribed", "unsubscribed", "published"}

func (w *Webhook) keys() Keys {
	ks := Keys{
		{"url", restart, Address(&w.URL, "", "an http or https URL", validHTTP), "Where batches are posted."},
		{"events", restart, Words(&w.Events, Either(events), validEvent), "What is posted. Not given: all but started, by which the broker says that it begins and nobody is connected."},
		{"filters", restart, Words(&w.Filters, "topic filters like alarm/#", topics.ValidFilter), "Topics whose messages are posted. Not given: none are."},
	}
	ks = append(ks, secret("secret", &w.Secret, "Signs each batch, so that the receiver knows whom it is from.")...)
	ks = append(ks, header(&w.Header)...)
	return append(
		ks,
		Key{"queue_size", restart, Number(&w.QueueSize, 10_000, 1, 10_000_000), "Events that wait at most; what comes then is dropped and counted."},
		Key{"batch_size", restart, Number(&w.BatchSize, 100, 1, 100_000), "Events in one request at most."},
		Key{"batch_delay", restart, Duration(&w.BatchDelay, 100*time.Millisecond, time.Millisecond, time.Minute, 1), "How long the first event of a batch waits for others."},
		Key{"attempts", restart, Number(&w.Attempts, 8, 1, 1000), "How often an event is sent that causes an error, before it is put aside. While the receiver is away, or its address or the login is wrong, events wait."},
	)
}

func (t *Tracing) keys() Keys {
	ks := Keys{
		{
			"endpoint", restart, orOff(&t.Endpoint, Address(&t.Endpoint, "off", "a URL like http://localhost:4318", validHTTP)),
			"Collector that spans are sent to by OTLP over HTTP; without a path it is /v1/traces. off: nothing is traced.",
		},
		{
			"sample_ratio", restart, ratio(&t.Ratio, 0.01),
			"Part of the messages that are traced, of those that carry no trace of their own; whether others are is up to their publisher.",
		},
		{"filters", restart, Words(&t.Filters, "topic filters like orders/#", topics.ValidFilter), "Topics whose messages are traced. Not given: all."},
	}
	ks = append(ks, header(&t.Header)...)
	return append(ks, Key{"service_name", restart, AnyText(&t.Service, "linnet", "a text"), "The name of this broker in traces."})
}

func header(p *Secret) Keys {
	return secret("header", p, "Header of each request, like Authorization: Bearer and a token.")
}

// ratio holds a fraction.
func ratio(p *float64, def float64) *Scalar {
	return &Scalar{
		typeName: "number", want: "a number from 0 to 1, like 0.01", def: strconv.FormatFloat(def, 'f', -1, 64), plain: true,
		read: func(text string) error {
			f, err := strconv.ParseFloat(text, 64)
			if err != nil || !(f >= 0 && f <= 1) {
				return errNotAllowed
			}
			*p = f
			return nil
		},
		write:  func() string { return strconv.FormatFloat(*p, 'f', -1, 64) },
		schema: schema{"type": "number", "minimum": 0, "maximum": 1},
	}
}

var (
	errEvent  = errors.New("not an event")
	errHeader = errors.New("not a header: write it as Name: value")
)

func validHTTP(text string) error {
	_, err := hosts.ParseHTTP(text)
	return err
}

func validEvent(text string) error {
	if !slices.Contains(events, text) {
		return errEvent
	}
	return nil
}

// HeaderOf reads a secret "Name: value" as an HTTP header; nil if there is none.
func HeaderOf(s Secret) (http.Header, error) {
	if !s.Given() {
		return nil, nil //nolint:nilnil // nil means no header
	}
	text, err := s.Reveal()
	if err != nil {
		return nil, err
	}
	name, value, ok := strings.Cut(text, ":")
	if name = strings.TrimSpace(name); !ok || name == "" || strings.ContainsAny(name, " \t\"(),/;<=>?@[\\]{}") {
		return nil, errHeader
	}
	return http.Header{http.CanonicalHeaderKey(name): {strings.TrimSpace(value)}}, nil
}
