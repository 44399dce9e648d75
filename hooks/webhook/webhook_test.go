package webhook_test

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
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/webhook"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// receiver takes batches over real HTTP.
type receiver struct {
	*httptest.Server
	mu       sync.Mutex
	answers  []int // statuses of the first requests, then 200
	requests int
	bad      []string
	notices  []webhook.Notice
	hold     chan struct{} // if not nil, requests wait until it is closed
}

const secret = "shared secret"

func newReceiver(t *testing.T, answers ...int) *receiver {
	t.Helper()
	r := &receiver{answers: answers}
	r.Server = httptest.NewServer(http.HandlerFunc(r.serve))
	// Server.Close would close idle connections of http.DefaultTransport, also those of tests
	// beside this one. A request whose answer comes just then fails, and its batch comes twice.
	t.Cleanup(func() { _ = r.Config.Close() }) // its clients are gone
	return r
}

func (r *receiver) serve(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if r.hold != nil {
		<-r.hold
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	if r.requests <= len(r.answers) {
		w.WriteHeader(r.answers[r.requests-1])
		return
	}
	var batch struct{ Events []webhook.Notice }
	want := webhook.Sign(secret, req.Header.Get("X-Linnet-Timestamp"), body)
	if err != nil || json.Unmarshal(body, &batch) != nil || req.Header.Get("X-Linnet-Signature") != want || req.Header.Get("X-More") != "1" {
		r.bad = append(r.bad, fmt.Sprint(err, req.Header, string(body)))
	}
	r.notices = append(r.notices, batch.Events...)
}

// options are quick ones.
func (r *receiver) options() webhook.Options {
	return webhook.Options{
		URL: r.URL, Secret: secret, Header: http.Header{"X-More": {"1"}}, Filters: []string{"t/#"},
		BatchDelay: time.Millisecond, Backoff: time.Millisecond,
	}
}

func newHook(t *testing.T, o webhook.Options) *webhook.Hook {
	t.Helper()
	h, err := webhook.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestEventsArePosted(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	all := r.options()
	all.Events = []webhook.Event{webhook.Started, webhook.Connected, webhook.Disconnected, webhook.Subscribed, webhook.Unsubscribed, webhook.Published}
	h := newHook(t, all)
	s := mqtttest.NewServer(t, h)
	c := mqtttest.Dial(t, s, &packets.Connect{ClientID: "c", Username: "ann", UsernameFlag: true, CleanStart: true})
	c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "x"}, packets.Subscription{Filter: "#/x"})
	c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{"x"}})
	mqtttest.Expect[*packets.Unsuback](c)
	c.Publish("t/1", "text", 1, false)
	c.Publish("other", "text", 1, false)
	c.Publish("t/2", "\xff", 2, true)
	c.Close()
	if err := s.Close(); err != nil { // which stops the hook, which sends what waits
		t.Fatal(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var got []string
	for _, n := range r.notices {
		payload := string(n.PayloadBase64)
		if n.Payload != nil {
			payload = *n.Payload
		}
		got = append(got, fmt.Sprintf("%s %s %s %v %s %d %t %q", n.Event, n.ClientID, n.Username, n.Filters, n.Topic, n.QoS, n.Retain, payload))
		if n.At.IsZero() || n.Listener != "memory" && n.Event != webhook.Started {
			t.Errorf("%+v", n)
		}
	}
	want := []string{
		`started   []  0 false ""`,
		`connected c ann []  0 false ""`, `subscribed c ann [x]  0 false ""`, `unsubscribed c ann [x]  0 false ""`,
		`published c ann [] t/1 1 false "text"`, `published c ann [] t/2 2 true "\xff"`, `disconnected c ann []  0 false ""`,
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") || len(r.bad) > 0 {
		t.Errorf("have\n%s\nwant\n%s\nbad requests: %q", strings.Join(got, "\n"), strings.Join(want, "\n"), r.bad)
	}
	if f := h.Figures(); f.Posted != 7 || f.Dropped != 0 || f.Failed != 0 || f.Waiting != 0 {
		t.Errorf("%+v", f)
	}
}

// Receivers that were written before there was Started do not get it unasked.
func TestStartedIsPostedWhereItIsNamed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		events             []webhook.Event
		started, connected bool
	}{
		{nil, false, true},
		{[]webhook.Event{webhook.Started}, true, false},
		{[]webhook.Event{webhook.Connected}, false, true},
	} {
		o := webhook.Options{Events: tt.events}
		if o.Selects(webhook.Started) != tt.started || o.Selects(webhook.Connected) != tt.connected {
			t.Errorf("%v select started: %v, connected: %v", tt.events, o.Selects(webhook.Started), o.Selects(webhook.Connected))
		}
	}
}

