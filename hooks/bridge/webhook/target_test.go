package webhook_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
	"github.com/linnetmq/linnet/internal/eventpost"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testport"
)

const secret = "shared secret"

// receiver takes batches over real HTTP, and answers as answer says.
type receiver struct {
	*httptest.Server
	mu       sync.Mutex
	answer   func(w http.ResponseWriter, request int, batch []bridge.Notice)
	requests int
	got      []string // payloads of those taken
}

func newReceiver(t *testing.T, answer func(w http.ResponseWriter, request int, batch []bridge.Notice)) *receiver {
	t.Helper()
	r := &receiver{answer: answer}
	r.Server = httptest.NewServer(http.HandlerFunc(r.serve))
	t.Cleanup(func() { _ = r.Config.Close() }) // Server.Close would break requests of other tests, by http.DefaultTransport
	return r
}

func (r *receiver) serve(w http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	var batch struct{ Events []bridge.Notice }
	if json.Unmarshal(body, &batch) != nil || req.Header.Get("X-Linnet-Signature") != eventpost.Sign(secret, req.Header.Get("X-Linnet-Timestamp"), body) {
		http.Error(w, "bad", http.StatusTeapot)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	status := httptest.NewRecorder()
	if r.answer != nil {
		r.answer(status, r.requests, batch.Events)
	}
	if status.Code == http.StatusOK {
		for _, n := range batch.Events {
			r.got = append(r.got, *n.Payload)
		}
	}
	maps.Copy(w.Header(), status.Header())
	w.WriteHeader(status.Code)
}

func (r *receiver) taken() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.got)
}

func open(t *testing.T, r *receiver, o webhook.Options) (*webhook.Target, *bridgetest.Link) {
	t.Helper()
	o.URL, o.Secret = r.URL, secret
	target, err := webhook.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return target, bridgetest.Open(t, target)
}

func numbered(n int) (all []*bridge.Message) {
	for i := range n {
		all = append(all, &bridge.Message{Event: bridge.Published, At: time.Now(), ClientID: "c", Topic: "t", Payload: fmt.Append(nil, i)})
	}
	return all
}

// results tells of each message whether it was taken (.) or not.
func results(t *testing.T, target bridge.Target, messages ...*bridge.Message) string {
	t.Helper()
	var b strings.Builder
	for _, err := range bridgetest.Send(t, target, messages...) {
		if err == nil {
			b.WriteByte('.')
		} else if bridge.IsSuspect(err) {
			b.WriteString("<suspect: " + err.Error() + ">")
		} else {
			b.WriteString("<" + strings.ReplaceAll(err.Error(), "127.0.0.1", "") + ">")
		}
	}
	return b.String()
}

// one answers so to each batch that has the message 7.
func one(status int) func(http.ResponseWriter, int, []bridge.Notice) {
	return func(w http.ResponseWriter, _ int, batch []bridge.Notice) {
		if slices.ContainsFunc(batch, func(n bridge.Notice) bool { return *n.Payload == "7" }) {
			w.WriteHeader(status)
		}
	}
}

// TestAnswers has what becomes of ten messages by what the receiver answers.
func TestAnswers(t *testing.T) {
	t.Parallel()
	first := func(status int) func(http.ResponseWriter, int, []bridge.Notice) {
		return func(w http.ResponseWriter, request int, _ []bridge.Notice) {
			if request == 1 {
				w.WriteHeader(status)
			}
		}
	}
	always := func(status int) func(http.ResponseWriter, int, []bridge.Notice) {
		return func(w http.ResponseWriter, _ int, _ []bridge.Notice) { w.WriteHeader(status) }
	}
	for _, tt := range []struct {
		name     string
		answer   func(http.ResponseWriter, int, []bridge.Notice)
		attempts int
		want     string // part of results
		taken    int
	}{
		{"taken", nil, 0, "..........", 10},
		{"an error", first(http.StatusInternalServerError), 0, "..........", 10},
		{"no such page", first(http.StatusNotFound), 0, "..........", 10},
		{"away behind a proxy, with one attempt", first(http.StatusBadGateway), 1, "..........", 10},
		{"an error, with one attempt", always(http.StatusInternalServerError), 1, "(attempts: 1): the server returned 500", 0},
		{"one is refused", one(http.StatusBadRequest), 0, ".......<", 9},
		{"one causes an error", one(http.StatusInternalServerError), 1, ".......<", 9},
		{"the bridge is to find out about it", one(http.StatusInternalServerError), 0, ".......<suspect: ", 7},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			r := newReceiver(t, tt.answer)
			target, _ := open(t, r, webhook.Options{Attempts: tt.attempts, BatchSize: 10, BatchDelay: time.Second})
			if got := results(t, target, numbered(10)...); !strings.Contains(got, tt.want) {
				t.Errorf("have %s, want %s", got, tt.want)
			}
			if got := r.taken(); len(got) != tt.taken || !slices.IsSorted(got) {
				t.Errorf("the receiver has %v", got)
			}
		})
	}
}

