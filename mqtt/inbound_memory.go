package mqtt

import (
	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// handlePartial charges the received part of an incomplete large packet against the memory budget, and
// rejects the packet if memory is short.
func (in *inbound) handlePartial(first byte, body []byte, size int) error {
	if size <= buffer.Large {
		return nil
	}
	in.pauseBeforeLarge(first, body)
	in.releaseMemory()
	if !in.reserve(cap(in.buf)) || in.server.memory.tightFor(in.chargedTenant) && !in.client.isCollector {
		return protocolErrorf(packets.ErrQuotaExceeded, "not enough server memory for a packet of %d bytes", size)
	}
	return nil
}

// handleLarge handles a large packet. Before decoding, it charges the buffer and the decoded size, which can
// be much greater if the packet has many small parts.
func (in *inbound) handleLarge(first byte, body, frame []byte) error {
	in.releaseMemory()
	takes := cap(in.buf) + packets.DecodedSize(first, body, in.client.version)
	if !in.reserve(takes) {
		return protocolErrorf(packets.ErrQuotaExceeded,
			"not enough server memory for a packet of %d bytes, which needs up to %d bytes when decoded", len(frame), takes)
	}
	held := int64(cap(in.buf))
	in.server.memory.largeInput.Add(held) // before the write, or many readers at once could find that the store has room
	defer in.server.memory.largeInput.Add(-held)
	err := in.handle(in, first, body, frame)
	in.releaseMemory()
	if in.finishLarge != nil {
		in.finishLarge()
		in.finishLarge = nil
	}
	if err == nil && in.wrote {
		in.pauseAfterWrite(len(frame))
	}
	return err
}

// subscriptionSize is the approximate memory of a subscription, including its index entry.
const subscriptionSize = 300

// reserveSubscriptions charges the memory for a SUBSCRIBE with many filters.
func (in *inbound) reserveSubscriptions(filters int) error {
	if takes := filters * subscriptionSize; takes > buffer.Large && !in.reserve(takes) {
		return protocolErrorf(packets.ErrQuotaExceeded, "not enough server memory for %d subscriptions, which need %d bytes", filters, takes)
	}
	return nil
}

// reserve charges n more bytes against the memory budget until releaseMemory. It reports whether the client
// may use them, because they fit or because it is a collector. Closing its connection would save no memory, since
// everything in flight on it would be resent.
func (in *inbound) reserve(n int) bool {
	s := in.server
	if in.reserved == 0 {
		in.chargedTenant = in.client.tenant()
	}
	in.reserved += int64(n)
	return s.memory.reserve(in.chargedTenant, int64(n), s.memory.limit()) || in.client.isCollector
}

// releaseMemory undoes reserve.
func (in *inbound) releaseMemory() {
	if in.reserved != 0 {
		in.releaseReserved()
	}
}

// releaseReserved is separate so that releaseMemory is inlined.
//
//go:noinline
func (in *inbound) releaseReserved() {
	in.server.memory.release(in.chargedTenant, in.reserved)
	in.reserved, in.chargedTenant = 0, nil
}

// maximumIdleUserProperties is how many User Properties a connection keeps capacity for between batches.
const maximumIdleUserProperties = 64

// dropLargeBuffers discards the reusable PUBLISH buffers after unusually large packets, so that an idle
// connection does not hold on to them.
func (in *inbound) dropLargeBuffers() {
	if cap(in.buf) > buffer.Burst || cap(in.publish.Properties.User) > maximumIdleUserProperties || cap(in.propertyBuf) > buffer.Large {
		in.publish, in.propertyBuf = packets.Publish{}, nil
	}
}