func TestBatchesAreSentAgain(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name           string
		answers        []int
		attempts       int
		posted, failed int64
	}{
		{"it recovers", []int{500, 503, 429, 408}, 8, 1, 0},
		{"it never does", []int{500, 500, 500, 500}, 3, 0, 1},
		{"it refuses", []int{400, 500}, 8, 0, 1},
		{"it redirects, until it is mended", []int{302}, 8, 1, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r := newReceiver(t, tt.answers...)
			o := r.options()
			o.Attempts, o.Events = tt.attempts, []webhook.Event{webhook.Connected}
			h := newHook(t, o)
			s := mqtttest.NewServer(t, h)
			mqtttest.Dial(t, s, mqtttest.Connect("c")).Close()
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if f := h.Figures(); f.Posted != tt.posted || f.Failed != tt.failed {
				t.Errorf("%+v", f)
			}
		})
	}
}

// TestOneOfABatchIsRefused answers 400 to a batch of four events, to its first half, and to the
// first event alone: the others are taken.
func TestOneOfABatchIsRefused(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, 400, 400, 400)
	o := r.options()
	o.BatchSize, o.BatchDelay, o.Events = 4, time.Minute, []webhook.Event{webhook.Published}
	h := newHook(t, o)
	s := mqtttest.NewServer(t, h)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	for _, payload := range []string{"0", "1", "2", "3"} {
		c.Publish("t/1", payload, 1, false)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	var got string
	for _, n := range r.notices {
		got += *n.Payload
	}
	if f := h.Figures(); got != "123" || f.Posted != 3 || f.Failed != 1 {
		t.Errorf("the receiver has %q; %+v", got, f)
	}
}

// busyOnce is a receiver without a network that asks for a pause.
type busyOnce struct {
	after string
	times []time.Time
}

func (b *busyOnce) RoundTrip(*http.Request) (*http.Response, error) {
	b.times = append(b.times, time.Now())
	w := httptest.NewRecorder()
	if len(b.times) == 1 {
		w.Header().Set("Retry-After", b.after)
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	return w.Result(), nil
}

func TestRetryAfter(t *testing.T) {
	t.Parallel()
	for after, want := range map[string]time.Duration{"0": time.Second, "120": 2 * time.Minute, "86400": 10 * time.Minute} {
		t.Run(after, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := &busyOnce{after: after}
				h := newHook(t, webhook.Options{
					URL: "http://receiver", Client: &http.Client{Transport: b}, Backoff: time.Second, Events: []webhook.Event{webhook.Connected},
				})
				s := mqtttest.NewServer(t, h)
				mqtttest.Dial(t, s, mqtttest.Connect("c"))
				<-time.After(time.Hour)
				synctest.Wait()
				if len(b.times) != 2 || b.times[1].Sub(b.times[0]) != want {
					t.Errorf("sent at %v, want it again after %v", b.times, want)
				}
			})
		})
	}
}

