package mqtt

import (
	"fmt"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

// Subscribing over and over while the retained messages cannot be sent keeps
// one cursor for each subscription, not one for each SUBSCRIBE.
func TestCursorsOfRepeatedSubscriptions(t *testing.T) {
	t.Parallel()
	s := New(nil)
	defer s.Close()
	sess := s.newSession("c", "")
	subscribe := func(filter string) {
		s.subscribe(sess, newSubscription(packets.Subscription{Filter: filter}, 1, nil), nil)
	}
	for i := range 10 {
		s.retained.set(&Message{Topic: fmt.Sprint("f/", i), Payload: []byte("x")}, nil)
	}
	for i := range 10_000 {
		filter := fmt.Sprint("f/", i%10)
		subscribe(filter)
		if i%3 == 0 {
			s.unsubscribe(sess, filter, nil)
		}
	}
	for i := range 10 {
		subscribe(fmt.Sprint("f/", i))
	}
	if n := len(sess.cursors); n < 10 || n > 40 {
		t.Errorf("%d cursors for 10 subscriptions", n)
	}
}

func TestCursorOnlyIfRetainedMessagesMayMatch(t *testing.T) {
	t.Parallel()
	s := New(nil)
	defer s.Close()
	for _, topic := range []string{"a-b", "a/b", "c", "d-e"} {
		s.retained.set(&Message{Topic: topic, Payload: []byte("x")}, nil)
	}
	for filter, want := range map[string]int{
		"#": 1, "+/b": 1, "a/#": 1, "a/+": 1, "a/b": 1, "c/#": 1,
		"a": 0, "a/b/c": 0, "b/#": 0, "d/#": 0, "z": 0,
	} {
		sess := s.newSession(filter, "")
		s.subscribe(sess, newSubscription(packets.Subscription{Filter: filter}, 1, nil), nil)
		if len(sess.cursors) != want {
			t.Errorf("%s has %d cursors, want %d", filter, len(sess.cursors), want)
		}
	}
}

// A stalled session holds replaced values up to one limit, however often it subscribes, and none once it is offline.
func TestReplacedValuesAreBounded(t *testing.T) {
	t.Parallel()
	const limit = 64 << 10
	s := New(&Options{Capabilities: Capabilities{MaximumClientWritesPending: limit}})
	defer s.Close()
	replaceAll := func(origin string) {
		for i := range 10 {
			s.retained.set(&Message{Topic: fmt.Sprint("f/", i), Payload: make([]byte, 1<<10), Origin: origin}, nil)
		}
	}
	sess, c := s.newSession("c", ""), s.newClient(nil, "l")
	sess.attach(c, 0)
	sess.online.Store(c)
	sess.streamPaused = true
	subscribe := func() {
		s.subscribe(sess, newSubscription(packets.Subscription{Filter: "f/#", NoLocal: true}, 0, nil), nil)
	}
	replaceAll("other")
	subscribe()
	held := sess.cursors[0].replaced.bytes
	if replaceAll("c"); *held != 0 {
		t.Errorf("%d bytes are held, although the client does not get its own replacements", *held)
	}
	for range 100 {
		subscribe()
		replaceAll("other")
		if *held > limit+2<<10 || s.retained.downloads.Len() != len(sess.cursors) {
			t.Fatalf("%d downloads hold %d bytes for %d cursors", s.retained.downloads.Len(), *held, len(sess.cursors))
		}
	}
	last := sess.cursors[len(sess.cursors)-1].replaced.bytes
	if *last == 0 {
		t.Error("nothing is held")
	}
	if sess.beginDetach(c); *held+*last != 0 || s.retained.downloads.Len() != 0 {
		t.Errorf("%d downloads hold %d bytes for an offline session", s.retained.downloads.Len(), *held+*last)
	}
}
