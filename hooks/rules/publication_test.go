package rules_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// broker answers what a Publisher publishes when the test says so.
type broker struct {
	*bridgetest.Link

	mu   sync.Mutex // a Publisher publishes from its timer, too
	got  []string
	open []func(error)
}

func (b *broker) Publish(pk *packets.Publish, done func(error)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.got = append(b.got, string(pk.Payload))
	b.open = append(b.open, done)
}

// answer answers the oldest message, and lets what follows from that happen.
func (b *broker) answer(err error) {
	synctest.Wait()
	b.take(1)[0](err)
	<-time.After(2 * time.Second)
}

// take returns the oldest n messages that have no answer, to be answered.
func (b *broker) take(n int) []func(error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	oldest := b.open[:n]
	b.open = b.open[n:]
	return oldest
}

func (b *broker) published() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.got, " ")
}

// sending is a Publisher, the broker, and what is done.
type sending struct {
	*rules.Publisher
	broker *broker

	mu   sync.Mutex
	done []string
}

func newSending(t *testing.T) *sending {
	t.Helper()
	s := &sending{Publisher: mustPublisher(t, rules.PublisherOptions{Topic: "b", QoS: 1}), broker: &broker{Link: bridgetest.NewLink()}}
	if err := s.Open(s.broker); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *sending) send(payload string, expiry uint32) {
	m := message("a", payload)
	m.Properties.MessageExpiryInterval = expiry
	go s.Send(m, func(err error) {
		if err != nil {
			payload += ": " + err.Error()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.done = append(s.done, payload)
	})
	synctest.Wait()
}

func (s *sending) check(t *testing.T, published, done string) {
	t.Helper()
	synctest.Wait()
	if got := s.broker.published(); got != published {
		t.Errorf("published %s, want %s", got, published)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.done, ", "); got != done {
		t.Errorf("done %s, want %s", got, done)
	}
}

// What the broker cannot take now is published again, before what comes later.
func TestTemporaryRefusal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSending(t)
		s.send("1", 0)
		s.send("2", 3)
		s.send("3", 0)
		waiting := s.broker.take(3)
		for i, err := range []error{packets.ErrQuotaExceeded, packets.ErrUnspecified, packets.ErrQuotaExceeded} {
			waiting[i](err)
		}
		s.send("4", 0)
		s.check(t, "1 2 3", "")
		<-time.After(2 * time.Second)
		s.broker.answer(packets.ErrQuotaExceeded)
		s.check(t, "1 2 3 1 1", "")
		s.broker.answer(nil) // 2 has expired
		s.check(t, "1 2 3 1 1 3", "1, 2: the message expired before delivery")
		s.broker.answer(packets.ErrNotAuthorized)
		s.broker.answer(nil)
		s.check(t, "1 2 3 1 1 3 4", "1, 2: the message expired before delivery, 3: "+packets.ErrNotAuthorized.Error()+", 4")
		s.broker.AwaitUp(t)
	})
}

// A Publisher that closes waits for answers, and is done with nothing afterwards.
func TestCloseWaitsForAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSending(t)
		s.send("1", 0)
		s.send("2", 0)
		ctx, cancel := context.WithCancel(t.Context())
		closed := false
		go func() {
			_ = s.Close(ctx)
			closed = true
		}()
		s.broker.answer(nil)
		s.send("3", 0)
		if s.check(t, "1 2", "1"); closed {
			t.Error("closed while a message had no answer")
		}
		cancel()
		synctest.Wait()
		s.broker.answer(nil)
		if s.check(t, "1 2", "1"); !closed {
			t.Error("not closed when the time was over")
		}
	})
}

// fullStore is a store that can report being full.
type fullStore struct {
	mqtt.Store
	full atomic.Bool
}

func (s *fullStore) Full() bool { return s.full.Load() }

// A result that the broker has refused is not published again while the store is full: connected
// subscribers would get it with each attempt.
func TestNoRetryWhileTheStoreIsFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		options := bridgetest.NewDisk().Options(t)
		store := &fullStore{Store: options.Store}
		options.Store = store
		refuser := &refusingOnce{}
		h := mustHook(t, publishing(t, "r", "door", "alarm", rules.Options{When: `held(payload == "open", "5s")`}))
		s := mqtttest.NewServerWith(t, options, h, refuser)
		l := listen(t, s, "alarm")
		mqtttest.Dial(t, s, mqtttest.Connect("c")).Publish("door", "open", 1, false)
		store.full.Store(true)
		<-time.After(time.Minute)
		if n, st := refuser.attempts.Load(), h.Status(); n != 1 || st.Waiting != 1 || st.Connected {
			t.Errorf("%d attempts: %+v", n, st)
		}
		store.full.Store(false)
		<-time.After(time.Minute)
		if got, st := l.arrived(), h.Status(); got != "alarm open" || st.Waiting != 0 {
			t.Errorf("have %q: %+v", got, st)
		}
	})
}

// refusingOnce refuses the first alarm as a full store does.
type refusingOnce struct{ attempts atomic.Int64 }

func (r *refusingOnce) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if pk.Topic == "alarm" && r.attempts.Add(1) == 1 {
		return nil, packets.ErrQuotaExceeded
	}
	return pk, nil
}

// A message that waits for room in a subscriber's queue is not lost, and does not count as dropped.
func TestRetriesAreNotDropped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, err := rules.NewHook(rules.HookOptions{Name: "r", Filters: []string{"in"}, Target: mustPublisher(t, rules.PublisherOptions{Rule: "r", Topic: "out", QoS: 1})})
		if err != nil {
			t.Fatal(err)
		}
		s := mqtttest.NewServer(t, h)
		full, err := s.AddCollector(mqtt.CollectorPrefix+"full", mqtt.CollectorOptions{Filters: []string{"out"}, MaximumMessages: 1, QueuePolicy: mqtt.RejectPublish})
		if err != nil {
			t.Fatal(err)
		}
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		for range 3 {
			c.Publish("in", "x", 1, false)
		}
		expect := func(waiting int) {
			t.Helper()
			<-time.After(time.Minute)
			synctest.Wait()
			if info, ok := s.Session("linnet:bridge:rule:r"); !ok || info.Dropped != 0 || s.Stats().MessagesDropped != 0 || h.Status().Waiting != waiting {
				t.Errorf("the session has dropped %d and the broker %d; the status is %+v", info.Dropped, s.Stats().MessagesDropped, h.Status())
			}
		}
		expect(2)
		full.Remove()
		expect(0)
	})
}
