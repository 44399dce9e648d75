package rocketmq_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/internal/repairtest"
	"github.com/linnetmq/linnet/hooks/bridge/rocketmq"
)

// TestRepairs runs against the mock, with a topic that comes from the message.
func TestRepairs(t *testing.T) {
	t.Parallel()
	cell := func(cause string, change func(s *server, broken bool)) func(*testing.T) repairtest.Cell {
		return func(t *testing.T) repairtest.Cell {
			s, topic := start(t, false), repairtest.Name(t)
			set := func(broken bool) {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.topics[topic] = fifo
				change(s, broken)
			}
			set(false)
			target, err := rocketmq.New(rocketmq.Options{Endpoints: []string{s.address}, Topic: "${topic}"})
			if err != nil {
				t.Fatal(err)
			}
			received := func() (all []string) {
				s.mu.Lock()
				defer s.mu.Unlock()
				for _, m := range s.stored {
					all = append(all, m.body)
				}
				return all
			}
			return repairtest.Cell{Target: target, Cause: cause, Break: func() { set(true) }, Repair: func() { set(false) }, Received: received}
		}
	}
	repairtest.Row{
		repairtest.Deleted: cell("does not exist", func(s *server, broken bool) {
			if broken {
				delete(s.topics, string(repairtest.Deleted))
			}
		}),
		repairtest.Forbidden: cell("grant access", func(s *server, broken bool) {
			s.denied = func(name string) bool { return broken && name == string(repairtest.Forbidden) }
		}),
		repairtest.Full: cell("flow control", func(s *server, broken bool) { s.overload = func(*message) bool { return broken } }),
		// A separate proxy cannot load the ACLs while its broker is down.
		repairtest.PartDown: cell("start the broker", func(s *server, broken bool) { s.denied = func(string) bool { return broken } }),
	}.Run(t)
}

func TestUnrepaired(t *testing.T) {
	t.Parallel()
	t.Run("fifo", func(t *testing.T) {
		s := start(t, false)
		target, err := rocketmq.New(rocketmq.Options{Endpoints: []string{s.address}, Topic: "${topic}"})
		if err != nil {
			t.Fatal(err)
		}
		cell := repairtest.Cell{Target: target, Cause: "does not exist", Break: func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.topics, "fifo")
		}}
		cell.CheckUnrepaired(t, "normal")
	})
}
