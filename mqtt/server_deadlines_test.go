package mqtt

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// Nothing that comes after the end of a connection or session, such as a
// deadline that was due at that moment, keeps it in memory until a later time.
func TestDeadlinesForgetWhatEnded(t *testing.T) {
	t.Parallel()
	s := New(nil)
	defer s.Close()
	c := s.newClient(nil, "l")
	c.keepAlive = 60
	c.session.Store(s.newSession("c", ""))
	c.lastReceived.Store(int64(s.clock.Now()))
	s.deadlines.Set(&c.deadline, s.clock.Now())
	s.deadlines.Retire(&c.deadline)
	c.expire(s.clock.Now()) // it was on its way
	s.watchKeepAlive(c)

	m := &Message{Topic: "t", Payload: []byte("x"), expires: s.clock.After(time.Hour)}
	s.retained.set(m, nil)
	e := s.retained.tree.get("t")
	s.retained.clear("t", nil)
	s.deadlines.Set(e.deadline, m.expires) // set is late
	for name, timer := range map[string]*clock.Timer{"client": &c.deadline, "retained message": e.deadline} {
		if _, set := s.deadlines.When(timer); set {
			t.Errorf("the deadline of the %s is set", name)
		}
	}
}

// SetWallClock simulates setting the wall clock of a server.
func SetWallClock(s *Server, by time.Duration) { s.clock.Shift(by) }
