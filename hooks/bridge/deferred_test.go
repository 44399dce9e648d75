package bridge_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// refusalHistory is a bridge to a remote. No history resends or deletes a dead letter.
type refusalHistory struct {
	*remote
	t       *testing.T
	options bridge.Options
	disk    *journal // nil without a store
	target  *remoteTarget
	bridge  *bridge.Bridge
	server  *mqtttest.Server
	device  *mqtttest.Client
	isDown  *atomic.Bool  // the current broker has crashed
	second  bridge.Target // if not nil, it shares the queue

	hasFailures bool // a message has been poison, or the remote has failed
	hasCrashed  bool
	barrier     func() bool
	barrierEnd  int // the messages before it
}

const tries = 10

func startHistory(t *testing.T, x *remote, disk *journal, o bridge.Options) *refusalHistory {
	x.broken, x.online, x.latency = map[string]bool{}, make(chan struct{}), cmp.Or(x.latency, 2*time.Millisecond)
	close(x.online)
	o.Filters, o.Queue.ToBroker = []string{"#"}, true
	h := &refusalHistory{remote: x, t: t, options: o, disk: disk}
	h.start()
	return h
}

func (h *refusalHistory) newTarget() {
	h.target, h.barrier = &remoteTarget{remote: h.remote}, nil
	if h.options.Target = h.target; h.second != nil {
		h.options.Target = rules.Several(h.second, h.target)
	}
	h.locked(func() {
		for _, f := range h.messages {
			f.mayRepeat = true
		}
	})
}

func (h *refusalHistory) start() {
	h.newTarget()
	h.bridge = newBridge(h.t, h.options)
	isDown := new(atomic.Bool)
	h.isDown = isDown
	outcomes, err := bridge.New(bridge.Options{
		Name: "outcomes", Filters: []string{"#"}, Queue: mqtt.CollectorOptions{Outcomes: mqtt.OutcomeDropped},
		Target: bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
			if isDown.Load() { // what it does until Shutdown is not on the disk
				return net.ErrClosed
			}
			f := h.fateOf(m)
			h.locked(func() { f.outcomes++ })
			return nil
		}),
	})
	h.check(err)
	var options *mqtt.Options
	if h.disk != nil {
		options = bridgetest.Disk{KV: h.disk}.Options(h.t)
	}
	h.server = mqtttest.NewServerWith(h.t, options, h.bridge, outcomes)
	h.device = dial(h.t, h.server, "device")
}

func (h *refusalHistory) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// restart stops the broker, or with r, lets it crash.
func (h *refusalHistory) restart(r *rand.Rand) {
	left := h.disk
	if r != nil {
		h.target.halt()
		h.isDown.Store(true)
		left, h.hasCrashed = h.disk.crash(r), true
	}
	h.check(h.server.Shutdown(h.t.Context()))
	h.disk = left
	h.start()
}

func (h *refusalHistory) publish(destination string, n int, c content) {
	for range n {
		f := &fate{id: len(h.messages), destination: destination, content: c}
		h.locked(func() { h.messages = append(h.messages, f) })
		topic := destination
		if h.names {
			topic = "t/" + strconv.Itoa(f.id%3)
		}
		h.hasFailures = h.hasFailures || c == poison
		h.device.Publish(topic, strconv.Itoa(f.id), 1, false)
	}
}

func (h *refusalHistory) setBroken(is bool, destinations ...string) {
	h.locked(func() {
		for _, d := range destinations {
			h.broken[d] = is
		}
	})
}

