package httpauth

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/mqtt"
)

// A service that takes connections but answers nothing is away until it answers.
func TestSilentServiceIsDown(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // else the end of the connection is not noticed
		if silent.Load() {
			<-r.Context().Done()
			return
		}
		_, _ = w.Write([]byte("0")) // the test fails if nobody listens
	}))
	t.Cleanup(web.Close)
	s := newService(&Options{LoginURL: web.URL})
	s.login = (&comqtt{s}).Login
	if err := s.Ping(t.Context()); err != nil {
		t.Errorf("at first: %v", err)
	}
	silent.Store(true)
	login := func(ctx context.Context) error {
		_, err := s.login(ctx, new(auth.Request))
		return err
	}
	for i, ask := range []func(context.Context) error{login, s.Ping} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		if err := ask(ctx); err == nil {
			t.Errorf("question %d has an answer", i)
		}
		cancel()
	}
	silent.Store(false)
	if err := s.Ping(t.Context()); err != nil {
		t.Errorf("when it answers again: %v", err)
	}
}

// A service may fail for a login without a name. After a restart it is back all the same.
func TestAnyAnswerEndsSilence(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			panic(http.ErrAbortHandler) // closes the connection
		}
		w.WriteHeader(http.StatusInternalServerError)
	}))
	t.Cleanup(web.Close)
	s := newService(&Options{LoginURL: web.URL})
	s.login = (&comqtt{s}).Login
	down.Store(true)
	if _, err := s.login(t.Context(), new(auth.Request)); err == nil {
		t.Error("a login has an answer")
	}
	if err := s.Ping(t.Context()); err == nil {
		t.Error("it is there without an answer")
	}
	down.Store(false)
	for range 2 {
		if err := s.Ping(t.Context()); err != nil {
			t.Errorf("after the restart: %v", err)
		}
	}
	if _, err := s.login(t.Context(), &auth.Request{Username: "ann"}); err == nil {
		t.Error("an answer 500 admits")
	}
	if err := s.Ping(t.Context()); err == nil {
		t.Error("it is there though it fails for everybody")
	}
}

// What refuses the question is no list of rights, whatever its body looks like.
func TestRefusedQuestionAboutRights(t *testing.T) {
	t.Parallel()
	for status, answers := range map[int]bool{http.StatusOK: true, http.StatusCreated: true, http.StatusUnauthorized: false, http.StatusForbidden: false} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, `{"code":1}`) // the test fails if nobody listens
		}))
		t.Cleanup(web.Close)
		user, err := (&comqtt{newService(&Options{RightsURL: web.URL})}).Lookup(t.Context(), &auth.Request{Username: "ann"})
		if answers && (err != nil || len(user.Rights.Filters) != 1) || !answers && !errors.Is(err, directory.ErrNoAnswer) {
			t.Errorf("%d: %+v, %v", status, user, err)
		}
	}
}

// forgetful is a service whose connections answer one request each. The next one on the same
// connection finds that it ends.
func forgetful(t *testing.T) *httptest.Server {
	t.Helper()
	type used struct{}
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // the request has come in whole
		if r.Context().Value(used{}).(*atomic.Bool).Swap(true) {
			panic(http.ErrAbortHandler) // closes the connection
		}
		_, _ = io.WriteString(w, "1") // the test fails if nobody listens
	}))
	web.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, used{}, new(atomic.Bool))
	}
	web.Start()
	t.Cleanup(web.Close)
	return web
}

// A service may close idle connections just when the next logins come, which is no failure.
func TestIdleConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]Options{"JSON": {}, "form": {Form: true}, "PUT": {Put: true}, "GET": {Get: true}} {
		o.LoginURL = forgetful(t).URL
		source, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			var logins sync.WaitGroup
			for i := range 5 {
				logins.Go(func() {
					r := &auth.Request{Username: "ann" + strconv.Itoa(i), Password: []byte("x")}
					if d, _, err := source.Authenticate(t.Context(), r); d != mqtt.Allow || err != nil {
						t.Errorf("%s: %v, %v", name, d, err)
					}
				})
			}
			logins.Wait()
		}
		if err := source.Stats().Err; err != nil {
			t.Errorf("%s: it counts as away: %v", name, err)
		}
	}
}
