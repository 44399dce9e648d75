package bridge_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/internal/blame"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// remote is a system with a destination for each topic, and the record of what has happened to the messages. A payload is
// an index of messages.
type remote struct {
	byContent bool          // it has the same error for a destination and for a bad message
	gatesLate bool          // its target calls Behind when it transmits a message, not in Send
	twoPhase  bool          // a success takes longer than a refusal, as with QoS 2
	latency   time.Duration // for each message
	lateness  time.Duration // the longest delay of a result

	mu       sync.Mutex
	random   *rand.Rand
	missing  map[string]bool
	online   chan struct{} // closed unless the connection is broken
	messages []*fate
	attempts []attempt
	heard    map[string]bool      // the bridge has heard a refusal of this name, and no success since
	worked   map[string]time.Time // when the bridge first heard of a success
	started  int                  // the attempts before the bridge last began to read its queue
	restarts int
}

// unconfirmed is the name of messages that the target sends without asking for a result, as with QoS 0.
const unconfirmed = "unconfirmed"

// fate is what has happened to a message.
type fate struct {
	name            string
	bad             bool
	published, dead time.Time
	confirmed       time.Time // when the bridge heard of the arrival; a restart may come first
	held            time.Time // when it was first refused, or put behind a refused one
	passed          time.Time // when its first arrival was let through
	arrivals        int
	last            *bridge.Message
	overtakenBy     *fate
}

func (f *fate) isQueued(at time.Time) bool {
	isOver := func(end time.Time) bool { return !end.IsZero() && end.Before(at) }
	return !f.published.After(at) && !isOver(f.confirmed) && !isOver(f.dead)
}

type attempt struct {
	*fate

	accepted bool
	at       time.Time
}

// remoteTarget follows the protocol of package blame. It reports results late, but in order for each destination, except with twoPhase.
type remoteTarget struct {
	*remote
	link    bridge.Link
	names   *blame.Destinations
	queue   chan *request
	stop    chan struct{}
	running sync.WaitGroup
	due     map[string]time.Time
	closed  bool
}

type request struct {
	message  *bridge.Message
	done     func(error)
	fate     *fate
	passed   time.Time
	informed bool // it was let through although the bridge knew of a refusal
}

func (x *remoteTarget) Open(link bridge.Link) error {
	x.link, x.names = link, blame.New(link)
	x.names.ByContent = x.byContent
	x.queue, x.stop, x.due = make(chan *request, 1000), make(chan struct{}), map[string]time.Time{}
	link.Up()
	x.running.Go(x.run)
	return nil
}

func (x *remoteTarget) Send(m *bridge.Message, done func(error)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	i, _ := strconv.Atoi(string(m.Payload))
	r := &request{message: m, done: done, fate: x.messages[i]}
	if r.fate.last != nil && r.fate.last != m {
		x.forget()
	}
	r.fate.last, r.fate.confirmed = m, time.Time{}
	if !x.closed && (x.gatesLate || x.passes(r)) {
		x.queue <- r
	}
}

// forget records that the bridge reads its queue from the start.
func (x *remote) forget() {
	clear(x.heard)
	x.started, x.restarts = len(x.attempts), x.restarts+1
	for _, f := range x.messages {
		f.last = nil
	}
}

func (x *remoteTarget) passes(r *request) bool {
	err := x.names.Behind(r.fate.name, r.message)
	if r.passed, r.informed = time.Now(), x.heard[r.fate.name]; err != nil {
		r.fate.held = cmp.Or(r.fate.held, r.passed)
		r.done(err)
	}
	return err == nil
}

func (x *remoteTarget) run() {
	for {
		select {
		case <-x.stop:
			return
		case r := <-x.queue:
			x.mu.Lock()
			online := x.online
			x.mu.Unlock()
			select {
			case <-x.stop:
				return
			case <-online:
			}
			x.transmit(r)
			retry.Wait(x.stop, x.latency)
		}
	}
}