func TestReceiverDown(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, func(w http.ResponseWriter, request int, _ []bridge.Notice) {
		if request <= 2 { // the batch, and the empty one that asks about the login
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	target, link := open(t, r, webhook.Options{})
	link.AwaitUp(t)
	done := make(chan string)
	go func() { done <- results(t, target, numbered(3)...) }()
	link.Await(t, func(state error, _ []*packets.Publish) bool {
		return state != nil && strings.Contains(state.Error(), "401 Unauthorized; check the credentials in header")
	})
	if got := <-done; got != "..." {
		t.Error(got)
	}
	link.AwaitUp(t)
}

// TestSlowReceiver has one that cannot handle more than three events in time.
func TestSlowReceiver(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var handled atomic.Int64
		slow := transport(func(req *http.Request) (*http.Response, error) {
			var batch struct{ Events []bridge.Notice }
			if err := json.NewDecoder(req.Body).Decode(&batch); err != nil {
				t.Error(err)
			}
			httptrace.ContextClientTrace(req.Context()).GotConn(httptrace.GotConnInfo{})
			if len(batch.Events) > 3 {
				<-req.Context().Done() // the target does not wait any more
				return nil, req.Context().Err()
			}
			handled.Add(int64(len(batch.Events)))
			return httptest.NewRecorder().Result(), nil
		})
		target, err := webhook.New(webhook.Options{
			URL: "http://receiver", Client: &http.Client{Transport: slow}, BatchSize: 12, BatchDelay: time.Second, Timeout: 200 * time.Millisecond,
		})
		if err != nil {
			t.Fatal(err)
		}
		link := bridgetest.Open(t, target)
		if got := results(t, target, numbered(12)...); got != "............" {
			t.Error(got)
		}
		if n := handled.Load(); n < 12 {
			t.Errorf("the receiver has handled %d events", n)
		}
		link.AwaitUp(t)
	})
}

// transport is a network that only passes requests to a function.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// openInside is open without a network, for fake time.
func openInside(t *testing.T, r *receiver, o webhook.Options) *webhook.Target {
	t.Helper()
	o.URL, o.Secret = "http://receiver", secret
	o.Client = &http.Client{Transport: transport(func(req *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		r.serve(w, req)
		return w.Result(), nil
	})}
	target, err := webhook.New(o)
	if err != nil {
		t.Fatal(err)
	}
	bridgetest.Open(t, target)
	return target
}

// TestOneMessageCausesErrors has a receiver, or a firewall before it, that fails for one message:
// only that one is dropped.
func TestOneMessageCausesErrors(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusInternalServerError, http.StatusForbidden, http.StatusNotFound} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r := &receiver{answer: one(status)}
				target := openInside(t, r, webhook.Options{Attempts: 8, BatchSize: 100, BatchDelay: time.Second})
				began := time.Now()
				errs := bridgetest.Send(t, target, numbered(100)...)
				for i, err := range errs {
					if (err != nil) != (i == 7) {
						t.Errorf("message %d: %v", i, err)
					}
				}
				if got := r.taken(); len(got) != 99 || time.Since(began) > time.Minute {
					t.Errorf("the receiver has %d messages after %v", len(got), time.Since(began))
				}
			})
		})
	}
}

