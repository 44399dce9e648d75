//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

// payload has 70 bytes.
const payload = `{"id":"pump-0007","humidity":48.2,"seq":123456,"temp":21.5,"ok":false}`

// The publisher writes one batch at a time. At most inflightBatches are unacknowledged or undelivered.
const (
	batch           = 50
	inflightBatches = 16
)

// broker is a process, with a publisher and a subscriber.
type broker struct {
	process               *brokerproc.Process
	dir                   string
	publisher, subscriber *rawclient.Conn
}

func start(ctx context.Context, linnet string, s *scenario) (_ *broker, err error) {
	b := &broker{}
	if b.dir, err = os.MkdirTemp("", "linnet-rules"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			b.stop()
		}
	}()
	port, release, err := testport.Reserve()
	if err != nil {
		return nil, err
	}
	defer release() // the broker has bound the port by then
	address := fmt.Sprint("127.0.0.1:", port)
	var rules []string
	for i := range s.rules {
		rules = append(rules, strings.ReplaceAll("{name: r#, "+s.rule+"}", "#", strconv.Itoa(i)))
	}
	file := filepath.Join(b.dir, "linnet.yaml")
	text := fmt.Appendf(nil, "data_dir: %s\nlisteners: [{protocol: tcp, address: %s}]\nadmin: {address: 127.0.0.1:0}\nlog: {level: error}\nrules: [%s]\n",
		filepath.Join(b.dir, "data"), address, strings.Join(rules, ",\n  "))
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, err
	}
	if b.process, err = brokerproc.Start(ctx, brokerproc.Options{Command: []string{linnet, "serve", "--config", file}, Stderr: os.Stderr}); err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := b.process.AwaitListening(starting, "tcp", address); err != nil {
		return nil, err
	}
	connect := &packets.Connect{Version: packets.V311, CleanStart: true}
	if b.publisher, err = rawclient.Dial(ctx, "tcp", address, connect); err != nil {
		return nil, err
	}
	if b.subscriber, err = rawclient.Dial(ctx, "tcp", address, connect); err != nil {
		return nil, err
	}
	return b, b.subscriber.Request(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: s.filter, QoS: 1}}})
}

func (b *broker) stop() {
	if b.process != nil {
		_ = b.process.Kill() // it may have exited already
	}
	_ = os.RemoveAll(b.dir) // the directory is temporary
}

// cpuTime returns the CPU time of all threads of the broker.
func (b *broker) cpuTime() (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", b.process.Process.Pid))
	for _, file := range threads {
		text, _ := os.ReadFile(file)
		first, _, _ := strings.Cut(string(text), " ")
		ns, _ := strconv.ParseInt(first, 10, 64) // 0 for a thread that has exited
		sum += time.Duration(ns)
	}
	return sum
}

// pass publishes n messages, and waits until the subscriber has received gets messages for each.
func (b *broker) pass(n, gets int) error {
	deadline := time.Now().Add(5 * time.Minute)
	if err := errors.Join(b.publisher.SetDeadline(deadline), b.subscriber.SetDeadline(deadline)); err != nil {
		return err
	}
	acknowledged, delivered := make(chan struct{}, n/batch), make(chan struct{}, n/batch) // one for each batch
	var errs [3]error
	var reading sync.WaitGroup
	reading.Go(func() { errs[0] = read(b.publisher, n, batch, acknowledged) })
	reading.Go(func() { errs[1] = read(b.subscriber, n*gets, batch*gets, delivered) })
	var out []byte
	for sent := 0; sent < n && errs[2] == nil; {
		if sent >= inflightBatches*batch {
			<-acknowledged
			<-delivered
		}
		out = out[:0]
		for range batch {
			pk := packets.Publish{Topic: "sensors/pump", Payload: []byte(payload), QoS: 1, PacketID: uint16(sent%60_000 + 1)}
			out, _ = pk.Append(out, packets.V311) // the packet is valid
			sent++
		}
		_, errs[2] = b.publisher.Write(out)
	}
	reading.Wait()
	return errors.Join(errs[:]...)
}

// read reads n packets. After every group of each packets, it acknowledges the messages among them and
// signals on done.
func read(conn *rawclient.Conn, n, each int, done chan<- struct{}) error {
	defer close(done)
	var acks []byte
	for got := 1; got <= n; got++ {
		pk, err := conn.ReadPacket()
		if err != nil {
			return err
		}
		if m, ok := pk.(*packets.Publish); ok {
			acks = packets.AppendAck(acks, packets.TypePuback, packets.V311, m.PacketID, packets.CodeSuccess)
		}
		if got%each != 0 {
			continue
		}
		if len(acks) > 0 {
			if _, err := conn.Write(acks); err != nil {
				return err
			}
		}
		acks = acks[:0]
		done <- struct{}{}
	}
	return nil
}
