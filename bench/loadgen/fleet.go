package loadgen

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// reconnectEvery is the number of messages for each reconnect of a device.
const reconnectEvery = 1000

// maxFleetMessages limits the memory for tracking the deliveries.
const maxFleetMessages = 100_000_000

// fleet is many devices with durable sessions that take turns to send one QoS 1 message, and a backend that receives
// the messages through a shared subscription.
type fleet struct {
	*bench
	devices  []fleetClient
	backends []fleetClient
	finished chan struct{} // closed when the run is over

	arrived                                                             []atomic.Bool // by message number
	sent, acked, delivered, duplicates, disordered, corrupt, reconnects atomic.Int64
	reconnecting                                                        sync.WaitGroup
}

// fleetClient is a device, or a connection of the backend.
type fleetClient struct {
	id      identity
	filter  string
	distant bool // it acknowledges after Config.AckDelay
	conn    *conn
	// busy is set while a message is in flight or the device reconnects. Whoever sets it may use conn.
	busy atomic.Bool
	due  atomic.Int64 // of the message in flight
}

func runFleet(b *bench) error {
	messages := b.cfg.Rate*b.cfg.Warmup.Seconds() + cmp.Or(float64(b.cfg.Count), b.cfg.Rate*b.cfg.Duration.Seconds())
	if messages > maxFleetMessages {
		return fmt.Errorf("a fleet can send at most %d messages; lower -rate, -duration or -count", maxFleetMessages)
	}
	f := &fleet{bench: b, devices: make([]fleetClient, b.cfg.Publishers), backends: make([]fleetClient, b.cfg.Subscribers)}
	f.arrived, f.finished = make([]atomic.Bool, int(messages)), make(chan struct{})
	defer close(f.finished)
	var all []*fleetClient
	for i := range f.backends {
		c := &f.backends[i]
		c.id, c.filter = identity{clientID: b.clientID("s", i), durable: b.cfg.Durable}, "$share/"+cmp.Or(b.cfg.ShareName, b.clientID("g", 0))+"/"+b.cfg.topic("+")
		c.distant = b.cfg.AckDelay > 0
		all = append(all, c)
	}
	for i := range f.devices {
		c := &f.devices[i]
		c.id, c.filter = identity{clientID: b.clientID("d", i), durable: true, user: i}, b.cfg.topic(i)+"/commands"
		all = append(all, c)
	}
	err := f.each(len(all), func(i int) error { return f.join(all[i]) })
	if err == nil && b.cfg.Offline {
		offline := &fleetClient{id: identity{clientID: b.clientID("o", 0), durable: true}}
		all, err = append(all, offline), f.subscribeAndLeave(offline.id)
	}
	if err == nil {
		f.measure()
	}
	for _, c := range all {
		if c.conn != nil {
			c.conn.close()
		}
	}
	if err != nil || b.cfg.Keep {
		return err
	}
	return f.each(len(all), func(i int) error { // Clean Start removes the sessions
		c, err := f.connect(f.ctx, identity{clientID: all[i].id.clientID, user: all[i].id.user})
		if err == nil {
			c.close()
		}
		return err
	})
}

// join connects a client and subscribes, as most devices do even if their session is present.
func (f *fleet) join(c *fleetClient) (err error) {
	if c.conn, err = f.connect(f.ctx, c.id); err != nil {
		return err
	}
	if err = c.conn.subscribe(1, 1, c.filter); err != nil {
		return err
	}
	h := &fleetHandler{f: f, client: c, conn: c.conn}
	if c.distant {
		h.link = f.newDistantLink(c.conn)
	}
	f.serve(c.conn, h)
	return nil
}

// subscribeAndLeave creates a session that queues all messages.
func (f *fleet) subscribeAndLeave(id identity) error {
	c, err := f.connect(f.ctx, id)
	if err != nil {
		return err
	}
	defer c.close()
	return c.subscribe(1, 1, f.cfg.topic("+"))
}

// arrivals is an open-loop schedule whose intervals may be random. They are the same in every run.
type arrivals struct {
	pace
	random  *rand.Rand // nil for equal intervals
	elapsed float64    // from the start to the next message, in mean intervals
}

func newArrivals(rate float64, random bool, start int64) *arrivals {
	a := &arrivals{pace: newPace(rate, 0, 1, start)}
	if random {
		a.random = rand.New(rand.NewPCG(1, 1))
	}
	return a
}

// next returns when the next message is due.
func (a *arrivals) next() int64 { return a.start + int64(a.elapsed*a.interval) }

func (a *arrivals) advance() {
	if a.random == nil {
		a.elapsed++
	} else {
		a.elapsed += a.random.ExpFloat64()
	}
}