// TestSettingsAreFixed has a wrong password, or address, for five minutes: that costs no
// message.
func TestSettingsAreFixed(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusFound} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				r := &receiver{answer: func(w http.ResponseWriter, _ int, _ []bridge.Notice) {
					if time.Since(began) < 5*time.Minute {
						w.WriteHeader(status)
					}
				}}
				target := openInside(t, r, webhook.Options{Attempts: 8, BatchSize: 10, BatchDelay: time.Second})
				if got := results(t, target, numbered(10)...); got != ".........." {
					t.Error(got)
				}
				if got := r.taken(); len(got) != 10 || !slices.IsSorted(got) || time.Since(began) > 6*time.Minute {
					t.Errorf("the receiver has %v after %v", got, time.Since(began))
				}
			})
		})
	}
}

// TestOneMessageExceedsTheTimeout has a receiver that needs longer than Timeout for a single message.
func TestOneMessageExceedsTheTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		target, err := webhook.New(webhook.Options{
			URL: "http://receiver",
			Client: &http.Client{Transport: transport(func(req *http.Request) (*http.Response, error) {
				if requests++; requests > 10 {
					t.Error("it was never handled")
					return httptest.NewRecorder().Result(), nil
				}
				select {
				case <-time.After(25 * time.Second):
					return httptest.NewRecorder().Result(), nil
				case <-req.Context().Done():
					return nil, req.Context().Err()
				}
			})},
		})
		if err != nil {
			t.Fatal(err)
		}
		bridgetest.Open(t, target)
		if got := results(t, target, numbered(3)...); got != "..." {
			t.Error(got)
		}
	})
}

// TestOneMessageLooksLikeAnOutage has a message on which the receiver hangs, or crashes behind a proxy.
func TestOneMessageLooksLikeAnOutage(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name       string
		status     int // 0: no answer
		retryAfter string
		aside      int
	}{
		{"502", http.StatusBadGateway, "", 1},
		{"504", http.StatusGatewayTimeout, "", 1},
		{"timeout", 0, "", 1},
		{"502 with Retry-After", http.StatusBadGateway, "5", 0},
		{"503", http.StatusServiceUnavailable, "5", 0},
		{"429", http.StatusTooManyRequests, "5", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				target, err := webhook.New(webhook.Options{URL: "http://receiver", Client: &http.Client{Transport: transport(func(req *http.Request) (*http.Response, error) {
					httptrace.ContextClientTrace(req.Context()).GotConn(httptrace.GotConnInfo{})
					w := httptest.NewRecorder()
					if body, _ := io.ReadAll(req.Body); !strings.Contains(string(body), "odd one") {
						return w.Result(), nil
					}
					if tt.status == 0 {
						<-req.Context().Done()
						return nil, req.Context().Err()
					}
					w.Header().Set("Retry-After", tt.retryAfter)
					w.WriteHeader(tt.status)
					return w.Result(), nil
				})}})
				if err != nil {
					t.Fatal(err)
				}
				b, err := bridge.New(bridge.Options{Name: "test", Filters: []string{"#"}, Target: target})
				if err != nil {
					t.Fatal(err)
				}
				s := mqtttest.NewServer(t, b)
				for i, payload := range []string{"1", "odd one", "2", "3"} {
					mqtttest.Dial(t, s, mqtttest.Connect(fmt.Sprint("device", i))).Publish("t", payload, 1, false)
				}
				<-time.After(30 * time.Minute)
				if st := b.Status(); st.Refused != tt.aside || (st.Forwarded == 3 && st.Waiting == 0) != (tt.aside == 1) {
					t.Errorf("the bridge says %+v", st)
				}
			})
		})
	}
}