// settle lets a minute pass, or longer for poison messages, and checks the promise of package waiting.
func (h *refusalHistory) settle() {
	h.t.Helper()
	if pass(time.Minute); h.hasFailures {
		pass(3 * time.Minute)
	}
	var before int
	h.locked(func() { before = h.refused })
	pass(time.Second / 2)
	synctest.Wait()
	h.readDeadLetters()
	st := h.bridge.Status()
	purged, err := h.server.Purge(h.t.Context(), mqtt.PurgeOptions{Filter: "#"})
	h.check(err)
	h.checkBarrier()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.refused-before > 100+tries {
		h.t.Fatalf("%d refused retries in a round", h.refused-before)
	}
	queued, lines := 0, map[string][]*fate{}
	for _, f := range h.messages {
		if lines[f.destination] = append(lines[f.destination], f); !f.isOver() {
			queued++
		}
	}
	for _, line := range lines {
		h.checkRecovery(slices.DeleteFunc(slices.Clone(line), (*fate).isOver), &st)
		for i, f := range line {
			h.checkMessage(f, line[:i], line[i+1:], &st)
		}
	}
	isExact := !h.hasFailures && !h.hasCrashed && !slices.ContainsFunc(h.messages, func(f *fate) bool { return f.isOver() && f.outcomes == 0 })
	switch {
	case st.Waiting < queued || isExact && (st.Waiting != queued || st.Deferred != queued) || purged.InBridges != st.Waiting:
		h.t.Fatalf("%d messages are queued, and a purge counts %d: %+v", queued, purged.InBridges, st)
	case st.Connected != (st.Waiting == 0) || st.Oldest.IsZero() != (st.Waiting == 0):
		h.t.Fatalf("the status is wrong: %+v", st)
	case isExact && queued > 0 && (!st.Degraded || !strings.Contains(st.LastError, `"`)):
		h.t.Fatalf("the status names no destination: %+v", st)
	}
}

func (h *refusalHistory) readDeadLetters() {
	h.t.Helper()
	h.check(h.bridge.Refused(0, func(r *bridge.Refused) bool {
		f := h.fateOf(r.Message)
		h.locked(func() { f.isDead = true })
		if f.content == bad && f.failures == 0 && !strings.HasSuffix(r.Reason, " refuses "+strconv.Itoa(f.id)) {
			h.t.Errorf("%+v has the reason %q", f, r.Reason)
		}
		return true
	}))
}

// checkRecovery checks that the messages of one destination have a reason to be queued still.
func (h *refusalHistory) checkRecovery(line []*fate, st *bridge.Status) {
	h.t.Helper()
	if len(line) == 0 || h.broken[line[0].destination] {
		return
	}
	for i, f := range line {
		isRetried := i < tries || i == len(line)-1
		if f.content == valid && isRetried {
			h.t.Fatalf("%+v still waits behind %d others, the first being %+v: %+v", f, i, line[0], st)
		}
	}
}

func (h *refusalHistory) checkMessage(f *fate, earlier, later []*fate, st *bridge.Status) {
	h.t.Helper()
	switch {
	case f.outcomes > 0 && !f.isOver():
		h.t.Fatalf("%+v has an outcome while it waits", f)
	case f.outcomes == 0 && st.Waiting == 0:
		h.t.Fatalf("%+v has no outcome", f)
	case f.isDead && !isCondemned(f, later):
		h.t.Fatalf("%+v is a dead letter", f)
	case len(f.arrivals) > 1 && !f.mayRepeat && !f.wasEarly && !h.hasFailures && !passedMissing(f, earlier):
		h.t.Fatalf("%+v is repeated", f)
	case len(f.arrivals) == 0 || st.Waiting > 0 || h.hasCrashed && isCondemned(f, later): // a crash can undo a dead letter
		return
	}
	for _, next := range later {
		if len(next.arrivals) > 0 && !next.isDead && slices.Max(next.arrivals) < slices.Max(f.arrivals) {
			h.t.Fatalf("%+v arrived last after %+v", f, next)
		}
	}
}

// passedMissing reports whether a message was accepted early in a way that wasEarly does not record: it passed a bad one whose
// destination was missing, which hides from the bridge that it is bad.
func passedMissing(f *fate, earlier []*fate) bool {
	return slices.ContainsFunc(earlier, func(e *fate) bool {
		isUndecided := slices.ContainsFunc(e.refusals, func(r refusal) bool { return r.heardAt > f.arrivals[0] })
		return isUndecided && slices.ContainsFunc(e.refusals, func(r refusal) bool { return r.missing && r.at < f.arrivals[1] })
	})
}

