package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/bucket"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// newSet returns a Set with the history "h" for all topics, loaded from b.
func newSet(t *testing.T, b bucket.Bucket, config Config) *Set {
	t.Helper()
	config.Name, config.Filters, config.MaximumBytes = "h", []string{"#"}, cmp.Or(config.MaximumBytes, 1<<20)
	hs := New(Options{
		Bucket: b, Clock: clock.New(nil), Flush: func() {}, Log: slog.New(slog.DiscardHandler),
		AllowWarning: func() bool { return true }, MaximumTopics: func() int { return 2 }, MemoryBudget: func() int64 { return 1 << 30 },
	}, []Config{config})
	if err := hs.Load(); err != nil {
		t.Fatal(err)
	}
	return hs
}

// begin appends a message whose topic is the first byte of its payload, and returns the function that commits it.
func begin(t *testing.T, hs *Set, payload string) (commit func()) {
	t.Helper()
	h := hs.Match(payload[:1])
	r := h.Append(nil, &Message{Topic: payload[:1], Payload: []byte(payload)})
	return func() {
		err := hs.opts.Bucket.Update(t.Context(), func(w bucket.Writer) { w.Put(r.Key, r.Value) })
		h.Committed(r.Key, int64(len(r.Key)+len(r.Value)), err == nil)
	}
}

func add(t *testing.T, hs *Set, payloads string) {
	t.Helper()
	for payload := range strings.FieldsSeq(payloads) {
		begin(t, hs, payload)()
	}
}

func read(ctx context.Context, hs *Set, filter string, last int) (string, error) {
	r := hs.NewReader(filter, hs.Latest())
	defer r.Release()
	r.LimitToLast(last, r.StartedAt)
	var payloads []string
	for after := Time(0); after < r.StartedAt; {
		page, reached, err := r.Page(ctx, after, r.StartedAt)
		if err != nil {
			return "", err
		}
		for i := range page {
			payloads = append(payloads, string(page[i].Message().Payload))
		}
		after = reached
	}
	return strings.Join(payloads, " "), nil
}

func expect(t *testing.T, hs *Set, filter string, last int, want string) {
	t.Helper()
	if got, err := read(t.Context(), hs, filter, last); got != want || err != nil {
		t.Errorf("filter %q, last %d: got %q, %v; want %q", filter, last, got, err, want)
	}
}

func TestReadInTimeOrderAfterRestart(t *testing.T) {
	t.Parallel()
	b, config := new(bucket.Memory), Config{MaximumBytes: 1000} // two messages in each segment
	hs := newSet(t, b, config)
	add(t, hs, "b1 a1 b2 a2 a3")
	if err := hs.configured()[0].maintain(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, hs := range []*Set{hs, newSet(t, b, config)} {
		expect(t, hs, "#", 0, "b1 a1 b2 a2 a3")
		expect(t, hs, "b", 0, "b1 b2")
		expect(t, hs, "#", 1, "b2 a3")
		if info := hs.Infos()[0]; info.Messages != 5 {
			t.Errorf("%+v, want 5 messages", info)
		}
	}
	add(t, hs, "c1")
	if _, err := read(t.Context(), hs, "#", 1); !errors.Is(err, ErrTooManyTopics) || hs.Memory() != 0 {
		t.Errorf("three topics: %v, %d bytes are still reserved", err, hs.Memory())
	}
}

func TestReaderWaitsForEarlierCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hs := newSet(t, new(bucket.Memory), Config{})
		slow := begin(t, hs, "a1")
		add(t, hs, "a2")
		time.AfterFunc(time.Second, slow)
		expect(t, hs, "#", 0, "a1 a2")
	})
}

func TestRetentionAndDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hs := newSet(t, new(bucket.Memory), Config{MaximumAge: time.Hour, MaximumMessages: 2})
		add(t, hs, "d1")
		<-time.After(2 * time.Hour)
		add(t, hs, "a1 b1 a2 c1 a3") // more topics than one pass may compact
		if err := hs.configured()[0].maintain(t.Context()); err != nil {
			t.Fatal(err)
		}
		expect(t, hs, "#", 0, "b1 a2 c1 a3")
		if n, err := hs.Delete(t.Context(), "a"); n != 2 || err != nil {
			t.Errorf("deleted %d: %v", n, err)
		}
		expect(t, hs, "#", 0, "b1 c1")
		if info := hs.Infos()[0]; info.Messages != 2 {
			t.Errorf("%+v, want 2 messages", info)
		}
	})
}