// transport is a network that only passes requests to a function.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// TestReceiverIsMended has one that takes nothing for five minutes, because it is away, or
// the password or the address is wrong. Events wait for it, as they do with a store, and the
// log has a line when it goes away and one when it is back.
func TestReceiverIsMended(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusServiceUnavailable, http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusFound} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var log strings.Builder
				h := newHook(t, webhook.Options{
					URL: "http://receiver", Events: []webhook.Event{webhook.Connected}, Logger: slog.New(slog.NewTextHandler(&log, nil)),
					Client: &http.Client{Transport: transport(func(*http.Request) (*http.Response, error) {
						w := httptest.NewRecorder()
						if time.Since(began) < 5*time.Minute {
							w.WriteHeader(status)
						}
						return w.Result(), nil
					})},
				})
				s := mqtttest.NewServer(t, h)
				for range 3 {
					mqtttest.Dial(t, s, mqtttest.Connect("c")).Close()
					<-time.After(time.Minute)
				}
				<-time.After(3 * time.Minute)
				synctest.Wait()
				if f := h.Figures(); f.Posted != 3 || f.Failed != 0 {
					t.Errorf("%+v", f)
				}
				if lines := strings.Count(log.String(), "\n"); lines != 2 {
					t.Errorf("%d lines in the log:\n%s", lines, &log)
				}
			})
		})
	}
}

// TestStopWhileDown ends a server whose receiver is unreachable in one way or another. That takes five
// seconds, and each event is counted.
func TestStopWhileDown(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]transport{
		"it hangs": func(request *http.Request) (*http.Response, error) {
			<-request.Context().Done()
			return nil, request.Context().Err()
		},
		"it is busy": func(*http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(http.StatusServiceUnavailable)
			return w.Result(), nil
		},
		"incorrect password": func(*http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			w.WriteHeader(http.StatusUnauthorized)
			return w.Result(), nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h, err := webhook.New(webhook.Options{
					URL: "http://receiver", BatchSize: 2, QueueSize: 3, Events: []webhook.Event{webhook.Published}, Filters: []string{"#"},
					Client: &http.Client{Transport: answer},
				})
				if err != nil {
					t.Fatal(err)
				}
				c := mqtttest.Dial(t, mqtttest.NewServer(t, h), mqtttest.Connect("c"))
				for range 10 {
					c.Publish("t", "x", 1, false)
					synctest.Wait()
				}
				<-time.After(time.Minute)
				began := time.Now()
				if err := h.Stop(); err == nil || !strings.Contains(err.Error(), "events not sent: 3") {
					t.Errorf("the error is %v", err)
				}
				if took := time.Since(began); took != 5*time.Second {
					t.Errorf("it ends after %v", took)
				}
				if f := h.Figures(); f != (webhook.Figures{Dropped: 5, Failed: 2, Waiting: 3}) {
					t.Errorf("%+v", f)
				}
			})
		})
	}
}

// The broker goes on at full speed beside a receiver that hangs.
func TestFullQueueDrops(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	r.hold = make(chan struct{})
	o := r.options()
	o.QueueSize, o.BatchSize, o.Events = 5, 1, []webhook.Event{webhook.Published}
	h := newHook(t, o)
	s := mqtttest.NewServer(t, h)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	for range 100 {
		c.Publish("t/1", "x", 1, false)
	}
	if f := h.Figures(); f.Dropped < 90 || f.Waiting > 5 {
		t.Errorf("%+v", f)
	}
	close(r.hold)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if f := h.Figures(); f.Posted+f.Dropped != 100 || f.Failed != 0 {
		t.Errorf("at the end: %+v", f)
	}
}

func TestLargeMessagesDoNotFillMemory(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	o := r.options()
	o.QueueBytes = 1000
	h := newHook(t, o)
	s := mqtttest.NewServer(t, h)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Publish("t/1", strings.Repeat("x", 2000), 1, false)
	c.Subscribe(strings.Repeat("f", 2000), 1)
	if f := h.Figures(); f.Dropped != 2 {
		t.Errorf("%+v", f)
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]webhook.Options{
		"no URL":          {},
		"another scheme":  {URL: "ftp://x"},
		"an odd event":    {URL: "http://x", Events: []webhook.Event{"exploded"}},
		"an odd filter":   {URL: "http://x", Filters: []string{"a/#/b"}},
		"a negative size": {URL: "http://x", BatchSize: -1},
	} {
		if _, err := webhook.New(o); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
