package otel

import (
	"context"
	"slices"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/linnetmq/linnet/packets"
)

// The names of the User Properties that carry a trace context.
const (
	traceparent = "traceparent"
	tracestate  = "tracestate"
)

// carrier is the propagation.TextMapCarrier for a message's User Properties. If a name repeats, the first one
// applies.
type carrier struct{ properties *packets.Properties }

// Get returns a property, "" if it is missing.
func (c carrier) Get(key string) string {
	i := c.index(key)
	if i < 0 {
		return ""
	}
	return c.properties.User[i].Value
}

// Set replaces a property or adds it.
func (c carrier) Set(key, value string) {
	if i := c.index(key); i >= 0 {
		c.properties.User[i].Value = value
		return
	}
	c.properties.User = append(c.properties.User, packets.UserProperty{Key: key, Value: value})
}

// Keys lists the names of the properties.
func (c carrier) Keys() []string {
	var all []string
	for _, u := range c.properties.User {
		all = append(all, u.Key)
	}
	return all
}

func (c carrier) index(key string) int {
	return slices.IndexFunc(c.properties.User, func(u packets.UserProperty) bool { return u.Key == key })
}

// remote returns the trace context that a message carries, or an empty context if it is missing or malformed.
func remote(p *packets.Properties) context.Context {
	ctx := context.Background()
	if (carrier{p}).index(traceparent) < 0 {
		return ctx
	}
	return propagation.TraceContext{}.Extract(ctx, carrier{p})
}

// inject puts a span's context into a message. The properties slice may be
// shared, so it is copied.
func inject(ctx context.Context, p *packets.Properties) {
	p.User = slices.DeleteFunc(slices.Clone(p.User), func(u packets.UserProperty) bool {
		return u.Key == traceparent || u.Key == tracestate
	})
	propagation.TraceContext{}.Inject(ctx, carrier{p})
}

// sampled reports whether spans below the context are to be recorded.
func sampled(ctx context.Context) bool { return trace.SpanContextFromContext(ctx).IsSampled() }

var _ propagation.TextMapCarrier = carrier{}