// Stores have records in this format, so these bytes must never change.
func TestRecordFormat(t *testing.T) {
	t.Parallel()
	b := new(bucket.Memory)
	h := newSet(t, b, Config{}).configured()[0]
	m := &Message{Topic: "a/b", Payload: []byte("hi"), Properties: []byte{1, 1}, QoS: 1, Retain: true, Publisher: "pub"}
	b.Apply(func(w bucket.Writer) {
		h.putTotals(w, segment{first: 1 << 52, last: 1<<52 + 1, earliest: 1000, latest: 1 << 52, messages: 2, bytes: 81})
	})
	totals, err := bucket.Get(b, "h\x00s\x00\x10\x00\x00\x00\x00\x00\x00")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ name, got, want string }{
		{"key", h.messageKey(1<<52, "a/b", 1<<52+1), "h\x00m\x00\x10\x00\x00\x00\x00\x00\x00a/b\x00\x00\x10\x00\x00\x00\x00\x00\x01"},
		{"local", string(h.encode(nil, m, 0)), "\x05\x00\x00\x03pub\x02\x01\x01hi"},
		{"corrected", string(h.encode(nil, m, 1000)), "\x0d\x00\x00\x03pub\x02\x01\x01\xe8\a\x00hi"},
		{"totals", string(totals), "\x81\x80\x80\x80\x80\x80\x80\x08\xe8\x07\x02\x51\x01"},
	} {
		if tc.got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, tc.got, tc.want)
		}
	}
}

// A member stored the messages of others with their names and times, some of them twice.
func TestRecordsOfAMember(t *testing.T) {
	t.Parallel()
	b := new(bucket.Memory)
	h := newSet(t, b, Config{}).configured()[0]
	b.Apply(func(w bucket.Writer) {
		for i, value := range []string{
			"\x00\x00\x00\x00\x00a4",           // its own
			"\x08\x00\x00\x00\x00\x02\x02m3a3", // forwarded
			"\x18\x00\x00\x00\x00\x02\x02m2a2", // fetched, with the same time
			"\x18\x00\x00\x00\x00\x01\x02m2a1",
			"\x08\x00\x00\x00\x00\x01\x02m2a1",
		} {
			w.Put(h.messageKey(100, "a", Time(100+i)), []byte(value))
		}
	})
	expect(t, newSet(t, b, Config{}), "#", 0, "a1 a2 a3 a4")
}

// countingBucket counts the records that are read.
type countingBucket struct {
	bucket.Memory
	reads atomic.Int64
}

func (b *countingBucket) Range(from, to string, f func(string, []byte) bool) error {
	return b.Memory.Range(from, to, func(key string, value []byte) bool {
		b.reads.Add(1)
		return f(key, value)
	})
}

func TestLastMessagesDoNotReadTheWholeHistory(t *testing.T) {
	t.Parallel()
	const messages = 40_000
	b := new(countingBucket)
	hs := newSet(t, b, Config{MaximumBytes: 1 << 20})
	add(t, hs, "a0") // its last message is in the oldest segment
	for i := range messages {
		add(t, hs, fmt.Sprint("b", i))
	}
	expect(t, hs, "#", 1, fmt.Sprint("a0 b", messages-1))
	if reads := b.reads.Load(); reads > messages/4 {
		t.Errorf("%d records were read to find two of %d messages", reads, messages)
	}
}

// Whatever is skipped, a reader returns the last messages of each topic and all later ones, and compaction keeps the former.
func TestLastMessagesOfRandomHistories(t *testing.T) {
	t.Parallel()
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		last, topic := 1+random.IntN(20), "a"
		hs := newSet(t, new(bucket.Memory), Config{MaximumBytes: 20_000 << random.IntN(5), MaximumMessages: last})
		hs.opts.MaximumTopics = func() int { return 4 }
		var all []string
		publish := func() {
			for range random.IntN(400) {
				if random.IntN(15) == 0 {
					topic = string(rune('a' + random.IntN(4)))
				}
				all = append(all, fmt.Sprint(topic, len(all)))
				add(t, hs, all[len(all)-1])
			}
		}
		tails := func() (want []string) {
			counts := map[byte]int{}
			for _, payload := range slices.Backward(all) {
				if counts[payload[0]]++; counts[payload[0]] <= last {
					want = append(want, payload)
				}
			}
			slices.Reverse(want)
			return want
		}
		publish()
		want, earlier, r := tails(), len(all), hs.NewReader("#", hs.Latest())
		r.LimitToLast(last, r.StartedAt)
		publish()
		var got []string
		for after, until := Time(0), hs.Latest(); after < until; {
			page, reached, err := r.Page(t.Context(), after, until)
			if err != nil {
				t.Fatal(err)
			}
			for i := range page {
				got = append(got, string(page[i].Message().Payload))
			}
			after = reached
		}
		if r.Release(); !slices.Equal(got, append(want, all[earlier:]...)) {
			t.Fatalf("seed %d: got %v, want %v and then %v", seed, got, want, all[earlier:])
		}
		if err := hs.configured()[0].compact(t.Context()); err != nil {
			t.Fatal(err)
		}
		expect(t, hs, "#", 0, strings.Join(tails(), " "))
	}
}
