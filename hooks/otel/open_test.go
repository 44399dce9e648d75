package otel

import (
	"testing"
	"testing/synctest"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
)

// Spans whose end never comes end when they are many and have waited for long.
func TestSpansThatWaitInVain(t *testing.T) {
	t.Parallel()
	for _, patience := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			ended := tracetest.NewInMemoryExporter()
			tracer := sdk.NewTracerProvider(sdk.WithSyncer(ended)).Tracer("")
			o := openSpans[int]{timeout: patience}
			begin := func(key int) {
				_, span := tracer.Start(t.Context(), "s")
				o.begin(key, span, "in vain")
			}
			for key := range fewOpen {
				begin(key)
			}
			<-time.After(time.Minute + 1)
			begin(fewOpen)
			begin(fewOpen + 1)
			want := 0
			if patience > 0 {
				want = fewOpen
			}
			if n := len(ended.GetSpans()); n != want || len(o.spans) != fewOpen+2-want {
				t.Errorf("patience %v: %d ended and %d wait, want %d ended", patience, n, len(o.spans), want)
			}
		})
	}
}
