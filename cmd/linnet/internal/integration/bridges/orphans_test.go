package bridges

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestCorrectedWebhookGetsItsQueueByName(t *testing.T) {
	t.Parallel()
	bodies := make(chan string, 10)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.URL.Path == "/new" {
			bodies <- string(body)
		} else {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer endpoint.Close()
	f := newFileBridges(t)
	webhooks := NewWebhooks(f.server, slog.New(slog.DiscardHandler))
	alarms := Refused{Server: f.server, Bridges: f.Set, Rules: f.rules, Webhooks: webhooks}.OrphanAlarms()
	load := func(path, name string, wantAlarms int) {
		t.Helper()
		f.must(applied(webhooks.Prepare(configOf(t, "webhooks: [{name: '"+name+"', url: '"+endpoint.URL+path+"', events: [published], filters: [a]}]"))))
		got := alarms()
		// The alarm begins when the broker has noticed that the removed webhook's connection is closed.
		for deadline := time.Now().Add(time.Minute); len(got) < wantAlarms && time.Now().Before(deadline); got = alarms() {
			<-time.After(10 * time.Millisecond)
		}
		if len(got) != wantAlarms {
			t.Fatalf("at %s with the name %q: alarms %v, want %d", path, name, got, wantAlarms)
		}
	}
	load("/old", "", 0)
	f.must(f.server.Publish("a", []byte("queued"), false, 1))
	load("/new", "", 1)
	name := strings.Split(alarms()[0].Help, `"`)[1]
	load("/mistyped", name, 0)
	load("/new", name, 0)
	if body := <-bodies; !strings.Contains(body, "queued") {
		t.Errorf("the endpoint received %s", body)
	}
	if _, err := webhooks.Prepare(configOf(t, "webhooks: [{name: a, url: '"+endpoint.URL+"'}, {name: a, url: '"+endpoint.URL+"'}]")); err == nil {
		t.Error("two webhooks have the same name")
	}
}
