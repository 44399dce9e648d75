package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/packets"
)

// Flow is a packet that was sent and waits for its acknowledgment.
type Flow struct {
	client    *Client
	finalAck  packets.Type // the acknowledgment that completes the flow
	holdsSlot bool         // it takes a slot in the inflight window
	result    chan result  // buffers the single result
}

// result is the content of an acknowledgment.
type result struct {
	codes  []packets.Code
	reason string
}

// RejectedError is an acknowledgment that refuses a message.
type RejectedError struct {
	Code   packets.Code
	Reason string // the Reason String, if any
}

// Error describes the code, and includes the server's Reason String.
func (e *RejectedError) Error() string {
	return "the server rejected the message: " + describeCode(e.Code, e.Reason)
}

// Unwrap returns the code.
func (e *RejectedError) Unwrap() error { return e.Code }

// Publish sends a message and returns when its flow completes: immediately for
// QoS 0, with PUBACK for QoS 1, with PUBCOMP for QoS 2. A message the server
// refused is a *RejectedError.
func (c *Client) Publish(ctx context.Context, pk *packets.Publish) error {
	f, err := c.Start(ctx, pk)
	if err != nil {
		return err
	}
	return f.Wait(ctx)
}

// Start sends a message and returns as soon as it is written, blocking while
// the inflight window is full. Messages started one after another arrive in
// that order. pk may be reused afterward; its PacketID is set.
func (c *Client) Start(ctx context.Context, pk *packets.Publish) (*Flow, error) {
	switch pk.QoS {
	case 0:
		f := &Flow{client: c, result: make(chan result, 1)}
		f.result <- result{codes: []packets.Code{packets.CodeSuccess}}
		return f, c.write(pk)
	case 1:
		return c.start(ctx, packets.TypePuback, true, func(id uint16) packets.Packet { pk.PacketID = id; return pk })
	case 2:
		return c.start(ctx, packets.TypePubcomp, true, func(id uint16) packets.Packet { pk.PacketID = id; return pk })
	}
	return nil, fmt.Errorf("publish: invalid QoS %d; use 0, 1 or 2", pk.QoS)
}

// Wait blocks until the flow completes, ctx is done, or the connection is closed.
func (f *Flow) Wait(ctx context.Context) error {
	r, err := f.wait(ctx)
	if err != nil {
		return err
	}
	if len(r.codes) > 0 && r.codes[0].Failed() {
		return &RejectedError{Code: r.codes[0], Reason: r.reason}
	}
	return nil
}

func (f *Flow) wait(ctx context.Context) (result, error) {
	select {
	case r := <-f.result:
		return r, nil
	default:
	}
	select {
	case r := <-f.result:
		return r, nil
	case <-ctx.Done():
		return result{}, context.Cause(ctx)
	case <-f.client.done:
		select {
		case r := <-f.result: // it arrived before the connection was closed
			return r, nil
		default:
			return result{}, f.client.Err()
		}
	}
}

// Subscribe subscribes and returns the server's codes, one per subscription in
// their order; a failure code is not an error.
func (c *Client) Subscribe(ctx context.Context, props packets.Properties, subs ...packets.Subscription) ([]packets.Code, error) {
	codes, _, err := c.SubscribeWithReason(ctx, props, subs...)
	return codes, err
}

// SubscribeWithReason is like Subscribe, but also returns the Reason String of the SUBACK, if any.
func (c *Client) SubscribeWithReason(ctx context.Context, props packets.Properties, subs ...packets.Subscription) ([]packets.Code, string, error) {
	f, err := c.start(ctx, packets.TypeSuback, false, func(id uint16) packets.Packet {
		return &packets.Subscribe{PacketID: id, Subscriptions: subs, Properties: props}
	})
	if err != nil {
		return nil, "", err
	}
	r, err := f.wait(ctx)
	if err == nil && len(r.codes) != len(subs) {
		err = fmt.Errorf("SUBACK with %d codes for %d subscriptions", len(r.codes), len(subs))
	}
	return r.codes, r.reason, err
}

// Unsubscribe removes subscriptions and returns the server's codes, which only v5 servers send.
func (c *Client) Unsubscribe(ctx context.Context, props packets.Properties, filters ...string) ([]packets.Code, error) {
	f, err := c.start(ctx, packets.TypeUnsuback, false, func(id uint16) packets.Packet {
		return &packets.Unsubscribe{PacketID: id, Filters: filters, Properties: props}
	})
	if err != nil {
		return nil, err
	}
	r, err := f.wait(ctx)
	return r.codes, err
}

// start assigns a Packet Identifier to a packet and sends it.
func (c *Client) start(ctx context.Context, finalAck packets.Type, window bool, packet func(id uint16) packets.Packet) (*Flow, error) {
	f := &Flow{client: c, finalAck: finalAck, holdsSlot: window, result: make(chan result, 1)}
	if window {
		select {
		case c.window <- struct{}{}:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-c.done:
			return nil, c.Err()
		}
	}
	id, err := c.register(f)
	if err == nil {
		err = c.write(packet(id))
	}
	if err != nil {
		c.unregister(id, f)
		return nil, err
	}
	return f, nil
}

// register stores a flow under an unused Packet Identifier, which it returns [MQTT-2.2.1-3].
func (c *Client) register(f *Flow) (uint16, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for range 1 << 16 {
		c.nextID++
		if _, taken := c.flows[c.nextID]; !taken && c.nextID != 0 {
			c.flows[c.nextID] = f
			return c.nextID, nil
		}
	}
	return 0, errors.New("all 65,535 packet identifiers are in use")
}

// unregister removes a flow and releases its slot in the window.
func (c *Client) unregister(id uint16, f *Flow) {
	c.mu.Lock()
	known := c.flows[id] == f
	if known {
		delete(c.flows, id)
	}
	c.mu.Unlock()
	if f.holdsSlot && (known || id == 0) {
		<-c.window
	}
}

// complete delivers an acknowledgment to the flow that is waiting for it.
func (c *Client) complete(id uint16, ackType packets.Type, r result) error {
	c.mu.Lock()
	f := c.flows[id]
	c.mu.Unlock()
	if f == nil {
		return nil // the flow was started on an earlier connection
	}
	if f.finalAck != ackType {
		return fmt.Errorf("the server sent %s for packet identifier %d, expected %s", ackType, id, f.finalAck)
	}
	c.unregister(id, f)
	f.result <- r
	return nil
}

// handlePubrec advances the flow of a QoS 2 message [MQTT-4.3.3-4], or completes it if the server rejected
// the message.
func (c *Client) handlePubrec(pk *packets.Pubrec) error {
	if pk.Code.Failed() {
		return c.complete(pk.PacketID, packets.TypePubcomp, result{codes: []packets.Code{pk.Code}, reason: pk.Properties.ReasonString})
	}
	return c.write(&packets.Pubrel{PacketID: pk.PacketID})
}
