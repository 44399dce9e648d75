package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/brokerproc"
)

// drainBench measures how fast a bridge drains its queue. The baseline is the slower of an MQTT subscriber
// that drains the same queue, and a plain client of the target's library.
type drainBench struct {
	linnet          string
	n, rounds       int
	kafka, rabbitmq string // addresses of running servers
	profiles        string // directory
}

// drainResult is the measurement for one queue.
type drainResult struct {
	rate float64 // messages per second
	cpu  float64 // the broker's CPU time per message, in microseconds
}

func (d *drainBench) measureAll(ctx context.Context, out io.Writer, only string) error {
	if _, err := fmt.Fprintf(out, "%d queued messages: rate and broker CPU time per message, median of %d rounds\n"+
		"%-11s %19s %19s %13s  %s\n",
		d.n, d.rounds, "", "bridge", "MQTT subscriber", "plain client", "bridge / slower of the two"); err != nil {
		return err
	}
	for _, t := range targets {
		if only != "" && !slices.Contains(strings.Split(only, ","), t.name) || only == "" && t.name == "rabbitmq" && d.rabbitmq == "" {
			continue
		}
		result, err := d.measure(ctx, t)
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		if _, err := fmt.Fprintf(out, "%-11s %s\n", t.name, result); err != nil {
			return err
		}
	}
	return nil
}

func (d *drainBench) measure(ctx context.Context, t target) (string, error) {
	ctx, cancel := context.WithCancel(ctx) // kills any remaining processes
	defer cancel()
	other, err := t.start(ctx, d)
	if err != nil {
		return "", err
	}
	defer other.end()
	var columns [6][]float64
	for range d.rounds {
		bridge, err := d.drain(ctx, t.name, other.settings)
		if err != nil {
			return "", fmt.Errorf("bridge: %w", err)
		}
		subscriber, err := d.drain(ctx, "subscriber", "")
		if err != nil {
			return "", fmt.Errorf("subscriber: %w", err)
		}
		began := time.Now()
		if err := other.plain(ctx, d.n); err != nil {
			return "", fmt.Errorf("plain client: %w", err)
		}
		plain := float64(d.n) / time.Since(began).Seconds()
		for i, figure := range []float64{bridge.rate, bridge.cpu, subscriber.rate, subscriber.cpu, plain, bridge.rate / min(subscriber.rate, plain)} {
			columns[i] = append(columns[i], figure)
		}
	}
	var medians []any
	for _, column := range columns {
		slices.Sort(column)
		medians = append(medians, column[len(column)/2])
	}
	return fmt.Sprintf("%8.0f/s %5.1f us %8.0f/s %5.1f us %11.0f/s  %.2f", medians...), nil
}

// drain starts a new broker, fills a queue and drains it. The queue belongs to a bridge with the given
// settings, or to a subscriber if they are empty.
func (d *drainBench) drain(ctx context.Context, name, settings string) (drainResult, error) {
	b, err := d.start(ctx, settings)
	if err != nil {
		return drainResult{}, err
	}
	defer b.end()
	hold, empty := b.pause, b.resume
	if settings == "" {
		hold, empty = b.subscribe, b.receive
	}
	if err := hold(ctx); err != nil {
		return drainResult{}, err
	}
	if err := publish(ctx, io.Discard, b.port, d.n); err != nil {
		return drainResult{}, err
	}
	before, err := b.cpuSeconds(ctx)
	if err != nil {
		return drainResult{}, err
	}
	profiled := d.profile(ctx, b, name)
	began := time.Now()
	if err := empty(ctx, d.n); err != nil {
		return drainResult{}, err
	}
	rate := float64(d.n) / time.Since(began).Seconds()
	after, err := b.cpuSeconds(ctx)
	return drainResult{rate, (after - before) * 1e6 / float64(d.n)}, errors.Join(err, <-profiled)
}

// profile writes a CPU profile of the broker's next few seconds, if profiles are enabled.
func (d *drainBench) profile(ctx context.Context, b *broker, name string) <-chan error {
	done := make(chan error, 1) // for the one result
	if d.profiles == "" {
		close(done)
		return done
	}
	go func() { //arch:ok the caller waits for the result
		profile, err := b.request(ctx, http.MethodGet, "/debug/pprof/profile?seconds=5")
		done <- errors.Join(err, os.WriteFile(filepath.Join(d.profiles, name+".pprof"), profile, 0o600))
	}()
	return done
}

// broker is a Linnet process with the default store.
type broker struct {
	process     *brokerproc.Process
	dir         string
	port, admin int
	release     func() // the ports
}

