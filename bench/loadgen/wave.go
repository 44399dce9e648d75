package loadgen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/yield"
	"github.com/linnetmq/linnet/packets"
)

// wave is a reconnect storm: a fleet of devices that all reconnect at once. Each device has a durable session
// with queued messages, and a retained message.
type wave struct {
	*bench
	devices []*device
	// cpuSlots is a semaphore for the generator's own TLS computations. They must leave a CPU to the
	// connected clients, so that the measured delays are the broker's.
	cpuSlots chan struct{}
	makeWay  *yield.Point

	served, resumed, failures atomic.Int64
	began, lastServed         atomic.Int64
	lastFailure               atomic.Pointer[error]
}

// runWave prepares the fleet, restarts the broker if it can, and measures the time until the last
// device is served.
func runWave(b *bench) error {
	w := newWave(b)
	defer w.makeWay.Close()
	if err := w.prepare(); err != nil {
		return err
	}
	if err := w.restart(); err != nil {
		return err
	}
	if err := w.reconnectAll(); err != nil || b.cfg.Keep {
		return err
	}
	return w.cleanUp()
}

func newWave(b *bench) *wave {
	w := &wave{bench: b, makeWay: yield.New(), devices: make([]*device, b.cfg.Subscribers), cpuSlots: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)-1))}
	for i := range w.devices {
		d := &device{w: w, number: i, tls: b.target.tls, due: make(chan struct{})}
		if d.tls != nil && b.cfg.Resume {
			d.tls = d.tls.Clone()
			d.tls.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		}
		w.devices[i] = d
	}
	return w
}

// prepare gives each device its session, and then its messages.
func (w *wave) prepare() error {
	var prepared atomic.Int64
	defer w.startCount("prepared", prepared.Load, int64(len(w.devices)))()
	err := w.each(len(w.devices), func(i int) error {
		d := w.devices[i]
		c, err := d.connect(w.ctx, nil)
		if err != nil {
			return fmt.Errorf("connect device %d: %w", i, err)
		}
		defer c.close()
		prepared.Add(1)
		return c.subscribe(1, 1, d.queueTopic())
	})
	if err != nil {
		return err
	}
	w.res.Published = int64(len(w.devices)) * (w.cfg.Count + 1)
	return w.publishForAll(func(d *device) (all []packets.Publish) {
		for n := range w.cfg.Count {
			all = append(all, packets.Publish{Topic: d.queueTopic(), Payload: d.payload(n)})
		}
		return append(all, packets.Publish{Topic: d.stateTopic(), Retain: true, Payload: d.payload(w.cfg.Count)})
	})
}

// publishForAll publishes the messages of each device at QoS 1, and waits for the acknowledgements.
func (w *wave) publishForAll(messages func(d *device) []packets.Publish) error {
	c, err := w.connect(w.ctx, identity{clientID: w.clientID("p", 0)})
	if err != nil {
		return err
	}
	defer c.close()
	window := w.cfg.Inflight
	if n := int(c.connack.Properties.ReceiveMaximum); n > 0 {
		window = min(window, n) // [MQTT-3.3.4-7]
	}
	var batch []packets.Publish
	for i, d := range w.devices {
		batch = append(batch, messages(d)...)
		for len(batch) >= window || len(batch) > 0 && i == len(w.devices)-1 {
			n := min(len(batch), window)
			if err := c.publishAll(batch[:n], w.cfg.IdleTimeout); err != nil {
				return fmt.Errorf("publish for device %d: %w", i, err)
			}
			batch = batch[n:]
		}
	}
	return nil
}

// publishAll publishes at QoS 1 in one write, and waits for the acknowledgements. Use it only
// before serve.
func (c *conn) publishAll(all []packets.Publish, timeout time.Duration) (err error) {
	var b []byte
	for i := range all {
		all[i].QoS, all[i].PacketID = 1, packetID(int64(i))
		if b, err = all[i].Append(b, c.version); err != nil {
			return err
		}
	}
	if err := errors.Join(c.net.SetDeadline(time.Now().Add(timeout)), c.write(b)); err != nil {
		return err
	}
	for range all {
		answer, err := c.receive()
		if err != nil {
			return err
		}
		if ack, ok := answer.(*packets.Puback); !ok || ack.Code.Failed() {
			return fmt.Errorf("the broker answered with %+v", answer)
		}
	}
	return nil
}

