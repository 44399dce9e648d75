package mqtt

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Pacer is a hook that delays packets to enforce a rate. Unlike OnRead, it is called before they are handled.
type Pacer interface {
	// Paces reports whether a client has a rate limit.
	Paces(c *Client) bool
	// Admit charges the complete packets at the start of input that are within the rate. It returns their size, and
	// how long the next one must wait. If none has to wait, it returns len(input).
	Admit(c *Client, input []byte) (size int, wait time.Duration)
}

// Throttling. In no interval does a connection's handled input exceed its rate plus its burst, however much one read
// returns. The rest waits, in order, in the read buffer and the network. If the connection is closed before that input
// is handled, the loss is logged, and the messages that were read are counted as dropped.

func (c *Client) isPaced() bool {
	return slices.ContainsFunc(c.hooks().pacers, func(p Pacer) bool { return p.Paces(c) })
}

// admit returns the part of the input that may be handled now, and schedules the rest.
func (in *inbound) admit() []byte {
	b := in.buf
	switch {
	case in.server.hooks.Load().pacers == nil:
	case in.session() == nil: // the rate for what follows the CONNECT is not known yet
		if kind, size := firstPacket(b); kind == packets.TypeConnect || kind == packets.TypeAuth {
			b = b[:size]
		}
	default:
		for _, p := range in.client.hooks().pacers {
			if size, wait := p.Admit(in.client, b); wait > 0 {
				b, in.resumeAt = b[:size], max(in.resumeAt, in.server.clock.After(wait))
			}
		}
	}
	in.held = len(b) < len(in.buf)
	return b
}

// firstPacket returns the type and size of the packet that b starts with, or zeros unless it is complete.
func firstPacket(b []byte) (kind packets.Type, size int) {
	first, header, body, err := packets.ScanHeader(b)
	if err != nil || header == 0 || header+body > len(b) {
		return 0, 0
	}
	return packets.Type(first >> 4), header + body
}

// processHeld handles the input that admit has held back. err is the result of the part before it.
func (in *inbound) processHeld(err error) error {
	for in.held && err == nil {
		in.throttle()
		if err = in.client.stopReason(); err == nil {
			err = in.processInput(0)
		}
	}
	if in.session() != nil && (in.held || in.client.stopReason() != nil) { // it may have stopped after the last part was admitted
		in.reportUnread()
	}
	return err
}

// pauseIsCanceled reports whether a paused reader must continue at once. A client does not escape its rate by hanging up.
func (in *inbound) pauseIsCanceled() bool {
	if in.held {
		return in.client.stopReason() != nil
	}
	return in.client.Ending()
}

// reportUnread reports the input that is lost because a throttled connection is being closed.
func (in *inbound) reportUnread() {
	c, s, messages := in.client, in.server, 0
	for rest := in.buf; ; {
		kind, size := firstPacket(rest)
		if size == 0 {
			break
		}
		if rest = rest[size:]; kind == packets.TypePublish {
			messages++
			s.stats.drop(DropThrottled, in.session())
		}
	}
	more, _ := c.transport.Unread()
	if (messages > 0 || more) && s.limitedWarnings.allows() {
		s.log.Warn("a throttled connection was closed with unread input; raise its rate limit, or make the client send less",
			"client_id", c.clientID, "dropped", messages, "more_unread", more, "err", c.endingReason())
	}
}
