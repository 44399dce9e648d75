package bridge_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestStateFollowsProgress(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		takes   time.Duration
		result  error
		healthy bool
	}{
		"slow":             {50 * time.Second, nil, true},
		"skips everything": {0, bridge.ErrNoNews, true},
		"hangs":            {3 * time.Minute, nil, false},
		"loses everything": {0, bridge.ErrExpired, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var repaired atomic.Bool
			s := mqtttest.NewServer(t)
			b, err := bridge.New(bridge.Options{Name: "b", Filters: []string{"t"}, Target: bridge.Deliver(func(context.Context, *bridge.Message) error {
				if repaired.Load() {
					return nil
				}
				<-time.After(tt.takes)
				return tt.result
			})})
			if err := errors.Join(err, s.AddHook(b, nil)); err != nil {
				t.Fatal(err)
			}
			<-time.After(5 * time.Minute) // being idle is healthy
			for i, want := range []bool{true, true, tt.healthy, tt.healthy, true} {
				repaired.Store(i == 4)
				if err := s.Publish("t", nil, false, 1); err != nil {
					t.Fatal(err)
				}
				<-time.After(time.Second)
				if st := b.Status(); st.Connected != want || st.Degraded == want || (st.LastError == "") != want {
					t.Errorf("%s, message %d: the status is %+v", name, i, st)
				}
				<-time.After(45 * time.Second)
			}
			for b.Status().Waiting > 0 { // fake time cannot advance while a busy bridge closes
				<-time.After(time.Minute)
			}
		})
	}
}
