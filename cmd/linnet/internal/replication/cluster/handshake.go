package cluster

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
)

// TLS does not identify a node: nodes may share a certificate, and a certificate says nothing about the data directory.
// So a connection starts with a handshake that names the cluster and the node that it is meant for, and any other node
// refuses it. Otherwise a stale DNS answer could make one disk count twice toward the quorum.

// kindNamed is added to the kind of a connection that starts with a handshake.
const kindNamed kind = 0x80

// nodeID is the handshake's message. The request has the intended node, and the response the actual one.
type nodeID struct {
	Cluster string `json:"cluster,omitempty"` // empty if the sender has no data yet
	Node    string `json:"node"`
	Refused string `json:"refused,omitempty"` // in a response: why the certificate is not accepted
}

// MismatchError means that an address leads to another node or cluster than the intended one.
type MismatchError struct{ want, got nodeID }

// ForeignRemedy is the remedy for a node that has the data of another cluster.
const ForeignRemedy = "its data directory is from another cluster or from before a restore; stop it, and start it with the right directory or an empty one"

// Error names the cause and the remedy. Both ends log it.
func (e *MismatchError) Error() string {
	if !e.OtherCluster() {
		return fmt.Sprintf("the connection is for %s, but %s responds at that address; check DNS and any proxy, and give each node a unique cluster.address", e.want.Node, e.got.Node)
	}
	return fmt.Sprintf("cluster ID mismatch: %s has %s, and the connecting node has %s; find the node that differs from the majority: %s",
		e.got.Node, e.got.Cluster, e.want.Cluster, ForeignRemedy)
}

// OtherCluster reports whether the node is the intended one, but has the data of another cluster.
func (e *MismatchError) OtherCluster() bool { return e.want.Node == e.got.Node }

func isMismatch(err error) bool { return errors.As(err, new(*MismatchError)) }

// check returns a MismatchError unless got is the intended node.
func (id nodeID) check(got nodeID) error {
	if id.Node != got.Node || !sameCluster(id.Cluster, got.Cluster) {
		return &MismatchError{id, got}
	}
	return nil
}

// sameCluster compares two cluster IDs. A node without data may join any cluster.
func sameCluster(a, b string) bool { return a == b || a == "" || b == "" }

// loadClusterID derives the cluster ID from the settings key. That key is random, is created once by the first leader,
// and is in snapshots but not in backups.
func (s *state) loadClusterID() error {
	key, err := s.file(settingsKey)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		sum := sha256.Sum256(append([]byte("cluster ID\x00"), key...))
		s.clusterID.Store(hex.EncodeToString(sum[:8]))
	}
	return err
}

// ClusterID returns the ID of this node's cluster, or "" if the node has no data yet.
func (n *Node) ClusterID() string {
	id, _ := n.state.clusterID.Load().(string)
	return id
}

// Lineage identifies the history of this node's data. A restore and Force change it, since both may lose commits.
func (n *Node) Lineage() string {
	return fmt.Sprint(n.ClusterID(), " ", n.generation.Load().number)
}

func (n *Node) id() nodeID { return nodeID{Cluster: n.ClusterID(), Node: n.opts.Address} }

// anyCluster is the cluster ID of a dialer that has no data.
func anyCluster() string { return "" }

// withHandshake adds the handshake to a dialer.
func withHandshake(dial dialer, cluster func() string) dialer {
	return func(ctx context.Context, to string, k kind) (net.Conn, error) {
		conn, err := dial(ctx, to, k|kindNamed)
		if err != nil {
			return nil, err
		}
		if err := sendHandshake(ctx, conn, nodeID{Cluster: cluster(), Node: to}); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return conn, nil
	}
}

func sendHandshake(ctx context.Context, conn net.Conn, want nodeID) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	var got nodeID
	sent := writeMessage(conn, want)
	err := readMessage(conn, &got) // read even after a failed write: a TLS alert has the reason
	switch {
	case !stop():
		return fmt.Errorf("no response from %s: %w", want.Node, ctx.Err())
	case err != nil:
		return asCertificateError(err)
	case got.Refused != "":
		return CertificateError(got.Refused)
	}
	return cmp.Or(want.check(got), sent)
}

// newDialer returns the dialer for all connections of a data node.
func (n *Node) newDialer(p *port) dialer {
	dial := n.opts.dial
	if dial == nil {
		dial = p.dial
	}
	return withHandshake(dial, n.ClusterID)
}

func (e *Edge) clusterID() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.cluster
}

var errUnnamed = errors.New("the node sends no handshake, so it runs release 0.4 or earlier; " + OldReleaseRemedy)

// accept answers the handshake of an incoming connection, and returns an error if the connection is refused. Only an edge
// node may omit it, since it does not know whom it asks for the list of data nodes.
func (n *Node) accept(c *portConn, k kind) error {
	refusal := n.admit(c, k&^kindNamed)
	if k&kindNamed == 0 {
		if refusal != nil && k == kindJoin {
			_ = json.NewEncoder(c).Encode(view{Refused: refusal.Error()}) // the edge node may have gone
		}
		if refusal == nil && k != kindJoin {
			return errUnnamed
		}
		return refusal
	}
	var want nodeID
	if err := readMessage(c, &want); err != nil {
		return net.ErrClosed
	}
	if refusal != nil {
		_ = writeMessage(c, nodeID{Refused: refusal.Error()}) // the other node may have gone
		return refusal
	}
	own := n.id()
	if err := writeMessage(c, own); err != nil {
		return net.ErrClosed
	}
	if own.Cluster == "" { // this node may yet join another cluster
		c.check = func() error { return want.check(n.id()) }
	}
	return want.check(own)
}

// writeMessage writes v as JSON with a two-byte length prefix.
func writeMessage(w io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err == nil {
		_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(text))), text...))
	}
	return err
}

// readMessage reads what writeMessage wrote, and nothing after it.
func readMessage(r io.Reader, v any) error {
	var size [2]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return err
	}
	text := make([]byte, binary.BigEndian.Uint16(size[:]))
	if _, err := io.ReadFull(r, text); err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}
