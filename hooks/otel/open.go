package otel

import (
	"sync"
	"time"

	"go.opentelemetry.io/otel/trace"
)

// maximumOpen is how many spans of a kind may be open. Any more are ended immediately.
const maximumOpen = 1 << 16

// fewOpen is the number of open spans not worth scanning for abandoned ones.
const fewOpen = 256

// openSpans holds the spans that have begun but not ended. The zero value is empty.
type openSpans[K comparable] struct {
	timeout time.Duration // with many open spans, one that is older than this has failed; 0 means never

	mu     sync.Mutex
	spans  map[K]openSpan
	scanAt int // number of spans that triggers a scan
}

// openSpan is a span and its start time.
type openSpan struct {
	span  trace.Span
	since time.Time
}

// begin stores a span. An existing span with the same key fails with the given
// reason, as do those that have waited too long.
func (o *openSpans[K]) begin(key K, span trace.Span, otherwise string) {
	now := time.Now()
	o.mu.Lock()
	old := o.takeLocked(key)
	if o.timeout > 0 && len(o.spans) >= max(fewOpen, o.scanAt) {
		old = append(old, o.takeMatchingLocked(func(_ K, w openSpan) bool { return now.Sub(w.since) > o.timeout })...)
		o.scanAt = 2 * len(o.spans)
	}
	full := len(o.spans) >= maximumOpen
	if !full {
		if o.spans == nil {
			o.spans = map[K]openSpan{}
		}
		o.spans[key] = openSpan{span, now}
	}
	o.mu.Unlock()
	if full {
		span.AddEvent("too many open spans")
		span.End()
	}
	endAll(old, otherwise)
}

// find returns a span, nil if there is none.
func (o *openSpans[K]) find(key K) trace.Span {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.spans[key].span
}

// end ends a span, if there is one. A non-empty why marks it as failed.
func (o *openSpans[K]) end(key K, why string) {
	o.mu.Lock()
	spans := o.takeLocked(key)
	o.mu.Unlock()
	endAll(spans, why)
}

// endMatching ends the spans whose keys match.
func (o *openSpans[K]) endMatching(of func(K) bool, why string) {
	o.mu.Lock()
	spans := o.takeMatchingLocked(func(key K, _ openSpan) bool { return of(key) })
	o.mu.Unlock()
	endAll(spans, why)
}

// takeLocked removes a span and returns it, if there is one. o.mu is held.
func (o *openSpans[K]) takeLocked(key K) []trace.Span {
	w, ok := o.spans[key]
	if !ok {
		return nil
	}
	delete(o.spans, key)
	return []trace.Span{w.span}
}

// takeMatchingLocked removes and returns the matching spans. The caller holds o.mu.
func (o *openSpans[K]) takeMatchingLocked(which func(K, openSpan) bool) (spans []trace.Span) {
	for key, w := range o.spans {
		if which(key, w) {
			delete(o.spans, key)
			spans = append(spans, w.span)
		}
	}
	return spans
}

func endAll(spans []trace.Span, why string) {
	for _, span := range spans {
		fail(span, why)
		span.End()
	}
}
