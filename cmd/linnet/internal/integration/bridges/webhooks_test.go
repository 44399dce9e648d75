package bridges

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/internal/eventpost"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// TestAnswersToWebhooks has receivers give the first two posts of an event a status. A webhook
// does the same then, whether its events wait in a store or in memory.
func TestAnswersToWebhooks(t *testing.T) {
	t.Parallel()
	tests := []struct {
		statuses  []int
		toAll     bool   // whether a post without events gets the status, too
		posts     string // "e" for the event, "-" for none
		isDropped bool
	}{
		{[]int{200, 201, 202, 204}, true, "e", false},
		{[]int{400, 413, 415, 422}, true, "e", true},
		{[]int{408, 429, 502, 503, 504, 507}, true, "eee", false},
		{[]int{500, 501}, true, "ee", true},
		{[]int{301, 302, 307, 308, 401, 403, 404, 405, 407, 409, 410}, true, "e-e-e", false},
		{[]int{301, 302, 307, 308, 401, 403, 404, 405, 407, 409, 410}, false, "e-e-", true},
	}
	for name, options := range map[string]*mqtt.Options{"memory": {}, "store": bridgetest.NewDisk().Options(t)} {
		var paths, list []string
		for i := range tests {
			for _, status := range tests[i].statuses {
				paths = append(paths, fmt.Sprintf("/%d/%d", i, status))
			}
		}
		var mu sync.Mutex
		posts := map[string]string{} // by path
		receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var i, status int
			var batch struct{ Events []bridge.Notice }
			if _, err := fmt.Sscanf(r.URL.Path, "/%d/%d", &i, &status); err != nil || json.NewDecoder(r.Body).Decode(&batch) != nil {
				t.Errorf("a request for %s cannot be read", r.URL.Path)
			}
			mu.Lock()
			defer mu.Unlock()
			post := strings.Repeat("e", len(batch.Events)) + strings.Repeat("-", max(0, 1-len(batch.Events)))
			posts[r.URL.Path] += post
			if post == "e" && strings.Count(posts[r.URL.Path], "e") <= 2 || post == "-" && tests[i].toAll {
				w.WriteHeader(status)
			}
		}))
		t.Cleanup(receiver.Close)
		for _, path := range paths {
			list = append(list, fmt.Sprintf("{url: '%s%s', events: [published], filters: [t], attempts: 2, batch_delay: 1ms}", receiver.URL, path))
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := mqtt.New(options)
			hooks, err := AddWebhooks(srv, configOf(t, "webhooks: ["+strings.Join(list, ", ")+"]"), slog.New(slog.DiscardHandler))
			if err == nil {
				err = srv.Serve()
			}
			if err == nil {
				err = srv.Publish("t", []byte("x"), false, 1)
			}
			if err != nil {
				t.Fatal(err)
			}
			defer srv.Close()
			for i, hook := range hooks.running() {
				f := countsOf(hook.hook)
				for ; f.posted+f.failed+f.dropped == 0; f = countsOf(hook.hook) {
					<-time.After(10 * time.Millisecond)
				}
				var number int
				if _, err := fmt.Sscanf(paths[i], "/%d/", &number); err != nil {
					t.Fatal(err)
				}
				want := &tests[number]
				mu.Lock()
				if posts[paths[i]] != want.posts || (f.failed == 1) != want.isDropped {
					t.Errorf("%s to all %t: posts %q, counts %+v, want %q, dropped %t", paths[i], want.toAll, posts[paths[i]], f, want.posts, want.isDropped)
				}
				mu.Unlock()
			}
		})
	}
}

func TestWebhookWithoutStore(t *testing.T) {
	t.Parallel()
	for events, want := range map[string]string{
		"[]":          "connected published disconnected",
		"[published]": "published",
	} {
		t.Run(events, func(t *testing.T) {
			t.Parallel()
			got := make(chan bridge.Event, 10)
			receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				var batch struct{ Events []bridge.Notice }
				body, err := io.ReadAll(r.Body)
				if err != nil || json.Unmarshal(body, &batch) != nil || r.Header.Get("X-Linnet-Signature") != eventpost.Sign("s", r.Header.Get("X-Linnet-Timestamp"), body) {
					t.Errorf("invalid request %s with the header %v", body, r.Header)
				}
				for _, n := range batch.Events {
					got <- n.Event
				}
			}))
			t.Cleanup(receiver.Close)
			s := mqtttest.NewServer(t)
			cfg := configOf(t, fmt.Sprintf("webhooks: [{url: '%s', events: %s, filters: [t], secret: s}]", receiver.URL, events))
			if _, err := AddWebhooks(s.Server, cfg, slog.New(slog.DiscardHandler)); err != nil {
				t.Fatal(err)
			}
			c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
			c.Publish("t", "x", 1, false)
			c.Disconnect(0)
			for event := range strings.FieldsSeq(want) {
				if have := <-got; string(have) != event {
					t.Errorf("got %s, want %s", have, event)
				}
			}
		})
	}
}
