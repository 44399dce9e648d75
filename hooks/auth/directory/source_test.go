package directory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// fake is a Backend in which every user has its name for a password.
type fake struct {
	takes     time.Duration
	err       error
	fetchedAt atomic.Int64
}

func (*fake) Key(r *auth.Request) string { return r.Username }

func (f *fake) Lookup(ctx context.Context, r *auth.Request) (*User, error) {
	f.fetchedAt.Add(1)
	select {
	case <-time.After(f.takes):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if r.Username == "nobody" {
		return nil, f.err
	}
	return &User{Password: r.Username}, f.err
}

func (*fake) Ping(context.Context) error { return nil }
func (*fake) Close() error               { return nil }

func request(name, password string) *auth.Request {
	return &auth.Request{Username: name, Password: []byte(password), Secret: auth.NewSecret([]byte(password))}
}

func open(t *testing.T, f Backend, o Options) *Source {
	t.Helper()
	o.Name, o.Format = "fake", passwd.Format{Hash: "plain"}
	s, err := New(f, o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Ten thousand devices that come back at once ask for each user once.
func TestHerd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fake{takes: time.Second}
		s := open(t, f, Options{})
		var all sync.WaitGroup
		for i := range 10_000 {
			all.Go(func() {
				name := fmt.Sprint("user", i%100)
				if d, _, err := s.Authenticate(t.Context(), request(name, name)); d != mqtt.Allow || err != nil {
					t.Errorf("%v, %v", d, err)
				}
			})
		}
		all.Wait()
		if n := f.fetchedAt.Load(); n != 100 {
			t.Errorf("%d questions for 100 users", n)
		}
	})
}

// While the Backend does not answer, one client a second waits for the time limit, and
// the others are refused at once. None of it is remembered.
func TestBackendHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fake{takes: time.Hour}
		s := open(t, f, Options{Timeout: 5 * time.Second})
		login := func(name string) (mqtt.Decision, time.Duration, error) {
			began := time.Now()
			d, _, err := s.Authenticate(t.Context(), request(name, name))
			return d, time.Since(began), err
		}
		if d, took, err := login("ann"); d != mqtt.Deny || took != 5*time.Second || err == nil {
			t.Errorf("the first login: %v after %v: %v", d, took, err)
		}
		var probe sync.WaitGroup
		probe.Go(func() { _, _, _ = login("ann") })
		synctest.Wait()
		if d, took, err := login("bob"); d != mqtt.Deny || took != 0 || !errors.Is(err, packets.ErrServerUnavailable) {
			t.Errorf("while another tries: %v after %v: %v", d, took, err)
		}
		probe.Wait()
		if s.Stats().Err == nil {
			t.Error("it is not away")
		}
		f.takes = 0
		<-time.After(retryInterval)
		if d, _, err := login("ann"); d != mqtt.Allow || err != nil || s.Stats().Err != nil {
			t.Errorf("when it is back: %v, %v, %v", d, err, s.Stats().Err)
		}
	})
}

// Whoever asks about many clients, one after the other, waits for the time limit once.
func TestManyQuestionsWhileBackendHangs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, &fake{takes: time.Hour}, Options{Timeout: 5 * time.Second})
		began := time.Now()
		for i := range 1000 {
			name := fmt.Sprint("user", i)
			if _, err := s.Authorize(t.Context(), &auth.Request{Username: name, Action: auth.Subscribe, Topic: "a"}); err == nil {
				t.Fatal("an answer about", name)
			}
		}
		if took := time.Since(began); took != 5*time.Second {
			t.Errorf("1000 questions took %v", took)
		}
	})
}

// A question without an answer does not make the Backend away for others, nor does a
// slow one while others have answers.
func TestOneQuestionFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fake{err: fmt.Errorf("%w: no such column", ErrNoAnswer)}
		s := open(t, f, Options{})
		if d, _, err := s.Authenticate(t.Context(), request("ann", "ann")); d != mqtt.Deny || err == nil {
			t.Errorf("%v, %v", d, err)
		}
		f.err = nil
		if d, _, err := s.Authenticate(t.Context(), request("ann", "ann")); d != mqtt.Allow || err != nil {
			t.Errorf("the next one: %v, %v", d, err)
		}
		h := &s.health
		now := time.Now()
		h.record(now.Add(time.Second), nil)
		if h.record(now, context.DeadlineExceeded) != unchanged || h.err != nil {
			t.Error("a slow answer counts as being away")
		}
	})
}

// A question that fails is asked once more, as its connection may have ended just then. Only a
// Backend that fails again is away.
func TestOneFailureIsNoOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for failures := range 3 {
			f := &table{users: map[string]User{"ann": {Password: "ann"}}, failures: failures}
			s := open(t, f, Options{})
			d, _, err := s.Authenticate(t.Context(), request("ann", "ann"))
			if there := failures < 2; (d == mqtt.Allow) != there || (err == nil) != there || (s.Stats().Err == nil) != there {
				t.Errorf("after %d failures: %v, %v, away: %v", failures, d, err, s.Stats().Err)
			}
		}
	})
}

// A new password counts at once, though the old one was read a moment ago.
func TestNewPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fake{}
		s := open(t, f, Options{})
		old := s.store("ann", s.newEntry("ann", &User{Password: "old"}, time.Now().Add(-time.Second)))
		if ok, err := s.verify(t.Context(), old, request("ann", "old")); !ok || err != nil {
			t.Fatal(ok, err)
		}
		if d, _, err := s.Authenticate(t.Context(), request("ann", "ann")); d != mqtt.Allow || err != nil {
			t.Errorf("the new password: %v, %v", d, err)
		}
		if d, rule, _ := s.Authenticate(t.Context(), request("ann", "old")); d != mqtt.Deny {
			t.Errorf("the old password: %v by %s", d, rule)
		}
	})
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	for _, o := range []Options{{Format: passwd.Format{Hash: "x"}}, {Timeout: -1}, {Refresh: -1}, {AdmitKnown: -1}} {
		if _, err := New(&fake{}, o); err == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
}

// Who has rights here and a password elsewhere has an empty one here, which is no mistake.
func TestEmptyPassword(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	s, err := New(&table{users: map[string]User{"ann": {}}}, Options{Name: "fake", Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	for _, password := range []string{"", "x"} {
		if d, _, err := s.Authenticate(t.Context(), request("ann", password)); d != mqtt.Deny || err != nil {
			t.Errorf("%q: %v, %v", password, d, err)
		}
	}
	if strings.Contains(log.String(), "invalid user data") {
		t.Error(log.String())
	}
}
