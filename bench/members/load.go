//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
)

// load describes pairs of a publisher and a subscriber, each with its own topic. A publisher sends a batch of
// 256-byte messages, and waits until it is delivered and acknowledged before it sends the next.
type load struct {
	name         string
	pairs, batch int
	qos          byte
	durable      bool // the subscribers' sessions are in the store
}

// run returns the CPU time per message of each of the two brokers, in microseconds.
func (l load) run(from, to *broker) (took [2]float64, err error) {
	pairs := make([]pair, l.pairs)
	for i := range pairs {
		defer pairs[i].close()
		if err := pairs[i].connect(l, fmt.Sprint("pair", i), from, to); err != nil {
			return took, err
		}
	}
	before, err := cpuTimes(from, to)
	if err != nil {
		return took, err
	}
	var running sync.WaitGroup
	var messages atomic.Int64
	errs, end := make([]error, len(pairs)), time.Now().Add(*period)
	for i := range pairs {
		running.Go(func() {
			for errs[i] == nil && time.Now().Before(end) {
				errs[i] = pairs[i].exchange(l)
				messages.Add(int64(l.batch))
			}
		})
	}
	running.Wait()
	after, err := cpuTimes(from, to)
	for i := range took {
		took[i] = float64((after[i] - before[i]).Microseconds()) / float64(messages.Load())
	}
	return took, errors.Join(append(errs, err)...)
}

func cpuTimes(from, to *broker) (times [2]time.Duration, err error) {
	if times[0], err = from.cpuTime(); err == nil {
		times[1], err = to.cpuTime()
	}
	return times, err
}

type pair struct {
	pub, sub *rawclient.Conn
	batch    []byte // the encoded batch; the subscriber receives the same number of bytes
	buf      []byte
	acks     []byte
}

func (p *pair) connect(l load, name string, from, to *broker) (err error) {
	for i := range l.batch {
		pk := &packets.Publish{Topic: name, Payload: make([]byte, 256), QoS: l.qos, PacketID: uint16(i+1) * uint16(l.qos)}
		if p.batch, err = pk.Append(p.batch, packets.V311); err != nil {
			return err
		}
	}
	p.buf = make([]byte, len(p.batch))
	if p.pub, err = dial(from, name+"-pub", true); err != nil {
		return err
	}
	if p.sub, err = dial(to, name+"-sub", !l.durable); err != nil {
		return err
	}
	return p.sub.Request(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: name, QoS: l.qos}}})
}

// close waits until the broker has read the last acknowledgements. Otherwise the next run would get those
// messages again.
func (p *pair) close() {
	if p.pub != nil {
		p.pub.Close()
	}
	if p.sub != nil {
		_ = p.sub.Request(new(packets.Pingreq)) // the run has already reported any error
		p.sub.Close()
	}
}

func dial(b *broker, clientID string, clean bool) (*rawclient.Conn, error) {
	conn, err := rawclient.Dial(context.Background(), "tcp", b.address, &packets.Connect{Version: packets.V311, ClientID: clientID, CleanStart: clean})
	if err != nil {
		return nil, err
	}
	return conn, conn.SetDeadline(time.Now().Add(*period + time.Minute))
}

func (p *pair) exchange(l load) error {
	if _, err := p.pub.Write(p.batch); err != nil {
		return err
	}
	if _, err := io.ReadFull(p.sub, p.buf); err != nil || l.qos == 0 {
		return err
	}
	p.acks = p.acks[:0]
	for size, end := len(p.buf)/l.batch, 0; end < len(p.buf); {
		end += size
		id := p.buf[end-258:] // the Packet Identifier precedes the payload
		p.acks = packets.AppendPuback(p.acks, packets.V311, uint16(id[0])<<8|uint16(id[1]), 0)
	}
	if _, err := p.sub.Write(p.acks); err != nil {
		return err
	}
	_, err := io.ReadFull(p.pub, p.acks)
	return err
}
