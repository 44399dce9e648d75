package storage

import (
	"bytes"
	"runtime"
	"sync"
	"unsafe"
	"weak"

	"github.com/linnetmq/linnet/mqtt"
)

// minCachedPayload is the minimum size at which readers share a payload.
const minCachedPayload = 16 << 10

// bodyCache is a weak cache of large messages that were read and are still in use, so that many receivers of
// the same message share one copy in memory. It keeps none of them alive.
type bodyCache struct {
	mu   sync.Mutex
	list map[uint64]cachedBody // by the number of the body
}

type cachedBody struct {
	rest    mqtt.StoredBody    // without the payload
	payload weak.Pointer[byte] // its first byte
	size    int
}

// find fills in body if it is still in use.
func (c *bodyCache) find(id uint64, body *mqtt.StoredBody) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.findLocked(id, body)
}

func (c *bodyCache) findLocked(id uint64, body *mqtt.StoredBody) bool {
	cached := c.list[id]
	first := cached.payload.Value()
	if first == nil {
		return false
	}
	*body = cached.rest
	body.Payload = unsafe.Slice(first, cached.size) //nolint:gosec // first points to a live payload of this size
	return true
}

// add caches a body that was read. If another reader has cached it meanwhile, body is replaced with that
// copy.
func (c *bodyCache) add(id uint64, body *mqtt.StoredBody) {
	if len(body.Payload) < minCachedPayload {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.findLocked(id, body) {
		return
	}
	cached := cachedBody{rest: *body, payload: weak.Make(&body.Payload[0]), size: len(body.Payload)}
	cached.rest.Payload = nil
	cached.rest.Properties = bytes.Clone(body.Properties) // they share the payload's allocation and would keep it alive
	if c.list == nil {
		c.list = make(map[uint64]cachedBody)
	}
	c.list[id] = cached
	runtime.AddCleanup(&body.Payload[0], c.evict, id)
}

// evict is called when the payload is no longer in use.
func (c *bodyCache) evict(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.list[id].payload.Value() == nil { // otherwise it was read again
		delete(c.list, id)
	}
}
