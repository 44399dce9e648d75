package rules

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
)

// publication is a message that a Publisher publishes.
type publication struct {
	packet *packets.Publish
	since  time.Time // when its Message Expiry Interval starts
	done   func(error)
}

// retryTime is the pause before retrying a message that the broker refused.
const retryTime = time.Second

// publish gives a message to the broker, unless the Publisher is closed, in
// which case it is redelivered.
func (p *Publisher) publish(x *publication) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return
	}
	p.open++
	p.mu.Unlock()
	if expiry := &x.packet.Properties.MessageExpiryInterval; *expiry > 0 { // what is left of it [MQTT-3.3.2-6]
		waited := time.Since(x.since) / time.Second
		if waited >= time.Duration(*expiry) {
			p.answered(x, bridge.ErrExpired)
			return
		}
		*expiry -= uint32(waited)
		x.since = x.since.Add(waited * time.Second)
	}
	p.link.Publish(x.packet, func(err error) { p.answered(x, err) })
}

// answered notes what the broker says to a message. Answers come in the order of publishing,
// and so refused has that order, too.
func (p *Publisher) answered(x *publication, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.changed.Broadcast()
	p.open--
	if p.over {
		return
	}
	isRetried := len(p.refused) > 0 && p.refused[0] == x
	if bridge.IsPassing(err) {
		if !isRetried {
			p.refused = append(p.refused, x)
		}
		if p.refused[0] == x {
			p.link.Down(err)
			time.AfterFunc(retryTime, p.again)
		}
		return
	}
	x.done(err)
	if !isRetried {
		return
	}
	if p.refused = p.refused[1:]; len(p.refused) > 0 {
		time.AfterFunc(0, p.again)
	} else {
		p.link.Up()
	}
}

// again publishes the first refused message again.
func (p *Publisher) again() {
	p.mu.Lock()
	x := p.refused[0]
	p.mu.Unlock()
	x.packet.Dup = true
	p.publish(x)
}

// Close implements bridge.Target. It waits for outstanding publishes to be answered, since
// they would otherwise be published twice.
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
	for p.open > 0 && ctx.Err() == nil {
		p.changed.Wait()
	}
	p.over = true
	return nil
}
