package loadgen

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

const (
	// residentCount is more than one, so that a multithreaded broker spreads the residents over several
	// threads.
	residentCount = 4
	// residentGap is the time between two messages of all residents together.
	residentGap = 2 * time.Millisecond
)

// residents are clients that are already connected when a wave starts. They send messages to themselves on a
// fixed schedule, and measure the latency.
type residents struct {
	w              *wave
	conns          []*conn
	before, during recorder
	sent, received atomic.Int64
	over           chan struct{}
	sender         sync.WaitGroup
}

func (w *wave) startResidents() (*residents, error) {
	r := &residents{w: w, over: make(chan struct{})}
	for i := range residentCount {
		c, err := w.connect(w.ctx, identity{clientID: w.clientID("r", i)})
		if err == nil {
			r.conns = append(r.conns, c)
			err = c.subscribe(1, 0, r.topic(i))
		}
		if err != nil {
			closeAll(r.conns)
			return nil, err
		}
		w.serve(c, &resident{r: r, version: c.version})
	}
	r.sender.Go(r.send)
	return r, nil
}

func (r *residents) topic(i int) string { return r.w.cfg.topic(i) + "/resident" }

// send is the goroutine that publishes until stop.
func (r *residents) send() {
	tick := time.NewTicker(residentGap)
	defer tick.Stop()
	payload := append(make([]byte, stampSize), r.w.filler...)
	for i := 0; ; i = (i + 1) % len(r.conns) {
		select {
		case <-r.over:
			return
		case <-tick.C:
		}
		stamp{due: r.w.now()}.put(payload, r.w.tag)
		if err := r.conns[i].send(&packets.Publish{Topic: r.topic(i), Payload: payload}); err != nil {
			r.w.fail(err)
			return
		}
		r.sent.Add(1)
	}
}

// stop waits for the messages in flight, which may be the slowest, and disconnects.
func (r *residents) stop() {
	close(r.over)
	r.sender.Wait()
	r.w.await(r.received.Load, r.sent.Load())
	closeAll(r.conns)
}

func (r *residents) report(res *Result) {
	res.Lost += max(0, r.sent.Load()-r.received.Load())
	if l := r.before.latency(); l != nil {
		res.addMetric("connected p99 before", l.P99, "us")
	}
	if l := r.during.latency(); l != nil {
		res.addMetric("connected p50 during", l.P50, "us")
		res.addMetric("connected p99 during", l.P99, "us")
	}
}

// resident handles the packets of one of the residents.
type resident struct {
	r       *residents
	version packets.Version
	publish packets.Publish
}

func (h *resident) packet(first byte, body []byte) error {
	if packets.Type(first>>4) != packets.TypePublish || h.publish.Decode(first&15, body, h.version) != nil {
		return unexpected(first, body, h.version)
	}
	w := h.r.w
	s, ok := readStamp(h.publish.Payload, w.tag, w.filler)
	if !ok {
		return nil // it counts as lost
	}
	times := &h.r.before
	if began := w.began.Load(); began > 0 && s.due >= began {
		times = &h.r.during
	}
	times.add(0, []int64{w.now() - s.due})
	h.r.received.Add(1)
	return nil
}

func (*resident) batch(int64) error { return nil }