// restart calls Config.Restart, if set, and waits until the broker accepts clients.
func (w *wave) restart() error {
	if w.cfg.Restart == nil {
		return nil
	}
	pid, err := w.cfg.Restart(w.ctx)
	if err == nil && pid != 0 {
		w.broker, err = newProcess(pid)
	}
	if err != nil {
		return fmt.Errorf("restart the broker: %w", err)
	}
	for until := time.Now().Add(w.cfg.IdleTimeout); ; {
		c, err := w.connect(w.ctx, identity{clientID: w.clientID("p", 0)})
		if err == nil {
			c.close()
			return nil
		}
		if time.Now().After(until) || !w.pause(100*time.Millisecond) {
			return fmt.Errorf("after the restart: %w", err)
		}
	}
}

// reconnectAll runs and measures the reconnect storm.
func (w *wave) reconnectAll() error {
	ctx, cancel := context.WithCancel(w.ctx)
	var running, ready sync.WaitGroup
	defer running.Wait()
	defer cancel()
	ready.Add(len(w.devices))
	for _, d := range w.devices {
		running.Go(func() { d.run(ctx, sync.OnceFunc(ready.Done)) })
	}
	ready.Wait()
	in, err := w.startResidents()
	if err != nil {
		return err
	}
	w.pause(w.cfg.Warmup)
	defer w.startCount("served", w.served.Load, int64(len(w.devices)))()
	from := w.sample()
	w.began.Store(from.at)
	w.release(newPace(w.cfg.Rate, 0, 1, from.at))
	w.await(w.served.Load, int64(len(w.devices)))
	to := w.sample()
	to.at = max(w.lastServed.Load(), from.at)
	in.stop()
	cancel()
	running.Wait()
	return w.report(from, to, in)
}

// release starts the devices, on a schedule if there is one.
func (w *wave) release(p pace) {
	makeWay := yield.New()
	defer makeWay.Close()
	for i, d := range w.devices {
		makeWay.Pass()
		if wait := p.at(int64(i)) - w.now(); wait > 0 && !w.pause(time.Duration(wait)) {
			return
		}
		close(d.due)
		runtime.Gosched() // let it dial before the next device starts
	}
}

func (w *wave) report(from, to sample, in *residents) error {
	res, all, served := w.res, int64(len(w.devices)), w.served.Load()
	w.rate(served, from, to)
	res.Latency = w.recorder.latency()
	res.Expected = res.Published
	for _, d := range w.devices {
		res.Received += d.received()
		res.Duplicates += d.duplicates
		res.Disordered += d.disordered
		res.Corrupt += d.corrupt
	}
	res.Lost = res.Expected - res.Received
	res.addMetric("last served after", res.Seconds, "s")
	res.addMetric("failed attempts", float64(w.failures.Load()), "")
	if w.target.tls != nil {
		res.addMetric("resumed TLS sessions", 100*float64(w.resumed.Load())/float64(all), "%")
	}
	in.report(res)
	if served == all {
		return nil
	}
	err := fmt.Errorf("%d of %d devices were not served", all-served, all)
	if last := w.lastFailure.Load(); last != nil {
		err = fmt.Errorf("%w; the last failed attempt: %w", err, *last)
	}
	return err
}

// cleanUp removes the sessions and the retained messages.
func (w *wave) cleanUp() error {
	err := w.each(len(w.devices), func(i int) error {
		c, err := w.connect(w.ctx, identity{clientID: w.clientID("d", i), user: i})
		if err == nil {
			c.close()
		}
		return err
	})
	return errors.Join(err, w.publishForAll(func(d *device) []packets.Publish {
		return []packets.Publish{{Topic: d.stateTopic(), Retain: true}}
	}))
}
