package bridges

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// bridgedRule is a rule r for the topic "in", with a bridge m to a second broker.
type bridgedRule struct {
	*Rules
	t       *testing.T
	bridges string
	arrived chan string // topics at the second broker
}

func newBridgedRule(t *testing.T, offlineQueue, settings string) *bridgedRule {
	t.Helper()
	there := serving(t, "")
	r := &bridgedRule{Rules: NewRules(serving(t, ""), nil, slog.New(slog.DiscardHandler)), t: t, arrived: make(chan string, 100)}
	r.bridges = fmt.Sprintf("bridges: [{name: m, mqtt: {addresses: ['mqtt://%s'], offline_queue: %s, topics: [{filter: x}]}}]\n", there.Listeners()[0].Address(), offlineQueue)
	if err := there.Subscribe("#", 1, func(_ *mqtt.Client, _ packets.Subscription, pk *packets.Publish) { r.arrived <- pk.Topic }); err != nil {
		t.Fatal(err)
	}
	r.change(settings)
	return r
}

func (r *bridgedRule) change(settings string) {
	r.t.Helper()
	if err := applied(r.Prepare(configOf(r.t, r.bridges+"rules: [{name: r, filters: [in], "+settings+"}]"))); err != nil {
		r.t.Fatal(err)
	}
}

func (r *bridgedRule) publish(payload string, retain bool) {
	r.t.Helper()
	if err := r.server.Publish("in", []byte(payload), retain, 1); err != nil {
		r.t.Fatal(err)
	}
}

// until returns the topics that arrive until all of the given ones have.
func (r *bridgedRule) until(topics ...string) (got []string) {
	for _, topic := range topics {
		for !slices.Contains(got, topic) {
			got = append(got, <-r.arrived)
		}
	}
	return got
}

func TestReorderedTargetsAtOneBridgeKeepTheirBacklog(t *testing.T) {
	t.Parallel()
	const a, b = "{bridge: m, topic: 'a/${payload}'}", "{bridge: m, topic: 'b/${payload}'}"
	r := newBridgedRule(t, "all", "separate_queues: true, to: ["+a+", "+b+"]")
	queues := r.queues.running()
	if len(queues) != 1 {
		t.Fatalf("%d queues, want one that does not depend on the order of the targets", len(queues))
	}
	queues[0].hook.Pause()
	r.publish("1", false)
	r.change("separate_queues: true, to: [" + b + ", " + a + "]")
	queues[0].hook.Resume()
	r.publish("2", false)
	if got := r.until("a/2", "b/2"); !slices.Contains(got, "a/1") || !slices.Contains(got, "b/1") {
		t.Errorf("got %q, want a/1 and b/1 too", got)
	}
}

// A rule's retained messages are always queued, so the test uses them as markers.
func TestChangingARuleIsNotAnOutage(t *testing.T) {
	t.Parallel()
	const to = "to: [{bridge: m, topic: '${payload}'}]"
	for _, disabled := range []bool{false, true} {
		r := newBridgedRule(t, "none", to)
		r.publish("connected", true)
		r.until("connected")
		r.named("r").hook.Pause()
		r.publish("queued", false)
		if disabled { // this is an outage
			r.change("enabled: false, " + to)
		}
		r.change("when: 'true', " + to)
		r.named("r").hook.Resume()
		r.publish("last", true)
		if got := r.until("last"); slices.Contains(got, "queued") == disabled {
			t.Errorf("disabled meanwhile: %t; got %q", disabled, got)
		}
	}
}

// newFileRule is like newBridgedRule with a file bridge, which works in fake time.
func newFileRule(t *testing.T) *bridgedRule {
	t.Helper()
	r := &bridgedRule{t: t, bridges: fmt.Sprintf("bridges: [{name: m, file: {directory: %q}}]\n", t.TempDir())}
	r.Rules = NewRules(mqtttest.NewServer(t).Server, nil, slog.New(slog.DiscardHandler))
	r.change("separate_queues: true, to: [{bridge: m}]")
	return r
}

func TestMessagesExpireInSeparateQueues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		queue := newFileRule(t).queues.named("rule:r:m").hook
		queue.Pause()
		for _, seconds := range []uint32{0, 10, 600} {
			m := &bridge.Message{Event: bridge.Published, At: time.Now(), Topic: "in", Properties: packets.Properties{MessageExpiryInterval: seconds}}
			if err := queue.AddBatch(t.Context(), []*bridge.Message{m}); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(time.Minute)
		queue.Resume()
		<-time.After(time.Minute)
		if s := queue.Status(); s.Forwarded != 2 || s.Dropped["expired"] != 1 {
			t.Errorf("forwarded %d and dropped %v, want 2 and one expired", s.Forwarded, s.Dropped)
		}
	})
}