func (f *fleet) measure() {
	defer f.startCount("delivered", f.delivered.Load, int64(len(f.arrived)))()
	schedule, warmup := newArrivals(f.cfg.Rate, f.cfg.Random, f.now()), int64(f.cfg.Rate*f.cfg.Warmup.Seconds())
	f.sendUntil(schedule, warmup)
	from := f.sample()
	f.measuring.Store(true)
	f.sendUntil(schedule, int64(len(f.arrived)))
	f.reconnecting.Wait()
	sent, res := f.sent.Load(), f.res
	f.await(func() int64 { return f.acked.Load() + f.delivered.Load() }, 2*sent)
	to := f.sample()
	f.rate(max(0, sent-warmup), from, to)
	if f.broker != nil && res.Messages > 0 {
		res.addMetric("disk writes per message", float64(to.written-from.written)/float64(res.Messages), "B")
		res.addMetric("anonymous memory", float64(f.broker.anonymous()), "bytes")
	}
	res.Published, res.Expected, res.Duplicates, res.Corrupt = sent, sent, f.duplicates.Load(), f.corrupt.Load()
	res.Received, res.Lost, res.Unacknowledged = f.delivered.Load()+res.Duplicates, sent-f.delivered.Load(), sent-f.acked.Load()
	res.Disordered, res.Latency = f.disordered.Load(), f.recorder.latency()
	if l := f.acks.latency(); l != nil {
		res.addMetric("acknowledgement p50", l.P50, "us")
		res.addMetric("acknowledgement p99", l.P99, "us")
	}
	res.addMetric("reconnects", float64(f.reconnects.Load()), "")
}

// sendUntil sends messages on schedule, until end of them have been sent in total.
func (f *fleet) sendUntil(schedule *arrivals, end int64) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	payload := append(make([]byte, stampSize), f.filler...)
	for n := f.sent.Load(); n < end && !f.hasFailed(); n = f.sent.Load() {
		due, d := schedule.next(), &f.devices[n%int64(len(f.devices))]
		if wait := due - f.now(); wait > 0 {
			schedule.sleep(timer, wait, f.failed)
			continue
		}
		if !f.claim(d) {
			return
		}
		schedule.advance()
		d.due.Store(due)
		stamp{number: uint32(n), due: due}.put(payload, f.tag)
		if err := d.conn.send(&packets.Publish{Topic: f.cfg.topic(d.id.user), QoS: 1, PacketID: 1, Payload: payload}); err != nil {
			f.fail(err)
		}
		if f.sent.Add(1); n%reconnectEvery == 0 {
			f.reconnect(&f.devices[(d.id.user+len(f.devices)/2)%len(f.devices)]) // halfway between two of its messages
		}
	}
}

// claim waits until a device is not busy, and makes it so. It returns false if the run has failed.
func (f *fleet) claim(d *fleetClient) bool {
	for began := f.now(); d.busy.Swap(true); {
		if f.now()-began > int64(f.cfg.IdleTimeout) {
			f.fail(fmt.Errorf("the broker has not answered %s for %v", d.id.clientID, f.cfg.IdleTimeout))
		}
		if !f.pause(time.Millisecond) {
			return false
		}
	}
	return true
}

func (f *fleet) reconnect(d *fleetClient) {
	if !f.claim(d) {
		return
	}
	f.reconnecting.Go(func() {
		d.conn.close()
		if err := f.join(d); err != nil {
			f.fail(err)
			return
		}
		f.reconnects.Add(1)
		d.busy.Store(false)
	})
}

// fleetHandler handles the packets of one connection.
type fleetHandler struct {
	f      *fleet
	client *fleetClient
	conn   *conn
	link   *distantLink // nil unless the client is distant
	acks   []byte
	newest []uint32 // by device, the highest message number received
}

// checkOrder counts a message that arrives after a later one of its device.
func (h *fleetHandler) checkOrder(number uint32) {
	if h.newest == nil {
		h.newest = make([]uint32, len(h.f.devices))
	}
	if newest := &h.newest[int(number)%len(h.newest)]; number < *newest {
		h.f.disordered.Add(1)
	} else {
		*newest = number
	}
}

func (h *fleetHandler) packet(first byte, body []byte) error {
	f, c := h.f, h.client
	pk, _ := packets.Decode(first, body, h.conn.version) // unexpected reports the error
	switch pk := pk.(type) {
	case *packets.Puback:
		if pk.Code.Failed() {
			return fmt.Errorf("the broker refused a message: %w", pk.Code)
		}
		f.recordAcks(c.id.user, []int64{f.now() - c.due.Load()})
		f.acked.Add(1)
		c.busy.Store(false)
	case *packets.Publish:
		h.acks = appendAck(h.acks, h.conn.version, pk)
		switch s, ok := readStamp(pk.Payload, f.tag, f.filler); {
		case !ok || int64(s.number) >= int64(len(f.arrived)):
			f.corrupt.Add(1)
		case f.arrived[s.number].Swap(true):
			f.duplicates.Add(1)
		default:
			h.checkOrder(s.number)
			f.record(0, []int64{f.now() - s.due})
			f.delivered.Add(1)
		}
	default:
		return unexpected(first, body, h.conn.version)
	}
	return nil
}

func (h *fleetHandler) batch(int64) error {
	acks := h.acks
	if h.acks = acks[:0]; len(acks) == 0 {
		return nil
	}
	if h.link != nil {
		h.link.write(acks)
		return nil
	}
	return h.conn.write(acks)
}
