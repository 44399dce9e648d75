package broker

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
)

// A separate broker needs the values that were sent to another address, and a node of the same cluster must not get them
// again. Both may have a session. But only a cluster closes one connection when it accepts another with the same client ID
// [MQTT-3.1.4-3], so the bridge tries that once, and stores the result. A cluster logs that as a takeover, and the QoS 0
// messages that a separate broker has queued at the other address can be lost.

// topology is how a bridge's addresses are related, or "" if that is unknown. It is stored.
type topology string

const (
	oneCluster      topology = "cluster"
	separateBrokers topology = "separate"
)

// compareTimeout limits how long an address that does not respond may delay the connection to another.
const compareTimeout = 3 * time.Second

// maxCarriedBytes limits the QoS 0 messages that are saved from each connection of a comparison.
const maxCarriedBytes = 4 << 20

func (t *Target) recordTopology(found topology) {
	t.notes.update(func(s *syncState) { s.Topology, s.Compared = found, true })
}

// probeSeparate is called when the first address has accepted a second connection, for a failback. It needs no other.
func (t *Target) probeSeparate(ctx context.Context, c *conn) {
	if c.sync == nil {
		return
	}
	limited, cancel := context.WithTimeout(ctx, maxHold)
	defer cancel()
	t.awaitGap(limited, c, longGap, longGap)
	if limited.Err() == nil {
		t.recordTopology(separateBrokers)
	} else if isClosedByRemote(context.Cause(ctx)) {
		t.recordTopology(oneCluster)
	}
}

func isClosedByRemote(err error) bool {
	_, disconnected := errors.AsType[*client.DisconnectedError](err)
	return disconnected || hungUp(err)
}

// compareAddresses finds the topology if that is due, and returns c or a connection that replaces it. It runs before c has
// sent or acknowledged a message, so the takeover duplicates none.
func (t *Target) compareAddresses(ctx context.Context, c *conn) (*conn, error) {
	matters := t.queue != nil && len(t.servers) > 1 && len(t.out) > 0 && t.o.RetainedSync != SyncNever
	if !matters || !c.sessionPresent || t.notes.get().Compared {
		return c, nil
	}
	index, other := c.addrIndex, t.otherAddress(c)
	if !t.isReachable(ctx, other) {
		return c, nil // the next connection tries again
	}
	if t.sendsState() { // a takeover would trigger the Will
		_ = t.carryOver(ctx, c) // it is closed either way
		c.closeUnserved()
		var err error
		c, err = t.connectWithWill(ctx, index, false)
		if err != nil {
			return nil, err
		}
	}
	t.findTopology(ctx, c, other)
	c.closeUnserved()
	return t.connectTo(ctx, index)
}

// findTopology connects to another address, and records what that does to c.
func (t *Target) findTopology(ctx context.Context, c *conn, index int) {
	limited, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	other, err := t.connectWithWill(limited, index, false)
	if err != nil {
		_ = t.carryOver(ctx, c) // there is nothing to record either way
		return
	}
	defer other.closeUnserved()
	if other.sessionPresent {
		retry.Wait(ctx.Done(), longGap) // a cluster may close c only after its CONNACK
	} else {
		t.notes.update(func(s *syncState) { s.EmptySession = t.servers[index].Address })
	}
	err = t.carryOver(ctx, c)
	switch {
	case err == nil, !other.sessionPresent:
		t.recordTopology(separateBrokers)
	case !errors.Is(err, os.ErrDeadlineExceeded):
		rest, otherErr := other.pingUnserved(ctx)
		if otherErr == nil { // so the network did not close c
			t.recordTopology(oneCluster)
			t.carriedOver = append(t.carriedOver, rest...)
		}
	}
}

// otherAddress returns the previous connection's address, or else the one after that of c.
func (t *Target) otherAddress(c *conn) int {
	previous := t.notes.get().Address
	index := slices.IndexFunc(t.servers, func(s client.Target) bool { return s.Address == previous })
	if index < 0 || index == c.addrIndex {
		return (c.addrIndex + 1) % len(t.servers)
	}
	return index
}

func (t *Target) isReachable(ctx context.Context, index int) bool {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	stream, err := t.dial(ctx, &t.servers[index])
	if err == nil {
		stream.Close()
	}
	return err == nil
}

// carryOver saves the QoS 0 messages of c for the next connection. It returns an error if c is closed.
func (t *Target) carryOver(ctx context.Context, c *conn) error {
	unread, err := c.pingUnserved(ctx)
	t.carriedOver = append(t.carriedOver, unread...)
	return err
}

// pingUnserved completes a round trip on a connection that serve does not run. It acknowledges no messages, so the session
// sends them again, except those of QoS 0, which it returns.
func (c *conn) pingUnserved(ctx context.Context) (qos0 []*packets.Publish, err error) {
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	_ = c.writeUnserved(&packets.Pingreq{}, compareTimeout) // reading fails too, after the messages that have arrived
	for size := 0; err == nil; {
		var pk packets.Packet
		pk, err = c.reader.ReadPacket()
		switch pk := pk.(type) {
		case *packets.Pingresp:
			return qos0, nil
		case *packets.Publish:
			if pk.QoS == 0 && size < maxCarriedBytes {
				qos0, size = append(qos0, pk.Clone()), size+len(pk.Topic)+len(pk.Payload)
			}
		}
	}
	return qos0, err
}

// closeUnserved closes such a connection without triggering its Will.
func (c *conn) closeUnserved() {
	_ = c.writeUnserved(&packets.Disconnect{}, disconnectTimeout) // the connection is closed either way
	_, _ = io.Copy(io.Discard, c)                                 // until the remote broker closes it, or the next CONNECT could overtake
	c.Close()
}

func (c *conn) writeUnserved(pk packets.Packet, timeout time.Duration) error {
	_ = c.SetDeadline(time.Now().Add(timeout)) // fails only on a dead connection
	b, err := pk.Append(nil, c.version)
	if err == nil {
		_, err = c.Write(b)
	}
	return err
}
