package loadgen

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Config specifies a run. Except for Pattern and URL, a zero field selects the default of the pattern.
type Config struct {
	// Pattern is one of Patterns.
	Pattern string
	// URL names the broker: tcp://, tls://, ws://, wss:// with host and port,
	// or unix:// with the path of a socket.
	URL string
	// AllowRemote permits a broker that is not on localhost.
	AllowRemote bool
	// Insecure accepts any certificate.
	Insecure bool
	// Group is the only TLS key-exchange group offered; 0: Go's defaults.
	Group tls.CurveID
	// Sources are local IP addresses that are used in rotation, to open more connections than one address has
	// ports.
	Sources []string

	// Version is the protocol version; default MQTT 3.1.1.
	Version packets.Version
	// Username and Password are sent if the name is not empty. In a wave or fleet, %i is replaced by the number of the
	// device, and otherwise by 0.
	Username, Password string
	// Topic is the template for topics; %i is replaced by a number.
	Topic string

	// QoS of the messages and subscriptions.
	QoS byte
	// Durable gives subscribers sessions that outlive their connections and are
	// removed at the end, and reports the times from sending to PUBACK or
	// PUBCOMP. QoS is then at least 1. Pattern offline always does so.
	Durable bool
	// Size of the payload in bytes, at least 16 for the stamp.
	Size int
	// Publishers and Subscribers are numbers of connections.
	Publishers, Subscribers int
	// Filters is the total number of subscriptions in the patterns sub and
	// wildcard, and in connect, where they stay idle like their connections.
	Filters int
	// Topics is the number of random topics that each publisher rotates through in the pattern wildcard; by default
	// 1,000, or Filters if that is less.
	Topics int
	// Bystanders is the number of additional subscriptions that match nothing.
	Bystanders int
	// Churn is the number of additional subscriptions made per second during the run.
	Churn float64
	// Deaf is the number of extra subscribers that never read. In a fan-out they
	// join it and are sent 32 MiB beforehand; otherwise each has its own
	// publisher, which sends 20,000 messages a second regardless. Slow ones read
	// 64 KiB a second, Brisk ones everything.
	Deaf, Slow, Brisk int
	// Rate is messages (connect, wave: connections) per second of all publishers
	// together, on a fixed schedule; 0 is as fast as the window allows.
	Rate float64
	// ReceiveRate, if not 0, is the most messages per second that a subscriber handles, where a pattern verifies their order.
	ReceiveRate float64
	// Count is the number of messages: per publisher, or, where messages are
	// stored first (retained, offline), in total; in a wave, queued for each device.
	Count int64
	// Duration bounds patterns without a Count. Warmup precedes it and is not
	// measured; in the pattern sub, the connections are idle for that time.
	Duration, Warmup time.Duration
	// Window bounds the messages in flight to a receiver; by default about 1 MiB
	// of them, at most 4096.
	Window int
	// Inflight bounds the QoS 1 and 2 messages of a publisher that the broker
	// has not acknowledged; default 128.
	Inflight int
	// IdleTimeout aborts the run if nothing arrives for this long. It defaults to 10 s.
	IdleTimeout time.Duration
	// Idle is how long connections stay idle before their memory is measured.
	Idle time.Duration
	// Resume makes the devices of a wave resume their TLS sessions.
	Resume bool
	// Restart is called before a wave, and returns the broker's new PID or 0; nil: the
	// broker keeps running.
	Restart func(ctx context.Context) (pid int, err error)
	// Keep leaves the sessions and retained messages of a wave or fleet in the broker.
	Keep bool
	// Random makes the messages of a fleet arrive at random times, as a Poisson process, instead of evenly.
	Random bool
	// Offline gives a fleet a durable subscriber that is offline, so that every message must be stored.
	Offline bool
	// AckDelay is how long a fleet's backend takes to acknowledge a message, as over a long distance.
	AckDelay time.Duration
	// ShareName is that of a fleet's backend, for a broker that has declared it. The default is a random one.
	ShareName string
	// Ordered specifies that the broker keeps each publisher's order in a shared subscription, so that reordering is a fault.
	Ordered bool
	// PID identifies the broker's process, whose CPU time and memory are reported. 0 disables that.
	PID int
	// Progress, if not nil, receives one line per second.
	Progress io.Writer
}

// pattern describes one load pattern and its defaults.
type pattern struct {
	name, about             string
	publishers, subscribers int
	filters, size           int
	rate                    float64
	count                   int64
	run                     func(*bench) error
}

