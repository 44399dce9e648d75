package bridges

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The new bridges get the backlog of the paused one before newer messages, as from a shared queue.
func TestReplacingAPausedBridge(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		steps string // a list of the rule's bridges is an edit
	}{
		{"reload", "cb"},
		{"edit while stopped", "restart cb"},
		{"restart right afterward", "cb restart cb"},
		{"by two bridges", "cbd"},
		{"both bridges", "c"},
		{"by a paused bridge, and again", "pause-c cb wait db"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFileBridges(t)
				load := func(to string) {
					var bridges, targets []string
					for name := range strings.SplitSeq("abcd", "") {
						if strings.Contains(to, name) {
							targets = append(targets, "{bridge: "+name+"}")
						} else if name == "a" { // removing a bridge ends its pause
							continue
						}
						bridges = append(bridges, f.bridge(name, name))
					}
					f.load(strings.Join(bridges, ", "), "{name: r, filters: [in], to: ["+strings.Join(targets, ", ")+"]}")
				}
				var sent []string
				publish := func(n int) {
					for range n {
						sent = append(sent, fmt.Sprint("message-", len(sent)))
						f.must(f.server.Publish("in", []byte(sent[len(sent)-1]), false, 1))
					}
				}
				load("ab")
				f.must(f.Pause("a"))
				publish(50)
				<-time.After(settleTime)
				last := ""
				for step := range strings.FieldsSeq(tt.steps) {
					switch step {
					case "restart":
						f.restart()
					case "pause-c":
						f.must(f.Pause("c"))
					case "wait":
						<-time.After(settleTime)
					default:
						last = step
						load(step)
						publish(5)
					}
				}
				<-time.After(settleTime)
				for name := range strings.SplitSeq(last, "") {
					if got := f.written(name); !slices.Equal(got, sent) {
						t.Errorf("%s has %q of %d messages", name, got, len(sent))
					}
				}
				if got := f.written("a"); len(got) > 0 {
					t.Errorf("the paused bridge has %q", got)
				}
				load(last)
				if n := len(f.rules.queues.running()); n != len(last) {
					t.Errorf("%d queues are left for the bridges %q", n, last)
				}
				if f.load("", ""); len(f.rules.recordedBridges()) > 0 {
					t.Errorf("the removed rule has left %v", f.rules.recordedBridges())
				}
			})
		})
	}
}
