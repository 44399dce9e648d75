package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/slowlink"
	"github.com/linnetmq/linnet/test/testport"
)

// slowCase is a site whose bridge drains a backlog over a slow link.
type slowCase struct {
	name     string
	scheme   string // of Linnet's bridge; "" for Mosquitto's
	settings string // more of them, in YAML
	priority string // of a second topic, which gets no messages
}

var slowCases = []slowCase{
	{name: "Mosquitto, MQTT 3.1.1"},
	{name: "Linnet, MQTT 5.0", scheme: "mqtt", settings: "version: '5.0',"},
	{name: "  compressed", scheme: "ws", settings: "version: '5.0', compression: true,"},
	{name: "  also with priority", scheme: "ws", settings: "version: '5.0', compression: true,", priority: "high"},
	{name: "Linnet, MQTT 3.1.1", scheme: "mqtt", settings: "version: '3.1.1',"},
	{name: "  compressed", scheme: "ws", settings: "version: '3.1.1', compression: true,"},
}

// slowResult is the measurement for one slowCase.
type slowResult struct {
	rate  float64 // messages per second
	bytes float64 // per message, toward the center
	err   error
}

// slowBench runs all cases at the same time, each over its own link. The links limit them, not the CPUs.
type slowBench struct {
	linnet, mosquitto string
	readings          []packets.Publish
}

func (s *slowBench) measureAll(ctx context.Context, out io.Writer) error {
	n, payloads := len(s.readings), 0
	for i := range s.readings {
		payloads += len(s.readings[i].Payload)
	}
	const leastRate = 10 // messages per second
	ctx, cancel := context.WithTimeout(ctx, time.Minute+time.Duration(n)*time.Second/leastRate)
	defer cancel()
	results := make([]slowResult, len(slowCases))
	var running sync.WaitGroup
	for i, c := range slowCases {
		running.Go(func() { results[i].rate, results[i].bytes, results[i].err = s.measure(ctx, c) })
	}
	running.Wait()
	var text strings.Builder
	fmt.Fprintf(&text, "%d queued readings of %d bytes on average, %d kbit/s, %s each way\n%-28s %8s %14s %12s\n",
		n, payloads/n, slowlink.BytesPerSecond*8/1000, slowlink.Latency, "", "", "bytes/message", "/ Mosquitto")
	for i, r := range results {
		if r.err != nil {
			return fmt.Errorf("case %d, %s: %w", i+1, slowCases[i].name, r.err)
		}
		fmt.Fprintf(&text, "%-28s %6.1f/s %14.1f %12.2f\n", slowCases[i].name, r.rate, r.bytes, r.rate/results[0].rate)
	}
	_, err := io.WriteString(out, text.String())
	return err
}

// measure fills a site's queue while its link is down. The time runs from the bridge's next connection to the last reading.
func (s *slowBench) measure(ctx context.Context, c slowCase) (rate, bytes float64, err error) {
	ctx, cancel := context.WithCancel(ctx) // kills any remaining processes
	defer cancel()
	center, address, arrived, err := s.startCenter(c)
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = center.Close() }() // it has no store
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return 0, 0, err
	}
	var link uplink
	link.running.Go(func() { link.serve(ctx, l, address) })
	defer func() { cancel(); l.Close(); link.running.Wait() }()
	dir, err := os.MkdirTemp("", "bridge")
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the directory is temporary
	port, release, err := testport.Reserve()
	if err != nil {
		return 0, 0, err
	}
	defer release()
	setup, file, text := s.configure(c, port, l.Addr())
	site, err := setup.start(ctx, port, dir, file, text)
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = site.Stop(os.Interrupt, 10*time.Second) }() // the signal may be its exit status
	if err := s.publish(ctx, port); err != nil {
		return 0, 0, err
	}
	link.up.Store(true)
	select {
	case <-ctx.Done():
		return 0, 0, fmt.Errorf("not all readings arrived: %w", context.Cause(ctx))
	case <-arrived:
	}
	n := float64(len(s.readings))
	return n / time.Since(*link.firstUsed.Load()).Seconds(), float64(link.sent.Load()) / n, nil
}

