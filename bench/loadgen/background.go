package loadgen

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// background is the load that runs next to the measured messages: subscriptions that match nothing,
// subscription churn, and slow subscribers.
type background struct {
	b       *bench
	conns   []*conn
	stop    chan struct{}
	workers sync.WaitGroup
	granted atomic.Int64 // subscriptions made during the run
	flooded atomic.Int64 // messages sent to slow subscribers
	cut     atomic.Int64 // slow subscribers that the broker disconnected
	began   int64
}

// startBackground starts the background load. The returned function stops it and adds its metrics to the
// result.
func (b *bench) startBackground() (end func(), err error) {
	a := &background{b: b, stop: make(chan struct{}), began: b.now()}
	for _, part := range []func() error{a.bystanders, a.startUnverified, a.churn} {
		if err := part(); err != nil {
			a.end()
			return nil, err
		}
	}
	return a.end, nil
}

func (a *background) end() {
	close(a.stop)
	for _, c := range a.conns {
		c.closing.Store(true)
		_ = c.net.Close() // a DISCONNECT could block on connections that do not read
	}
	a.workers.Wait()
	seconds := time.Duration(a.b.now() - a.began).Seconds()
	if n := a.granted.Load(); n > 0 {
		a.b.res.addMetric("subscriptions meanwhile", float64(n)/seconds, "1/s")
	}
	if n := a.flooded.Load(); n > 0 {
		a.b.res.addMetric("messages to slow subscribers", float64(n)/seconds, "1/s")
	}
	if n := a.cut.Load(); n > 0 {
		a.b.res.addMetric("slow subscribers disconnected", float64(n), "")
	}
}

// connect opens a connection that is closed when the background load stops.
func (a *background) connect(kind string, i int) (*conn, error) {
	c, err := a.b.connect(a.b.ctx, identity{clientID: a.b.clientID(kind, i)})
	if err == nil {
		a.b.mu.Lock()
		a.conns = append(a.conns, c)
		a.b.mu.Unlock()
	}
	return c, err
}

// perBystander is how many subscriptions one bystander holds.
const perBystander = 1000

// bystanders subscribes to topics that are close to the published ones, but get no messages.
func (a *background) bystanders() error {
	total := a.b.cfg.Bystanders
	return a.b.each((total+perBystander-1)/perBystander, func(i int) error {
		c, err := a.connect("o", i)
		if err != nil {
			return err
		}
		filters := make([]string, min(perBystander, total-i*perBystander))
		for k := range filters {
			filters[k] = a.b.cfg.otherFilter(i*perBystander + k)
		}
		return c.subscribeMany(a.b.cfg.QoS, filters)
	})
}

// otherFilter returns a filter that narrowly misses the topics of a pattern. One in three has no wildcard,
// and the others end with + or #.
func (c *Config) otherFilter(i int) string {
	return c.topic(fmt.Sprint("other", i)) + []string{"", "/+", "/#"}[i%3]
}

// churn adds subscriptions at a fixed rate until the background load stops.
func (a *background) churn() error {
	if a.b.cfg.Churn == 0 {
		return nil
	}
	c, err := a.connect("n", 0)
	if err != nil {
		return err
	}
	a.b.serve(c, &subacks{granted: &a.granted})
	p, sent := newPace(a.b.cfg.Churn, 0, 1, a.b.now()), int64(0)
	a.every(time.Millisecond, func() error {
		var buf []byte
		for n := p.due(a.b.now()); sent < n && len(buf) < batchSize; sent++ {
			s := packets.Subscription{Filter: a.b.cfg.topic(fmt.Sprint("new", sent)), QoS: a.b.cfg.QoS}
			pk := packets.Subscribe{PacketID: packetID(sent), Subscriptions: []packets.Subscription{s}}
			if buf, err = pk.Append(buf, c.version); err != nil {
				return err
			}
		}
		return c.write(buf)
	})
	return a.awaitChurn()
}

// awaitChurn waits up to Config.IdleTimeout for the first SUBACK, because a short measurement could end before it.
func (a *background) awaitChurn() error {
	a.b.await(a.granted.Load, 1)
	if a.b.hasFailed() {
		return a.b.failure
	}
	if a.granted.Load() == 0 {
		return fmt.Errorf("subscription churn: the broker sent no SUBACK within %v", a.b.cfg.IdleTimeout)
	}
	return nil
}