// patterns lists the patterns in the order of the help text.
var patterns = []pattern{
	{name: "connect", about: "connections per second, then memory per idle connection", subscribers: 1000, run: runConnect},
	{name: "pub", about: "publishers without subscribers", publishers: 10, run: runTraffic},
	{name: "sub", about: "subscriptions per second", subscribers: 100, filters: 10_000, run: runSubscribe},
	{name: "p2p", about: "one-to-one pairs of publishers and subscribers", publishers: 10, subscribers: 10, run: runTraffic},
	{name: "fanout", about: "one publisher to many subscribers", publishers: 1, subscribers: 100, run: runTraffic},
	{name: "fanin", about: "many publishers to one subscriber", publishers: 100, subscribers: 1, run: runTraffic},
	{name: "shared", about: "messages distributed over a shared subscription", publishers: 10, subscribers: 10, run: runTraffic},
	{name: "wildcard", about: "many wildcard filters: subscribe rate, then publish rate", publishers: 10, subscribers: 1000, filters: 100_000, run: runTraffic},
	{name: "retained", about: "publish retained messages, then receive them with one wildcard subscription", publishers: 10, subscribers: 1, count: 100_000, run: runRetained},
	{name: "offline", about: "queue messages for a durable session, then drain it", publishers: 1, subscribers: 1, count: 50_000, run: runOffline},
	{name: "latency", about: "latency at a fixed rate, measured from each message's scheduled send time", publishers: 1, subscribers: 1, rate: 1000, run: runTraffic},
	{name: "wave", about: "reconnect storm: time until every device has its queued and retained messages", subscribers: 2000, rate: 20_000, count: 5, run: runWave},
	{name: "fleet", about: "devices with durable sessions send single messages to a shared subscription, and a few reconnect", publishers: 1000, subscribers: 4, size: 64, rate: 1000, run: runFleet},
	{name: "stress", about: "publish all messages at once, then receive them; reports mqtt-stresser's metrics", publishers: 10, subscribers: 10, size: 20, count: 10_000, run: runStress},
}

func patternNamed(name string) *pattern {
	i := slices.IndexFunc(patterns, func(s pattern) bool { return s.name == name })
	if i < 0 {
		return nil
	}
	return &patterns[i]
}

// Patterns returns the names of all patterns.
func Patterns() []string {
	names := make([]string, len(patterns))
	for i := range patterns {
		names[i] = patterns[i].name
	}
	return names
}

const (
	defaultWindow   = 4096
	defaultInFlight = 1 << 20 // bytes
)

// withDefaults returns a copy with the defaults filled in, or an error that names an invalid field.
func (c Config) withDefaults() (Config, error) {
	s := patternNamed(c.Pattern)
	if s == nil {
		return c, fmt.Errorf("unknown pattern %q; use one of %v", c.Pattern, Patterns())
	}
	setDefault(&c.Version, packets.V311)
	setDefault(&c.Publishers, s.publishers)
	setDefault(&c.Subscribers, s.subscribers)
	setDefault(&c.Filters, s.filters)
	setDefault(&c.Topics, min(1000, c.Filters))
	setDefault(&c.Rate, s.rate)
	setDefault(&c.Size, max(s.size, stampSize))
	setDefault(&c.Inflight, 128)
	setDefault(&c.IdleTimeout, 10*time.Second)
	setDefault(&c.Topic, "bench/"+c.Pattern+"/%i")
	setDefault(&c.Window, min(defaultWindow, max(16, defaultInFlight/(c.Size+len(c.Topic)+4))))
	if c.Count == 0 && c.Duration == 0 {
		c.Count = s.count
	}
	if c.Count == 0 {
		setDefault(&c.Duration, 10*time.Second)
	}
	c.Durable = c.Durable || c.Pattern == "offline"
	if c.Pattern == "wave" {
		c.QoS = 1
		setDefault(&c.Warmup, time.Second) // measures the latency of connected clients before the wave
	}
	if c.Durable && c.QoS == 0 || c.Pattern == "fleet" {
		c.QoS = 1
	}
	if c.Pattern == "p2p" || c.Pattern == "latency" || c.Pattern == "stress" {
		c.Subscribers = c.Publishers
	}
	return c, c.validate()
}

func (c *Config) validate() error {
	switch {
	case c.Version < packets.V31 || c.Version > packets.V5:
		return fmt.Errorf("invalid protocol version %d; use 3, 4 or 5", byte(c.Version))
	case c.QoS > 2:
		return fmt.Errorf("invalid QoS %d; use 0, 1 or 2", c.QoS)
	case c.Size < stampSize:
		return fmt.Errorf("a payload of %d bytes is too small for the timestamp and sequence number; use at least %d", c.Size, stampSize)
	case min(c.Publishers, c.Subscribers, c.Filters, c.Topics, c.Bystanders, c.Deaf, c.Slow, c.Brisk) < 0:
		return fmt.Errorf("the number of publishers, subscribers, topics and filters must not be negative")
	case c.Deaf+c.Slow+c.Brisk > 0 && !slices.Contains([]string{"p2p", "fanout", "latency"}, c.Pattern):
		return fmt.Errorf("-deaf, -slow and -brisk apply only to p2p, fanout and latency, not to %s", c.Pattern)
	case c.Rate < 0 || c.ReceiveRate < 0 || c.Churn < 0 || c.Count < 0 || c.Duration < 0 || c.Warmup < 0 || c.Idle < 0 || c.IdleTimeout < 0 || c.AckDelay < 0:
		return fmt.Errorf("rate, count and durations must not be negative")
	case c.Inflight < 1 || c.Inflight > 65535:
		return fmt.Errorf("invalid in-flight limit %d; use 1 to 65535", c.Inflight)
	case c.Window < 1:
		return fmt.Errorf("invalid window of %d messages; use at least 1", c.Window)
	case !strings.Contains(c.Topic, "%i") && c.Publishers > 1 && c.Subscribers > 1 && c.Pattern != "fanout":
		return fmt.Errorf("topic %q must contain the placeholder %%i for the pair number", c.Topic)
	case (c.Pattern == "wave" || c.Pattern == "fleet") && !strings.Contains(c.Topic, "%i"):
		return fmt.Errorf("topic %q must contain the placeholder %%i for the device number", c.Topic)
	case c.Count > 1<<32-1:
		return fmt.Errorf("a count of %d messages is too large; the maximum is %d", c.Count, uint32(1<<32-1))
	}
	return nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
