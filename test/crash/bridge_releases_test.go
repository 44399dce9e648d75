package crash

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	mqttclient "github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

// A site downloads values while they are being replaced, and again after a restart. Its subscriber gets each new value
// once, and no older one after it. With LINNET_LONG=1, the previous release takes either role, since one end of a bridge is
// upgraded first.
func TestUpgradeOfOneEndOfABridge(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	current := program.Linnet(t)
	t.Run("both", func(t *testing.T) { downloadTwice(t, current, current) })
	if os.Getenv("LINNET_LONG") != "1" {
		return
	}
	earlier := program.Release(t, program.PreviousRelease)
	t.Run("site of "+program.PreviousRelease, func(t *testing.T) { downloadTwice(t, earlier, current) })
	t.Run("remote broker of "+program.PreviousRelease, func(t *testing.T) { downloadTwice(t, current, earlier) })
}

func startBridgeEnd(t *testing.T, p *Process, name string) *bridgeEnd {
	t.Helper()
	dial, err := p.Start(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	return &bridgeEnd{t: t, name: name, dial: dial}
}

func downloadTwice(t *testing.T, siteProgram, remoteProgram string) {
	const count = 800
	site := &Process{Program: siteProgram, Dir: t.TempDir(), Address: testport.Address(t)}
	remote := &Process{Program: remoteProgram, Dir: t.TempDir(), Address: testport.Address(t)}
	defer site.End()
	defer remote.End()
	local, far := startBridgeEnd(t, site, "site"), startBridgeEnd(t, remote, "remote")
	restartSite := func() {
		if err := site.Stop(); err != nil {
			t.Fatal(err)
		}
		site.Args = append(bridgeArgs(t, "b", remote.Address), "--allow-anonymous")
		local = startBridgeEnd(t, site, "site")
	}
	writeAll := func(value string) {
		far.converse(mqttclient.Options{}, func(ctx context.Context, c *mqttclient.Client) (err error) {
			for i := count - 1; i >= 0 && err == nil; i-- {
				err = c.Publish(ctx, &packets.Publish{Topic: fmt.Sprintf("b/%04d", i), Payload: []byte(value), QoS: 1, Retain: true})
			}
			return err
		})
	}
	var mu sync.Mutex
	got := map[string][]string{}
	subscriber := mqttclient.Options{ClientID: "subscriber", KeepSession: true, OnMessage: func(pk *packets.Publish) {
		mu.Lock()
		defer mu.Unlock()
		if !pk.Dup || !slices.Contains(got[pk.Topic], string(pk.Payload)) { // the test's own reconnects cause resends
			got[pk.Topic] = append(got[pk.Topic], string(pk.Payload))
		}
	}}
	subscriber.Properties.SessionExpiryInterval = 3600
	receiveUntil := func(done func() bool) {
		local.retry(func(context.Context) error {
			local.converse(subscriber, func(ctx context.Context, c *mqttclient.Client) error {
				_, err := c.Subscribe(ctx, packets.Properties{}, packets.Subscription{Filter: "b/#", QoS: 1, RetainHandling: 2})
				return err
			})
			mu.Lock()
			defer mu.Unlock()
			if !done() {
				return fmt.Errorf("only %d topics have arrived", len(got))
			}
			return nil
		})
	}
	has := func(topic, value string) func() bool {
		return func() bool { return slices.Contains(got[topic], value) }
	}

	receiveUntil(func() bool { return true })
	writeAll("old")
	restartSite()
	writeAll("new")
	receiveUntil(func() bool {
		updated := 0
		for topic := range got {
			if has(topic, "new")() {
				updated++
			}
		}
		return updated == count
	})
	far.publish("b/last", "before", 1, true)
	receiveUntil(has("b/last", "before"))
	restartSite()
	for _, value := range []string{"after", "much later"} { // the second one follows the download
		far.publish("b/last", value, 1, true)
		receiveUntil(has("b/last", value))
	}

	for i := range count {
		values := got[fmt.Sprintf("b/%04d", i)]
		if !slices.Equal(values, []string{"new"}) && !slices.Equal(values, []string{"old", "new"}) {
			t.Errorf("topic %d got %q", i, values)
		}
	}
}
