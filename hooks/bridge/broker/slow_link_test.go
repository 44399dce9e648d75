package broker_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// shapedLink carries bytes at a limited rate, in fake time.
type shapedLink struct {
	cloud  *node
	rate   int // bytes per second in each direction
	delay  time.Duration
	buffer int // how many bytes it accepts before they are sent, as a proxy does

	dials, sent atomic.Int64 // sent counts the outbound bytes
	dead        atomic.Bool  // bytes vanish, and connections stay open
	pumps       sync.WaitGroup

	mu    sync.Mutex
	conns []net.Conn
}

const segmentSize = 1400

// attach moves a site to the link, with the default timeouts.
func (l *shapedLink) attach(s *site) *site {
	s.options.DialQUIC, s.options.KeepAlive, s.options.Timeout = l.dial, 0, 0
	s.reload()
	s.t.Cleanup(func() {
		l.dead.Store(true)
		l.cut()
		l.pumps.Wait()
	})
	return s
}

func (l *shapedLink) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		c.Close()
	}
	l.conns = nil
}

func (l *shapedLink) dial(context.Context, string, net.IP, *tls.Config) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead.Load() {
		return nil, errors.New("the link is down")
	}
	far, err := l.cloud.dial("")
	if err != nil {
		return nil, err
	}
	l.dials.Add(1)
	ours, near := net.Pipe()
	l.conns = append(l.conns, near, far)
	l.carry(near, far, &l.sent)
	l.carry(far, near, new(atomic.Int64))
	return ours, nil
}

func (l *shapedLink) carry(from, to net.Conn, count *atomic.Int64) {
	type segment struct {
		data []byte
		due  time.Time
	}
	segments := make(chan segment, 1<<16) // never full, since the buffer is limited in bytes
	airtime := func(size int) time.Duration { return time.Duration(size) * time.Second / time.Duration(l.rate) }
	l.pumps.Go(func() {
		defer close(segments)
		for b, free := make([]byte, segmentSize), time.Now(); ; wait(time.Until(free) - airtime(l.buffer)) {
			n, err := from.Read(b)
			if err != nil {
				return
			}
			free = time.Now().Add(max(0, time.Until(free)) + airtime(n))
			segments <- segment{append([]byte(nil), b[:n]...), free.Add(l.delay)}
		}
	})
	l.pumps.Go(func() {
		var err error
		for s := range segments {
			if err != nil || l.dead.Load() {
				continue
			}
			wait(time.Until(s.due))
			count.Add(int64(len(s.data)))
			_, err = to.Write(s.data)
		}
		if !l.dead.Load() {
			to.Close()
		}
	})
}

// A message of any size crosses a link that carries bytes, and so does the one behind it.
func TestLargeMessageCrossesSlowLink(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	const size, rate = 2_000_000, 8000
	for _, tt := range []struct {
		direction   string
		buffer      int
		connections int64 // the most that it may take
	}{
		{"in", 16 << 10, 1},
		{"in", 8 << 20, 1},
		{"out", 16 << 10, 1},
		{"out", 8 << 20, 3}, // the proxy hides all progress
	} {
		for _, version := range []packets.Version{packets.V311, packets.V5} {
			t.Run(fmt.Sprint(tt.direction, ", buffer ", tt.buffer, ", ", version), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					link := &shapedLink{cloud: newCloud(t), rate: rate, delay: 300 * time.Millisecond, buffer: tt.buffer}
					s := link.attach(newSite(t, nil, broker.Options{Version: version}))
					wait(10 * time.Second)
					from, to := s.node, link.cloud
					if tt.direction == "in" {
						from, to = to, from
					} else {
						to.send("in/small", "x", 1)
					}
					from.send(tt.direction+"/image", strings.Repeat("x", size), 1)
					from.send(tt.direction+"/stop", "now", 1)
					if tt.direction == "in" {
						s.send("out/small", "x", 1) // its PUBACK is behind the image
					}
					wait(size / rate * time.Second / 2)
					if status := s.bridge.Status(); tt.connections == 1 && (!status.Connected || status.Transfers < 3) {
						t.Errorf("the bridge counts as down or stalled during the transfer: %+v", status)
					}
					wait(time.Duration(tt.connections) * size / rate * time.Second)
					to.expect(tt.direction+"/stop", "now")
					if images, dials := len(to.history(tt.direction+"/image")), link.dials.Load(); images != 1 || dials > tt.connections {
						t.Errorf("%d images arrived over %d connections", images, dials)
					}
				})
			})
		}
	}
}

// A dead link is noticed within one and a half times the Keep Alive, whatever was crossing it.
func TestDeadLinkIsNoticed(t *testing.T) {
	t.Parallel()
	for _, traffic := range []string{"none", "upload", "download", "readings"} {
		for _, after := range []time.Duration{time.Second, 31 * time.Second, 44 * time.Second, 100 * time.Second} {
			t.Run(fmt.Sprint(traffic, " for ", after), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					link := &shapedLink{cloud: newCloud(t), rate: 8000, buffer: 16 << 10}
					s := link.attach(newSite(t, nil, broker.Options{}))
					wait(10 * time.Second)
					switch traffic {
					case "upload":
						s.send("out/image", strings.Repeat("x", 1_000_000), 1)
					case "download":
						link.cloud.send("in/image", strings.Repeat("x", 1_000_000), 1)
					}
					wait(after)
					link.dead.Store(true)
					link.freeze()
					for range 93 { // a blocked writer takes two seconds to stop
						if wait(time.Second); traffic == "readings" {
							s.send("out/reading", "1", 1)
						}
					}
					if status := s.bridge.Status(); status.Connected || status.Degraded {
						t.Errorf("the connection is still open: %+v", status)
					}
				})
			})
		}
	}
}

// freeze makes the open connections stop reading, so that a writer blocks.
func (l *shapedLink) freeze() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns {
		_ = c.SetReadDeadline(time.Now())
	}
}
