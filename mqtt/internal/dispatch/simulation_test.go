package dispatch

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// TestSimulatedGroups checks the package's promise in random sequences of deployments, outages and poison messages.
// testGroup checks the order at each send.
func TestSimulatedGroups(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 30, 100, 10_000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newSimulation(t, seed)
			events := []func(){s.deployment, s.outage, s.poison}
			for range 8 {
				events[s.random.IntN(len(events))]()
				s.checkAllFinished()
			}
		})
	}
}

// failureStyle is what a worker does with a message that it cannot process.
type failureStyle string

const (
	crashes failureStyle = "crashes"
	hangs   failureStyle = "hangs" // until its timeout
	skips   failureStyle = "skips" // it continues with the later messages until its timeout
)

const (
	roundTime     = time.Second
	timeoutRounds = 3
	// recoveryRounds is how many more rounds a backlog may take after an outage than at the full rate.
	recoveryRounds = timeoutRounds + 7
)

// simulation runs a testGroup in rounds. In each round, the workers answer what they have, and reconnect if necessary.
type simulation struct {
	*testGroup
	random *rand.Rand
	style  failureStyle
	window int
	topics int

	connections []*testWorker
	stalled     map[*reading]int // for how many rounds a loan has been its worker's oldest
	isDown      bool
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	random := rand.New(rand.NewPCG(seed, 0))
	s := &simulation{
		testGroup: newTestGroup(t, random.IntN(3) > 0), random: random, stalled: make(map[*reading]int),
		style: []failureStyle{crashes, hangs, skips}[random.IntN(3)], window: []int{1, 10, 50}[random.IntN(3)], topics: 200,
	}
	for i := range 1 + random.IntN(3) {
		s.connections = append(s.connections, s.join(fmt.Sprint("worker", i), s.window))
	}
	t.Logf("ordered: %t; %d workers with window %d; a failing one %s", s.ordered, len(s.connections), s.window, s.style)
	return s
}

// rate returns how many messages the workers can process in a round.
func (s *simulation) rate() int { return len(s.connections) * s.window }

func (s *simulation) round() {
	s.now += roundTime
	s.requestReview()
	s.run()
	for _, i := range s.random.Perm(len(s.connections)) {
		w := s.connections[i]
		s.process(w)
		s.run()
		if w.gone {
			s.connections[i] = s.join(w.ID, s.window)
			s.run()
		}
	}
}

func (s *simulation) process(w *testWorker) {
	for _, r := range slices.Clone(w.loans) {
		if !s.isDown && !r.isPoison {
			w.answer(r, Acknowledged, 0)
		} else if s.style != skips {
			break
		}
	}
	if len(w.loans) == 0 {
		return
	}
	oldest := w.loans[0]
	s.stalled[oldest]++
	if s.style == crashes {
		w.leave(Disconnected)
	} else if s.stalled[oldest]%timeoutRounds == 0 {
		w.leave(TimedOut)
	}
}

// drain runs rounds until the queue is empty, and fails if that takes more than extra rounds longer than at the full rate.
func (s *simulation) drain(event string, extra int) {
	backlog := s.unfinished
	for rounds := 0; s.unfinished > 0; rounds++ {
		if rounds > backlog/s.rate()+extra {
			s.t.Fatalf("after %s, %d of %d messages are left after %d rounds", event, s.unfinished, backlog, rounds)
		}
		s.round()
	}
}

// deployment replaces each worker once while it has messages.
func (s *simulation) deployment() {
	s.publishMany(s.rate()*(5+s.random.IntN(10)), s.topics)
	for i := range s.connections {
		s.round()
		s.connections[i].leave(Disconnected)
		s.connections[i] = s.join(s.connections[i].ID, s.window)
	}
	s.drain("a deployment", recoveryRounds)
}

// outage begins under load, and lasts up to 100 rounds.
func (s *simulation) outage() {
	s.publishMany(s.rate()*(2+s.random.IntN(10)), s.topics)
	s.round()
	s.isDown = true
	for range 1 + s.random.IntN(100) {
		s.publish(fmt.Sprint("meter/", s.random.IntN(s.topics)))
		s.round()
	}
	s.isDown = false
	s.drain("an outage", recoveryRounds)
}

// poison publishes a poison message within a backlog, and other messages until it is a dead letter.
func (s *simulation) poison() {
	s.publishMany(s.random.IntN(3*s.rate()), s.topics)
	bad := s.publish("faulty")
	bad.isPoison = true
	s.publish("faulty")
	s.publishMany(s.random.IntN(3*s.rate()), s.topics)
	for rounds := 0; !bad.isDead; rounds++ {
		if rounds == 300 && s.staysWithNewConnections(bad) {
			s.review = &Review{Skip: []uint64{bad.number}}
		}
		if rounds == 500 {
			s.t.Fatalf("the poison message is still queued after %d attempts", bad.sent)
		}
		s.publish(fmt.Sprint("meter/", s.random.IntN(s.topics)))
		s.round()
	}
	if bad.sent < s.scheduler.options.MaximumAttempts {
		s.t.Errorf("the poison message had only %d attempts", bad.sent)
	}
	s.drain("a poison message", recoveryRounds)
}

// staysWithNewConnections recognizes a fault in docs/dev/known-faults.md, which only an operator ends: a poison message is
// the probe of each new connection, and so is never blamed, because the healthy workers never have room when it comes back.
func (s *simulation) staysWithNewConnections(bad *reading) bool {
	othersAreFull := s.window == 1 && len(s.connections) > 1
	return othersAreFull && bad.failures.workerMayBeBroken && bad.failures.strikes == 0
}

// checkAllFinished checks that exactly the poison messages are dead letters, and that the scheduler holds nothing.
func (s *simulation) checkAllFinished() {
	for _, r := range s.all {
		want := Acknowledged
		if r.isPoison {
			want = DeadLettered
		}
		if !r.finished || r.outcome != want {
			s.t.Fatalf("message %d: finished %t with outcome %d, want %d", r.id, r.finished, r.outcome, want)
		}
	}
	if sc := s.scheduler; len(sc.lanes)+len(sc.failing)+sc.unstoredLetters > 0 || sc.waitingBytes != 0 || sc.Failing() != nil {
		s.t.Fatalf("an empty group has %d lanes, %d failing messages, %d dead letters and %d bytes", len(sc.lanes), len(sc.failing), sc.unstoredLetters, sc.waitingBytes)
	}
}
