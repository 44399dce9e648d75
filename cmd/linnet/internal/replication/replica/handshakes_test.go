package replica

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/test/testcert"
)

// Failures wait for a leader within a limit, and arrive with their text, address and certificate.
func TestFailedHandshakesReachTheLeader(t *testing.T) {
	t.Parallel()
	pair, err := tls.LoadX509KeyPair(testcert.Local().Write(t.TempDir(), "device"))
	if err != nil {
		t.Fatal(err)
	}
	presenting := func(cert *x509.Certificate) error {
		return &tls.CertificateVerificationError{UnverifiedCertificates: []*x509.Certificate{cert}, Err: errors.New("expired")}
	}
	synctest.Test(t, func(t *testing.T) {
		var wg sync.WaitGroup
		var hasLeader atomic.Bool
		got := make(chan string, 2*maxFailures)
		record := func(listener string, remote net.Addr, err error) {
			got <- fmt.Sprintln(listener, remote, err, pair.Leaf.Equal(refusals.Certificate(err)))
		}
		ctx, cancel := context.WithCancel(t.Context())
		log := func() *slog.Logger { return slog.New(slog.DiscardHandler) }
		r := &relay{ctx: ctx, log: log, leader: func() (string, <-chan struct{}) { return "", nil }}
		r.dialLeader = func(context.Context) (string, net.Conn, error) {
			if !hasLeader.Load() {
				return "", nil, errNoLink
			}
			here, there := net.Pipe()
			wg.Go(func() {
				if endpoint, conn, err := ReadRelayHeader(there); err == nil && endpoint == handshakesEndpoint {
					readFailures(ctx, conn, record)
				}
			})
			return "a:1", here, nil
		}
		q, remote := make(failureQueue, maxFailures), &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5000}
		q.add("tls", remote, presenting(pair.Leaf))
		q.add("tls", remote, presenting(&x509.Certificate{Raw: make([]byte, 2*maxFailuresBytes)}))
		for range maxFailures {
			q.add("ws", remote, io.EOF)
		}
		wg.Go(func() { q.run(r) })
		<-time.After(time.Second)
		hasLeader.Store(true)
		<-time.After(time.Second)
		cancel()
		wg.Wait()
		if len(got) != maxFailures {
			t.Fatalf("the leader has %d failures, want %d", len(got), maxFailures)
		}
		const expired = "tls 192.0.2.1:5000 tls: failed to verify certificate: expired "
		for _, want := range []string{expired + "true\n", expired + "false\n", "ws 192.0.2.1:5000 EOF false\n"} {
			if line := <-got; line != want {
				t.Errorf("got %q, want %q", line, want)
			}
		}
	})
}
