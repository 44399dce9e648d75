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
		{"url", Address(&w.URL, "", "an http or https URL", validHTTP), "URL that receives the batches as POST requests."},
		{
			"name", Checked(&w.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"Name of the webhook's queue, which then survives a change of the URL. Default: a hash of the URL.",
		},
		{"events", Words(&w.Events, Either(events), validEvent), "Events to send. Default: all except started, which indicates that the broker has " +
			"started and no clients are connected."},
		{"filters", Words(&w.Filters, "topic filters such as alarm/#", topics.ValidFilter), "Topic filters that select the messages to send. Default: no messages are sent."},
	}
	ks = append(ks, secret("secret", &w.Secret, "Secret used to sign each batch, so that the receiver can verify the sender.")...)
	ks = append(ks, header(&w.Header)...)
	return append(
		ks,
		w.TLS.verifiedKey("TLS settings for an https URL."),
		Key{
			"queue_size", or(Number(&w.QueueSize, 0, 1, 10_000_000), &w.QueueSize, None).defaulting(None),
			"Maximum number of queued events. Additional events are dropped and counted. With none, publishers are refused when the queue runs out of space.",
		},
		Key{"batch_size", Number(&w.BatchSize, 100, 1, 100_000), "Maximum number of events per request."},
		Key{"batch_delay", Duration(&w.BatchDelay, 100*time.Millisecond, time.Millisecond, time.Minute, 1), "Maximum time to wait for a batch to fill."},
		Key{"attempts", Number(&w.Attempts, 8, 1, 1000), "Number of times a failing event is sent before it is dead-lettered. Events stay queued " +
			"while the receiver is unreachable or the URL or credentials are wrong."},
	)
}

func (t *Tracing) keys() Keys {
	ks := Keys{
		{
			"endpoint", orOff(&t.Endpoint, Address(&t.Endpoint, "off", "a URL such as http://localhost:4318", validHTTP)),
			"URL of the collector that receives spans by OTLP over HTTP. The path defaults to /v1/traces. With off, tracing is disabled.",
		},
		{
			"sample_ratio", ratio(&t.Ratio, 0.01),
			"Fraction of messages to trace among those that carry no trace context. For messages that do, the publisher's sampling decision applies.",
		},
		{"filters", Words(&t.Filters, "topic filters such as orders/#", topics.ValidFilter), "Topic filters that select the messages to trace. Default: all topics."},
	}
	ks = append(ks, header(&t.Header)...)
	ks = append(ks, t.TLS.verifiedKey("TLS settings for an https endpoint."))
	return append(ks, Key{"service_name", AnyText(&t.Service, "linnet", "a string"), "Service name of this broker in traces."})
}

func header(p *Secret) Keys {
	return secret("header", p, "Header added to each request, such as Authorization: Bearer TOKEN.")
}

// ratio holds a fraction.
func ratio(p *float64, def float64) *Scalar {
	return &Scalar{
		typeName: "number", want: "a number from 0 to 1, such as 0.01", def: strconv.FormatFloat(def, 'f', -1, 64), plain: true,
		read: func(text string) error {
			f, err := strconv.ParseFloat(text, 64)
			if err != nil || !(f >= 0 && f <= 1) {
				return errNotAllowed
			}
			*p = f
			return nil
		},
		write:  func() string { return strconv.FormatFloat(*p, 'f', -1, 64) },
		schema: func() schema { return schema{"type": "number", "minimum": 0, "maximum": 1} },
	}
}

var (
	errEvent  = errors.New("unknown event")
	errHeader = errors.New("invalid header; use the form Name: value")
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
