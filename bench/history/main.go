// Command history measures what a message history costs, with the store that the program has by default:
// the broker's CPU time for a message with and without one; then, with many messages, its memory, the
// time to find those of one topic, what a reader of all of them does to a publisher, and removing half.
//
//	go run ./bench/history
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

func main() {
	sent := flag.Int("sent", 200_000, "number of messages in each run that measures CPU time")
	kept := flag.Int("kept", 10_000_000, "number of messages in the large history")
	broker := flag.String("broker", "", "internal: run as the broker, with or without history, until standard input is closed")
	flag.Parse()
	if err := run(context.Background(), os.Stdout, *broker, *sent, *kept); err != nil {
		fmt.Fprintln(os.Stderr, "history:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, broker string, sent, kept int) (err error) {
	dir, err := os.MkdirTemp("", "linnet-history")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if broker != "" {
		return serve(out, dir, broker == "with")
	}
	if sent > 0 {
		payloads := readings(costPayload)
		err = errors.Join(measureCost(ctx, out, traffic{500, 1, sent, payloads}), measureCost(ctx, out, traffic{10, 64, sent, payloads}))
	}
	if err == nil && kept > 0 {
		err = measureSize(ctx, out, dir, kept)
	}
	return err
}

// open returns a running broker whose history is limited to the given size. With 0, it has no history.
func open(dir string, bytes int64, ls ...mqtt.Listener) (*mqtt.Server, error) {
	store, err := pebble.NewStore(pebble.Options{Dir: dir}, storage.Options{})
	if err != nil {
		return nil, err
	}
	options := &mqtt.Options{Store: store, Listeners: ls, Hooks: []any{new(auth.AllowHook)}}
	options.Capabilities.MaximumDurableQueueMessages = 1 << 30
	if bytes > 0 {
		options.MessageHistories = []mqtt.MessageHistory{{Name: "sensors", Filters: []string{"sensors/#"}, MaximumBytes: bytes}}
	}
	s := mqtt.New(options)
	return s, s.Serve()
}

const unbounded = 1 << 40

func serve(out io.Writer, dir string, keeps bool) error {
	var bytes int64
	if keeps {
		bytes = unbounded
	}
	l := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	s, err := open(dir, bytes, l)
	if err != nil {
		return err
	}
	printLine(out, "%s", l.Address())
	_, err = io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, s.Close(), compact(dir))
}

// compact runs the storage engine's deferred compactions, so that their cost is included.
func compact(dir string) error {
	engine, err := pebble.Open(pebble.Options{Dir: dir})
	if err != nil {
		return err
	}
	return errors.Join(engine.Compact(), engine.Close())
}

func printLine(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintf(out, format+"\n", args...)
}

// reading returns JSON of about size bytes whose values are random.
func reading(size int) []byte {
	b := fmt.Appendf(make([]byte, 0, size+32), `{"temperature":%.2f`, 30*rand.Float64())
	for i := 0; len(b) < size-16; i++ {
		b = fmt.Appendf(b, `,"value%d":%d`, i, rand.IntN(1e6))
	}
	return append(b, '}')
}

// readings returns enough different payloads that no block of the store contains a duplicate.
func readings(size int) [][]byte {
	all := make([][]byte, 20_011)
	for i := range all {
		all[i] = reading(size)
	}
	return all
}
