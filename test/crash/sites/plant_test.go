//go:build acceptance

package sites

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

// patience catches hangs. No step should come near it.
const patience = 15 * time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await repeats a check until it passes.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	began := time.Now()
	for !done() {
		if time.Since(began) > patience || !retry.Wait(t.Context().Done(), time.Second) {
			t.Fatalf("gave up waiting until %s", what)
		}
	}
	t.Logf("%s (after %s)", what, time.Since(began).Round(time.Second))
}

// broker is a linnet process with its own directory.
type broker struct {
	t            *testing.T
	dir, address string
	process      *brokerproc.Process
}

// newBroker writes the configuration, in which ADDRESS stands for that of the MQTT listener.
func newBroker(t *testing.T, config string) *broker {
	b := &broker{t: t, dir: t.TempDir(), address: testport.Address(t)}
	b.write("linnet.yaml", "data_dir: data\nadmin: {address: '127.0.0.1:0'}\n"+strings.ReplaceAll(config, "ADDRESS", b.address))
	t.Cleanup(func() {
		if b.process == nil {
			return
		}
		if _ = b.process.Kill(); t.Failed() { // it may have exited
			t.Log(b.process.Log())
		}
	})
	return b
}

func (b *broker) write(name, content string) {
	must(b.t, os.WriteFile(filepath.Join(b.dir, name), []byte(content), 0o600))
}

func (b *broker) start() {
	var err error
	b.process, err = brokerproc.Start(b.t.Context(), brokerproc.Options{Command: []string{program.Linnet(b.t), "-c", "linnet.yaml"}, Dir: b.dir})
	must(b.t, err)
	b.run("healthcheck --wait 2m")
}

// run runs a command, whose arguments have no spaces.
func (b *broker) run(command string) []byte {
	b.t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(b.t.Context(), program.Linnet(b.t), append(strings.Fields(command), "--data", filepath.Join(b.dir, "data"))...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		b.t.Fatalf("linnet %s: %v\n%s", command, err, &stderr)
	}
	return out
}

// list runs a command that prints a list.
func list[T any](b *broker, command string) (all []T) {
	b.t.Helper()
	for line := range bytes.Lines(b.run(command + " --json")) {
		all = append(all, *new(T))
		must(b.t, json.Unmarshal(line, &all[len(all)-1]))
	}
	return all
}

// countSites returns how many of the center's sites meet a condition.
func (b *broker) countSites(meets func(*apitypes.Site) bool) (n int) {
	for _, s := range list[apitypes.Site](b, "sites") {
		if meets(&s) {
			n++
		}
	}
	return n
}

// offlineAlarms returns the number of sites for which the center has an alarm.
func (b *broker) offlineAlarms() (n int) {
	for _, a := range list[apitypes.Alarm](b, "alarms") {
		if a.Name == "site_offline" {
			n++
		}
	}
	return n
}

func (b *broker) connect(o client.Options) *client.Client {
	b.t.Helper()
	o.URL, o.Version = "mqtt://"+b.address, packets.V311
	c, err := client.Dial(b.t.Context(), o)
	must(b.t, err)
	b.t.Cleanup(func() { c.Close() })
	return c
}

// inbox is a durable subscriber.
type inbox struct {
	mu       sync.Mutex
	payloads map[string][]string // by topic, without repeats, in the order of their first arrival
	seen     map[[2]string]bool
	repeats  int
}

// subscribe connects a subscriber that needs a time for each message.
func (b *broker) subscribe(o client.Options, filter string, work time.Duration) *inbox {
	in := &inbox{payloads: map[string][]string{}, seen: map[[2]string]bool{}}
	o.KeepSession, o.KeepAlive = true, -1
	o.OnMessage = func(pk *packets.Publish) {
		retry.Wait(b.t.Context().Done(), work)
		in.mu.Lock()
		defer in.mu.Unlock()
		if key := [2]string{pk.Topic, string(pk.Payload)}; in.seen[key] {
			in.repeats++
		} else {
			in.seen[key], in.payloads[pk.Topic] = true, append(in.payloads[pk.Topic], key[1])
		}
	}
	_, err := b.connect(o).Subscribe(b.t.Context(), packets.Properties{}, packets.Subscription{Filter: filter, QoS: 1})
	must(b.t, err)
	return in
}

func (in *inbox) count() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.seen)
}

func (in *inbox) of(topic string) []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.payloads[topic]
}

func publish(ctx context.Context, c *client.Client, topic, payload string, retain bool) error {
	if err := c.Publish(ctx, &packets.Publish{Topic: topic, Payload: []byte(payload), QoS: 1, Retain: retain}); err != nil {
		return fmt.Errorf("publish to %s: %w", topic, err)
	}
	return nil
}
