package cluster

import (
	"crypto/tls"
	"net"
	"sync/atomic"
)

// TLS writes each record of 16 KiB on its own, and each write wakes the other machine. An entry
// of a busy leader is many records, so they are gathered below TLS.

// maximumGathered is how many bytes are written without waiting for the rest.
const maximumGathered = 256 << 10

// gatheringClient is a TLS connection that writes all records of one Write together. It is for one
// writer at a time.
type gatheringClient struct {
	*tls.Conn

	below *gatherer
}

func newGatheringClient(raw net.Conn, conf *tls.Config) *gatheringClient {
	below := &gatherer{Conn: raw}
	return &gatheringClient{Conn: tls.Client(below, conf), below: below}
}

// Write sends data. The handshake must be done.
func (c *gatheringClient) Write(data []byte) (int, error) {
	c.below.missing.Store(int64(len(data)))
	return c.Conn.Write(data)
}

// gatherer holds records back until they have as many bytes as the data in them. Records are longer
// than their data, so that happens before TLS returns from its Write: it sees every error, and its Close
// interrupts a write that blocks.
type gatherer struct {
	net.Conn

	missing atomic.Int64
	held    []byte // TLS writes under a lock
}

// Write takes a record.
func (g *gatherer) Write(record []byte) (int, error) {
	more := g.missing.Add(-int64(len(record))) > 0
	if !more && len(g.held) == 0 {
		return g.Conn.Write(record)
	}
	g.held = append(g.held, record...)
	if more && len(g.held) < maximumGathered {
		return len(record), nil
	}
	_, err := g.Conn.Write(g.held)
	g.held = g.held[:0]
	if err != nil {
		return 0, err
	}
	return len(record), nil
}