func (x *remoteTarget) transmit(r *request) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed || x.gatesLate && !x.passes(r) {
		return
	}
	f, now := r.fate, time.Now()
	if f.name == unconfirmed {
		f.confirmed = now
		r.done(nil)
		return
	}
	accepted := !x.missing[f.name] && !f.bad
	if x.attempts = append(x.attempts, attempt{f, accepted, now}); accepted {
		x.arrive(r)
	}
	due := slices.MaxFunc([]time.Time{now.Add(time.Duration(x.random.Int64N(int64(x.lateness)))), x.due[f.name]}, time.Time.Compare)
	if x.due[f.name] = due.Add(time.Microsecond); accepted && x.twoPhase {
		due = due.Add(x.lateness)
	}
	x.running.Go(func() {
		select {
		case <-x.stop:
		case <-time.After(due.Sub(now) + time.Microsecond):
			x.report(r, accepted)
		}
	})
}

func (x *remote) arrive(r *request) {
	f := r.fate
	if f.arrivals++; f.arrivals > 1 {
		return
	}
	f.passed = r.passed
	for _, earlier := range x.messages[:slices.Index(x.messages, f)] {
		if earlier.name == f.name && earlier.arrivals == 0 && r.informed && !x.byContent {
			earlier.overtakenBy = f
		}
	}
}

func (x *remoteTarget) report(r *request, accepted bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	name := r.fate.name
	if x.closed {
		return
	}
	if !accepted {
		r.fate.held = cmp.Or(r.fate.held, time.Now())
	}
	if x.heard[name] = !accepted && r.fate.last == r.message; accepted {
		x.worked[name], r.fate.confirmed = cmp.Or(x.worked[name], time.Now()), time.Now()
		x.names.Accepted(name, r.message)
		r.done(nil)
	} else if name == "poison" {
		r.done(bridge.Suspect(context.Canceled))
	} else if err := fmt.Errorf("%q is missing", name); x.names.Judge(name) == blame.Hold {
		r.done(bridge.Suspect(x.names.Refusal(name, err)))
	} else {
		r.done(bridge.Refuse(err))
	}
}

func (x *remoteTarget) Close(context.Context) error {
	x.mu.Lock()
	x.closed = true
	x.mu.Unlock()
	close(x.stop)
	x.running.Wait()
	return nil
}

func (x *remote) hasWorked(name string, by time.Time) bool {
	return !x.worked[name].IsZero() && x.worked[name].Before(by)
}

// failsAlone reports whether some message was accepted between two refusals of a name.
func failsAlone(attempts []attempt, name string, by time.Time) bool {
	step := 0
	for _, a := range attempts {
		if !a.at.After(by) && (step == 1 && a.accepted || step != 1 && !a.accepted && a.name == name) {
			step++
		}
	}
	return step >= 3
}

// destinationHistory is a bridge to a remote.
type destinationHistory struct {
	*remote
	t       *testing.T
	options bridge.Options
	disk    bridgetest.Disk
	target  *remoteTarget
	bridge  *bridge.Bridge
	server  *mqtttest.Server
}

func startHistory(t *testing.T, x *remote, o bridge.Options) *destinationHistory {
	x.missing, x.heard, x.worked, x.online = map[string]bool{}, map[string]bool{}, map[string]time.Time{}, make(chan struct{})
	x.latency, x.lateness, x.random = cmp.Or(x.latency, time.Millisecond), cmp.Or(x.lateness, time.Millisecond), cmp.Or(x.random, rand.New(rand.NewPCG(0, 0)))
	close(x.online)
	o.Filters = []string{"#"}
	h := &destinationHistory{remote: x, t: t, options: o, disk: bridgetest.NewDisk()}
	h.start()
	return h
}

func (h *destinationHistory) start() {
	h.target = &remoteTarget{remote: h.remote}
	h.options.Target = h.target
	h.bridge = newBridge(h.t, h.options)
	h.server = mqtttest.NewServerWith(h.t, h.disk.Options(h.t), h.bridge)
}