// isCondemned reports whether the promise lets a message become a dead letter: it was refused after a later one had arrived, or
// while that one was on its way.
func isCondemned(f *fate, later []*fate) bool {
	return f.content == malformed || f.failures >= tries || slices.ContainsFunc(later, func(next *fate) bool {
		return len(next.arrivals) > 0 && slices.ContainsFunc(f.refusals, func(r refusal) bool { return !r.missing && next.arrivals[0] < r.heardAt })
	})
}

func (h *refusalHistory) checkBarrier() {
	h.t.Helper()
	if h.barrier == nil {
		h.barrier, h.barrierEnd = h.target.barrier(), len(h.messages)
	}
	if !h.barrier() {
		return
	}
	h.barrier = nil
	h.readDeadLetters()
	h.mu.Lock()
	defer h.mu.Unlock()
	if i := slices.IndexFunc(h.messages[:h.barrierEnd], func(f *fate) bool { return !f.isOver() }); i >= 0 {
		h.t.Fatalf("the barrier has passed %+v", h.messages[i])
	}
}

func (h *refusalHistory) expect(waiting, deadLetters int) {
	h.t.Helper()
	if st := h.bridge.Status(); st.Waiting != waiting || st.Refused != deadLetters {
		h.t.Fatalf("want %d queued and %d dead letters: %+v", waiting, deadLetters, st)
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func TestRefusalHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 20, 100, 3000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, destinations := rand.New(rand.NewPCG(seed, 1)), []string{"a", "b", "c", "d"}
				h := startHistory(t, &remote{
					batches: r.IntN(2) == 0, tellsMissing: r.IntN(3) == 0, names: r.IntN(2) == 0, latency: pick(r, 2*time.Millisecond, 40*time.Millisecond),
				}, pick(r, nil, newJournal(), newJournal()), bridge.Options{Window: pick(r, 5, 100, 1000)})
				destinations = destinations[:pick(r, 1, 4, 4)]
				for range 40 {
					h.step(r, destinations, seed%3 == 0)
					h.checkBarrier()
				}
				h.settle()
				h.setBroken(false, destinations...)
				h.settle()
				for _, d := range destinations { // so that the last bad message has a successor
					h.publish(d, 1, valid)
				}
				if h.settle(); h.bridge.Status().Waiting > 0 || !h.target.barrier()() {
					t.Fatalf("%v still wait: %+v", h.waitingIDs(), h.bridge.Status())
				}
			})
		})
	}
}

func (h *refusalHistory) step(r *rand.Rand, destinations []string, mayFail bool) {
	d := pick(r, destinations...)
	switch n := r.IntN(32); {
	case n < 9:
		h.publish(d, pick(r, 1, 1, 1, 3, 20, 60), valid)
	case n < 12:
		h.publish(d, pick(r, 1, 1, 3, 12), pick(r, bad, bad, bad, malformed))
	case n < 16:
		h.setBroken(n < 14, d)
	case n < 18:
		h.setBroken(n < 17, destinations...)
	case n < 20: // a repair during a retry
		var before int
		h.locked(func() { before = h.refused })
		for end, isRetrying := time.Now().Add(6*time.Second), false; !isRetrying && time.Now().Before(end); {
			pass(20 * time.Millisecond)
			h.locked(func() { isRetrying = h.refused > before })
		}
		h.setBroken(false, destinations...)
	case n < 21:
		h.locked(func() { h.online = make(chan struct{}) })
		h.target.link.Down(context.DeadlineExceeded)
		pass(pick(r, time.Second, time.Minute))
		h.target.link.Up()
		close(h.online)
	case n < 22:
		h.newTarget()
		h.check(h.bridge.Change(h.options))
	case n < 24 && h.disk != nil:
		h.restart(pick(r, nil, r))
	case n == 24:
		h.settle()
	case n == 25 && mayFail:
		h.publish(d, 1, poison)
	case n == 26 && mayFail:
		h.locked(func() { h.failing, h.hasFailures = true, true })
		pass(pick(r, 100*time.Millisecond, 20*time.Second))
		h.locked(func() { h.failing = false })
	default:
		pass(pick(r, time.Millisecond, 30*time.Millisecond, 300*time.Millisecond, 15*time.Second))
	}
}

