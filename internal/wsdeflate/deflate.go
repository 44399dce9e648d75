// Package wsdeflate is WebSocket's compression extension, permessage-deflate (RFC 7692), for the listener and the client.
//
// Both directions are negotiated without context takeover (RFC 7692, 7.1.1), so each message is compressed on its own,
// and a connection needs a compressor or a decompressor only during a message. The package does no I/O, and leaves frames
// to its callers.
package wsdeflate

import (
	"bytes"
	"sync"

	"github.com/klauspost/compress/flate"
)

const (
	// MaxMessage is the most that a sender should compress as one message. More gains little, since DEFLATE looks back
	// only 32 KiB.
	MaxMessage = 64 << 10
	// minMessage is the size below which compression is not worth trying.
	minMessage = 128

	// level is the highest that still gains something on JSON readings.
	level = 8

	// flushMarker ends a flushed DEFLATE stream. It is not sent (RFC 7692, 7.2.1).
	flushMarker = "\x00\x00\xff\xff"
)

// compressor is pooled. Compress gets it and puts it back, and nobody holds it in between.
type compressor struct {
	flate *flate.Writer
	out   bytes.Buffer
}

var compressors = sync.Pool{New: func() any {
	c := new(compressor)
	c.flate, _ = flate.NewWriter(&c.out, level) // the level is valid
	return c
}}

// Compress appends the compressed form of a message to dst (RFC 7692, 7.2.1). If that would save nothing, it returns dst
// and false, and the message should be sent as it is (RFC 7692, 6).
func Compress(dst, message []byte) (_ []byte, ok bool) {
	if len(message) < minMessage {
		return dst, false
	}
	c, _ := compressors.Get().(*compressor) // the pool holds no other type
	defer compressors.Put(c)
	c.out.Reset()
	c.flate.Reset(&c.out)
	if _, err := c.flate.Write(message); err != nil || c.flate.Flush() != nil {
		return dst, false
	}
	payload, ok := bytes.CutSuffix(c.out.Bytes(), []byte(flushMarker))
	if !ok || len(payload) >= len(message) {
		return dst, false
	}
	return append(dst, payload...), true
}
