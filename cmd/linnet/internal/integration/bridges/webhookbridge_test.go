package bridges

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// TestWebhookKeepsEvents publishes while the receiver is away, and restarts the broker: the
// receiver gets the message when it is back, with the webhooks in another order.
func TestWebhookKeepsEvents(t *testing.T) {
	t.Parallel()
	var back atomic.Bool
	got := make(chan string, 10)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var batch struct{ Events []bridge.Notice }
		if !back.Load() || json.NewDecoder(r.Body).Decode(&batch) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for _, n := range batch.Events {
			got <- fmt.Sprint(r.URL.Path, " ", n.Topic, " ", *n.Payload)
		}
	}))
	defer receiver.Close()
	hook := func(path, filter string) string {
		return fmt.Sprintf("{url: '%s/%s', events: [published], filters: [%s], batch_delay: 1ms}", receiver.URL, path, filter)
	}
	dir := t.TempDir()
	run := func(hooks string, during func(b *mqtt.Server)) {
		cfg := configOf(t, fmt.Sprintf("data_dir: %q\nwebhooks: [%s]", dir, hooks))
		store, err := stores.Open(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		b := started(t, cfg, store)
		defer b.Close()
		during(b)
	}
	a, b := hook("a", "alarm/#"), hook("b", "other/#")
	run(a+", "+b, func(b *mqtt.Server) {
		if err := b.Publish("alarm/1", []byte("fire"), false, 1); err != nil {
			t.Fatal(err)
		}
	})
	back.Store(true)
	run(b+", "+a, func(*mqtt.Server) {
		if have, want := <-got, "/a alarm/1 fire"; have != want {
			t.Errorf("have %s, want %s", have, want)
		}
	})
}

func TestQueuedEventGetsNoLaterAddress(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	mqtttest.Dial(t, s, mqtttest.Connect("gate"))
	var details *bridge.Details
	target := &withAddresses{bridge.Deliver(func(_ context.Context, m *bridge.Message) error { details = m.Details; return nil }), s.Server}
	bridgetest.Open(t, target)
	for age, want := range map[time.Duration]bool{0: true, time.Hour: false} {
		if target.Send(&bridge.Message{ClientID: "gate", At: time.Now().Add(-age)}, func(error) {}); (details != nil) != want {
			t.Errorf("an event from %v ago has the details %+v", age, details)
		}
	}
}
