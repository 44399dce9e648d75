package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// service is a target like a web service: it takes batches, each in a millisecond, and has one
// error for all that goes wrong. It never takes a payload that begins with "bad".
type service struct {
	queue *batch.Queue

	mu       sync.Mutex
	broken   bool                 // it fails everything
	fails    func(string) bool    // and these payloads, if it is not nil
	got      []string             // payloads
	arrived  map[string]time.Time // first
	requests int
	orAway   bool // its error is one of SuspectOrAway
}

func newService() *service {
	x := &service{arrived: map[string]time.Time{}}
	x.queue = batch.New(batch.Options{Size: 20, Delay: 10 * time.Millisecond, Deliver: func(_ context.Context, items []batch.Item) { x.deliver(items) }})
	return x
}

func (x *service) Open(link bridge.Link) error { link.Up(); x.queue.Open(); return nil }

func (x *service) Send(m *bridge.Message, done func(error)) { x.queue.Send(m, done) }

func (x *service) Close(ctx context.Context) error { x.queue.Close(ctx); return nil }

// deliver reports whether there was no suspect.
func (x *service) deliver(items []batch.Item) bool {
	<-time.After(time.Millisecond)
	switch {
	case x.takes(items):
		batch.Finish(items, nil)
		return true
	case len(items) == 1 && x.orAway:
		items[0].Done(bridge.SuspectOrAway(errors.New("error 502")))
		return false
	case len(items) == 1:
		items[0].Done(bridge.Suspect(errors.New("error 500")))
		return false
	}
	return x.deliver(items[:len(items)/2]) && x.deliver(items[len(items)/2:])
}

func (x *service) takes(items []batch.Item) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.requests++
	if x.broken || slices.ContainsFunc(items, func(i batch.Item) bool {
		payload := string(i.Message.Payload)
		return strings.HasPrefix(payload, "bad") || x.fails != nil && x.fails(payload)
	}) {
		return false
	}
	for _, item := range items {
		payload := string(item.Message.Payload)
		if x.got = append(x.got, payload); x.arrived[payload].IsZero() {
			x.arrived[payload] = time.Now()
		}
	}
	return true
}

func (x *service) setBroken(is bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.broken = is
}

func (x *service) taken() (payloads []string, requests int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Clone(x.got), x.requests
}

// publishEach publishes payloads as the device that each names after a slash, if it does.
func publishEach(t *testing.T, s *mqtttest.Server, payloads string) {
	t.Helper()
	clients := map[string]*mqtttest.Client{}
	for payload := range strings.FieldsSeq(payloads) {
		_, device, _ := strings.Cut(payload, "/")
		if clients[device] == nil {
			clients[device] = dial(t, s, "device"+device)
		}
		clients[device].Publish("t", payload, 1, false)
	}
}

// failing has a payload fail a number of times.
func failing(payload string, times int) func(string) bool {
	return func(p string) bool {
		if p == payload {
			times--
		}
		return p == payload && times >= 0
	}
}

func TestSuspects(t *testing.T) {
	run := strings.Repeat("bad ", 150)
	for _, tt := range []struct {
		name, published string
		window          int
		fails           func(string) bool
		want            string
		aside           int
		within          time.Duration
	}{
		{name: "one among others", published: "1 2 bad 3 4", want: "1 2 3 4", aside: 1, within: 2 * time.Second},
		{name: "three in a row", published: "1 bad bad bad 2 3", want: "1 2 3", aside: 3, within: 5 * time.Second},
		{name: "many in a row", published: run + "1 2", want: "1 2", aside: 150, within: time.Minute},
		{name: "many of another device", published: "bad bad bad 1/b 2/b 3/b", want: "1/b 2/b 3/b", aside: 3, within: 3 * time.Second},
		{name: "a window of one", published: "1 bad bad 2 3", window: 1, want: "1 2 3", aside: 2, within: 5 * time.Second},
		{name: "an error that passes", published: "1 2 3 4", fails: failing("2", 6), want: "1 2 3 4", within: time.Second},
		{name: "after a witness of another device", published: "1 2 3/b", fails: failing("1", 8), want: "3/b 1 2", within: 2 * time.Second},
		{name: "after a witness of its own, which comes again", published: "1 2 3", fails: failing("1", 8), want: "2 1 2 3", within: 2 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to := newService()
				to.fails = tt.fails
				b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Window: tt.window})
				publishEach(t, mqtttest.NewServer(t, b), tt.published)
				pass(tt.within)
				got, _ := to.taken()
				st, kept := b.Status(), refusedOf(t, b)
				if strings.Join(got, " ") != tt.want || len(kept) != tt.aside || st.Waiting != 0 || !st.Connected || st.Forwarded != int64(len(strings.Fields(tt.published))-tt.aside) {
					t.Errorf("got %q, want %q, and %d are put aside, want %d; the bridge says %+v", got, tt.want, len(kept), tt.aside, st)
				}
				if len(kept) > 0 && !strings.HasSuffix(kept[0].Reason, "times while the target accepted another message: error 500") {
					t.Errorf("the reason is %q", kept[0].Reason)
				}
			})
		})
	}
}

