package auth_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// oneUser admits one user, and cannot be asked later.
type oneUser string

func (u oneUser) Name() string { return string(u) }

func (u oneUser) Authenticate(_ context.Context, r *auth.Request) (mqtt.Decision, string, error) {
	if r.Username == string(u) {
		return mqtt.Allow, "", nil
	}
	return mqtt.Pass, "", nil
}

// checkedUser is a oneUser who can be deleted, in a database that can be down.
type checkedUser struct {
	oneUser
	deleted, down atomic.Bool
}

func (u *checkedUser) CheckUser(_ context.Context, r *auth.Request) (bool, error) {
	if u.down.Load() {
		return false, errors.New("down")
	}
	return r.Username == string(u.oneUser) && !u.deleted.Load(), nil
}

func TestOnlyUsersKnownToBeDeletedLoseDelayedMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		database := &checkedUser{oneUser: "ann"}
		hook, err := auth.New(auth.Options{Sources: []auth.Source{oneUser("token"), database}})
		if err != nil {
			t.Fatal(err)
		}
		s := mqtttest.NewBareServer(t, nil, hook)
		for _, user := range []string{"ann", "token"} {
			c := mqtttest.Dial(t, s, mqtttest.Login(user, user, "secret"))
			c.Publish("$delayed/5/a", user, 1, false)
			c.Disconnect(packets.CodeSuccess)
		}
		expect := func(want mqtt.DelayedStats) {
			t.Helper()
			<-time.After(time.Minute)
			got := s.DelayedStats()
			if got.Bytes = 0; got != want {
				t.Errorf("%+v, want %+v", got, want)
			}
		}
		database.down.Store(true)
		expect(mqtt.DelayedStats{Messages: 1, Postponed: 1, Published: 1})
		database.deleted.Store(true)
		database.down.Store(false)
		expect(mqtt.DelayedStats{Published: 1, Dropped: 1})
	})
}

func TestExclusiveSubscriptionNeedsTheWholeFilter(t *testing.T) {
	t.Parallel()
	hook, err := auth.New(auth.Options{PartialSubscriptions: true, Data: []byte(`
auth: [{allow: true}]
acl:
  - {username: worker, filters: {"jobs/#": 1}}
  - {username: guest, filters: {"news/#": 1}}
`)})
	if err != nil {
		t.Fatal(err)
	}
	s := mqtttest.NewBareServer(t, nil, hook)
	guest := mqtttest.Dial(t, s, mqtttest.Login("guest", "guest", ""))
	if plain, exclusive := guest.Subscribe("jobs/#", 0), guest.Subscribe("$exclusive/jobs/#", 0); plain != 0 || exclusive != packets.ErrNotAuthorized {
		t.Errorf("the guest gets %v, and %v for an exclusive subscription", plain, exclusive)
	}
	if code := mqtttest.Dial(t, s, mqtttest.Login("worker", "worker", "")).Subscribe("$exclusive/jobs/#", 0); code != 0 {
		t.Errorf("the worker gets %v", code)
	}
}
