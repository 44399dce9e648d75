package delayed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

var errFailed = errors.New("failed")

// fakeHost publishes to a list, and writes the markers to a bucket in memory.
type fakeHost struct {
	bucket.Memory
	mu        sync.Mutex
	outcomes  map[string][]Outcome // by payload, for its next attempts; then Published
	failures  int                  // number of commits that fail
	published []string
}

func (*fakeHost) Ready() (bool, error)    { return false, nil }
func (*fakeHost) MemoryTight(string) bool { return false }

func (h *fakeHost) Publish(_ bool, fill func(PublishFunc) []string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var pending []string
	keys := fill(func(m *Message, _ any) (Outcome, error) {
		payload, outcome := string(m.Publish.Payload), Published
		if next := h.outcomes[payload]; len(next) > 0 {
			outcome, h.outcomes[payload] = next[0], next[1:]
		}
		switch outcome {
		case Published:
			pending = append(pending, payload)
		case Delivered:
			h.published = append(h.published, payload)
		case Dropped, TopicBlocked, ClientBlocked:
			return outcome, errFailed
		}
		return outcome, nil
	})
	if h.failures > 0 {
		h.failures--
		return errFailed
	}
	h.published = append(h.published, pending...)
	h.Apply(func(w bucket.Writer) {
		for _, key := range keys {
			w.Put(key, []byte{})
		}
	})
	return nil
}

func (h *fakeHost) scheduler() *Scheduler {
	return New(Config{
		Host: h, Bucket: h, Durable: true, Clock: clock.New(nil), Log: slog.New(slog.DiscardHandler),
		AllowWarning: func() bool { return true }, ErrClosed: context.Canceled,
		Limits: func() Limits {
			return Limits{MemoryBudget: 1 << 30, Messages: 10, Bytes: 1 << 20, MessagesPerPublisher: 4}
		},
	})
}

// add stores a message from the client "c", and returns its key.
func (h *fakeHost) add(s *Scheduler, delay time.Duration, topic, payload string) (string, error) {
	m := &Message{ClientID: "c", Due: time.Now().Add(delay), Publish: packets.Publish{Topic: topic, Payload: []byte(payload)}}
	key, value, err := s.Admit(m, s.cfg.Clock.After(delay), nil)
	if err == nil {
		h.Apply(func(w bucket.Writer) { w.Put(key, value) })
		s.Committed(key, 0, true)
	}
	return key, err
}

// runFor runs s for a minute of fake time, and checks that it published the payloads and left nothing behind.
func (h *fakeHost) runFor(t *testing.T, s *Scheduler, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s.Run(ctx.Done(), ctx.Done())
	if !slices.Equal(h.published, want) {
		t.Errorf("published %q, want %q", h.published, want)
	}
	if key, _ := bucket.FirstKey(h, "", ""); key != "" || s.Stats().Messages != 0 || s.Stats().Postponed != 0 {
		t.Errorf("record %q is left, statistics: %+v", key, s.Stats())
	}
}

func TestOrder(t *testing.T) {
	for name, tc := range map[string]struct {
		first    Outcome
		failures int
		want     []string
	}{
		"by due time":                     {Published, 0, []string{"a1", "b1", "a2"}},
		"dropped":                         {Dropped, 0, []string{"b1", "a2"}},
		"a blocked topic stays in order":  {TopicBlocked, 0, []string{"b1", "a1", "a2"}},
		"a blocked client stays in order": {ClientBlocked, 0, []string{"a1", "b1", "a2"}},
		"a failed commit is retried":      {Published, 1, []string{"a1", "b1", "a2"}},
		"no retry of a delivered message": {Delivered, 1, []string{"a1", "b1", "a2"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &fakeHost{outcomes: map[string][]Outcome{"a1": {tc.first}}, failures: tc.failures}
				s := h.scheduler()
				for payload, ms := range map[string]time.Duration{"a1": 1000, "b1": 1100, "a2": 1200} {
					if _, err := h.add(s, ms*time.Millisecond, payload[:1], payload); err != nil {
						t.Fatal(err)
					}
				}
				h.runFor(t, s, tc.want...)
			})
		})
	}
}

func TestRestartSkipsPublishedMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := new(fakeHost)
		before := h.scheduler()
		key, err1 := h.add(before, time.Second, "t", "published")
		_, err2 := h.add(before, time.Second, "t", "pending")
		h.Apply(func(w bucket.Writer) { w.Put(key+markerSuffix, []byte{}) })
		after := h.scheduler()
		if err := errors.Join(err1, err2, after.Load()); err != nil {
			t.Fatal(err)
		}
		h.runFor(t, after, "pending")
	})
}

func TestDeleteFreesThePublishersQuota(t *testing.T) {
	t.Parallel()
	h := new(fakeHost)
	s := h.scheduler()
	var last string
	for i := range 5 {
		key, err := h.add(s, time.Hour, "t", "x")
		if errors.Is(err, packets.ErrQuotaExceeded) != (i == 4) {
			t.Fatalf("message %d: %v", i, err)
		}
		last = cmp.Or(key, last)
	}
	if n, err := s.Delete(t.Context(), []int64{idIn(last), 1}); n != 1 || err != nil {
		t.Fatalf("deleted %d: %v", n, err)
	}
	if _, err := h.add(s, time.Hour, "t", "x"); err != nil {
		t.Error(err)
	}
}

// Stores have records in this format, so these bytes must never change.
func TestRecordFormat(t *testing.T) {
	t.Parallel()
	const (
		key   = "\x18\xfa\xe2\x76\x93\xb4\x00\x00\x00\x10\x00\x00\x00\x00\x00\x01"
		value = "\r\x05\x03a/b\x03x/y\x03pub\x03ann\x03tcp\x05local\b\a\x03\x00\x04texthi"
	)
	m := &Message{
		ID: 1<<52 + 1, Due: time.Unix(1_800_000_000, 0), SentTo: "x/y",
		Publish:  packets.Publish{Topic: "a/b", Payload: []byte("hi"), QoS: 1, Retain: true},
		ClientID: "pub", Username: "ann", Listener: "tcp", Remote: "local", Version: packets.V5, Inline: true,
	}
	m.Publish.Properties.ContentType, m.Publish.Properties.TopicAlias = "text", 3
	decoded, ok := decode(key, []byte(value))
	if !ok {
		t.Fatal("the record cannot be decoded")
	}
	for _, m := range []*Message{m, decoded} {
		if got, err := m.encode(); string(got) != value || keyOf(m.Due, m.ID) != key || err != nil {
			t.Errorf("%+v is encoded as %q: %q, %v", m, keyOf(m.Due, m.ID), got, err)
		}
	}
	if _, ok := decode(key, []byte(value[:10])); ok {
		t.Error("a truncated record is accepted")
	}
}

// A purge lists the repeats for each session, so that must not cost more with many other messages.
func BenchmarkListRepeats(b *testing.B) {
	for _, pending := range []int64{1000, 100_000} {
		b.Run(fmt.Sprint(pending), func(b *testing.B) {
			s := new(fakeHost).scheduler()
			for id := range pending {
				s.addLocked(&entry{id: id})
			}
			for b.Loop() {
				if err := s.ListRepeats(func(*Message) { b.Error("a message is listed") }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
