// Package otlphttp sends OpenTelemetry spans to a collector: OTLP, protobuf over
// HTTP. It exists because the OpenTelemetry project's exporter pulls in gRPC even
// when only HTTP is wanted. It does not depend on the broker.
package otlphttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/sdk/trace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/linnetmq/linnet/internal/hosts"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/internal/retry"
)

// Options configures an Exporter. A zero field selects the default.
type Options struct {
	// Endpoint is the URL of the collector, like http://localhost:4318. /v1/traces is added
	// if it has no path, or if the collector does not know the path without that.
	Endpoint string
	// Header is sent with each request.
	Header http.Header
	// Timeout bounds one request; 0 means 10 s.
	Timeout time.Duration
	// Client makes the requests; if nil, the exporter creates one that follows no
	// redirects.
	Client *http.Client
}

// Exporter sends spans. Give it to a trace.TracerProvider with
// trace.WithBatcher, which queues spans and drops them when the queue is full.
type Exporter struct {
	url     atomic.Pointer[url.URL]
	header  http.Header
	timeout time.Duration
	client  *http.Client
}

// tracesPath is what OpenTelemetry's exporters add to a base URL
// ("Endpoint URLs for OTLP/HTTP" in its specification).
const tracesPath = "/v1/traces"

var errNotFound = errors.New("the collector returned 404 Not Found")

// New returns an exporter. It does not connect yet.
func New(o Options) (*Exporter, error) {
	u, err := hosts.ParseHTTP(o.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("otlphttp: endpoint: %w", err)
	}
	if u.Path == "" || u.Path == "/" {
		u.Path = tracesPath
	}
	e := &Exporter{header: o.Header.Clone(), timeout: o.Timeout, client: o.Client}
	e.url.Store(u)
	if e.timeout <= 0 {
		e.timeout = 10 * time.Second
	}
	if e.client == nil {
		e.client = outbound.NewClient(nil, outbound.NoRedirects)
	}
	return e, nil
}

// The retry policy for a batch.
const (
	attempts      = 5
	minBackoff    = 500 * time.Millisecond
	maxBackoff    = 5 * time.Second
	maxRetryAfter = time.Minute // the maximum Retry-After that is honored
)

// ExportSpans sends a batch. If the collector is unavailable or busy, it retries
// with backoff, honoring Retry-After up to a minute. An error means that the batch
// is lost. A trace.TracerProvider cancels the call after trace.WithExportTimeout.
func (e *Exporter) ExportSpans(ctx context.Context, spans []trace.ReadOnlySpan) error {
	if len(spans) == 0 {
		return nil
	}
	// A TracesData message has the same encoding as an ExportTraceServiceRequest.
	body, err := proto.Marshal(&tracepb.TracesData{ResourceSpans: resourceSpans(spans)})
	if err != nil {
		return fmt.Errorf("otlphttp: encode: %w", err)
	}
	pauses := retry.Backoff{First: minBackoff, Longest: maxBackoff}
	for attempt := 1; ; attempt++ {
		after, again, err := e.send(ctx, body)
		if err == nil {
			return nil
		}
		if !again || attempt == attempts || ctx.Err() != nil {
			return fmt.Errorf("otlphttp: spans dropped (%d): %w", len(spans), err)
		}
		retry.Wait(ctx.Done(), max(pauses.Next(), after))
	}
}

// Shutdown does nothing: the provider has already exported everything.
func (e *Exporter) Shutdown(context.Context) error { return nil }

// send calls post with the endpoint, which may be a base URL or a full one: both can end in
// /otlp.
func (e *Exporter) send(ctx context.Context, body []byte) (after time.Duration, again bool, err error) {
	to := e.url.Load()
	if after, again, err = e.post(ctx, to, body); !errors.Is(err, errNotFound) || strings.HasSuffix(to.Path, tracesPath) {
		return after, again, err
	}
	to = to.JoinPath(tracesPath)
	if after, again, err = e.post(ctx, to, body); err == nil {
		e.url.Store(to)
	}
	return after, again, err
}

// post sends a batch once. It reports whether a retry may help (again), and how
// long the collector asks to wait.
func (e *Exporter) post(ctx context.Context, to *url.URL, body []byte) (after time.Duration, again bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to.String(), bytes.NewReader(body))
	if err != nil {
		return 0, false, err
	}
	maps.Copy(r.Header, e.header)
	r.Header.Set("Content-Type", "application/x-protobuf")
	resp, err := e.client.Do(r)
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		err = wrapped.Err // without the URL, part of which may be secret
	}
	if err != nil {
		return 0, true, err
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 64<<10)) // so that the connection can be used again
	_ = resp.Body.Close()                                         // it was only read
	if resp.StatusCode >= http.StatusOK && resp.StatusCode < http.StatusMultipleChoices {
		return 0, false, nil
	}
	switch resp.StatusCode {
	case http.StatusNotFound:
		return 0, false, errNotFound
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		again = true
	}
	return retry.After(resp.Header, time.Now(), maxRetryAfter), again, fmt.Errorf("the collector returned %s", resp.Status)
}

var _ trace.SpanExporter = (*Exporter)(nil)
