package eventpost

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// receiver answers requests in place of a network.
type receiver func(w http.ResponseWriter, events []string)

func (r receiver) RoundTrip(request *http.Request) (*http.Response, error) {
	text, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}
	if err := request.Context().Err(); err != nil {
		return nil, err
	}
	var body struct{ Events []string }
	if err := json.Unmarshal(text, &body); err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	r(w, body.Events)
	return w.Result(), nil
}

// news are what a Link was told, each once in a row.
type news []string

func (n *news) Up()            { n.add("up") }
func (n *news) Down(err error) { n.add("down: " + err.Error()) }

func (n *news) add(text string) {
	if len(*n) == 0 || (*n)[len(*n)-1] != text {
		*n = append(*n, text)
	}
}

// deliver has a receiver get events, and returns which it took, which it never will, and what
// was told of it.
func deliver(ctx context.Context, t *testing.T, r receiver, names ...string) (taken, refused []string, told news) {
	t.Helper()
	s, err := New(Options{URL: "http://receiver", Attempts: 8, Client: &http.Client{Transport: r}})
	if err != nil {
		t.Fatal(err)
	}
	events := make([]Event, len(names))
	for i, name := range names {
		events[i] = Event{Notice: name, Done: func(err error) {
			if err == nil {
				taken = append(taken, name)
			} else {
				refused = append(refused, name)
			}
		}}
	}
	s.Deliver(ctx, &told, events)
	return taken, refused, told
}

// TestSearchIsNotReported has a receiver that fails for one event of many. Whoever reads the log
// learns that of the batch and of the event, not of each part in which it is looked for.
func TestSearchIsNotReported(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusInternalServerError, http.StatusForbidden} {
		synctest.Test(t, func(t *testing.T) {
			taken, refused, told := deliver(t.Context(), t, func(w http.ResponseWriter, events []string) {
				if slices.Contains(events, "f") {
					w.WriteHeader(status)
				}
			}, strings.Split("abcdefghijklmnop", "")...)
			if strings.Join(taken, "") != "abcdeghijklmnop" || !slices.Equal(refused, []string{"f"}) {
				t.Errorf("%d: taken %v, refused %v", status, taken, refused)
			}
			if len(told) != 4 || !strings.HasPrefix(told[0], "down: ") || told[1] != "up" || told[2] != told[0] || told[3] != "up" {
				t.Errorf("%d: told %q", status, told)
			}
		})
	}
}

// TestSettingsAreLookedAtSeldom counts the batches without events that a receiver gets which
// refuses the login, and asks to be left alone by the answer to one of them.
func TestSettingsAreLookedAtSeldom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, empty := time.Now(), 0
		taken, _, told := deliver(t.Context(), t, func(w http.ResponseWriter, events []string) {
			if time.Since(began) >= time.Hour {
				return
			}
			if len(events) == 0 {
				empty++
				w.Header().Set("Retry-After", "60")
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			w.WriteHeader(http.StatusUnauthorized)
		}, "a", "b")
		if len(taken) != 2 || empty != 60 {
			t.Errorf("taken %v, after %d batches without events in an hour", taken, empty)
		}
		if len(told) != 2 || !strings.Contains(told[0], "401") || told[1] != "up" {
			t.Errorf("told %q", told)
		}
	})
}

// TestLateProxyIsLeftAlone has a proxy that asks for a minute, as the receiver behind it is late: the
// smaller batches wait for that, too.
func TestLateProxyIsLeftAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, early := time.Now(), 0
		taken, _, _ := deliver(t.Context(), t, func(w http.ResponseWriter, _ []string) {
			if time.Since(began) < time.Minute {
				early++
				w.Header().Set("Retry-After", "60")
				w.WriteHeader(http.StatusGatewayTimeout)
			}
		}, "a", "b", "c", "d")
		if len(taken) != 4 || early != 1 {
			t.Errorf("taken %v, after %d requests within the minute", taken, early)
		}
	})
}

