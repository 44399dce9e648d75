package crash

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/packets"
)

// upgradeLoad is the state that the clients of one Upgrade share.
type upgradeLoad struct {
	dial    dialer
	clients int
	pairs   []*pair
	quiet   chan struct{} // closed to stop publishing
	over    chan struct{} // closed to disconnect all clients
	answer  string

	mu       sync.Mutex
	seen     UpgradeReport
	lastAck  time.Time
	arrivals sync.WaitGroup // waits for the first CONNACKs
}

func newUpgradeLoad(dial dialer, u Upgrade) *upgradeLoad {
	s := &upgradeLoad{dial: dial, clients: u.Clients, quiet: make(chan struct{}), over: make(chan struct{})}
	n := max(1, min(u.Clients/4, maximumPublishers))
	for i := range n {
		s.pairs = append(s.pairs, &pair{
			load: s, topic: fmt.Sprint("upgrade/", i), interval: time.Duration(n) * time.Second / time.Duration(u.Rate),
			received: make(map[uint32]int), acked: make(map[uint32]bool),
		})
	}
	return s
}

// begin starts the clients and returns when all are connected.
func (s *upgradeLoad) begin(ctx context.Context, clients *sync.WaitGroup) error {
	for range s.clients - 2*len(s.pairs) {
		s.arrivals.Add(1)
		clients.Go(s.idle)
	}
	s.arrivals.Add(len(s.pairs))
	for _, p := range s.pairs {
		clients.Go(p.receive)
	}
	if err := s.awaitConnects(ctx); err != nil { // subscribe before the first message
		return err
	}
	s.lastAck = time.Now()
	for _, p := range s.pairs {
		clients.Go(p.publish)
	}
	return nil
}

func (s *upgradeLoad) awaitConnects(ctx context.Context) error {
	here := make(chan struct{})
	go func() { //arch:ok ends when all have come, or with the process
		s.arrivals.Wait()
		close(here)
	}()
	select {
	case <-here:
		return nil
	case <-time.After(upgradeTimeout):
		return errors.New("not all clients are connected after a minute")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitReconnects waits until every client has reconnected. The report shows it if some never do.
func (s *upgradeLoad) awaitReconnects(ctx context.Context) error {
	for since := time.Now(); time.Since(since) < upgradeTimeout; {
		s.mu.Lock()
		back := s.seen.Connects >= 2*s.clients
		s.mu.Unlock()
		if back {
			break
		}
		if err := wait(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// end stops publishing and waits until all messages are acknowledged and received, or until there is no more
// progress.
func (s *upgradeLoad) end() {
	close(s.quiet)
	for seen, since := 0, time.Now(); time.Since(since) < upgradeTimeout; {
		left, happened := false, 0
		for _, p := range s.pairs {
			settled, n := p.progress()
			left, happened = left || !settled, happened+n
		}
		if !left {
			break
		}
		if happened != seen {
			seen, since = happened, time.Now()
		}
		<-time.After(50 * time.Millisecond)
	}
	close(s.over)
}

// upgradeTimeout is how long a client waits for its CONNACK, and how long there may be no progress before
// messages count as lost. It is longer than any pause during an upgrade.
const upgradeTimeout = time.Minute

func (s *upgradeLoad) report() *UpgradeReport {
	r := s.seen
	r.Clients, r.Answer = s.clients, s.answer
	for _, p := range s.pairs {
		r.Sent += int(p.sent)
		r.Acknowledged += len(p.acked)
		for n := range p.acked {
			if p.received[n] == 0 {
				r.Lost++
			}
		}
		for n, times := range p.received {
			if qosOf(n) == 2 && times > 1 {
				r.Twice++
			}
		}
	}
	return &r
}

// acknowledged records that a publisher received an acknowledgment.
func (s *upgradeLoad) acknowledged() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.seen.Pause = max(s.seen.Pause, now.Sub(s.lastAck))
	s.lastAck = now
}

// connect retries until the client is connected. It returns nil if the run ends first.
func (s *upgradeLoad) connect(pk *packets.Connect, again bool) *link {
	since := time.Now()
	for !isOver(s.over) {
		l, err := s.tryConnect(pk, again)
		s.mu.Lock()
		switch {
		case err == nil:
			s.seen.Connects++
			if again {
				s.seen.Away = max(s.seen.Away, time.Since(since))
			}
		case errors.Is(err, syserr.ECONNREFUSED):
			s.seen.Refused++
		default:
			s.seen.Cut++
		}
		s.mu.Unlock()
		if err == nil {
			return l
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-s.over:
		}
	}
	return nil
}

func (s *upgradeLoad) tryConnect(pk *packets.Connect, again bool) (*link, error) {
	ctx, cancel := context.WithTimeout(context.Background(), upgradeTimeout)
	defer cancel()
	conn, err := s.dial(ctx)
	if err != nil {
		return nil, err
	}
	l := newLink(conn, 0, packets.V5)
	if err = l.send(pk); err == nil {
		var answer packets.Packet
		for since := time.Now(); time.Since(since) < upgradeTimeout; {
			if answer, err = l.receiveUntil(s.over); !errors.Is(err, errSilent) {
				break
			}
		}
		if err == nil {
			err = s.accepted(answer, pk, again)
		}
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (s *upgradeLoad) accepted(answer packets.Packet, pk *packets.Connect, again bool) error {
	ack, ok := answer.(*packets.Connack)
	if !ok || ack.Code.Failed() {
		return fmt.Errorf("CONNECT was answered by %+v", answer)
	}
	if again && !pk.CleanStart && !ack.SessionPresent {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.seen.Forgotten++
	}
	return nil
}

func isOver(over <-chan struct{}) bool {
	select {
	case <-over:
		return true
	default:
		return false
	}
}

// idle runs a client that only stays connected, and reconnects immediately.
func (s *upgradeLoad) idle() {
	pk := &packets.Connect{Version: packets.V5, CleanStart: true}
	for again := false; ; again = true {
		l := s.connect(pk, again)
		if !again {
			s.arrivals.Done()
		}
		if l == nil {
			return
		}
		for connected := true; connected; {
			select {
			case _, connected = <-l.in:
			case <-s.over:
				l.close()
				return
			}
		}
		l.close()
	}
}

// connectAs is the CONNECT of a client whose session outlives its connection.
func connectAs(clientID string) *packets.Connect {
	pk := &packets.Connect{Version: packets.V5, ClientID: clientID}
	pk.Properties.SessionExpiryInterval = 3600
	return pk
}

// number decodes the message number from a payload.
func number(payload []byte) uint32 {
	if len(payload) != 4 {
		return 0 // which is never sent
	}
	return binary.BigEndian.Uint32(payload)
}

// qosOf is the QoS of a message.
func qosOf(number uint32) byte { return byte(1 + number%2) }