// TestOneMessageHangs has a full batch with a message for which the receiver needs long, or forever.
func TestOneMessageHangs(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name           string
		needs, within  time.Duration
		devices, aside int
	}{
		{"forever", time.Hour, time.Minute, 10, 1},
		{"forever, of the only device", time.Hour, 2 * time.Minute, 1, 1},
		{"twice the timeout", 19 * time.Second, time.Minute, 10, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				target, err := webhook.New(webhook.Options{URL: "http://receiver", Client: &http.Client{Transport: transport(func(req *http.Request) (*http.Response, error) {
					httptrace.ContextClientTrace(req.Context()).GotConn(httptrace.GotConnInfo{})
					needs := 10 * time.Millisecond
					if body, _ := io.ReadAll(req.Body); strings.Contains(string(body), "message 70") {
						needs = tt.needs
					}
					select {
					case <-time.After(needs):
						return httptest.NewRecorder().Result(), nil
					case <-req.Context().Done():
						return nil, req.Context().Err()
					}
				})}})
				if err != nil {
					t.Fatal(err)
				}
				b, err := bridge.New(bridge.Options{Name: "test", Filters: []string{"#"}, Target: target})
				if err != nil {
					t.Fatal(err)
				}
				s := mqtttest.NewServer(t, b)
				devices := make([]*mqtttest.Client, tt.devices)
				for i := range devices {
					devices[i] = mqtttest.Dial(t, s, mqtttest.Connect(fmt.Sprint("device", i)))
				}
				for i := range 200 {
					devices[i%len(devices)].Publish("t", fmt.Sprint("message ", i), 1, false)
				}
				<-time.After(tt.within)
				if st := b.Status(); st.Refused != tt.aside || st.Forwarded != int64(200-tt.aside) || st.Waiting != 0 {
					t.Errorf("the bridge says %+v", st)
				}
			})
		})
	}
}

// TestCloseKeepsTheRest ends a target whose receiver hangs: nothing is done, and Send
// does not wait for ever.
func TestCloseKeepsTheRest(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, func(w http.ResponseWriter, _ int, _ []bridge.Notice) { w.WriteHeader(http.StatusServiceUnavailable) })
	target, link := open(t, r, webhook.Options{BatchSize: 1})
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for _, m := range numbered(10) {
			target.Send(m, func(err error) { t.Errorf("done with %v", err) })
		}
	}()
	link.Await(t, func(state error, _ []*packets.Publish) bool {
		return state != nil && strings.Contains(state.Error(), "503")
	})
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := target.Close(ctx); err != nil {
		t.Error(err)
	}
	<-sent
}

func TestPreviouslyRetainedMessageIsSkipped(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, nil)
	target, _ := open(t, r, webhook.Options{})
	old := numbered(2)
	old[0].At = time.Time{}
	errs := bridgetest.Send(t, target, old...)
	if !errors.Is(errs[0], bridge.ErrNoNews) || errs[1] != nil || len(r.taken()) != 1 {
		t.Errorf("%v, the receiver has %v", errs, r.taken())
	}
}

// What is secret in a URL is in no error.
func TestErrorsHideTheURL(t *testing.T) {
	t.Parallel()
	refuses := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) }))
	t.Cleanup(func() { _ = refuses.Config.Close() }) // see newReceiver
	for _, host := range []string{testport.Address(t), refuses.Listener.Addr().String()} {
		target, err := webhook.New(webhook.Options{URL: "http://secret:secret@" + host + "/secret?token=secret", BatchDelay: time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		link := bridgetest.NewLink()
		if err := target.Open(link); err != nil {
			t.Fatal(err)
		}
		target.Send(numbered(1)[0], func(error) {})
		link.Await(t, func(state error, _ []*packets.Publish) bool {
			if state != nil && strings.Contains(state.Error(), "secret") {
				t.Errorf("the error is %q", state)
			}
			return state != nil && strings.Contains(state.Error(), "request to http://"+host)
		})
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := target.Close(ctx); err != nil {
			t.Error(err)
		}
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]webhook.Options{
		"url":      {URL: "ftp://h"},
		"negative": {URL: "http://h", BatchSize: -1},
	} {
		if _, err := webhook.New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v", err)
		}
	}
}
