package mqtt

import (
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// A filter that matches few of many retained messages must not hold the lock of
// its session while it looks for them: publishers wait for it.
func TestPumpScansForALimitedTime(t *testing.T) {
	t.Parallel()
	s := New(nil)
	defer s.Close()
	const n = 20_000
	for i := range n {
		s.retained.set(&Message{Topic: fmt.Sprintf("%05d/y", i), Payload: []byte("x")}, nil)
	}
	s.retained.set(&Message{Topic: "99999/x", Payload: []byte("x")}, nil)
	sess, c := s.newSession("c", ""), s.newClient(nil, "l")
	c.receiveMaximum = 10
	sess.attach(c, 0)
	sess.online.Store(c)
	s.subscribe(sess, newSubscription(packets.Subscription{Filter: "+/x"}, 0, nil), nil)
	rounds := 0
	for more := true; more; rounds++ {
		sess.mu.Lock()
		more = sess.pumpLocked(c) || sess.streamPaused
		sess.streamPaused = false
		sess.unlock()
	}
	if c.out.pending == 0 || len(sess.cursors) > 0 {
		t.Errorf("%d bytes are sent, %d cursors left", c.out.pending, len(sess.cursors))
	}
	if rounds < n/4096 {
		t.Errorf("%d messages were looked at in %d rounds", n, rounds)
	}
}

// A filter without wildcards looks at one retained message, not at all below it.
func TestExactFilterLooksAtOneTopic(t *testing.T) {
	t.Parallel()
	s := New(nil)
	defer s.Close()
	for _, topic := range []string{"a", "a/", "b/"} {
		s.retained.set(&Message{Topic: topic, Payload: []byte("x")}, nil)
	}
	for i := range 2 * scanBudget {
		s.retained.set(&Message{Topic: fmt.Sprint("a/", i), Payload: []byte("x")}, nil)
	}
	for _, filter := range []string{"a", "a/", "b", "b/"} {
		cur := s.retained.cursor(new(subscription), filter, func() {})
		m, done := cur.take(&s.retained, 0)
		if want := filter != "b"; (m != nil) != want || want && m.Topic != filter {
			t.Errorf("%q: got %v", filter, m)
		}
		if !done && !cur.ended {
			t.Errorf("%q: there is more to look at", filter)
		}
	}
}

// A session that streams while nobody else says anything need not pause.
func TestStreamingAloneDoesNotPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := New(nil)
		defer s.Close()
		near, far := net.Pipe()
		defer far.Close()
		c := s.newClient(near, "l")
		defer near.Close()
		sess, other := s.newSession("c", ""), s.newSession("other", "")
		sess.client = c
		receive := func(from *Client, bytes int64) {
			if from == c {
				c.received.bytes.Add(bytes)
			}
			s.stats.add(1, &traffic{bytesIn: bytes})
		}
		pace := new(retainedPace)
		check := func(when string, alone bool) {
			t.Helper()
			if is := sess.isAlone(pace, s.clock.Now()); is != alone {
				t.Errorf("%s: alone %v, want %v", when, is, alone)
			}
		}
		receive(nil, 1000)
		check("at first", false)
		<-time.After(aloneAfter)
		check("before the time is over", false)
		<-time.After(time.Nanosecond)
		check("after it", true)
		receive(c, 10)
		check("when its own client says something", true)
		c.received.bytes.Add(5)
		check("when that is counted in one place only", true)
		receive(nil, 1)
		s.stats.add(1, &traffic{bytesIn: 5})
		check("when somebody else says something", false)
		<-time.After(aloneAfter + 1)
		check("when that is long ago", true)
		other.isAlone(new(retainedPace), s.clock.Now())
		check("when another session streams", false)
	})
}

// After a burst of retained messages a session pauses, so that others come
// first; the rest follows, and then what is published meanwhile.
func TestStreamingPausesAfterABurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := New(nil)
		defer s.Close()
		const n = 3 * pumpBudget
		for i := range n {
			s.retained.set(&Message{Topic: fmt.Sprint("r/", i), Payload: []byte("x")}, nil)
		}
		near, far := net.Pipe()
		defer near.Close()
		go func() { _, _ = io.Copy(io.Discard, far) }() // until the other end is closed
		sess, c := s.newSession("c", ""), s.newClient(near, "l")
		c.receiveMaximum = 10
		sess.attach(c, 0)
		sess.online.Store(c)
		s.subscribe(sess, newSubscription(packets.Subscription{Filter: "r/#"}, 0, nil), nil)
		sess.cursors[0].pace.spent = burstTime // time stands still in here
		sess.pump(c)
		sent := func() int64 { return s.Stats().SentByQoS[0] }
		if got := sent(); got != pumpBudget || !sess.streamPaused || s.pausing.Load() != 1 {
			t.Fatalf("%d messages are sent, pausing is %v, %d sessions pause", got, sess.streamPaused, s.pausing.Load())
		}
		sess.deliver(&publication{router: &router{server: s}}, delivery{msg: &Message{Topic: "live"}, qos: 1})
		sess.mu.Lock()
		if sess.window.used != 0 {
			t.Error("a message has passed the retained ones")
		}
		sess.mu.Unlock()
		<-time.After(burstTime)
		synctest.Wait()
		if got := sent(); got != n || len(sess.cursors) > 0 || s.pausing.Load() != 0 {
			t.Errorf("%d of %d messages are sent, %d cursors are left, %d sessions pause", got, n, len(sess.cursors), s.pausing.Load())
		}
	})
}

func BenchmarkRetainedPump(b *testing.B) {
	for qos := range byte(2) {
		b.Run(fmt.Sprint("qos=", qos), func(b *testing.B) {
			s := New(nil)
			const n = 100_000
			for i := range n {
				s.retained.set(&Message{Topic: fmt.Sprint("r/", i%1000, "/", i), QoS: 1, Payload: []byte("a retained message of 32 bytes..")}, nil)
			}
			b.ReportAllocs()
			for b.Loop() {
				sess, c := s.newSession("c", ""), s.newClient(nil, "l")
				c.out.closed = false
				c.receiveMaximum = 65535
				sess.attach(c, 0)
				sess.online.Store(c)
				s.subscribe(sess, newSubscription(packets.Subscription{Filter: "r/#"}, qos, nil), nil)
				for len(sess.cursors) > 0 {
					sess.mu.Lock()
					sess.pumpLocked(c)
					sess.streamPaused = false
					for _, d := range sess.window.ordered() {
						sess.completeLocked(d, 0)
					}
					c.out.buf, c.out.pending = c.out.buf[:0], 0
					sess.unlock()
				}
				sess.end(nil)
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/n, "ns/msg")
		})
	}
}
