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

	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/duration"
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
	fs.StringVar(&c.URL, "url", "tcp://127.0.0.1:1883", "broker URL: tcp, tls, ws or wss with host and port, or unix with a path")
	fs.BoolVar(&c.AllowRemote, "allow-remote", false, "allow a broker that is not on localhost")
	fs.BoolVar(&c.Insecure, "insecure", false, "skip verification of the broker's certificate")
	fs.TextVar((*group)(&c.Group), "group", group(0), "offer only this TLS key-exchange group: X25519, P-256, P-384, P-521 or X25519MLKEM768 (default: several)")
	fs.StringVar(&o.sources, "source", "", "local addresses to connect from, used round-robin, such as 127.0.0.1,127.0.0.2")
	fs.IntVar(&o.version, "version", 4, "MQTT version: 3 (3.1), 4 (3.1.1) or 5")
	fs.StringVar(&c.Username, "username", "", "username; in the wave and fleet patterns, %i is replaced by the device number")
	fs.StringVar(&c.Password, "password", "", "password; %i is replaced as in -username")
	fs.StringVar(&c.Topic, "topic", "", "topic template; %i is replaced by a number (default bench/"+s.name+"/%i)")
	fs.IntVar(&o.qos, "qos", 0, "QoS of messages and subscriptions")
	fs.BoolVar(&c.Durable, "durable", false, "give subscribers durable sessions and report acknowledgment latency; implies at least QoS 1 (p2p, fanout, fanin, wildcard, latency, fleet)")
	c.Size = max(s.size, stampSize)
	fs.Var((*bytesize.Flag)(&c.Size), "size", "payload `size`, such as 256 or 64KiB; at least 16 bytes")
	fs.IntVar(&o.clients, "clients", 0, "number of clients: publishers in fanin, subscribers in fanout, or pairs in p2p")
	fs.IntVar(&c.Publishers, "publishers", s.publishers, "number of publishing connections")
	fs.IntVar(&c.Subscribers, "subscribers", s.subscribers, "number of subscribing connections")
	fs.IntVar(&c.Filters, "filters", s.filters, "total number of subscriptions (sub, wildcard, connect)")
	fs.IntVar(&c.Bystanders, "bystanders", 0, "number of extra subscriptions that match nothing, on separate connections")
	fs.Float64Var(&c.Churn, "churn", 0, "extra subscriptions to create per second during the run")
	fs.IntVar(&c.Deaf, "deaf", 0, "number of extra subscribers that never read (p2p, fanout, latency)")
	fs.IntVar(&c.Slow, "slow", 0, "number of extra subscribers that read 64 KiB per second (p2p, fanout, latency)")
	fs.IntVar(&c.Brisk, "brisk", 0, "number of extra subscribers that read at full speed, as a baseline for -deaf and -slow (p2p, fanout, latency)")
	fs.Float64Var(&c.Rate, "rate", s.rate, "total messages or connections per second; 0 for unlimited")
	fs.Int64Var(&c.Count, "count", s.count, "messages per publisher (retained, offline, fleet: in total; wave: queued per device); 0 to run for -duration")
	durationVar(fs, &c.Duration, "duration", 0, "`duration` of the measurement (default 10s without -count)")
	durationVar(fs, &c.Warmup, "warmup", 0, "warm-up `duration` before the measurement starts")
	fs.IntVar(&c.Window, "window", 0, "maximum undelivered messages per subscriber (default about 1 MiB, at most 4096)")
	fs.IntVar(&c.Inflight, "inflight", 128, "maximum unacknowledged QoS 1 and 2 messages per publisher")
	durationVar(fs, &c.IdleTimeout, "patience", 10*time.Second, "abort if nothing is received for this `duration`")
	durationVar(fs, &c.Idle, "idle", 30*time.Second, "`duration` for which connections stay idle before memory is measured (connect with -pid)")
	if s.name == "wildcard" {
		fs.IntVar(&c.Topics, "topics", 0, "number of random topics per publisher (default 1000)")
	}
	if s.name == "shared" || s.name == "fleet" {
		fs.BoolVar(&c.Ordered, "ordered", false, "fail on reordering even with several subscribers; for an ordered consumer group")
	}
	if s.name == "fleet" {
		fs.BoolVar(&c.Random, "random", false, "send at random times instead of evenly")
		fs.BoolVar(&c.Offline, "offline", false, "add a durable subscriber that is offline, so that every message must be stored")
		durationVar(fs, &c.AckDelay, "ack-delay", 0, "`duration` after which the backend acknowledges a message")
		fs.StringVar(&c.ShareName, "share-name", "", "`name` of the backend's shared subscription (default: random)")
	}
	if s.name == "wave" {
		fs.BoolVar(&c.Resume, "resume", false, "resume TLS sessions when devices reconnect")
		fs.StringVar(&o.restart, "restart", "", `command that restarts the broker before the wave, such as "systemctl restart linnet"; runs without a shell`)
		fs.BoolVar(&c.Keep, "keep", false, "do not delete the sessions and retained messages afterward")
	}
	fs.IntVar(&c.PID, "pid", 0, "process ID of the broker, to report its CPU time and memory")
	fs.BoolVar(&o.json, "json", false, "print the result as JSON")
	return fs
}

// durationVar defines a duration flag that also accepts days.
func durationVar(fs *flag.FlagSet, p *time.Duration, name string, value time.Duration, usage string) {
	*p = value
	fs.Var((*duration.Flag)(p), name, usage)
}

// apply moves the options into the Config.
func (o *options) apply(s *pattern, c *Config) error {
	if o.version < 3 || o.version > 5 {
		return fmt.Errorf("invalid -version %d; use 3, 4 or 5", o.version)
	}
	if o.qos < 0 || o.qos > 2 {
		return fmt.Errorf("invalid -qos %d; use 0, 1 or 2", o.qos)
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
		return fmt.Errorf("invalid -clients %d; it must not be negative", o.clients)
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
	return nil, fmt.Errorf("unknown key-exchange group %d", g)
}

func (g *group) UnmarshalText(text []byte) error {
	id, ok := groups[string(text)]
	if !ok {
		return fmt.Errorf("unknown key-exchange group %q", text)
	}
	*g = group(id)
	return nil
}
