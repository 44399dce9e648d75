package replica

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/textfile"
)

// A client whose handshake fails on a follower or an edge node never reaches the leader, which has the lists of refused
// connections and certificates, and their alarms. So the node relays its failures in batches, each a JSON array. It drops
// those that it cannot deliver, since a device that matters tries again.

// handshakesEndpoint is the endpoint for failed handshakes. No listener can have this ID.
const handshakesEndpoint = "\x00handshakes"

// Unauthenticated clients cause the failures, so everything about them is limited.
const (
	maxFailures         = 1000 // in the queue, and in a batch
	failuresInterval    = 250 * time.Millisecond
	maxFailureText      = 1000
	maxCertificateBytes = 8 << 10 // those of the broker's CA are far smaller
	maxFailuresBytes    = maxFailures * 3 * maxCertificateBytes
)

// handshakeError is a connection that a listener has refused before its CONNECT. Its JSON is sent between releases.
type handshakeError struct {
	Listener    string           `json:"listener"`
	Remote      conninfo.Address `json:"remote"`
	Text        string           `json:"error"`
	Certificate []byte           `json:"certificate,omitempty"` // not verified
}

// Error returns the text of the node's error.
func (f *handshakeError) Error() string { return f.Text }

// Unwrap provides the certificate to refusals.Certificate.
func (f *handshakeError) Unwrap() error {
	cert, err := x509.ParseCertificate(f.Certificate)
	if err != nil {
		return nil //nolint:nilerr // the client has presented none
	}
	return &tls.CertificateVerificationError{UnverifiedCertificates: []*x509.Certificate{cert}, Err: errors.New(f.Text)}
}

// failureQueue holds the failed handshakes that the leader does not have yet. Its capacity is maxFailures.
type failureQueue chan handshakeError

// add never blocks.
func (q failureQueue) add(listener string, remote net.Addr, err error) {
	f := handshakeError{
		Listener: listener, Remote: conninfo.Address{Net: remote.Network(), Text: remote.String()}, Text: textfile.Excerpt(err.Error(), maxFailureText),
	}
	if cert := refusals.Certificate(err); cert != nil && len(cert.Raw) <= maxCertificateBytes {
		f.Certificate = bytes.Clone(cert.Raw) // Raw is a part of a message that may be much larger
	}
	select {
	case q <- f:
	default:
	}
}

// run sends the failures to the leader until the relay's context ends.
func (q failureQueue) run(r *relay) {
	for r.ctx.Err() == nil {
		select {
		case <-r.ctx.Done():
		case first := <-q:
			if err := q.send(r, first); err != nil {
				r.log().Debug("cannot report failed handshakes to the leader", "err", err)
			}
			retry.Wait(r.ctx.Done(), failuresInterval)
		}
	}
}

func (q failureQueue) send(r *relay, first handshakeError) error {
	_, leader, err := r.dial()
	if err != nil {
		return err
	}
	defer leader.Close()
	defer context.AfterFunc(r.ctx, func() { _ = leader.Close() })()
	batch := []handshakeError{first}
	for range min(len(q), maxFailures-1) {
		batch = append(batch, <-q)
	}
	_ = leader.SetWriteDeadline(time.Now().Add(relayTimeout)) // on error the next write fails
	if err := writeRelayHeader(leader, RelayHeader{Listener: handshakesEndpoint}); err != nil {
		return err
	}
	return json.NewEncoder(leader).Encode(batch)
}

// readFailures passes on the batch that a node sends, and closes the connection.
func readFailures(ctx context.Context, node net.Conn, failed func(listener string, remote net.Addr, err error)) {
	defer node.Close()
	defer context.AfterFunc(ctx, func() { _ = node.Close() })()
	_ = node.SetReadDeadline(time.Now().Add(relayTimeout)) // on error the next read fails
	var batch []handshakeError
	if json.NewDecoder(io.LimitReader(node, maxFailuresBytes)).Decode(&batch) != nil {
		return
	}
	for i := range batch {
		failed(batch[i].Listener, batch[i].Remote.Addr(), &batch[i])
	}
}
