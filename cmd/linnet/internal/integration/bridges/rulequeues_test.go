package bridges

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// settleTime is enough for messages to pass all queues of a rule.
const settleTime = 15 * time.Second

var numbered = regexp.MustCompile(`message-\d+`)

// written returns the numbered payloads in a bridge's files, in the order of their first appearance.
func (f *fileBridges) written(dir string) (all []string) {
	f.t.Helper()
	files, err := filepath.Glob(filepath.Join(f.dir, dir, "*"))
	f.must(err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		f.must(err)
		for _, payload := range numbered.FindAllString(string(text), -1) {
			if !slices.Contains(all, payload) {
				all = append(all, payload)
			}
		}
	}
	return all
}

// A paused target gets nothing that was published during its pause, and every other target gets everything, in order.
func TestPauseHoldsOnlyItsOwnTarget(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			f, random := newFileBridges(t), rand.New(rand.NewPCG(seed, 0))
			targets, bridges := []string{"a", "b"}, f.bridge("a", "a")+", "+f.bridge("b", "b")
			const rule = "{name: r, filters: [in], to: [{bridge: a}, {bridge: b}]}"
			f.load(bridges, rule)
			var sent []string
			pausedAt := map[string]int{}
			var forwarded int64
			check := func() {
				<-time.After(settleTime)
				for _, name := range targets {
					got := f.written(name)
					if limit, paused := pausedAt[name]; paused && len(got) > limit || !paused && !slices.Equal(got, sent) {
						t.Fatalf("seed %d: %s has %q of %d messages; paused at %v", seed, name, got, len(sent), pausedAt)
					}
				}
			}
			for range 25 {
				switch name := targets[random.IntN(2)]; random.IntN(7) {
				case 0:
					apply, err := f.rules.Prepare(f.rules.config.Load()) // a reload is in progress
					f.must(f.Pause(name))
					f.must(applied(apply, err))
					if _, paused := pausedAt[name]; !paused {
						pausedAt[name] = len(sent)
					}
				case 1, 2:
					f.must(f.Resume(name))
					delete(pausedAt, name)
				case 3:
					f.restart()
					f.load(bridges, rule)
					forwarded = 0
				default:
					check()
				}
				before := forwarded
				if forwarded = f.rules.List()[0].Forwarded; forwarded < before {
					t.Fatalf("seed %d: forwarded fell from %d to %d", seed, before, forwarded)
				}
				sent = append(sent, fmt.Sprint("message-", len(sent)))
				f.must(f.server.Publish("in", []byte(sent[len(sent)-1]), false, 1))
			}
			f.must(f.Resume("a"))
			f.must(f.Resume("b"))
			clear(pausedAt)
			check()
		})
	}
}

func TestDropsDuringAPauseStayCounted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const rule, sent = "{name: r, filters: [in], to: [{publish: out}, {bridge: a}]}", 10
		f := newFileBridges(t)
		f.load(f.bridge("a", "a"), rule)
		f.must(f.Pause("a"))
		for i := range sent {
			m := &bridge.Message{Event: bridge.Published, At: time.Now(), Topic: "in", Payload: fmt.Append(nil, "message-", i)}
			m.Properties.MessageExpiryInterval = 22
			f.must(f.rules.named("r").hook.AddBatch(t.Context(), []*bridge.Message{m}))
			<-time.After(5 * time.Second)
		}
		f.must(f.Resume("a"))
		for _, event := range []string{"resuming", "a restart"} {
			<-time.After(settleTime)
			var dropped int64
			for _, n := range f.rules.List()[0].Dropped {
				dropped += n
			}
			if written := len(f.written("a")); written == sent || written+int(dropped) != sent {
				t.Errorf("after %s: %d written and %d dropped of %d", event, written, dropped, sent)
			}
			f.restart()
			f.load(f.bridge("a", "a"), rule)
		}
	})
}

// A bridge keeps its queue, with the backlog, when it becomes the only target.
func TestRemovingTheOtherTargetsKeepsABacklog(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFileBridges(t)
			f.load(f.bridge("a", "a"), "{name: r, filters: [in], to: [{publish: out}, {bridge: a}]}")
			f.must(f.Pause("a"))
			f.must(f.server.Publish("in", []byte("message-0"), false, 1))
			if <-time.After(settleTime); restart {
				f.restart()
			}
			f.load(f.bridge("a", "a"), "{name: r, filters: [in], to: [{bridge: a}]}")
			f.must(f.server.Publish("in", []byte("message-1"), false, 1))
			<-time.After(settleTime)
			if b := f.List()[0]; b.Waiting != 2 || b.Oldest.IsZero() {
				t.Errorf("the bridge shows %d queued since %v, want the rule's 2", b.Waiting, b.Oldest)
			}
			f.must(f.Resume("a"))
			<-time.After(settleTime)
			if got := f.written("a"); !slices.Equal(got, []string{"message-0", "message-1"}) {
				t.Errorf("restart %t: the bridge has %q", restart, got)
			}
		})
	}
}
