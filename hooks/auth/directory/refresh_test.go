package directory

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/test/faketime"
)

// slow is a Backend that begins to take its time.
type slow struct {
	fake
	takes atomic.Int64
}

func (b *slow) Lookup(ctx context.Context, r *auth.Request) (*User, error) {
	faketime.Wait(time.Duration(b.takes.Load()))
	return b.fake.Lookup(ctx, r)
}

// Who logs in during a long refresh is still known after it, which reads several users at a time.
func TestLongRefresh(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := new(slow)
		s := open(t, b, Options{Refresh: time.Minute})
		server := serve(t, s)
		const users = 100
		for i := range users {
			name := fmt.Sprint("u", i)
			dial(t, server, name, name, name)
		}
		b.takes.Store(int64(4 * time.Second))
		<-time.After(65 * time.Second) // they are read again since a minute after their logins
		dial(t, server, "new", "new", "new")
		<-time.After(users / readers * 4 * time.Second)
		if s.cached("new") == nil {
			t.Error("a connected user is forgotten")
		}
		for i := range users {
			if e := s.cached(fmt.Sprint("u", i)); e == nil || time.Since(e.fetchedAt) > 2*time.Minute {
				t.Fatalf("user %d was not read again", i)
			}
		}
		b.takes.Store(0)
		<-time.After(5 * time.Second) // for what is asked already
	})
}

func TestShorterRefreshAppliesAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, new(slow), Options{Refresh: time.Hour})
		dial(t, serve(t, s), "ann", "ann", "ann")
		synctest.Wait()
		s.SetTiming(0, 10*time.Second, 0)
		<-time.After(30 * time.Second)
		if age := time.Since(s.cached("ann").fetchedAt); age > 10*time.Second {
			t.Errorf("the user was read %v ago", age)
		}
	})
}
