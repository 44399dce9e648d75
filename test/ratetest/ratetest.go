// Package ratetest checks the promise of every rate limit: no interval has more events than its rate plus its burst.
package ratetest

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// Check checks every interval between the times, which are in order.
func Check(t testing.TB, times []time.Time, perSecond float64, burst int) {
	t.Helper()
	for i, from := range times {
		for n, to := range times[i:] {
			if interval := to.Sub(from); n+1 > burst+int(perSecond*(interval+time.Microsecond).Seconds()) { // pauses are rounded to nanoseconds
				t.Fatalf("%d in %v", n+1, interval)
			}
		}
	}
}

// Flood makes attempts in seeded batches, and checks those that pass the limit. It needs fake time.
func Flood(t testing.TB, perSecond float64, burst int, passes func(attempt int) bool) {
	t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	refill := float64(burst) / perSecond * float64(time.Second)
	var times []time.Time
	attempts := 0
	for range 12 {
		for range 1 + r.IntN(2*burst) {
			if attempts++; passes(attempts) {
				times = append(times, time.Now())
			}
		}
		<-time.After(time.Duration(r.ExpFloat64() * refill))
	}
	if len(times) <= burst || len(times) == attempts {
		t.Errorf("%d of %d attempts have passed; want more than one burst, but not all", len(times), attempts)
	}
	Check(t, times, perSecond, burst)
}

// ConnFrom returns a connection in memory that the server sees at an IP address, on the listener "memory".
func ConnFrom(t testing.TB, s *mqtt.Server, address string) net.Conn {
	t.Helper()
	client, server := net.Pipe()
	remote := net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(address), 1))
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.EstablishConnection("memory", remoteConn{server, remote}) }) // the client sees a refusal
	t.Cleanup(func() {
		_ = client.Close() // closed already by most tests
		serving.Wait()
	})
	return client
}

type remoteConn struct {
	net.Conn
	remote net.Addr
}

// RemoteAddr implements net.Conn.
func (c remoteConn) RemoteAddr() net.Addr { return c.remote }