// A target that fails everything is away: nothing is put aside, and it is not pestered.
func TestOutageDeadLettersNothing(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to, want := newService(), ""
		for i := range 200 {
			want += fmt.Sprint(i, " ")
		}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})
		s := mqtttest.NewServerWith(t, options, b)
		publishEach(t, s, "bad/b first/b") // a verdict just before is no evidence
		pass(2 * time.Second)
		to.setBroken(true)
		publishEach(t, s, want)
		pass(10 * time.Minute)
		_, requests := to.taken()
		if st := b.Status(); st.Connected || st.LastError != "error 500" || st.Waiting != 200 || requests > 600*1000/15 {
			t.Errorf("after %d requests the bridge says %+v", requests, st)
		}
		to.setBroken(false)
		pass(5 * time.Second)
		got, _ := to.taken()
		if st := b.Status(); strings.Join(got, " ")+" " != "first/b "+want || st.Refused != 1 || !st.Connected {
			t.Errorf("got %q; the bridge says %+v", got, st)
		}
	})
}

// An error that looks like an outage may be a message's doing, too.
func TestPoisonMessageThatLooksLikeAnOutage(t *testing.T) {
	for _, tt := range []struct {
		name, published, want string
		window, aside         int
		within                time.Duration
	}{
		{"with another device", "1 bad 2 3/b", "1 3/b 2", 0, 1, 15 * time.Second},
		{"of the only device", "1 bad 2 3", "1 2 3", 0, 1, 40 * time.Second},
		{"two in a row, and a window of one", "1 bad bad 2 3", "1 2 3", 1, 2, 5 * time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to := newService()
				to.orAway = true
				b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Window: tt.window})
				publishEach(t, mqtttest.NewServer(t, b), tt.published)
				pass(tt.within)
				got, _ := to.taken()
				if st := b.Status(); strings.Join(got, " ") != tt.want || st.Refused != tt.aside || st.Waiting != 0 || !st.Connected {
					t.Errorf("got %q, want %q; the bridge says %+v", got, tt.want, st)
				}
			})
		})
	}
}

// If it is an outage, that is told at once, little is sent, and all arrives once and in order.
func TestOutageBehindProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := newService()
		to.orAway, to.broken = true, true
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})
		want := "1 2 3 4 5 6 7 8 9"
		publishEach(t, mqtttest.NewServer(t, b), want)
		pass(100 * time.Millisecond)
		if st := b.Status(); st.Connected || st.LastError != "error 502" {
			t.Errorf("the bridge says %+v", st)
		}
		pass(10 * time.Minute)
		if _, requests := to.taken(); requests > 90 {
			t.Errorf("%d requests in ten minutes", requests)
		}
		to.setBroken(false)
		pass(11 * time.Second)
		got, _ := to.taken()
		if st := b.Status(); strings.Join(got, " ") != want || st.Refused != 0 || !st.Connected {
			t.Errorf("got %q; the bridge says %+v", got, st)
		}
	})
}

