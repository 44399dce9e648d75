package rules

import (
	"context"
	"errors"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// publication is a message that a Publisher publishes.
type publication struct {
	packet *packets.Publish
	since  time.Time // when its Message Expiry Interval starts
	done   func(error)

	topic      string    // without $delayed
	receivedAt time.Time // see the function receivedAt
}

// retryDelay is the delay before retrying a message that the broker rejected temporarily.
const retryDelay = time.Second

// publish passes a message to the broker. If the Publisher is closed it does nothing, and the bridge
// redelivers the message.
func (p *Publisher) publish(pub *publication) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return
	}
	p.outstanding++
	p.mu.Unlock()
	if deletedSince(p.options.Origin.Sources.tenants(), pub.topic, pub.receivedAt) {
		p.handleResult(pub, bridge.Malformed(errTenantDeleted))
		return
	}
	if expiry := &pub.packet.Properties.MessageExpiryInterval; *expiry > 0 { // the remaining interval [MQTT-3.3.2-6]
		waited := time.Since(pub.since) / time.Second
		if waited >= time.Duration(*expiry) {
			p.handleResult(pub, bridge.ErrExpired)
			return
		}
		*expiry -= uint32(waited)
		pub.since = pub.since.Add(waited * time.Second)
	}
	p.link.Publish(pub.packet, func(err error) { p.handleResult(pub, err) })
}

// handleResult processes the broker's result for a message. Results arrive in publish order, so p.refused is
// in that order too.
func (p *Publisher) handleResult(pub *publication, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.changed.Broadcast()
	p.outstanding--
	if p.finished {
		return
	}
	isRetried := len(p.refused) > 0 && p.refused[0] == pub
	if errors.Is(err, mqtt.ErrTenantLimit) { // waiting would hold up the other tenants
		err = bridge.Malformed(err)
	} else if bridge.IsPassing(err) {
		if !isRetried {
			p.refused = append(p.refused, pub)
		}
		if p.refused[0] == pub {
			p.link.Down(err)
			time.AfterFunc(retryDelay, p.retry)
		}
		return
	}
	pub.done(err)
	if !isRetried {
		return
	}
	if p.refused = p.refused[1:]; len(p.refused) > 0 {
		time.AfterFunc(0, p.retry)
	} else {
		p.link.Up()
	}
}

// retry publishes the first rejected message again.
func (p *Publisher) retry() {
	p.mu.Lock()
	pub := p.refused[0]
	p.mu.Unlock()
	pub.packet.Dup = true
	p.publish(pub)
}

// Close implements bridge.Target. It waits for outstanding publishes to complete, since they would otherwise
// be published twice.
func (p *Publisher) Close(ctx context.Context) error {
	stop := context.AfterFunc(ctx, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.changed.Broadcast()
	})
	defer stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.changed.Broadcast()
	for p.outstanding > 0 && ctx.Err() == nil {
		p.changed.Wait()
	}
	p.finished = true
	return nil
}
