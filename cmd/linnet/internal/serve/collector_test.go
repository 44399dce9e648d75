package serve

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"sync"

	"github.com/rogpeppe/go-internal/testscript"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// collectors write down, a line each, what webhooks and traces they are sent.
var (
	collectorsMu sync.Mutex
	collectors   = map[*testscript.TestScript]*watched{}
)

func startCollector(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: collector VAR")
	}
	got := &watched{}
	collectorsMu.Lock()
	collectors[ts] = got
	collectorsMu.Unlock()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		switch {
		case err != nil:
		case r.URL.Path == "/refuse":
			http.Error(w, "no such index", http.StatusBadRequest)
		case r.URL.Path == "/v1/traces":
			data := &tracepb.TracesData{}
			if err = proto.Unmarshal(body, data); err == nil {
				writeSpans(got, r.Header.Get("Authorization"), data)
			}
		default:
			_, err = fmt.Fprintf(got, "webhook %s %s\n", r.Header.Get("X-Linnet-Signature"), body)
		}
		if err != nil {
			_, _ = fmt.Fprintf(got, "error %v\n", err) // a buffer takes everything
		}
	}))
	ts.Defer(server.Close)
	u, err := url.Parse(server.URL)
	ts.Check(err)
	_, port, err := net.SplitHostPort(u.Host)
	ts.Check(err)
	ts.Setenv(args[0], port)
}

func writeSpans(w io.Writer, authorization string, data *tracepb.TracesData) {
	value := func(list []*commonpb.KeyValue, key string) string {
		for _, a := range list {
			if a.Key == key {
				return a.Value.GetStringValue()
			}
		}
		return ""
	}
	for _, rs := range data.ResourceSpans {
		for _, ss := range rs.ScopeSpans {
			for _, s := range ss.Spans {
				_, _ = fmt.Fprintf(w, "span %s %s %s %s\n", authorization, value(rs.Resource.Attributes, "service.name"),
					s.Name, value(s.Attributes, "messaging.destination.name")) // a buffer takes everything
			}
		}
	}
}

func collected(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: [!] collected regexp")
	}
	collectorsMu.Lock()
	got := collectors[ts]
	collectorsMu.Unlock()
	switch want := regexp.MustCompile("(?m)" + args[0]); {
	case neg && want.MatchString(got.String()):
		ts.Fatalf("the collector got %q: %s", args[0], got)
	case !neg && !got.has(want):
		ts.Fatalf("the collector never got %q: %s", args[0], got)
	}
}
