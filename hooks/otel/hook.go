package otel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// tracerName is the instrumentation scope of the spans.
const tracerName = "github.com/linnetmq/linnet/hooks/otel"

// Options configures a Hook.
type Options struct {
	// Provider creates the spans and decides which are recorded. It is required. The caller shuts it down,
	// after the server.
	Provider trace.TracerProvider
	// Filters select messages by topic; empty: all of them.
	Filters []string
}

// Hook traces messages. Create one with New and add it to one server, after
// the hooks that change messages.
type Hook struct {
	tracer   trace.Tracer
	filters  []string
	received openSpans[receiveKey]  // not routed yet
	sent     openSpans[deliveryKey] // not acknowledged yet
}

// receiveKey identifies a message that is being routed. A client may have several: one that it sends, its
// Will, and what is injected on its behalf.
type receiveKey struct {
	publisher *mqtt.Client
	packet    *packets.Publish // reused by the publisher's connection for each message
}

// deliveryKey identifies an in-flight QoS 1 or 2 message to a client.
type deliveryKey struct {
	clientID string
	packetID uint16
}

// New creates a hook.
func New(o Options) (*Hook, error) {
	if o.Provider == nil {
		return nil, errors.New("otel: options: Provider is nil")
	}
	for _, filter := range o.Filters {
		if err := topics.ValidFilter(filter); err != nil {
			return nil, fmt.Errorf("otel: options: Filters: %q: %w", filter, err)
		}
	}
	h := &Hook{tracer: o.Provider.Tracer(tracerName), filters: slices.Clone(o.Filters)}
	h.received.timeout = time.Minute
	return h, nil
}

// refused is the end status of the span of a message that is not published.
const refused = "the message was refused by a hook or the broker"

// ID returns the hook's ID.
func (*Hook) ID() string { return "otel" }

var _ mqtt.Stopper = (*Hook)(nil)

// Stop ends the spans that are still open.
func (h *Hook) Stop() error {
	h.received.endMatching(func(receiveKey) bool { return true }, "the broker stopped")
	h.sent.endMatching(func(deliveryKey) bool { return true }, "the broker stopped")
	return nil
}

func (h *Hook) wants(topic string) bool {
	return len(h.filters) == 0 || slices.ContainsFunc(h.filters, func(f string) bool { return topics.Match(f, topic) })
}

// OnPublish begins the span of a message's way through the broker and puts its
// context into the message. A trace that is not recorded leaves the message as
// it is. The hook is not notified if a message is refused later: its span ends
// with the next message on the same connection, with the connection, or after a
// minute.
func (h *Hook) OnPublish(cl *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	key := receiveKey{cl, pk}
	h.received.end(key, refused) // the one before, if it has not ended
	if !h.wants(pk.Topic) {
		return pk, nil
	}
	ctx, span := h.tracer.Start(remote(&pk.Properties), "mqtt.receive", trace.WithSpanKind(trace.SpanKindConsumer))
	if !span.IsRecording() || !sampled(ctx) {
		span.End()
		return pk, nil
	}
	span.SetAttributes(append(describe("receive", cl, pk),
		attribute.Bool("mqtt.retain", pk.Retain), attribute.Int("messaging.message.body.size", len(pk.Payload)))...)
	inject(ctx, &pk.Properties)
	if cl.Inline() { // many goroutines publish as this client
		span.End()
		return pk, nil
	}
	h.received.begin(key, span, refused)
	return pk, nil
}

// OnPublished ends the span: the message went to its receivers.
func (h *Hook) OnPublished(cl *mqtt.Client, pk *packets.Publish) {
	h.received.end(receiveKey{cl, pk}, "")
}

// OnDisconnect ends the spans of messages that were refused.
func (h *Hook) OnDisconnect(cl *mqtt.Client, _ error, _ bool) {
	h.received.endMatching(func(p receiveKey) bool { return p.publisher == cl }, refused)
}

// OnPacketEncode begins the span of a delivery, and puts its context into the
// receiver's copy. The span ends with the acknowledgement, or immediately at QoS
// 0.
func (h *Hook) OnPacketEncode(cl *mqtt.Client, pk packets.Packet) packets.Packet {
	p, ok := pk.(*packets.Publish)
	if !ok {
		return pk
	}
	ctx := remote(&p.Properties)
	if !sampled(ctx) || !h.wants(p.Topic) {
		return pk
	}
	key := deliveryKey{cl.ID(), p.PacketID}
	if span := h.sent.find(key); span != nil && p.Dup {
		span.AddEvent("sent again")
		inject(trace.ContextWithSpan(context.Background(), span), &p.Properties)
		return p
	}
	ctx, span := h.tracer.Start(ctx, "mqtt.deliver", trace.WithSpanKind(trace.SpanKindProducer))
	span.SetAttributes(describe("send", cl, p)...)
	inject(ctx, &p.Properties)
	if p.QoS == 0 {
		span.End()
	} else {
		h.sent.begin(key, span, "the packet identifier was reused")
	}
	return p
}

// OnQosComplete ends the span of a delivery that was acknowledged.
func (h *Hook) OnQosComplete(cl *mqtt.Client, pk *packets.Publish) {
	h.sent.end(deliveryKey{cl.ID(), pk.PacketID}, "")
}

// OnQosDropped ends the span of a delivery that will never be acknowledged.
func (h *Hook) OnQosDropped(cl *mqtt.Client, pk *packets.Publish) {
	h.sent.end(deliveryKey{cl.ID(), pk.PacketID}, "dropped without acknowledgment")
}

// describe returns the attributes of a message, using the names from
// OpenTelemetry's messaging conventions where they exist.
func describe(operation string, cl *mqtt.Client, pk *packets.Publish) []attribute.KeyValue {
	attrs := []attribute.KeyValue{
		attribute.String("messaging.system", "mqtt"), attribute.String("messaging.operation.name", operation),
		attribute.String("messaging.destination.name", pk.Topic), attribute.String("messaging.client.id", cl.ID()),
		attribute.Int("mqtt.qos", int(pk.QoS)),
	}
	if cl.Username() != "" {
		attrs = append(attrs, attribute.String("user.name", cl.Username()))
	}
	return attrs
}

// fail marks a span as failed.
func fail(span trace.Span, why string) {
	if why != "" {
		span.SetStatus(codes.Error, why)
	}
}

var (
	_ mqtt.OnPublish      = (*Hook)(nil)
	_ mqtt.OnPublished    = (*Hook)(nil)
	_ mqtt.OnDisconnect   = (*Hook)(nil)
	_ mqtt.OnPacketEncode = (*Hook)(nil)
	_ mqtt.OnQosComplete  = (*Hook)(nil)
	_ mqtt.OnQosDropped   = (*Hook)(nil)
)