func (h *refusalHistory) waitingIDs() (ids []string) {
	h.bridge.Deferred(0, func(r *bridge.Refused) bool {
		ids = append(ids, string(r.Message.Payload))
		return true
	})
	return ids
}

func TestDeferredMessages(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(h *refusalHistory){
		"eight seconds of refusals leave no dead letter": func(h *refusalHistory) {
			h.setBroken(true, "a")
			for range 100 {
				h.publish("a", 3, valid)
				pass(80 * time.Millisecond)
			}
			h.setBroken(false, "a")
			pass(6 * time.Second)
			h.expect(0, 0)
			h.settle()
		},
		"a lone bad message causes no pause": func(h *refusalHistory) {
			h.publish("a", 1, bad)
			pass(time.Second)
			h.expect(1, 0)
			h.publish("a", 1, valid)
			pass(time.Second)
			h.expect(0, 1)
			h.settle()
		},
		"a wrong name beyond the window blocks nothing": func(h *refusalHistory) {
			h.setBroken(true, "wrong")
			h.publish("wrong", 500, valid)
			h.publish("a", 1, valid)
			pass(time.Second)
			h.expect(500, 0)
		},
		"many bad messages in a row": func(h *refusalHistory) {
			h.publish("a", 25, bad)
			h.settle()
			h.publish("a", 20, valid)
			h.settle()
			h.expect(0, 25)
		},
		"poison messages in a line": func(h *refusalHistory) {
			h.setBroken(true, "a")
			h.publish("a", 2, poison)
			h.publish("a", 1, bad)
			h.publish("a", 3, valid)
			h.settle()
			h.setBroken(false, "a")
			h.settle()
			h.expect(0, 3)
		},
		"a poison message that is left over has the target's error": func(h *refusalHistory) {
			h.setBroken(true, "a")
			h.publish("a", 2, valid)
			h.publish("a", 1, poison)
			pass(10 * time.Second)
			h.setBroken(false, "a")
			pass(time.Minute)
			var reasons []string
			h.bridge.Deferred(0, func(r *bridge.Refused) bool {
				reasons = append(reasons, r.Reason)
				return true
			})
			if len(reasons) != 1 || !strings.HasPrefix(reasons[0], "error 500") {
				h.t.Fatalf("the reasons are %q", reasons)
			}
		},
		"many destinations take turns": func(h *refusalHistory) {
			var all []string
			for i := range 300 {
				all = append(all, strconv.Itoa(i))
				h.setBroken(true, all[i])
				h.publish(all[i], 1, valid)
			}
			h.settle()
			var before, after int
			h.locked(func() { before = h.refused })
			pass(time.Minute)
			if h.locked(func() { after = h.refused }); after-before > 1300 {
				h.t.Fatalf("%d refused retries in a minute", after-before)
			}
			h.setBroken(false, all[150:]...)
			h.settle()
			h.expect(150, 0)
		},
		"they are listed, purged and deleted with the queue": func(h *refusalHistory) {
			h.setBroken(true, "a", "b")
			h.publish("a", 2, valid)
			h.publish("b", 2, valid)
			pass(2 * time.Second)
			page, err := h.server.QueuedMessages(h.t.Context(), bridge.SessionPrefix+"test", "", 0)
			if got := h.waitingIDs(); err != nil || len(page.Messages) != 4 || !slices.Equal(got, []string{"0", "1", "2", "3"}) {
				h.t.Fatalf("%v, and %d in the queue: %v", got, len(page.Messages), err)
			}
			result, err := h.server.Purge(h.t.Context(), mqtt.PurgeOptions{ClientID: bridge.SessionPrefix + "test", Filter: "a", Sent: true})
			if got := h.waitingIDs(); err != nil || result.MayHaveArrived != 2 || !slices.Equal(got, []string{"2", "3"}) {
				h.t.Fatalf("%v after %+v: %v", got, result, err)
			}
			h.setBroken(false, "a")
			h.publish("a", 1, valid)
			pass(10 * time.Second)
			h.expect(2, 0)
			h.check(h.server.DeleteSession(bridge.SessionPrefix + "test"))
			pass(10 * time.Second)
			h.expect(0, 0)
			h.expectOutcomes("1 1 1 1 1", "0 0 0 0 1")
		},
		"another target of the queue gets each once": func(h *refusalHistory) {
			second := new(target)
			h.second = second
			h.newTarget()
			h.check(h.bridge.Change(h.options))
			h.setBroken(true, "a")
			h.publish("a", 30, valid)
			pass(time.Minute)
			h.setBroken(false, "a")
			pass(time.Minute)
			if h.expect(0, 0); len(second.messages()) != 30 {
				h.t.Fatalf("it got %d messages", len(second.messages()))
			}
		},
		"one expires behind the first": func(h *refusalHistory) {
			h.setBroken(true, "a")
			h.publish("a", 12, valid)
			pass(time.Second)
			h.locked(func() { h.messages = append(h.messages, &fate{id: 12, destination: "a"}) })
			pk := &packets.Publish{Topic: "a", Payload: []byte("12"), QoS: 1, PacketID: 1000}
			pk.Properties.MessageExpiryInterval = 5
			h.device.Send(pk)
			mqtttest.Expect[*packets.Puback](h.device)
			h.publish("a", 1, valid)
			pass(10 * time.Second)
			h.expect(13, 0)
			h.expectOutcomes(strings.Repeat("0 ", 12)+"1 0", strings.Repeat("0 ", 13)+"0")
		},
		"a limited queue drops them first": func(h *refusalHistory) {
			h.newTarget()
			h.options.Queue.MaximumMessages, h.options.Queue.QueuePolicy = 3, mqtt.DropOldest
			h.check(h.bridge.Change(h.options))
			h.setBroken(true, "a")
			for range 5 {
				h.publish("a", 1, valid)
				pass(700 * time.Millisecond)
			}
			h.setBroken(false, "a")
			pass(10 * time.Second)
			h.expectOutcomes("1 1 1 1 1", "0 0 1 1 1")
		},
		"a full dead-letter queue keeps them queued, and blocks nothing": func(h *refusalHistory) {
			h.newTarget()
			h.options.Refused.MaximumMessages = 2
			h.check(h.bridge.Change(h.options))
			h.publish("a", 5, bad)
			h.publish("a", 5, valid)
			pass(time.Minute)
			if h.expect(3, 2); !strings.Contains(h.bridge.Status().LastError, "the dead-letter queue is full") {
				h.t.Fatalf("%+v", h.bridge.Status())
			}
		},
	} {
		for _, form := range []string{"stream", "stream, store", "batches, store"} {
			t.Run(name+"/"+form, func(t *testing.T) {
				var disk *journal
				if strings.HasSuffix(form, "store") {
					disk = newJournal()
				}
				synctest.Test(t, func(t *testing.T) {
					test(startHistory(t, &remote{batches: strings.HasPrefix(form, "batches")}, disk, bridge.Options{Window: 100}))
				})
			})
		}
	}
}

// expectOutcomes checks the numbers of outcomes and arrivals of each message.
func (h *refusalHistory) expectOutcomes(outcomes, arrivals string) {
	h.t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	var gotOutcomes, gotArrivals []string
	for _, f := range h.messages {
		gotOutcomes, gotArrivals = append(gotOutcomes, strconv.Itoa(f.outcomes)), append(gotArrivals, strconv.Itoa(len(f.arrivals)))
	}
	if strings.Join(gotOutcomes, " ") != outcomes || strings.Join(gotArrivals, " ") != arrivals {
		h.t.Fatalf("outcomes %v, arrivals %v", gotOutcomes, gotArrivals)
	}
}
