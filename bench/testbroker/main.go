// Command testbroker runs the plain broker of package mqtt on one port, for benchmarks. It has no
// authentication, configuration file or log, and can serve profiles.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	_ "net/http/pprof" //nolint:gosec // on loopback, and only with -pprof
	"os"
	"os/signal"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// settings are the flags.
type settings struct {
	address, profiles string
	websocket         bool
	cert, key, data   string
	queue, inflight   int
	debug, observer   bool
}

func main() {
	var set settings
	flag.StringVar(&set.address, "listen", "127.0.0.1:1883", "address of the MQTT listener")
	flag.BoolVar(&set.websocket, "websocket", false, "use WebSocket on the listener")
	flag.StringVar(&set.cert, "cert", "", "PEM certificate file; enables TLS on the listener")
	flag.StringVar(&set.key, "key", "", "PEM private key file for -cert")
	flag.StringVar(&set.profiles, "pprof", "", "loopback address to serve pprof profiles on")
	flag.StringVar(&set.data, "data", "", "store directory (default: memory only)")
	flag.IntVar(&set.queue, "queue", 10_000_000, "maximum number of queued messages per session")
	flag.IntVar(&set.inflight, "inflight", 0, "maximum number of in-flight messages per client; 0 uses the broker's default")
	flag.BoolVar(&set.observer, "observer", false, "count messages in a hook")
	flag.BoolVar(&set.debug, "debug", false, "enable debug logging")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, &set)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "testbroker:", err)
		os.Exit(1)
	}
}

// observer counts published messages, separately for each client. A counter shared by all CPUs would cost
// more than the rest of the hook.
type observer struct{ clients atomic.Int64 }

type observed struct{ messages, bytes atomic.Int64 }

// OnPublished counts.
func (o *observer) OnPublished(cl *mqtt.Client, pk *packets.Publish) {
	n, ok := cl.Value(o).(*observed)
	if !ok {
		n = new(observed)
		cl.SetValue(o, n)
		o.clients.Add(1)
	}
	n.messages.Add(1)
	n.bytes.Add(int64(len(pk.Payload)))
}

var _ mqtt.OnPublished = (*observer)(nil)

// listener returns the listener that the flags select.
func (set *settings) listener() (mqtt.Listener, error) {
	cfg := &listeners.Config{}
	if set.cert != "" {
		pair, err := tls.LoadX509KeyPair(set.cert, set.key)
		if err != nil {
			return nil, err
		}
		cfg.TLSConfig = &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	}
	if set.websocket {
		return listeners.NewWebsocket("mqtt", set.address, cfg), nil
	}
	return listeners.NewTCP("mqtt", set.address, cfg), nil
}

func run(ctx context.Context, set *settings) error {
	opts := &mqtt.Options{}
	opts.Capabilities.MaximumQueueMessages = set.queue
	opts.Capabilities.MaximumInflight = uint16(set.inflight)
	opts.Capabilities.MaximumDurableQueueMessages = set.queue
	opts.Capabilities.MaximumDurableQueueBytes = 8 << 30
	if set.debug {
		opts.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	if set.data != "" {
		store, err := pebble.NewStore(pebble.Options{Dir: set.data}, storage.Options{})
		if err != nil {
			return err
		}
		opts.Store = store
	}
	s := mqtt.New(opts)
	if err := s.AddHook(new(auth.AllowHook), nil); err != nil {
		return err
	}
	if set.observer {
		if err := s.AddHook(new(observer), nil); err != nil {
			return err
		}
	}
	l, err := set.listener()
	if err != nil {
		return err
	}
	if err := s.AddListener(l); err != nil {
		return err
	}
	if set.profiles != "" {
		p := &http.Server{Addr: set.profiles, ReadHeaderTimeout: time.Second}
		stop := context.AfterFunc(ctx, func() { _ = p.Close() }) // the process is exiting
		defer stop()
		go func() { //arch:ok ends with the process
			if err := p.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
				fmt.Fprintln(os.Stderr, "testbroker:", err)
			}
		}()
	}
	return s.Run(ctx)
}