func (d *drainBench) start(ctx context.Context, settings string) (b *broker, err error) {
	b = new(broker)
	if b.port, b.admin, b.release, err = reservePorts(); err != nil {
		return nil, err
	}
	if b.dir, err = os.MkdirTemp("", "bridge"); err != nil {
		return nil, err
	}
	text := fmt.Sprintf("listeners: [{address: '127.0.0.1:%d'}]\nadmin: {address: '127.0.0.1:%d'}\nqueues: {durable_maximum_messages: %d}\n", b.port, b.admin, d.n)
	if settings != "" {
		text += fmt.Sprintf("bridges: [{name: other, queue: {maximum_messages: %d}, %s}]\n", d.n, settings)
	}
	b.process, err = (&bridgeSetup{program: d.linnet, args: []string{"--data", "data"}}).start(ctx, b.port, b.dir, "linnet.yaml", text)
	if err != nil {
		b.end()
		return nil, err
	}
	return b, nil
}

func (b *broker) end() {
	if b.process != nil {
		_ = b.process.Kill() // it may have exited already
	}
	_ = os.RemoveAll(b.dir)
	b.release()
}

func (b *broker) request(ctx context.Context, method, path string) ([]byte, error) {
	secret, err := os.ReadFile(filepath.Join(b.dir, "data", "admin-secret"))
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("http://127.0.0.1:%d%s", b.admin, path), nil)
	if err != nil {
		return nil, err
	}
	request.SetBasicAuth("admin", strings.TrimSpace(string(secret)))
	request.Header.Set("Accept-Encoding", "identity") // compression would add to the broker's CPU time
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close() //nolint:errcheck // it was only read
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode >= http.StatusBadRequest {
		return nil, fmt.Errorf("%s: %s: %s", path, answer.Status, text)
	}
	return text, err
}

func (b *broker) cpuSeconds(ctx context.Context) (float64, error) {
	text, err := b.request(ctx, http.MethodGet, "/metrics")
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(text), "\nprocess_cpu_seconds_total ")
	value, _, _ = strings.Cut(value, "\n")
	return strconv.ParseFloat(value, 64)
}

// awaitBridge waits until the bridge's status satisfies wanted.
func (b *broker) awaitBridge(ctx context.Context, wanted func(*apitypes.Bridge) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for began := time.Now(); ; {
		var list struct{ Bridges []apitypes.Bridge }
		text, err := b.request(ctx, http.MethodGet, "/api/v1/bridges")
		if err == nil && json.Unmarshal(text, &list) == nil && len(list.Bridges) == 1 && wanted(&list.Bridges[0]) {
			return nil
		}
		select {
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("the bridge did not reach the expected state: %s", text), err)
		case <-time.After(max(10*time.Millisecond, time.Since(began)/50)): // polling adds to the broker's CPU time
		}
	}
}

func (b *broker) pause(ctx context.Context) error {
	if err := b.awaitBridge(ctx, func(is *apitypes.Bridge) bool { return is.Connected }); err != nil {
		return err
	}
	_, err := b.request(ctx, http.MethodPost, "/api/v1/bridges/other/pause")
	return err
}

func (b *broker) resume(ctx context.Context, n int) error {
	if _, err := b.request(ctx, http.MethodPost, "/api/v1/bridges/other/resume"); err != nil {
		return err
	}
	return b.awaitBridge(ctx, func(is *apitypes.Bridge) bool { return is.Forwarded >= int64(n) && is.Waiting == 0 })
}

// session connects as the durable subscriber.
func (b *broker) session(ctx context.Context) (*rawclient.Conn, error) {
	conn, err := rawclient.Dial(ctx, "tcp", fmt.Sprint("127.0.0.1:", b.port), &packets.Connect{Version: packets.V311, ClientID: "subscriber"})
	if err != nil {
		return nil, err
	}
	return conn, conn.SetDeadline(time.Now().Add(2 * time.Minute))
}

// subscribe creates a durable session with a subscription, and disconnects.
func (b *broker) subscribe(ctx context.Context) error {
	conn, err := b.session(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.Request(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "bench/#", QoS: 1}}})
}

// receive reads n messages. Those that arrive together are acknowledged in one write.
func (b *broker) receive(ctx context.Context, n int) error {
	conn, err := b.session(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.BufferReads(64 << 10)
	for err == nil {
		var pk packets.Packet
		switch pk, err = conn.ReadPacket(); pk := pk.(type) {
		case *packets.Publish:
			err = conn.Send(&packets.Puback{PacketID: pk.PacketID})
			if n--; n == 0 && err == nil { // the PINGRESP proves that the broker has read all PUBACKs
				err = conn.Send(new(packets.Pingreq))
			}
		case *packets.Pingresp:
			return nil
		}
	}
	return err
}
