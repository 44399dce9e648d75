package cluster

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"time"

	"github.com/linnetmq/linnet/internal/edge"
)

// A node carries its clients to the leader over links (package internal/edge). A link starts with a LinkHello in each
// direction, as JSON with a two-byte length prefix. The leader answers once its broker is serving.

// LinkHello is the first message from each end of a link.
type LinkHello struct {
	Version int    `json:"version"`         // the newest edge.Version of the node; in the answer, the one to use
	Node    string `json:"node"`            // the sender's name
	Cores   int    `json:"cores"`           // how many the sender has
	Links   int    `json:"links,omitempty"` // in the answer: how many links the node should open
}

// maxLinks limits the links of one node.
const maxLinks = 16

// Link is a new link to the leader.
type Link struct {
	net.Conn
	// Wanted is how many links the node should have.
	Wanted int
}

// DialLink opens a link to the leader, and returns a *Link. It also returns that node's address, since the leader
// may change at any time.
func (n *Node) DialLink(ctx context.Context) (node string, conn net.Conn, err error) {
	if node, _ = n.Leader(); node == "" {
		return "", nil, n.withoutLeader()
	}
	conn, err = dialLink(ctx, n.dial, node, n.opts.Address)
	return node, conn, err
}

func dialLink(ctx context.Context, dial dialer, leader, name string) (net.Conn, error) {
	conn, err := dial(ctx, leader, kindLink)
	if err != nil {
		return nil, err
	}
	limitUnsent(conn)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	sent := writeMessage(conn, LinkHello{Version: edge.Version, Node: name, Cores: runtime.GOMAXPROCS(0)})
	var answer LinkHello
	err = readMessage(conn, &answer) // read even after a failed write: a TLS alert has the reason
	switch {
	case !stop():
		err = ctx.Err()
	case err != nil:
		err = asCertificateError(err)
	case sent != nil:
		err = sent
	case answer.Version != edge.Version:
		err = fmt.Errorf("the leader needs version %d of the link protocol; upgrade this node", answer.Version)
	default:
		return &Link{conn, min(max(answer.Links, 1), maxLinks)}, nil
	}
	_ = conn.Close()
	return nil, fmt.Errorf("link to %s: %w", leader, err)
}

func limitUnsent(conn net.Conn) {
	if c, ok := conn.(*portConn); ok {
		edge.LimitUnsent(c.raw)
	}
}

// Links returns the listener for the links of other nodes. Each must be answered with AcceptLink.
func (n *Node) Links() net.Listener { return n.port.queues[kindLink] }

// AcceptLink completes the handshake of a connection from Links, and returns the node's hello with Links set. One link uses one of the leader's cores, and more
// links only make the batches smaller, so the other nodes together get about as many as there are cores.
func (n *Node) AcceptLink(conn net.Conn) (LinkHello, error) {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return LinkHello{}, err
	}
	limitUnsent(conn)
	var hello LinkHello
	if err := readMessage(conn, &hello); err != nil {
		return hello, err
	}
	cores, others := runtime.GOMAXPROCS(0), max(len(n.allPeers())+len(n.edges.list()), 1)
	answer := LinkHello{Version: edge.Version, Node: n.opts.Address, Cores: cores, Links: (cores + others - 1) / others}
	hello.Links = min(answer.Links, maxLinks)
	if err := writeMessage(conn, answer); err != nil {
		return hello, err
	}
	return hello, conn.SetDeadline(time.Time{})
}

// HasPolled reports whether every other node has answered a poll or has failed to, since this node started.
func (n *Node) HasPolled() bool {
	for _, o := range n.allPeers() {
		o.mu.Lock()
		polled := !o.lastHeard.IsZero() || o.err != nil
		o.mu.Unlock()
		if !polled {
			return false
		}
	}
	return true
}
