package loadgen

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// options holds the flags that are not part of a Config.
type options struct {
	json    bool
	clients int
	sources string
	restart string
	version int
	qos     int
}

// newFlags binds the flags of a pattern to a Config.
func newFlags(s *pattern, c *Config, o *options, stderr io.Writer) *flag.FlagSet {
	fs := flag.NewFlagSet("bench "+s.name, flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.Usage = func() {
		printf(stderr, "usage: linnet bench %s [flags] [url]\n%s\n\n", s.name, s.about)
		fs.PrintDefaults()
	}
	fs.StringVar(&c.URL, "url", "tcp://127.0.0.1:1883", "broker: tcp, tls, ws, wss with host and port, or unix with a path")
	fs.BoolVar(&c.AllowRemote, "allow-remote", false, "permit a broker that is not on this machine")
	fs.BoolVar(&c.Insecure, "insecure", false, "accept any certificate")
	fs.TextVar((*group)(&c.Group), "group", group(0), "only key-exchange group of TLS: X25519, P-256, P-384, P-521 or X25519MLKEM768 (default: several)")
	fs.StringVar(&o.sources, "source", "", "local addresses to connect from, in turn, such as 127.0.0.1,127.0.0.2")
	fs.IntVar(&o.version, "version", 4, "MQTT version: 3 (3.1), 4 (3.1.1) or 5")
	fs.StringVar(&c.Username, "username", "", "user name; %i is the number of a device in a wave")
	fs.StringVar(&c.Password, "password", "", "password; %i as in -username")
	fs.StringVar(&c.Topic, "topic", "", "pattern of topics, %i is a number (default bench/"+s.name+"/%i)")
	fs.IntVar(&o.qos, "qos", 0, "QoS of messages and subscriptions")
	fs.BoolVar(&c.Durable, "durable", false, "subscribers with durable sessions, and the times of acknowledgements; QoS 1 at least (p2p, fanout, fanin, wildcard, latency)")
	fs.IntVar(&c.Size, "size", max(s.size, stampSize), "bytes of payload, at least 16")
	fs.IntVar(&o.clients, "clients", 0, "sets the larger of -publishers and -subscribers, or the number of pairs")
	fs.IntVar(&c.Publishers, "publishers", s.publishers, "publishing connections")
	fs.IntVar(&c.Subscribers, "subscribers", s.subscribers, "subscribing connections")
	fs.IntVar(&c.Filters, "filters", s.filters, "subscriptions of all connections (sub, wildcard, connect)")
	fs.IntVar(&c.Bystanders, "bystanders", 0, "subscriptions that match nothing, held by further connections")
	fs.Float64Var(&c.Churn, "churn", 0, "further subscriptions per second, made while messages pass")
	fs.IntVar(&c.Deaf, "deaf", 0, "further subscribers that never read (p2p, fanout, latency)")
	fs.IntVar(&c.Slow, "slow", 0, "further subscribers that read 64 KiB a second (p2p, fanout, latency)")
	fs.IntVar(&c.Brisk, "brisk", 0, "further subscribers like these that read everything, to compare with (p2p, fanout, latency)")
	fs.Float64Var(&c.Rate, "rate", s.rate, "messages or connections per second of all together; 0: as fast as it goes")
	fs.Int64Var(&c.Count, "count", s.count, "messages of each publisher (retained, offline: in all; wave: queued for each device); 0: until -duration")
	fs.DurationVar(&c.Duration, "duration", 0, "time to measure (default 10s without a count)")
	fs.DurationVar(&c.Warmup, "warmup", 0, "time before the measurement")
	fs.IntVar(&c.Window, "window", 0, "messages on their way to a subscriber (default about 1 MiB, at most 4096)")
	fs.IntVar(&c.Inflight, "inflight", 128, "unacknowledged QoS 1 and 2 messages of a publisher")
	fs.DurationVar(&c.IdleTimeout, "patience", 10*time.Second, "give up when nothing came for so long")
	fs.DurationVar(&c.Idle, "idle", 30*time.Second, "let connections rest before their memory is measured (connect with -pid)")
	if s.name == "wave" {
		fs.BoolVar(&c.Resume, "resume", false, "devices resume their TLS sessions")
		fs.StringVar(&o.restart, "restart", "", "command that restarts the broker before the wave, such as \"systemctl restart linnet\"; no shell reads it")
		fs.BoolVar(&c.Keep, "keep", false, "leave the sessions and retained messages in the broker")
	}
	fs.IntVar(&c.PID, "pid", 0, "process of the broker, to report its CPU time and memory")
	fs.BoolVar(&o.json, "json", false, "print the result as JSON")
	return fs
}

// apply moves the options into the Config.
func (o *options) apply(s *pattern, c *Config) error {
	if o.version < 3 || o.version > 5 {
		return fmt.Errorf("-version is %d, want 3, 4 or 5", o.version)
	}
	if o.qos < 0 || o.qos > 2 {
		return fmt.Errorf("-qos is %d, want 0, 1 or 2", o.qos)
	}
	c.Version, c.QoS = packets.Version(o.version), byte(o.qos)
	if o.sources != "" {
		c.Sources = strings.Split(o.sources, ",")
	}
	if words := strings.Fields(o.restart); len(words) > 0 {
		c.Restart = func(ctx context.Context) (int, error) {
			if out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput(); err != nil { //nolint:gosec // the user's own command
				return 0, fmt.Errorf("%w: %s", err, out)
			}
			return 0, nil
		}
	}
	if o.clients < 0 {
		return fmt.Errorf("-clients is %d, want a number of connections", o.clients)
	}
	if o.clients > 0 && s.publishers >= s.subscribers {
		c.Publishers = o.clients
	}
	if o.clients > 0 && s.subscribers >= s.publishers {
		c.Subscribers = o.clients
	}
	return nil
}

// group is a TLS key-exchange group as a flag.
type group tls.CurveID

var groups = map[string]tls.CurveID{
	"": 0, "X25519": tls.X25519, "P-256": tls.CurveP256, "P-384": tls.CurveP384, "P-521": tls.CurveP521,
	"X25519MLKEM768": tls.X25519MLKEM768,
}

func (g group) MarshalText() ([]byte, error) {
	for name, id := range groups {
		if id == tls.CurveID(g) {
			return []byte(name), nil
		}
	}
	return nil, fmt.Errorf("group %d has no name here", g)
}

func (g *group) UnmarshalText(text []byte) error {
	id, ok := groups[string(text)]
	if !ok {
		return fmt.Errorf("no key-exchange group is called %q", text)
	}
	*g = group(id)
	return nil
}