// When a part of the target is away, good messages become suspects. None is lost to the limits.
func TestSuspectsAreNotDiscarded(t *testing.T) {
	for name, limit := range map[string]bridge.RefusedOptions{"number": {MaximumMessages: 2}, "size": {MaximumBytes: 2900}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var away atomic.Bool
				away.Store(true)
				o := bridge.Options{Filters: []string{"#"}, Refused: limit, Target: bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
					switch {
					case m.Payload[0] == 'r':
						return bridge.Refuse(errors.New("never"))
					case m.Payload[0] == 's' && away.Load():
						return bridge.Suspect(errors.New("read-only"))
					}
					return nil
				})}
				d, b, fill := bridgetest.NewDisk(), newBridge(t, o), strings.Repeat("x", 1000)
				expect := func(kept string, waits bool) {
					t.Helper()
					pass(time.Minute)
					got, st := strings.ReplaceAll(strings.Join(payloadsOf(refusedOf(t, b)), " "), fill, ""), b.Status()
					if got != kept || st.Discarded != 0 || st.Connected == waits || (st.Waiting > 0) != waits ||
						waits && !strings.Contains(st.LastError, "resend or delete the dead-lettered messages") {
						t.Fatalf("kept %q, want %q; the bridge says %+v", got, kept, st)
					}
				}
				s := mqtttest.NewServerWith(t, d.Options(t), b)
				publishEach(t, s, strings.ReplaceAll("r1_ s2_ good", "_", fill))
				expect("r1 s2", false)
				publishEach(t, s, strings.ReplaceAll("s3_ good s4_ good", "_", fill))
				expect("r1 s2", true)
				if err := s.Shutdown(t.Context()); err != nil {
					t.Fatal(err)
				}
				b = newBridge(t, o)
				mqtttest.NewServerWith(t, d.Options(t), b)
				expect("r1 s2", true)
				if _, err := b.DeleteRefused(t.Context(), 1); err != nil {
					t.Fatal(err)
				}
				expect("s2 s3", true)
				away.Store(false) // the one that waits goes on by itself
				expect("s2 s3", false)
			})
		})
	}
}

func TestSuspectIsDiscardedWithoutADeadLetterQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: newService(), Refused: bridge.RefusedOptions{MaximumMessages: -1}})
		publishEach(t, mqtttest.NewServer(t, b), "bad 1")
		pass(time.Minute)
		if st := b.Status(); st.Waiting != 0 || st.Refused != 0 || st.Forwarded != 1 {
			t.Errorf("the bridge says %+v", st)
		}
	})
}

// A suspect that nothing follows holds up nobody, and waits for a witness.
func TestSuspectWaitsForProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: newService()})
		s := mqtttest.NewServer(t, b)
		publishEach(t, s, "bad")
		pass(10 * time.Minute)
		if st := b.Status(); st.Refused != 0 || st.Waiting != 1 || !strings.Contains(st.LastError, "the next message will show") {
			t.Errorf("the bridge says %+v", st)
		}
		publishEach(t, s, "good")
		pass(5 * time.Second)
		if st := b.Status(); st.Refused != 1 || st.Waiting != 0 || st.Forwarded != 1 || !st.Connected {
			t.Errorf("with a witness the bridge says %+v", st)
		}
	})
}

// A retained message that was on the wire behind a suspect is still the last on its topic.
func TestSuspectReplacesNoLaterRetainedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &pipeline{}
		c := dial(t, mqtttest.NewServer(t, newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})), "device")
		c.Publish("a", "old", 1, true)
		c.Publish("b", "other", 1, true)
		c.Publish("a", "new", 1, true)
		synctest.Wait()
		to.answer(bridge.Suspect(errors.New("odd")), nil, nil)
		for range 3 {
			pass(time.Second)
			to.answer(nil)
		}
		if want := []string{"other", "new", "old", "new"}; !slices.Equal(to.got, want) {
			t.Errorf("got %q, want %q", to.got, want)
		}
	})
}

// Started says that no client is connected, so it must not be the last word on one that is.
func TestProbeIsResentAfterStartedEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := newService()
		to.fails = failing("", 8)
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Events: []bridge.Event{bridge.Started}, Target: to})
		publishEach(t, mqtttest.NewServer(t, b), "1")
		pass(5 * time.Second)
		if got, _ := to.taken(); !slices.Equal(got, []string{"1", "", "1"}) {
			t.Errorf("got %q", got)
		}
	})
}

// pipeline is a target that sends at once, and gets its answers later.
type pipeline struct {
	target
	got  []string
	sent []batch.Item
}

func (x *pipeline) Send(m *bridge.Message, done func(error)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.sent = append(x.sent, batch.Item{Message: m, Done: done})
}

