package mqtt

import (
	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// reservePartial counts what has come of a packet that is not complete, and refuses a large one
// while memory is short.
func (in *inbound) reservePartial(size int) error {
	if size <= buffer.Large {
		return nil
	}
	in.releaseMemory()
	if !in.reserve(cap(in.buf)) || in.server.memoryTight.Load() && !in.client.resendsAll() {
		return protocolErrorf(packets.ErrQuotaExceeded, "the server is short of memory for a packet of %d bytes", size)
	}
	return nil
}

// handleLarge handles a large packet. Its memory is counted before it is allocated: the buffer,
// and what decoding makes of many small parts.
func (in *inbound) handleLarge(first byte, body, frame []byte) error {
	in.releaseMemory()
	takes := cap(in.buf) + packets.DecodedSize(first, body, in.client.version)
	if !in.reserve(takes) {
		return protocolErrorf(packets.ErrQuotaExceeded,
			"the server is short of memory for a packet of %d bytes, which takes up to %d with all its parts", len(frame), takes)
	}
	err := in.handle(in, first, body, frame)
	in.releaseMemory()
	return err
}

// subscriptionSize is about what a subscription takes, with its place in the index.
const subscriptionSize = 300

// reserveSubscriptions counts what the subscriptions of a SUBSCRIBE take if they are many.
func (in *inbound) reserveSubscriptions(filters int) error {
	if takes := filters * subscriptionSize; takes > buffer.Large && !in.reserve(takes) {
		return protocolErrorf(packets.ErrQuotaExceeded, "the server is short of memory for %d subscriptions, which take %d bytes", filters, takes)
	}
	return nil
}

// reserve counts n more bytes against the memory budget until release, and reports whether the
// client may take them: within the budget, or because it resendsAll.
func (in *inbound) reserve(n int) bool {
	s := in.server
	if s.options.MemoryBudget == 0 {
		return true
	}
	in.reserved += int64(n)
	return s.stats.held.Load()+s.stats.reading.Add(int64(n)) <= s.options.MemoryBudget || in.client.resendsAll()
}

// resendsAll reports whether the client is a collector or a member: if its connection ended, everything in
// flight on it would come again.
func (c *Client) resendsAll() bool { return c.isCollector || c.isLink() }

// releaseMemory gives back what reserve has taken.
func (in *inbound) releaseMemory() {
	if in.reserved != 0 {
		in.server.stats.reading.Add(-in.reserved)
		in.reserved = 0
	}
}

// maximumIdleUserProperties is how many User Properties a connection keeps room for.
const maximumIdleUserProperties = 64

// dropLargeBuffers drops what is kept for the next PUBLISH if the last ones were unusual: a silent
// connection would hold their buffer and their many parts.
func (in *inbound) dropLargeBuffers() {
	if cap(in.buf) > buffer.Burst || cap(in.publish.Properties.User) > maximumIdleUserProperties || cap(in.propertyBuf) > buffer.Large {
		in.publish, in.propertyBuf = packets.Publish{}, nil
	}
}
