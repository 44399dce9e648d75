// Package tlsrecord limits the size of the TLS records that are sent to clients with small buffers. crypto/tls
// negotiates neither of the extensions for that, but it never puts two writes into one record.
package tlsrecord

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
)

// The range of limits, in bytes of plaintext (RFC 8449, 4).
const (
	Minimum = 64
	Maximum = 1 << 14
)

// Limited is the connection directly under a *tls.Conn whose records may be limited.
type Limited interface {
	// RecordLimit returns the most plaintext in one record, or 0 for no limit.
	RecordLimit() int
}

func limitOf(conn net.Conn) int {
	if secure, ok := conn.(*tls.Conn); ok {
		if under, ok := secure.NetConn().(Limited); ok {
			return under.RecordLimit()
		}
	}
	return 0
}

// Write is conn.Write, but obeys the limit if conn is a TLS connection that has one.
func Write(conn net.Conn, b []byte) (written int, err error) {
	for limit := limitOf(conn); limit > 0 && len(b)-written > limit; {
		n, err := conn.Write(b[written : written+limit])
		if written += n; err != nil {
			return written, err
		}
	}
	n, err := conn.Write(b[written:])
	return written + n, err
}

// Writer returns a writer that calls Write, or conn itself if it has no limit.
func Writer(conn net.Conn) io.Writer {
	if limitOf(conn) == 0 {
		return conn
	}
	return writer{conn}
}

type writer struct{ conn net.Conn }

func (w writer) Write(b []byte) (int, error) { return Write(w.conn, b) }

const (
	maxFragmentLength = 1  // RFC 6066, 4
	recordSizeLimit   = 28 // RFC 8449, 4
)

// IsRequest reports whether an extension of a ClientHello may ask for small records.
func IsRequest(extension uint16) bool {
	return extension == maxFragmentLength || extension == recordSizeLimit
}

// Requested returns the limit that a client asks for, or Maximum. records are the first bytes of its connection.
func Requested(records []byte) int {
	var hello []byte
	for len(records) > 0 {
		var fragment []byte
		fragment, records = cutVector(records, 3, 2)
		hello = append(hello, fragment...)
	}
	// RFC 8446, 4.1.2: the header, version and random; then session ID, cipher suites, compression and extensions.
	_, hello = cutVector(hello, 4+2+32, 1)
	_, hello = cutVector(hello, 0, 2)
	_, hello = cutVector(hello, 0, 1)
	extensions, _ := cutVector(hello, 0, 2)
	limit := Maximum
	for len(extensions) >= 4 {
		id := binary.BigEndian.Uint16(extensions)
		var body []byte
		body, extensions = cutVector(extensions, 2, 2)
		switch {
		case id == maxFragmentLength && len(body) == 1 && body[0] >= 1 && body[0] <= 4:
			limit = min(limit, 256<<body[0])
		case id == recordSizeLimit && len(body) == 2:
			limit = min(limit, max(int(binary.BigEndian.Uint16(body)), Minimum)-1) // TLS 1.3 also counts the content type
		}
	}
	return limit
}

// cutVector skips some bytes, and then reads a vector whose length has the given width. It accepts truncated input.
func cutVector(b []byte, skip, width int) (vector, rest []byte) {
	if len(b) < skip+width {
		return nil, nil
	}
	size := 0
	for _, digit := range b[skip : skip+width] {
		size = size<<8 | int(digit)
	}
	b = b[skip+width:]
	size = min(size, len(b))
	return b[:size], b[size:]
}