func (x *pipeline) answer(errs ...error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for ; len(errs) > 0 && len(x.sent) > 0; errs, x.sent = errs[1:], x.sent[1:] {
		if errs[0] == nil {
			x.got = append(x.got, string(x.sent[0].Message.Payload))
		}
		x.sent[0].Done(errs[0])
	}
}

// In random histories of good and bad messages, outages and reloads, each good message arrives in
// its order and in time, and exactly the bad ones are put aside.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { randomHistory(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// longestWait is how long a good message may wait while the target works.
const longestWait = 10 * time.Second

func randomHistory(t *testing.T, random *rand.Rand) {
	to := newService()
	o := bridge.Options{Filters: []string{"#"}, Target: to, Window: []int{1, 10, 10_000}[random.IntN(3)]}
	b := newBridge(t, o)
	s := mqtttest.NewServerWith(t, bridgetest.NewDisk().Options(t), b)
	devices := make([]*mqtttest.Client, 1+random.IntN(4))
	for i := range devices {
		devices[i] = dial(t, s, fmt.Sprint("device", i))
	}
	var bad []string
	good, due, broken := make([][]string, len(devices)), map[string]time.Time{}, false
	for i := 0; i <= 300; i++ {
		device := random.IntN(len(devices))
		payload := fmt.Sprint(i, "/", device)
		if i < 300 && random.IntN(15) == 0 {
			payload = "bad" + payload
			bad = append(bad, payload)
		} else {
			good[device], due[payload] = append(good[device], payload), time.Now().Add(longestWait)
		}
		devices[device].Publish("t", payload, byte(random.IntN(3)), false)
		pass(time.Duration(random.ExpFloat64() * float64(200*time.Millisecond)))
		switch {
		case broken && (i == 300 || random.IntN(10) == 0):
			pass(time.Duration(random.IntN(60)) * time.Second)
			broken = false
			to.setBroken(false)
			for payload := range due { // the outage does not count
				if _, is := to.arrival(payload); !is {
					due[payload] = time.Now().Add(longestWait)
				}
			}
		case i < 300 && random.IntN(100) == 0:
			broken = true
			to.setBroken(true)
		case random.IntN(100) == 0:
			o.Target = to.successor()
			if err := b.Change(o); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i, c := range devices { // a witness for each
		c.Publish("t", fmt.Sprint("last/", i), 1, false)
	}
	pass(2 * longestWait)
	for device := range devices {
		var last time.Time
		for _, payload := range good[device] {
			at, is := to.arrival(payload)
			if !is || at.After(due[payload]) || at.Before(last) {
				t.Fatalf("%s arrived at %v, after %v, and was due at %v", payload, at, last, due[payload])
			}
			last = at
		}
	}
	kept := payloadsOf(refusedOf(t, b))
	slices.Sort(kept)
	if slices.Sort(bad); !slices.Equal(kept, bad) || b.Status().Waiting != 0 {
		t.Errorf("put aside %q, want %q; the bridge says %+v", kept, bad, b.Status())
	}
}

func (x *service) arrival(payload string) (time.Time, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	at, is := x.arrived[payload]
	return at, is
}

// successor is a new target for the same service.
func (x *service) successor() bridge.Target {
	next := &service{}
	next.queue = batch.New(batch.Options{Size: 20, Deliver: func(_ context.Context, items []batch.Item) { x.deliver(items) }})
	return next
}

// both gives each message to two targets.
type both [2]bridge.Target

func (b both) Open(link bridge.Link) error { return errors.Join(b[0].Open(link), b[1].Open(link)) }

func (b both) Close(ctx context.Context) error { return errors.Join(b[0].Close(ctx), b[1].Close(ctx)) }

// Send needs a first target that is done at once.
func (b both) Send(m *bridge.Message, done func(error)) {
	b[0].Send(m, func(first error) { b[1].Send(m, func(err error) { done(errors.Join(first, err)) }) })
}

// What is repeated for one of several targets reaches the others once.
func TestPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, second := &target{}, newService()
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: both{bridge.Part(first), bridge.Part(second)}})
		publishEach(t, mqtttest.NewServer(t, b), "1 bad 2 3")
		pass(5 * time.Second)
		if got, _ := second.taken(); len(first.messages()) != 4 || len(got) != 3 || b.Status().Refused != 1 {
			t.Errorf("the targets got %d and %d messages; the bridge says %+v", len(first.messages()), len(got), b.Status())
		}
	})
}