// TestDeliverEnds has the context end while the receiver is away in one way or another: what
// is not taken is not done, and nothing is posted any more.
func TestDeliverEnds(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusUnauthorized, http.StatusInternalServerError, http.StatusServiceUnavailable, http.StatusGatewayTimeout} {
		synctest.Test(t, func(t *testing.T) {
			const patience = 3 * time.Second
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			began := time.Now()
			taken, refused, told := deliver(ctx, t, func(w http.ResponseWriter, _ []string) {
				w.Header().Set("Retry-After", "600")
				w.WriteHeader(status)
			}, "a", "b", "c")
			if took := time.Since(began); len(taken)+len(refused) > 0 || took != patience {
				t.Errorf("%d: taken %v, refused %v after %v", status, taken, refused, took)
			}
			for _, text := range told {
				if strings.Contains(text, context.Canceled.Error()) || strings.Contains(text, context.DeadlineExceeded.Error()) {
					t.Errorf("%d: told %q", status, told)
				}
			}
		})
	}
}

func TestAddressIsNotRevealed(t *testing.T) {
	t.Parallel()
	s, err := New(Options{URL: "http://receiver/a/secret?token=secret", Client: &http.Client{Transport: broken{}}})
	if err != nil {
		t.Fatal(err)
	}
	if a := s.post(t.Context(), s.webhookRequest(nil)); a.err == nil || strings.Contains(a.err.Error(), "secret") {
		t.Errorf("the error is %v", a.err)
	}
}

type broken struct{}

func (broken) RoundTrip(*http.Request) (*http.Response, error) { return nil, errors.New("broken") }

// A receiver may close an idle connection just when the next batch comes. That is not told as
// a failure.
func TestIdleConnectionIsClosed(t *testing.T) {
	t.Parallel()
	type used struct{}
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the request has come in whole
		if r.Context().Value(used{}).(*atomic.Bool).Swap(true) {
			panic(http.ErrAbortHandler) // closes the connection
		}
	}))
	web.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, used{}, new(atomic.Bool))
	}
	web.Start()
	t.Cleanup(web.Close)
	s, err := New(Options{URL: web.URL})
	if err != nil {
		t.Fatal(err)
	}
	var told news
	for range 3 {
		s.Deliver(t.Context(), &told, []Event{{Notice: "e", Done: func(err error) {
			if err != nil {
				t.Error(err)
			}
		}}})
	}
	if !slices.Equal(told, news{"up"}) {
		t.Errorf("told: %q", told)
	}
}

// An event for which the receiver closes the connection is a suspect. One that reaches nobody waits.
func TestHangUpMakesSuspect(t *testing.T) {
	t.Parallel()
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "bad") {
			panic(http.ErrAbortHandler) // closes the connection
		}
	}))
	t.Cleanup(func() { _ = web.Config.Close() })
	errSuspect := errors.New("suspect")
	try := func(client *http.Client, names ...string) (outcomes []error) {
		s, err := New(Options{URL: web.URL, Client: client, Pause: time.Millisecond, Suspect: func(error) error { return errSuspect }})
		if err != nil {
			t.Fatal(err)
		}
		var events []Event
		for _, name := range names {
			events = append(events, Event{Notice: name, Done: func(err error) { outcomes = append(outcomes, err) }})
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		s.Deliver(ctx, new(news), events)
		return outcomes
	}
	if got := try(web.Client(), "good", "bad", "later"); !slices.Equal(got, []error{nil, errSuspect}) {
		t.Errorf("when the receiver hangs up: %v", got)
	}
	var dials atomic.Int64
	late := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if dials.Add(1) <= 3 {
			return nil, io.EOF
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	if got := try(&http.Client{Transport: late}, "good"); !slices.Equal(got, []error{nil}) {
		t.Errorf("when there is no connection at first: %v", got)
	}
}
