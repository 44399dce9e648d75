//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testport"
)

// payload has 70 bytes.
const payload = `{"id":"pump-0007","humidity":48.2,"seq":123456,"temp":21.5,"ok":false}`

// The publisher writes a batch at a time, and has at most so many batches that the broker has not
// acknowledged, or the subscriber has not got.
const (
	batch    = 50
	underWay = 16
)

// broker is a process, with a publisher and a subscriber.
type broker struct {
	process               *exec.Cmd
	dir                   string
	publisher, subscriber net.Conn
	acks, messages        *packets.Reader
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
	defer release() // by then the broker has it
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
	b.process = exec.CommandContext(ctx, linnet, "serve", "--config", file) //nolint:gosec // the program that is measured
	b.process.Stderr = os.Stderr
	if err := b.process.Start(); err != nil {
		return nil, err
	}
	if b.publisher, b.acks, err = connect(ctx, address); err != nil {
		return nil, err
	}
	if b.subscriber, b.messages, err = connect(ctx, address); err != nil {
		return nil, err
	}
	subscribe, err := (&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: s.filter, QoS: 1}}}).Append(nil, packets.V311)
	if err == nil {
		_, err = b.subscriber.Write(subscribe)
	}
	if err == nil {
		_, err = b.messages.ReadPacket()
	}
	return b, err
}

// connect returns a client's connection as soon as the broker is there.
func connect(ctx context.Context, address string) (conn net.Conn, r *packets.Reader, err error) {
	for range 300 {
		select {
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		case <-time.After(100 * time.Millisecond):
		}
		if conn, err = new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
			_, r, err = client.Handshake(ctx, conn, &packets.Connect{Version: packets.V311, CleanStart: true})
			return conn, r, err
		}
	}
	return nil, nil, err
}

func (b *broker) stop() {
	if b.process != nil && b.process.Process != nil {
		_, _ = b.process.Process.Kill(), b.process.Wait() // it has nothing to keep
	}
	_ = os.RemoveAll(b.dir) // or else it stays among the temporary files
}

// processorTime is what all threads of the broker have used.
func (b *broker) processorTime() (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", b.process.Process.Pid))
	for _, file := range threads {
		text, _ := os.ReadFile(file)
		first, _, _ := strings.Cut(string(text), " ")
		ns, _ := strconv.ParseInt(first, 10, 64) // 0 for a thread that has ended
		sum += time.Duration(ns)
	}
	return sum
}

// pass publishes n messages, and waits until the subscriber has so many for each.
func (b *broker) pass(n, gets int) error {
	deadline := time.Now().Add(5 * time.Minute)
	if err := errors.Join(b.publisher.SetDeadline(deadline), b.subscriber.SetDeadline(deadline)); err != nil {
		return err
	}
	acknowledged, delivered := make(chan struct{}, n/batch), make(chan struct{}, n/batch) // one for each batch
	var errs [3]error
	var reading sync.WaitGroup
	reading.Go(func() { errs[0] = read(b.publisher, b.acks, n, batch, acknowledged) })
	reading.Go(func() { errs[1] = read(b.subscriber, b.messages, n*gets, batch*gets, delivered) })
	var out []byte
	for sent := 0; sent < n && errs[2] == nil; {
		if sent >= underWay*batch {
			<-acknowledged
			<-delivered
		}
		out = out[:0]
		for range batch {
			pk := packets.Publish{Topic: "sensors/pump", Payload: []byte(payload), QoS: 1, PacketID: uint16(sent%60_000 + 1)}
			out, _ = pk.Append(out, packets.V311) // it can be encoded
			sent++
		}
		_, errs[2] = b.publisher.Write(out)
	}
	reading.Wait()
	return errors.Join(errs[:]...)
}

// read reads n packets, and after so many acknowledges those that are messages, and tells.
func read(conn net.Conn, r *packets.Reader, n, each int, tell chan<- struct{}) error {
	defer close(tell)
	var acks []byte
	for got := 1; got <= n; got++ {
		pk, err := r.ReadPacket()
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
		tell <- struct{}{}
	}
	return nil
}
