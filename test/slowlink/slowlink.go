// Package slowlink shapes a byte stream like a remote site's uplink, for the proxies of tests and benchmarks. It counts
// the bytes of the stream, without the headers of TCP and IP.
package slowlink

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
)

const (
	// BytesPerSecond is the rate in each direction: 64 kbit/s.
	BytesPerSecond = 64_000 / 8
	// Latency is the delay in each direction.
	Latency = 300 * time.Millisecond

	segment = 512
)

// Carry passes the bytes of one direction to deliver, until a read fails and those in transit have arrived.
func Carry(ctx context.Context, from io.Reader, deliver func([]byte)) {
	type packet struct {
		data []byte
		due  time.Time
	}
	transit := make(chan packet, 1024) // more than the line holds
	var receiver sync.WaitGroup
	receiver.Go(func() {
		for p := range transit {
			if retry.Wait(ctx.Done(), time.Until(p.due)) {
				deliver(p.data)
			}
		}
	})
	for free := time.Now(); ; {
		data := make([]byte, segment)
		n, err := from.Read(data)
		if err != nil {
			break
		}
		if idleSince := time.Now().Add(-50 * time.Millisecond); free.Before(idleSince) { // a late wakeup costs no bandwidth
			free = idleSince
		}
		free = free.Add(time.Duration(n) * time.Second / BytesPerSecond)
		retry.Wait(ctx.Done(), time.Until(free))
		transit <- packet{data[:n], free.Add(Latency)}
	}
	close(transit)
	receiver.Wait()
}
