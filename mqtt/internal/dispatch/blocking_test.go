package dispatch

import (
	"fmt"
	"math/bits"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// TestSimulatedGroupsThatDeadLetterBlockingMessages checks the promise for Options.DeadLetterBlocking with few keys, and
// with no traffic besides the backlog.
func TestSimulatedGroupsThatDeadLetterBlockingMessages(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 30, 100, 10_000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newSimulation(t, seed)
			s.ordered, s.topics = true, 1+s.random.IntN(3)
			s.scheduler.options.DeadLetterBlocking = true
			if s.style == skips { // such a worker gives up the order itself
				s.style = hangs
			}
			for range 4 {
				events := []func(){s.poisonOnEachKey, s.outageWithDeadLetters}
				events[s.random.IntN(len(events))]()
			}
		})
	}
}

// finishBacklog runs until the queue is empty, and returns the messages from an index on.
func (s *simulation) finishBacklog(from int) []*reading {
	for rounds := 0; s.unfinished > 0; rounds++ {
		if rounds == 500 {
			s.t.Fatalf("%d messages are still queued", s.unfinished)
		}
		s.round()
	}
	return s.all[from:]
}

func (s *simulation) poisonOnEachKey() {
	from := len(s.all)
	s.publishMany(s.random.IntN(10), s.topics)
	for i := range s.topics {
		s.publish(fmt.Sprint("meter/", i)).isPoison = true
	}
	s.publishMany(30, s.topics)
	for _, r := range s.finishBacklog(from) {
		isEarly := r.isDead && r.sent < s.scheduler.options.MaximumAttempts
		if r.isDead != r.isPoison || isEarly {
			s.t.Fatalf("message %d: poison %t, dead %t after %d attempts", r.id, r.isPoison, r.isDead, r.sent)
		}
	}
}

func (s *simulation) outageWithDeadLetters() {
	from, rounds := len(s.all), 1+s.random.IntN(600)
	s.publishMany(60, s.topics)
	s.isDown = true
	for range rounds {
		s.round()
	}
	s.isDown = false
	dead := 0
	for _, r := range s.finishBacklog(from) {
		if r.isDead {
			dead++
		}
	}
	// The pauses are 5, 10, 20 seconds and so on. At the end, the first message of each key may have had its attempts.
	if limit := bits.Len(uint(rounds/5+1)) + s.topics; dead > limit {
		s.t.Fatalf("an outage of %d seconds has dead-lettered %d messages, want at most %d", rounds, dead, limit)
	}
}
