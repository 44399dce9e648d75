package alarms

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

// fickleServer always refuses alarms whose name starts with "spam", and everything while it has a failure.
type fickleServer struct {
	mu       sync.Mutex
	failure  error
	problems map[string]bool // what is wrong with the broker
	told     map[string]bool // whether the last accepted change of an alarm was its start
	requests int
}

func (s *fickleServer) find() (all []apitypes.Alarm) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, active := range s.problems {
		if active {
			all = append(all, apitypes.Alarm{Name: name, Critical: strings.HasSuffix(name, "0")})
		}
	}
	return all
}

func (s *fickleServer) send(_ context.Context, changes []apitypes.Alarm) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	if s.failure != nil {
		return s.failure
	}
	if slices.ContainsFunc(changes, func(a apitypes.Alarm) bool { return strings.HasPrefix(a.Name, "spam") }) {
		return errContentRefused
	}
	for _, a := range changes {
		s.told[a.Name] = a.Ended.IsZero()
	}
	return nil
}

func (s *fickleServer) change(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

// Whatever a server has refused, its owner learns of every active alarm that it can accept, soon after its repair.
func TestActiveAlarmsSurviveRefusals(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 30, 30, 30) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			s := &fickleServer{problems: map[string]bool{}, told: map[string]bool{}}
			o := Options{Log: slog.New(slog.DiscardHandler), Notebook: mqtt.New(nil).Notebook("alarms"), Channels: []Channel{{Name: "pager", Send: s.send}}}
			start := func() func() { return New(o, s.find).Watch(func([]apitypes.Alarm) {}) }
			stop := start()
			defer func() { stop() }()
			for range 60 {
				switch r.IntN(10) {
				case 0:
					stop()
					stop = start()
				case 1, 2:
					s.change(func() { s.failure = []error{nil, errContentRefused, errContentRefused, errors.New("away")}[r.IntN(4)] })
				case 3:
					s.change(func() { s.problems[fmt.Sprint("spam", r.IntN(3))] = r.IntN(3) > 0 })
				default:
					s.change(func() { s.problems[fmt.Sprint("leak", r.IntN(20))] = r.IntN(4) > 0 })
				}
				<-time.After(time.Duration(r.IntN(120)) * time.Second)
			}
			s.change(func() { s.failure = nil })
			<-time.After(25 * time.Minute) // the longest pause after an error, and one notification a minute
			s.change(func() {
				for name, active := range s.problems {
					if active && !s.told[name] && !strings.HasPrefix(name, "spam") {
						t.Errorf("seed %d: %s was not notified", seed, name)
					}
				}
				clear(s.problems)
				s.problems["last"] = true
			})
			<-time.After(2 * time.Hour) // a flapping alarm ends after one
			s.change(func() { s.requests = 0 })
			<-time.After(time.Hour)
			s.change(func() {
				if s.requests > 0 {
					t.Errorf("seed %d: %d requests in an hour, long after the refused alarms have ended", seed, s.requests)
				}
			})
		})
	}
}