func (s *slowBench) configure(c slowCase, port int, remote net.Addr) (setup *bridgeSetup, file, text string) {
	if c.scheme == "" {
		tcp, _ := remote.(*net.TCPAddr) // it is that of a TCP listener
		return &bridgeSetup{program: s.mosquitto}, "mosquitto.conf", fmt.Sprintf(configurations["mqtt"], port, tcp.Port)
	}
	topics := "{filter: bench/#}"
	if c.priority != "" {
		topics += ", {filter: alarm/#, priority: " + c.priority + "}"
	}
	return &bridgeSetup{program: s.linnet, args: []string{"--admin", "off", "--data", "data"}}, "linnet.yaml",
		fmt.Sprintf("listeners: [{address: '127.0.0.1:%d'}]\nbridges: [{name: other, mqtt: {addresses: ['%s://%s'], %s retry_maximum: 1s, topics: [%s]}}]\n",
			port, c.scheme, remote, c.settings, topics)
}

// startCenter starts the remote broker. It closes arrived when it has each reading.
func (s *slowBench) startCenter(c slowCase) (center *mqtt.Server, address string, arrived <-chan struct{}, err error) {
	var l mqtt.Listener = listeners.NewTCP("mqtt", "127.0.0.1:0", nil)
	if c.scheme == "ws" {
		l = listeners.NewWebsocket("mqtt", "127.0.0.1:0", &listeners.Config{WebsocketCompression: true})
	}
	missing := map[string]bool{}
	for i := range s.readings {
		missing[s.readings[i].Topic+string(s.readings[i].Payload)] = true
	}
	var mu sync.Mutex
	done := make(chan struct{})
	center = mqtt.New(&mqtt.Options{Capabilities: mqtt.Capabilities{TopicAliasMaximum: devices}}) // as the manual advises
	_, err = center.SubscribeFunc("bench/#", func(pk *packets.Publish) {
		mu.Lock()
		defer mu.Unlock()
		if key := pk.Topic + string(pk.Payload); missing[key] {
			if delete(missing, key); len(missing) == 0 {
				close(done)
			}
		}
	})
	if err := errors.Join(err, center.AddHook(new(auth.AllowHook), nil), center.AddListener(l), center.Serve()); err != nil {
		return nil, "", nil, errors.Join(err, center.Close())
	}
	return center, l.Address(), done, nil
}

// publish sends the readings to a site one by one, so that each gets its own time.
func (s *slowBench) publish(ctx context.Context, port int) error {
	conn, err := rawclient.Dial(ctx, "tcp", fmt.Sprint("127.0.0.1:", port), &packets.Connect{Version: packets.V311, CleanStart: true})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for _, pk := range s.readings {
		if err := conn.Request(&pk); err != nil {
			return err
		}
	}
	return nil
}

// uplink is a TCP proxy with the rate and the latency of package slowlink. It closes all connections until it is up.
type uplink struct {
	up        atomic.Bool
	firstUsed atomic.Pointer[time.Time]
	sent      atomic.Int64 // bytes toward the center
	running   sync.WaitGroup
}

// serve runs until l is closed, and its connections until ctx is done.
func (u *uplink) serve(ctx context.Context, l net.Listener, address string) {
	for {
		site, err := l.Accept()
		if err != nil {
			return
		}
		if !u.up.Load() {
			site.Close()
			continue
		}
		u.firstUsed.CompareAndSwap(nil, new(time.Now()))
		center, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			site.Close()
			continue
		}
		u.running.Go(func() { carry(ctx, site, center, &u.sent) })
		u.running.Go(func() { carry(ctx, center, site, new(atomic.Int64)) })
	}
}

func carry(ctx context.Context, from, to net.Conn, count *atomic.Int64) {
	defer to.Close()
	defer context.AfterFunc(ctx, func() { from.Close() })()
	slowlink.Carry(ctx, from, func(b []byte) {
		count.Add(int64(len(b)))
		_, _ = to.Write(b) // the other direction notices a failure
	})
}
