// Package edgetest connects clients to a broker the way another cluster node would: through a link of package
// internal/edge. Both ends run in the test's process. It is for this project's tests only.
package edgetest

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// Link is a link between an edge and a broker. It ends with its test.
type Link struct {
	Up   *edge.Uplink
	Down *edge.Downlink
}

// Options are optional.
type Options struct {
	edge.UplinkOptions
	// Wrap replaces the edge's end of the link's connection.
	Wrap func(net.Conn) net.Conn
}

// Connect links an edge to a broker over an in-memory connection, so it also works with fake time.
func Connect(t testing.TB, s *mqtt.Server, o Options) *Link {
	t.Helper()
	near, far := Pipe(t)
	if o.Wrap != nil {
		near = o.Wrap(near)
	}
	l := &Link{
		Up:   edge.NewUplink(near, o.UplinkOptions),
		Down: edge.NewDownlink(far, edge.DownlinkOptions{Timing: o.Timing, Accept: s.EstablishConnection, Hashers: 1}),
	}
	t.Cleanup(func() {
		l.Down.Close()
		l.Up.Close()
	})
	return l
}

// Dial returns the client's end of a new in-memory connection to the edge's listener with the given ID.
func (l *Link) Dial(t testing.TB, listener string) (net.Conn, error) {
	t.Helper()
	client, accepted := Pipe(t)
	if err := l.Up.Carry(context.Background(), listener, accepted); err != nil {
		return nil, errors.Join(err, client.Close(), accepted.Close())
	}
	return client, nil
}

// Serve binds a listener at the edge, and carries its clients until the test ends.
func (l *Link) Serve(t testing.TB, listener mqtt.Listener) {
	t.Helper()
	if err := listener.Listen(nil); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		_ = listener.Serve(func(conn net.Conn) error { // a failure shows in the test's clients
			if err := l.Up.Carry(context.Background(), listener.ID(), conn); err != nil {
				return errors.Join(err, conn.Close())
			}
			return nil
		})
	})
	t.Cleanup(func() {
		_ = listener.Close(context.Background()) // the test is over
		l.Up.Close()
		wg.Wait()
	})
}

// Pipe returns the two ends of a buffered in-memory connection.
func Pipe(t testing.TB) (dialed, accepted net.Conn) {
	t.Helper()
	memory := listeners.NewMemory("pipe")
	if err := memory.Listen(nil); err != nil {
		t.Fatal(err)
	}
	conns := make(chan net.Conn, 1)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer memory.Close(context.Background()) //nolint:errcheck // it cannot fail
	wg.Go(func() { _ = memory.Serve(func(conn net.Conn) error { conns <- conn; return nil }) })
	dialed, err := memory.Dial(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return dialed, <-conns
}
