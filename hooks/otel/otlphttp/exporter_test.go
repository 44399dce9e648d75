package otlphttp_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/linnetmq/linnet/hooks/otel/otlphttp"
)

// collector takes spans over real HTTP, as an OpenTelemetry collector does.
type collector struct {
	*httptest.Server
	mu       sync.Mutex
	answers  []int // statuses of the first requests, then 200
	requests []*http.Request
	data     []*tracepb.TracesData
}

func newCollector(t *testing.T, answers ...int) *collector {
	t.Helper()
	c := &collector{answers: answers}
	c.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		data := &tracepb.TracesData{}
		if err != nil || proto.Unmarshal(body, data) != nil {
			t.Errorf("%v in %q", err, body)
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.requests = append(c.requests, r)
		if n := len(c.requests); n <= len(c.answers) {
			w.WriteHeader(c.answers[n-1])
			return
		}
		c.data = append(c.data, data)
	}))
	t.Cleanup(func() { _ = c.Config.Close() }) // Server.Close would break requests of other tests, by http.DefaultTransport
	return c
}

func TestSpansArriveWhole(t *testing.T) {
	t.Parallel()
	c := newCollector(t)
	e, err := otlphttp.New(otlphttp.Options{Endpoint: c.URL, Header: http.Header{"Authorization": {"Bearer x"}}})
	if err != nil {
		t.Fatal(err)
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(e), sdk.WithResource(resource.NewSchemaless(attribute.String("service.name", "linnet"))))
	ctx, parent := provider.Tracer("one", trace.WithInstrumentationVersion("1.2")).Start(context.Background(), "parent", trace.WithSpanKind(trace.SpanKindConsumer))
	_, child := provider.Tracer("two").Start(ctx, "child", trace.WithLinks(trace.Link{SpanContext: parent.SpanContext()}), trace.WithAttributes(
		attribute.String("s", "text"), attribute.Int("i", -3), attribute.Bool("b", true), attribute.Float64("f", 0.5),
		attribute.StringSlice("ss", []string{"a", "b"}), attribute.IntSlice("is", []int{1}), attribute.BoolSlice("bs", []bool{true}), attribute.Float64Slice("fs", []float64{2}),
	))
	child.AddEvent("happened", trace.WithAttributes(attribute.Int("n", 1)))
	child.SetStatus(codes.Error, "broken")
	child.End()
	parent.End(trace.WithTimestamp(time.Now().Add(time.Millisecond))) // a coarse clock may not have advanced
	if err := provider.Shutdown(context.Background()); err != nil {
		t.Fatal(err)
	}
	if len(c.data) != 1 || len(c.data[0].ResourceSpans) != 1 || len(c.data[0].ResourceSpans[0].ScopeSpans) != 2 {
		t.Fatalf("%v", c.data)
	}
	r, rs := c.requests[0], c.data[0].ResourceSpans[0]
	if r.URL.Path != "/v1/traces" || r.Method != http.MethodPost || r.Header.Get("Content-Type") != "application/x-protobuf" || r.Header.Get("Authorization") != "Bearer x" {
		t.Errorf("%s %s %v", r.Method, r.URL, r.Header)
	}
	if a := rs.Resource.Attributes; len(a) != 1 || a[0].Value.GetStringValue() != "linnet" {
		t.Errorf("resource %v", a)
	}
	two, one := rs.ScopeSpans[0], rs.ScopeSpans[1] // in the order of their ends
	if one.Scope.Name != "one" || one.Scope.Version != "1.2" || two.Scope.Name != "two" {
		t.Errorf("scopes %v, %v", one.Scope, two.Scope)
	}
	p, s := one.Spans[0], two.Spans[0]
	if p.Name != "parent" || p.Kind != tracepb.Span_SPAN_KIND_CONSUMER || len(p.ParentSpanId) != 0 || p.EndTimeUnixNano <= p.StartTimeUnixNano || p.Status.Code != tracepb.Status_STATUS_CODE_UNSET {
		t.Errorf("parent %v", p)
	}
	if string(s.ParentSpanId) != string(p.SpanId) || string(s.TraceId) != string(p.TraceId) || len(s.SpanId) != 8 || len(s.TraceId) != 16 ||
		s.Status.Code != tracepb.Status_STATUS_CODE_ERROR || s.Status.Message != "broken" || s.Kind != tracepb.Span_SPAN_KIND_INTERNAL || s.Flags&0x1ff != 0x101 {
		t.Errorf("child %v", s)
	}
	if len(s.Events) != 1 || s.Events[0].Name != "happened" || s.Events[0].Attributes[0].Value.GetIntValue() != 1 || s.Events[0].TimeUnixNano == 0 {
		t.Errorf("events %v", s.Events)
	}
	if len(s.Links) != 1 || string(s.Links[0].SpanId) != string(p.SpanId) {
		t.Errorf("links %v", s.Links)
	}
	got := map[string]string{}
	for _, a := range s.Attributes {
		got[a.Key] = a.Value.String()
	}
	for key, want := range map[string]string{
		"s": `string_value:"text"`, "i": `int_value:-3`, "b": `bool_value:true`, "f": `double_value:0.5`,
		"ss": `array_value:{values:{string_value:"a"} values:{string_value:"b"}}`, "is": `array_value:{values:{int_value:1}}`,
		"bs": `array_value:{values:{bool_value:true}}`, "fs": `array_value:{values:{double_value:2}}`,
	} {
		if compact(got[key]) != compact(want) {
			t.Errorf("%s is %s, want %s", key, got[key], want)
		}
	}
}

