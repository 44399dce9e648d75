// Command outcomes measures what a rule on outcomes costs: the broker's CPU time for each QoS 1 command to a connected
// device with a durable session, without a rule and with several kinds of rule.
//
//	go build ./cmd/linnet && go run ./bench/outcomes
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
)

// setup is one rule. receipts reports whether it publishes a message for each command.
type setup struct {
	name, rule string
	receipts   bool
}

var setups = []setup{
	{"no rule", "", false},
	{"other topics", "filters: ['other/#'], events: [acknowledged, dropped]", false},
	{"dropped", "filters: ['cmd/#'], events: [dropped]", false},
	{"all outcomes", "filters: ['cmd/#'], events: [acknowledged, dropped]", true},
}

type load struct {
	program   string
	n, window int
}

func main() {
	var l load
	flag.StringVar(&l.program, "linnet", "./linnet", "`program`")
	flag.IntVar(&l.n, "n", 200_000, "number of `commands`")
	flag.IntVar(&l.window, "inflight", 100, "unacknowledged `commands` of the publisher")
	rounds := flag.Int("rounds", 3, "`number` of alternating runs")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := l.compare(ctx, os.Stdout, max(1, *rounds))
	stop()
	if err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("outcomes", "err", err)
		os.Exit(1)
	}
}

// compare prints the median of each setup.
func (l *load) compare(ctx context.Context, out io.Writer, rounds int) error {
	times := make([][]time.Duration, len(setups))
	for range rounds {
		for i, s := range setups {
			took, err := l.measure(ctx, s)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			times[i] = append(times[i], took/time.Duration(l.n))
		}
	}
	for i, s := range setups {
		slices.Sort(times[i])
		median := times[i][rounds/2]
		if _, err := fmt.Fprintf(out, "%-13s %10v per command, %.2f times %v\n", s.name, median, float64(median)/float64(times[0][rounds/2]), times[i]); err != nil {
			return err
		}
	}
	return nil
}

func (l *load) measure(ctx context.Context, s setup) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // kills the broker
	defer cancel()
	dir, err := os.MkdirTemp("", "outcomes")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the directory is temporary
	text := "listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: 'off'}\nlog: {format: json}\n"
	if s.rule != "" {
		text += "rules: [{name: r, " + s.rule + ", value: '{id: payload.id, device: receiver, event: event}', to: [{publish: receipts}]}]\n"
	}
	config := filepath.Join(dir, "linnet.yaml")
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return 0, err
	}
	broker, err := brokerproc.Start(ctx, brokerproc.Options{Command: []string{l.program, "serve", "-c", config, "--data", filepath.Join(dir, "data")}})
	if err != nil {
		return 0, err
	}
	address, err := broker.AwaitReady(ctx)
	if err == nil {
		err = l.run(ctx, address, s.receipts)
	}
	if err := errors.Join(err, broker.Kill()); err != nil {
		return 0, err
	}
	return broker.CPUTime(), nil
}

// run returns when all commands, and all receipts if there are any, have arrived.
func (l *load) run(ctx context.Context, address string, receipts bool) error {
	subscriptions := []packets.Subscription{{Filter: "cmd/#", QoS: 1}}
	if receipts {
		subscriptions = append(subscriptions, packets.Subscription{Filter: "receipts"})
	}
	var wg sync.WaitGroup
	errs := make([]error, len(subscriptions))
	for i, sub := range subscriptions {
		c, err := dial(ctx, address, fmt.Sprint("subscriber", i))
		if err != nil {
			return err
		}
		if err := c.Request(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{sub}}); err != nil {
			return err
		}
		wg.Go(func() { errs[i] = l.receive(c) })
	}
	err := l.publish(ctx, address)
	wg.Wait()
	return errors.Join(append(errs, err)...)
}

// dial returns a connection that ends with ctx.
func dial(ctx context.Context, address, clientID string) (*rawclient.Conn, error) {
	connect := &packets.Connect{Version: packets.V5, ClientID: clientID}
	connect.Properties.SessionExpiryInterval, connect.Properties.ReceiveMaximum = 3600, 1000
	c, err := rawclient.Dial(ctx, "tcp", address, connect)
	if err == nil {
		c.BufferReads(64 << 10)
		context.AfterFunc(ctx, func() { _ = c.Close() })
	}
	return c, err
}

func (l *load) receive(c *rawclient.Conn) error {
	for range l.n {
		pk, err := c.ReadPacket()
		if m, ok := pk.(*packets.Publish); ok && m.QoS > 0 {
			err = c.Send(&packets.Puback{PacketID: m.PacketID})
		}
		if err != nil {
			return err
		}
	}
	return c.Request(&packets.Pingreq{}) // flushes the last acknowledgments
}

func (l *load) publish(ctx context.Context, address string) error {
	c, err := dial(ctx, address, "backend")
	for sent, acknowledged := 0, 0; acknowledged < l.n && err == nil; acknowledged++ {
		for ; sent < l.n && sent-acknowledged < l.window && err == nil; sent++ {
			payload := fmt.Appendf(nil, `{"id":%d,"action":"open","valve":"north","seconds":600}`, sent)
			err = c.Send(&packets.Publish{Topic: "cmd/valve", Payload: payload, QoS: 1, PacketID: uint16(sent%l.window) + 1})
		}
		if err == nil {
			_, err = c.ReadPacket()
		}
	}
	return err
}