func (h *destinationHistory) restart() {
	if err := h.server.Shutdown(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
	h.forget()
	h.start()
}

func (h *destinationHistory) publish(name string, n int, bad bool) {
	for range n {
		h.mu.Lock()
		h.messages = append(h.messages, &fate{name: name, bad: bad, published: time.Now()})
		h.mu.Unlock()
		if err := h.server.Publish(name, []byte(strconv.Itoa(len(h.messages)-1)), false, 1); err != nil {
			h.t.Fatal(err)
		}
	}
}

func (h *destinationHistory) setMissing(is bool, names ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range names {
		h.missing[name] = is
	}
}

func (h *destinationHistory) disconnect(d time.Duration) {
	h.mu.Lock()
	h.online = make(chan struct{})
	h.mu.Unlock()
	h.target.link.Down(context.DeadlineExceeded)
	pass(d)
	h.target.link.Up()
	close(h.online)
}

// limit is the window that the promise refers to.
func (h *destinationHistory) limit() int { return max(h.options.Window, 100) }

// settle waits for a minute, and checks the promise of docs/dev/algorithms.md.
func (h *destinationHistory) settle() {
	h.t.Helper()
	pass(time.Minute)
	h.mu.Lock()
	before := len(h.attempts)
	h.mu.Unlock()
	st := h.bridge.Status()
	h.checkDeadLetters()
	h.checkQueue(&st)
	if st.Waiting > 0 {
		pass(time.Minute)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	retries, ofAll, repeats := map[string]int{}, map[*fate]int{}, 0
	for _, a := range h.attempts[before:] {
		isFirst := !slices.ContainsFunc(h.messages[:slices.Index(h.messages, a.fate)], func(f *fate) bool { return f.name == a.name && f.isQueued(a.at) })
		if h.byContent && !isFirst {
			ofAll[a.fate]++
		} else {
			retries[a.name]++
		}
		if retries[a.name] > 13 || ofAll[a.fate] > 2 {
			h.t.Fatalf("%s was tried %d times in a minute, and a later message %d times", a.name, retries[a.name], ofAll[a.fate])
		}
	}
	for _, f := range h.messages {
		repeats += max(0, f.arrivals-1)
		if by := f.overtakenBy; f.arrivals > 0 && by != nil && h.wasHolding(f.name, by.passed) {
			h.t.Fatalf("%+v was overtaken by %+v", f, by)
		}
	}
	if repeats > h.restarts*h.limit() {
		h.t.Fatalf("%d repeats after %d restarts", repeats, h.restarts)
	}
}

// wasHolding reports whether a refusal of a name was still in effect. It ends when its messages are dead letters.
func (x *remote) wasHolding(name string, at time.Time) bool {
	return slices.ContainsFunc(x.messages, func(f *fate) bool {
		return f.name == name && !f.held.IsZero() && !f.held.After(at) && f.isQueued(at)
	})
}

func (h *destinationHistory) checkDeadLetters() {
	h.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	var fresh []*fate
	err := h.bridge.Refused(0, func(r *bridge.Refused) bool {
		if i, _ := strconv.Atoi(string(r.Message.Payload)); h.messages[i].dead.IsZero() {
			h.messages[i].dead, fresh = r.At, append(fresh, h.messages[i])
		}
		return true
	})
	if err != nil {
		h.t.Fatal(err)
	}
	for _, f := range fresh {
		isNew, alone := !h.hasWorked(f.name, f.dead), failsAlone(h.attempts, f.name, f.dead)
		queued, ofName := 0, map[string]int{}
		for _, other := range h.messages {
			competes := other.name != unconfirmed && (isNew || h.hasWorked(other.name, f.dead))
			if competes && other.isQueued(f.dead) {
				queued++
				ofName[other.name]++
			}
		}
		half := h.limit() / 2
		crowded := queued > half && ofName[f.name]*len(ofName) > half
		if h.byContent && !slices.ContainsFunc(h.attempts, func(a attempt) bool { return a.fate == f }) {
			h.t.Fatalf("dead-lettered without an attempt: %+v", f)
		}
		isAtFault := f.bad || isNew && alone || h.byContent && alone && h.acceptedSince(f)
		if makesRoom := crowded && (isNew || alone); !isAtFault && !makesRoom {
			h.t.Fatalf("dead-lettered among the queued messages %v: %+v", ofName, f)
		}
	}
}

// acceptedSince reports whether a message's destination has accepted a later one.
func (h *destinationHistory) acceptedSince(f *fate) bool {
	return slices.ContainsFunc(h.messages[slices.Index(h.messages, f):], func(x *fate) bool { return x.name == f.name && x.arrivals > 0 })
}

func (h *destinationHistory) checkQueue(st *bridge.Status) {
	h.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	now, queued, isNamed, isOutage := time.Now(), 0, false, false
	for _, f := range h.messages {
		switch {
		case !f.isQueued(now):
			continue
		case h.missing[f.name] || f.bad:
			isNamed = isNamed || strings.Contains(st.LastError, strconv.Quote(f.name))
			isOutage = isOutage || h.hasWorked(f.name, now) && queued < h.limit()
		case queued < h.limit() || !isOutage || h.othersWorked():
			h.t.Fatalf("waits behind %d others: %+v\n%+v", queued, f, st)
		}
		queued++
	}
	if st.Waiting != queued || st.Connected != (queued == 0) || queued > 0 && (!isNamed || !st.Degraded) {
		h.t.Fatalf("%d messages are queued: %+v", queued, st)
	}
}

// othersWorked reports whether the target has accepted a message since it began to refuse each name that is waiting.
func (h *destinationHistory) othersWorked() bool {
	now, last := time.Now(), -1
	for i, a := range h.attempts {
		if a.accepted && i >= h.started {
			last = i
		}
	}
	return last >= 0 && !slices.ContainsFunc(h.messages, func(f *fate) bool {
		since := h.started
		for i, a := range h.attempts[:last+1] {
			if a.accepted && a.name == f.name { // a name that was repaired begins again
				since = max(since, i)
			}
		}
		return f.isQueued(now) && h.missing[f.name] && !slices.ContainsFunc(h.attempts[since:last], func(a attempt) bool {
			return a.name == f.name && !a.accepted && a.at.After(f.published)
		})
	})
}

func (h *destinationHistory) expect(waiting, deadLetters int) {
	h.t.Helper()
	if st := h.bridge.Status(); st.Waiting != waiting || st.Refused != deadLetters {
		h.t.Fatalf("want %d queued and %d dead letters: %+v", waiting, deadLetters, st)
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func TestDestinationHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 20, 100, 5000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, names := rand.New(rand.NewPCG(seed, 1)), []string{"a", "b", "c", "d"}
				byContent := r.IntN(4) == 0
				h := startHistory(t, &remote{
					byContent: byContent, twoPhase: byContent && seed%2 == 0, gatesLate: r.IntN(2) == 0, random: rand.New(rand.NewPCG(seed, 2)),
					latency: pick(r, time.Microsecond, 10*time.Millisecond), lateness: pick(r, time.Millisecond, 40*time.Millisecond),
				}, bridge.Options{Window: pick(r, 1, 5, 100, 120)})
				for _, name := range names[:r.IntN(len(names)+1)] {
					h.publish(name, 1, false)
				}
				for range 40 {
					h.step(r, names)
				}
				h.settle()
				h.setMissing(false, names...)
				h.settle()
			})
		})
	}
}