// compact removes the spaces that the text form of protobuf varies on purpose.
func compact(text string) string {
	var b []rune
	for _, r := range text {
		if r != ' ' {
			b = append(b, r)
		}
	}
	return string(b)
}

// answers is a collector without a network, so that pauses take fake time.
type answers struct {
	statuses []int
	after    string // Retry-After with 429
	times    []time.Time
}

func (a *answers) RoundTrip(*http.Request) (*http.Response, error) {
	a.times = append(a.times, time.Now())
	status := a.statuses[min(len(a.times), len(a.statuses))-1]
	w := httptest.NewRecorder()
	if status == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", a.after)
	}
	w.WriteHeader(status)
	return w.Result(), nil
}

func TestSentAgain(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name     string
		statuses []int
		after    string
		sent     int
		took     time.Duration
		lost     bool
	}{
		{"it is busy", []int{503, 502, 200}, "", 3, 1500 * time.Millisecond, false},
		{"it says when", []int{429, 200}, "30", 2, 30 * time.Second, false},
		{"it asks for too much", []int{429, 200}, "3600", 2, time.Minute, false},
		{"it stays away", []int{503}, "", 5, 7500 * time.Millisecond, true},
		{"it refuses", []int{400}, "", 1, 0, true},
		{"it redirects", []int{302}, "", 1, 0, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a, began := &answers{statuses: tt.statuses, after: tt.after}, time.Now()
				e, err := otlphttp.New(otlphttp.Options{Endpoint: "http://collector/x", Client: &http.Client{
					Transport: a, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
				}})
				if err != nil {
					t.Fatal(err)
				}
				provider := sdk.NewTracerProvider()
				_, span := provider.Tracer("x").Start(t.Context(), "x")
				span.End()
				spans := []sdk.ReadOnlySpan{span.(sdk.ReadOnlySpan)}
				err = e.ExportSpans(t.Context(), spans)
				if (err != nil) != tt.lost || len(a.times) != tt.sent || time.Since(began) != tt.took {
					t.Errorf("%d requests in %v, %v", len(a.times), time.Since(began), err)
				}
				ctx, cancel := context.WithCancel(t.Context())
				cancel()
				a.statuses = []int{503}
				if err := e.ExportSpans(ctx, spans); err == nil || time.Since(began) != tt.took {
					t.Errorf("an export that was given up: %v", err)
				}
			})
		})
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	for _, endpoint := range []string{"", "localhost:4318", "ftp://x", "http://"} {
		if _, err := otlphttp.New(otlphttp.Options{Endpoint: endpoint}); err == nil {
			t.Errorf("%q is accepted", endpoint)
		}
	}
}

// An endpoint with a path is a whole URL for some collectors, and a base URL for others.
func TestEndpointWithPath(t *testing.T) {
	t.Parallel()
	for want, answers := range map[string][]int{"/otlp /otlp": nil, "/otlp /otlp/v1/traces /otlp/v1/traces": {http.StatusNotFound}} {
		c := newCollector(t, answers...)
		e, err := otlphttp.New(otlphttp.Options{Endpoint: c.URL + "/otlp"})
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			_, span := sdk.NewTracerProvider(sdk.WithSyncer(e)).Tracer("one").Start(t.Context(), "span")
			span.End()
		}
		have := ""
		for _, r := range c.requests {
			have += " " + r.URL.Path
		}
		if have != " "+want || len(c.data) != 2 {
			t.Errorf("%d spans arrived, by%s, want %s", len(c.data), have, want)
		}
	}
}
