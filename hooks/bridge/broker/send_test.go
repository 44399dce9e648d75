package broker

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A message may take longer than the keep alive, if it gets on: to be written, and then to
// leave the system's buffers.
func TestSlowConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		target, err := New(Options{URLs: []string{"mqtt://host"}, ClientID: "bridge", Topics: []Topic{{Pattern: "#"}}})
		if err != nil {
			t.Fatal(err)
		}
		here, there := net.Pipe()
		var reading sync.WaitGroup
		reading.Go(func() {
			for b := make([]byte, writeChunk); ; time.Sleep(time.Second) { //nolint:forbidigo // fake time
				if _, err := io.ReadFull(there, b); err != nil {
					return
				}
			}
		})
		c := &conn{Conn: here, keepAlive: 4 * time.Second, wake: make(chan struct{}, 1)}
		if err := target.writeOut(c, make([]byte, 32*writeChunk), nil, c.keepAlive); err != nil {
			t.Fatal(err)
		}
		for i, want := range []error{nil, nil, errSilent} {
			<-time.After(c.pingInterval())
			if err := target.ping(c); !errors.Is(err, want) {
				t.Errorf("ping %d: %v, want %v", i, err, want)
			}
		}
		here.Close()
		reading.Wait()
	})
}