func (h *destinationHistory) step(r *rand.Rand, names []string) {
	name := pick(r, names...)
	switch n := r.IntN(28); {
	case n < 9:
		h.publish(name, pick(r, 1, 1, 1, 3, 20, 130), false)
	case n < 13:
		h.setMissing(n < 11, name)
	case n < 15:
		h.setMissing(n < 14, names...)
	case n < 17: // a repair during a retry
		h.mu.Lock()
		tried := len(h.attempts)
		h.mu.Unlock()
		for end, isRetrying := time.Now().Add(10*time.Second), false; !isRetrying && time.Now().Before(end); {
			pass(50 * time.Millisecond)
			h.mu.Lock()
			isRetrying = len(h.attempts) > tried
			h.mu.Unlock()
		}
		h.setMissing(false, names...)
	case n < 18:
		h.disconnect(pick(r, time.Second, time.Minute))
	case n < 19:
		h.restart()
	case n < 20:
		h.settle()
	case n < 22:
		h.publish(unconfirmed, pick(r, 1, 3), false)
	case n < 24:
		h.publish(name, pick(r, 1, 3, 20), h.byContent)
	default:
		pass(pick(r, time.Millisecond, 30*time.Millisecond, 300*time.Millisecond, 15*time.Second))
	}
}

func TestRefusedDestinations(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(h *destinationHistory){
		"no name has worked yet": func(h *destinationHistory) {
			h.setMissing(true, "a", "b")
			h.publish("a", 20, false)
			h.publish("b", 20, false)
			h.settle()
			h.expect(40, 0)
			h.setMissing(false, "a", "b")
			h.settle()
		},
		"an outage with new names beyond the window": func(h *destinationHistory) {
			h.publish("a", 1, false)
			h.settle()
			h.setMissing(true, "a", "new")
			h.publish("a", 1, false)
			h.publish("new", 300, false)
			h.settle()
			h.expect(301, 0)
		},
		"a misconfigured device blocks nothing": func(h *destinationHistory) {
			h.setMissing(true, "wrong")
			h.publish("wrong", 300, false)
			h.publish("a", 1, false)
			h.settle()
			h.expect(0, 300)
			h.publish("wrong", 1, false)
			pass(100 * time.Millisecond)
			h.expect(0, 301)
		},
		"changing wrong names are no outage": func(h *destinationHistory) {
			for i := range 50 {
				h.setMissing(true, strconv.Itoa(i))
				h.publish(strconv.Itoa(i), 1, false)
				h.publish("a", 1, false)
				if pass(100 * time.Millisecond); !h.bridge.Status().Connected {
					h.t.Fatalf("%+v", h.bridge.Status())
				}
			}
			h.settle()
			h.expect(0, 50)
		},
		"bad content": func(h *destinationHistory) {
			h.target.names.ByContent, h.byContent = true, true
			h.publish("a", 1, false)
			h.publish("a", 25, true)
			h.settle()
			h.publish("a", 20, false)
			h.settle()
			h.expect(0, 25)
		},
		"a burst behind bad content": func(h *destinationHistory) {
			h.target.names.ByContent, h.byContent = true, true
			h.publish("a", 1, true)
			h.settle()
			h.publish("a", 300, false)
			h.settle()
			h.expect(0, 1)
		},
		"a second outage is not bad content": func(h *destinationHistory) {
			h.target.names.ByContent, h.byContent = true, true
			h.publish("a", 1, false)
			h.settle()
			h.setMissing(true, "a")
			h.publish("a", 30, false)
			h.settle()
			h.setMissing(false, "a")
			for h.bridge.Status().Waiting == 30 {
				pass(time.Millisecond)
			}
			h.setMissing(true, "a")
			h.settle()
			h.setMissing(false, "a")
			h.settle()
			h.expect(0, 0)
		},
		"late confirmations are no evidence": func(h *destinationHistory) {
			h.target.names.ByContent, h.byContent, h.twoPhase, h.lateness = true, true, true, 40*time.Millisecond
			h.publish("a", 30, false)
			pass(15*time.Millisecond + time.Microsecond)
			h.setMissing(true, "a")
			h.settle()
			h.expect(14, 0)
		},
		"many new names displace no other name's messages": func(h *destinationHistory) {
			h.publish("a", 1, false)
			h.settle()
			h.setMissing(true, "a")
			h.publish("a", 15, false)
			h.publish("b", 1, false)
			h.settle()
			for i := range 200 {
				h.setMissing(true, strconv.Itoa(i))
				h.publish(strconv.Itoa(i), 1, false)
			}
			h.settle()
			h.publish("b", 1, false)
			h.settle()
			h.expect(15, 200)
		},
		"a flood displaces no other name's messages": func(h *destinationHistory) {
			h.publish("a", 1, false)
			h.publish("b", 1, false)
			h.settle()
			h.setMissing(true, "a", "wrong")
			h.publish("a", 20, false)
			h.publish("b", 1, false)
			h.settle()
			h.publish("wrong", 300, false)
			h.publish("b", 1, false)
			h.settle()
			h.expect(20, 300)
			h.setMissing(false, "a")
			h.settle()
		},
		"the status names the one that waits": func(h *destinationHistory) {
			h.publish("a", 1, false)
			h.settle()
			h.setMissing(true, "a", "wrong")
			h.publish("a", 1, false)
			for range 20 {
				h.publish("wrong", 1, false)
				h.publish("b", 1, false)
				if pass(300 * time.Millisecond); !strings.Contains(h.bridge.Status().LastError, `"a"`) {
					h.t.Fatalf("%+v", h.bridge.Status())
				}
			}
		},
		"expiry behind the first message": func(h *destinationHistory) {
			h.setMissing(true, "a")
			h.publish("a", 1, false)
			pk := &packets.Publish{Topic: "a", Payload: []byte("0"), QoS: 1, PacketID: 1}
			pk.Properties.MessageExpiryInterval = 5
			dial(h.t, h.server, "device").Send(pk)
			pass(time.Minute)
			h.expect(1, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(startHistory(t, new(remote), bridge.Options{Window: 100})) })
		})
	}
}