// every calls f at an interval until the background load stops. An error from f fails the run.
func (a *background) every(interval time.Duration, f func() error) {
	a.workers.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-a.stop:
				return
			case <-ticker.C:
			}
			if err := f(); err != nil {
				if !a.ended() {
					a.b.fail(fmt.Errorf("background load: %w", err))
				}
				return
			}
		}
	})
}

func (a *background) ended() bool {
	select {
	case <-a.stop:
		return true
	default:
		return false
	}
}

// subacks counts the granted subscriptions.
type subacks struct{ granted *atomic.Int64 }

func (s *subacks) packet(first byte, body []byte) error {
	if packets.Type(first>>4) != packets.TypeSuback || len(body) < 3 {
		return fmt.Errorf("unexpected %s from the broker", packets.Type(first>>4))
	}
	if code := packets.Code(body[len(body)-1]); code.Failed() {
		return fmt.Errorf("a subscription was refused: %w", code)
	}
	s.granted.Add(1)
	return nil
}

func (*subacks) batch(int64) error { return nil }

const (
	slowRead  = 64 << 10 // bytes per second that a slow subscriber reads
	floodRate = 20_000   // messages per second to each dedicated subscriber
)

// startUnverified starts the subscribers whose messages are not verified. A broker may disconnect those that
// read too slowly.
func (a *background) startUnverified() error {
	deaf, slow := a.b.cfg.Deaf, a.b.cfg.Slow
	return a.b.each(deaf+slow+a.b.cfg.Brisk, func(i int) error {
		c, err := a.connect("u", i)
		if err != nil {
			return err
		}
		topic := a.b.cfg.topic(fmt.Sprint("unheard", i))
		filters := []string{topic}
		if a.b.cfg.Pattern == "fanout" {
			filters = append(filters, a.b.cfg.everyTopic()...)
		}
		if err := c.subscribeMany(a.b.cfg.QoS, filters); err != nil {
			return err
		}
		switch {
		case i >= deaf+slow:
			a.b.serve(c, discardHandler{})
		case i >= deaf:
			a.readSlowly(c)
		}
		if a.b.cfg.Pattern == "fanout" {
			return a.fill(i, topic)
		}
		return a.flood(i, topic)
	})
}

// discardHandler ignores every packet.
type discardHandler struct{}

func (discardHandler) packet(byte, []byte) error { return nil }
func (discardHandler) batch(int64) error         { return nil }

// readSlowly reads without parsing the packets.
func (a *background) readSlowly(c *conn) {
	const perSecond = 20
	buf, gone := make([]byte, slowRead/perSecond), false
	a.every(time.Second/perSecond, func() error {
		if gone {
			return nil
		}
		if _, err := c.net.Read(buf); err != nil && !a.ended() {
			gone = true
			a.cut.Add(1)
		}
		return nil
	})
}

const (
	fillBytes = 32 << 20 // more than system and broker buffers hold
	fillTime  = 5 * time.Second
)

// fill publishes to a subscriber of a fan-out before the measurement, so that its buffers are full from the
// start. A broker that blocks the publisher instead causes only a bounded delay.
func (a *background) fill(i int, topic string) error {
	c, err := a.connect("f", i)
	if err != nil {
		return err
	}
	t, err := newTemplate(topic, 0, false, newFiller(4096), c.version)
	if err != nil {
		return err
	}
	var buf []byte
	for len(buf) < floodBatch {
		buf = t.append(buf, 0, stamp{}, a.b.tag)
	}
	if err := c.net.SetDeadline(time.Now().Add(fillTime)); err != nil {
		return err
	}
	for n := 0; n < fillBytes && err == nil; n += len(buf) {
		err = c.write(buf)
	}
	if err == nil {
		err = c.send(&packets.Pingreq{})
	}
	if err == nil {
		_, err = c.receive()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return err
}

// floodBatch limits one write after the socket has stalled. Messages that fell due beyond that are skipped.
const floodBatch = 1 << 20

// flood publishes QoS 0 messages on a schedule, with no flow control other than TCP's.
func (a *background) flood(i int, topic string) error {
	c, err := a.connect("f", i)
	if err != nil {
		return err
	}
	t, err := newTemplate(topic, 0, false, a.b.filler, c.version)
	if err != nil {
		return err
	}
	p, sent := newPace(floodRate, 0, 1, a.b.now()), int64(0)
	a.every(time.Millisecond, func() error {
		var buf []byte
		due := p.due(a.b.now())
		for ; sent < due && len(buf) < floodBatch; sent++ {
			buf = t.append(buf, 0, stamp{number: uint32(sent)}, a.b.tag)
			a.flooded.Add(1)
		}
		sent = due
		return c.write(buf)
	})
	return nil
}
