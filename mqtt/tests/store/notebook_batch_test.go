package store

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

// bring publishes two messages with a note, unless the note is there.
func bring(t *testing.T, s *mqtt.Server, number int) error {
	t.Helper()
	if err := s.Ready(t.Context()); err != nil {
		return err
	}
	notebook, key := s.Notebook("brought"), strconv.Itoa(number)
	if had, err := notebook.Get(key); had != nil || err != nil {
		return err
	}
	return notebook.Publish(s.NewClient(nil, "local", "bringer", true), func(b *mqtt.Batch) []mqtt.Note {
		for _, letter := range []string{"a", "b"} {
			if err := b.Publish(&packets.Publish{Topic: "t", Payload: []byte(key + letter), QoS: 2}); err != nil {
				t.Error(err)
			}
		}
		return []mqtt.Note{{Key: key, Value: []byte{1}}}
	})
}

// Whatever becomes of their commit, and whenever the server crashes, messages are there if and
// only if their note is.
func TestMessagesAreStoredWithTheirNotes(t *testing.T) {
	for name, fail := range map[string]func(*testkit.Scenario){
		"stored though it failed": func(sc *testkit.Scenario) { sc.FailUnsure(testkit.ErrDisk) },
		"not stored":              func(sc *testkit.Scenario) { sc.Fail(testkit.ErrDisk) },
		"no space":                func(sc *testkit.Scenario) { sc.Fail(kv.ErrNoSpace) },
	} {
		for _, then := range []string{"crash", "recover and crash", "recover, again and crash"} {
			t.Run(name+", "+then, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					sc := testkit.NewScenario(t, packets.V5)
					sc.Offline("sub", "t", 2)
					must := func(number int) {
						t.Helper()
						if err := bring(t, sc.Server.Server, number); err != nil {
							t.Fatal(err)
						}
					}
					must(1)
					fail(sc)
					if bring(t, sc.Server.Server, 2) == nil || sc.Ready(t.Context()) == nil {
						t.Fatal("the failure is not told")
					}
					sc.Fail(nil)
					if then != "crash" {
						testkit.Advance(time.Minute)
					}
					if then == "recover, again and crash" {
						must(2)
					}
					sc.Crash()
					for number := 1; number <= 3; number++ {
						must(number)
					}
					sc.Expect("sub", "1a", "1b", "2a", "2b", "3a", "3b")
				})
			})
		}
	}
}
