package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

// config keeps the defaults, including the store, since most users run with them. $SYS is off, because its cost
// depends on how long a run takes.
const config = `data_dir: data
listeners: [{protocol: tcp, address: "%s"}]
admin: {address: "off"}
sys: {interval: "off"}
log: {level: error}
`

// minimumRunTime lets the broker reread its configuration, which it does once, two seconds after it starts. That costs
// as much as 7,000 messages, so it must be part of every run, including the idle one that is subtracted.
const minimumRunTime = 5 * time.Second

// countInstructions runs a broker for one scenario, and returns the instructions of the whole process.
func countInstructions(ctx context.Context, linnet string, s scenario) (int64, error) {
	linnet, err := filepath.Abs(linnet)
	if err != nil {
		return 0, err
	}
	dir, err := os.MkdirTemp("", "linnet-regression")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the directory is temporary
	port, release, err := testport.Reserve()
	if err != nil {
		return 0, err
	}
	defer release()
	address := fmt.Sprint("127.0.0.1:", port)
	if err := os.WriteFile(filepath.Join(dir, "linnet.yaml"), fmt.Appendf(nil, config, address), 0o600); err != nil {
		return 0, err
	}
	p, err := brokerproc.Start(ctx, brokerproc.Options{
		Command: []string{"valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=counts", linnet, "serve", "--config", "linnet.yaml"},
		Dir:     dir,
		Env:     []string{"GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1", "GOGC=off"}, // spinning threads, signals and collections depend on timing
	})
	if err != nil {
		return 0, err
	}
	if err = p.AwaitListening(ctx, "tcp", address); err == nil {
		checked := time.After(minimumRunTime)
		err = s.run(ctx, address)
		<-checked
	}
	if err := errors.Join(err, p.Stop(os.Interrupt, 5*time.Minute)); err != nil {
		return 0, fmt.Errorf("%w\n%s", err, p.Log())
	}
	counts, err := os.ReadFile(filepath.Join(dir, "counts"))
	if err != nil {
		return 0, err
	}
	_, summary, _ := strings.Cut(string(counts), "\nsummary:")
	return strconv.ParseInt(strings.TrimSpace(summary), 10, 64)
}

// run sends one batch at a time and waits for its delivery, so that the broker's reads have the same size in every run.
func (s scenario) run(ctx context.Context, address string) error {
	if s.connections > 0 {
		return s.connect(ctx, address)
	}
	var conns [2]*rawclient.Conn
	for i := range conns {
		c, err := rawclient.Dial(ctx, "tcp", address, &packets.Connect{Version: s.version, CleanStart: true})
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // everything has been received
		c.BufferReads(64 << 10)
		conns[i] = c
	}
	publisher, subscriber := conns[0], conns[1]
	err := subscriber.Request(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "sensors/+", QoS: s.qos}}})
	pk := packets.Publish{Topic: "sensors/pump", Payload: make([]byte, 64), QoS: s.qos}
	var batch []byte
	for range s.batch {
		pk.PacketID += uint16(min(s.qos, 1))
		batch, _ = pk.Append(batch, s.version) // the packet is valid
	}
	for i := 0; i < s.batches && err == nil; i++ {
		_, err = publisher.Write(batch)
		err = errors.Join(err, answer(publisher, s.batch*int(s.qos)), answer(subscriber, s.batch*int(max(s.qos, 1))))
	}
	return err
}

// connect connects one client at a time, and closes them all at the end.
func (s scenario) connect(ctx context.Context, address string) error {
	for i := range s.connections {
		c, err := rawclient.Dial(ctx, "tcp", address, &packets.Connect{Version: s.version, ClientID: fmt.Sprint("device", i), CleanStart: true, KeepAlive: 600})
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }() // the CONNACK has been received
	}
	return nil
}

// answer reads n packets, and acknowledges them as their QoS requires.
func answer(c *rawclient.Conn, n int) error {
	for range n {
		pk, err := c.ReadPacket()
		switch pk := pk.(type) {
		case *packets.Publish:
			switch pk.QoS {
			case 1:
				err = c.Send(&packets.Puback{PacketID: pk.PacketID})
			case 2:
				err = c.Send(&packets.Pubrec{PacketID: pk.PacketID})
			}
		case *packets.Pubrec:
			err = c.Send(&packets.Pubrel{PacketID: pk.PacketID})
		case *packets.Pubrel:
			err = c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
