// Package refusing kills a broker and its bridge's target while devices publish valid messages mixed with
// some that the target rejects. It checks that exactly the rejected ones are dead-lettered or wait. The caller checks
// what the target received.
package refusing

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/program"
)

// Load returns the devices' workload, which is larger with LINNET_LONG=1.
func Load() bridgetest.Load {
	if os.Getenv("LINNET_LONG") == "1" {
		return bridgetest.Load{Devices: 20, Messages: 500}
	}
	return bridgetest.Load{Devices: 4, Messages: 100}
}

// every is the number of a device's valid messages per rejected message.
const every = 30

// KillBoth publishes Load and waits until the bridge has forwarded all that it can. settings is the bridge's configuration
// in YAML, without the name. The spoil functions are used in turn to make a message that the target rejects.
func KillBoth(t *testing.T, settings string, other bridgetest.Other, spoil ...func(*packets.Publish)) {
	t.Helper()
	config := filepath.Join(t.TempDir(), "linnet.yaml")
	if err := os.WriteFile(config, []byte("admin: {address: '127.0.0.1:0'}\nbridges: [{name: there, "+settings+"}]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	broker := &crash.Process{Program: program.Linnet(t), Dir: t.TempDir(), Args: []string{"-c", config}}
	t.Cleanup(func() { _ = broker.Kill() }) // it may have exited
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	load := Load()
	load.KillBothAmong(ctx, t, broker, other, func(next *packets.Publish) *packets.Publish {
		n, _ := strconv.Atoi(string(next.Payload)) // it is a number
		if n%every != 0 {
			return nil
		}
		pk := &packets.Publish{Topic: next.Topic, Payload: []byte("0"), QoS: next.QoS}
		pk.Properties.ContentType = next.Topic + " " + string(next.Payload) // identifies the message
		spoil[n/every%len(spoil)](pk)
		return pk
	})
	awaitForwarded(ctx, t, broker)
	kept := map[string]bool{} // a set, because duplicates are allowed
	for line := range bytes.Lines(ask(ctx, t, broker, "bridges", "refused", "there", "--waiting", "--limit", "0")) {
		var r struct {
			Message struct {
				ContentType string `json:"content_type"`
			}
		}
		if err := json.Unmarshal(line, &r); err != nil || r.Message.ContentType == "" {
			t.Fatalf("a good message is put aside: %s %v", line, err)
		}
		kept[r.Message.ContentType] = true
	}
	if want := load.Devices * (load.Messages / every); len(kept) != want {
		t.Errorf("%d messages are put aside, want %d\n%s", len(kept), want, broker.Log())
	}
}

// awaitForwarded waits until the queue is empty, or has had only the same waiting messages for two retries.
func awaitForwarded(ctx context.Context, t *testing.T, broker *crash.Process) {
	t.Helper()
	var last struct{ Waiting, Deferred int }
	for changed := time.Now(); ; {
		state, now := ask(ctx, t, broker, "bridges"), last
		if now.Deferred = 0; json.Unmarshal(state, &now) != nil {
			t.Fatalf("not a bridge: %s", state)
		}
		if now != last || now.Waiting > now.Deferred {
			last, changed = now, time.Now()
		}
		if now.Waiting == 0 || time.Since(changed) > 12*time.Second {
			return
		}
		select {
		case <-time.After(500 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("messages still wait: %s\n%s", state, broker.Log())
		}
	}
}

// ask runs a command on the broker, and returns its JSON.
func ask(ctx context.Context, t *testing.T, broker *crash.Process, args ...string) []byte {
	t.Helper()
	out, err := exec.CommandContext(ctx, broker.Program, append(args, "--json", "--data", broker.Dir)...).CombinedOutput() //nolint:gosec // the program under test
	if err != nil {
		t.Fatalf("linnet %q: %v\n%s\n%s", args, err, out, broker.Log())
	}
	return out
}