// On a slow link, other messages wait for at most 100 retries of a large backlog.
func TestRetriesTakeTurns(t *testing.T) {
	t.Parallel()
	for _, names := range []int{1, 900} {
		synctest.Test(t, func(t *testing.T) {
			h := startHistory(t, &remote{byContent: true, latency: 100 * time.Millisecond}, bridge.Options{Window: 2000})
			for i := range names {
				h.publish(strconv.Itoa(i), 1, false)
			}
			pass(2 * time.Minute)
			for i := range 900 {
				h.setMissing(true, strconv.Itoa(i%names))
				h.publish(strconv.Itoa(i%names), 1, false)
			}
			pass(2 * time.Minute)
			for range 20 {
				h.publish("other", 1, false)
				pass(11 * time.Second)
				h.expect(900, 0)
			}
			for i := range names {
				h.setMissing(false, strconv.Itoa(i))
			}
			pass(2 * time.Minute)
			h.expect(0, 0)
		})
	}
}

// A full dead-letter queue discards nothing in an outage, and does not delay the recovery.
func TestRefusedDestinationsFillTheDeadLetterQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := startHistory(t, new(remote), bridge.Options{Window: 100, Refused: bridge.RefusedOptions{MaximumMessages: 10}})
		h.setMissing(true, "a")
		h.publish("a", 200, false)
		h.settle()
		h.expect(190, 10)
		h.setMissing(false, "a")
		h.settle()
	})
}

// Poison message detection does not blame a message for its destination, and does not keep held messages from being retried.
func TestPoisonMessageAmongHeldOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := startHistory(t, new(remote), bridge.Options{Window: 100})
		h.publish("a", 1, false)
		h.settle()
		h.setMissing(true, "a")
		h.publish("a", 3, false)
		pass(time.Minute)
		h.publish("poison", 1, true)
		h.publish("a", 3, false)
		pass(time.Minute)
		h.expect(7, 0)
		h.setMissing(false, "a")
		h.settle()
		h.expect(0, 1)
	})
}
