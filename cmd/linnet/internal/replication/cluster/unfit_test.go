package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/faketime"
)

// A machine that could not serve leaves the lead to another one, also when the leader ends and
// hands over. It helps that one, and says what it lacks.
func TestUnfitNode(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, func(_ int, o *Options) { o.Timeout = 3 * time.Second }) // which bounds a hand-over, too
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader := g.write("a", 1)
		unfit, fit := (leader+1)%3, (leader+2)%3
		g.nodes[unfit].SetUnfit(errors.New("no users" + strings.Repeat(".", 2*maxUnfitLen)))
		eventually(t, "the reason at the leader", func() bool {
			s := g.nodes[leader].Status()
			return slices.ContainsFunc(s.Machines, func(m Machine) bool {
				return m.Address == g.opts[unfit].Address && strings.HasPrefix(m.Unfit, "no users") && m.canLead() != nil
			})
		})
		if err := g.nodes[leader].TransferLeadership(); err != nil {
			t.Error(err)
		}
		g.stop(leader)
		if next := g.read("a", 1); next != fit {
			t.Errorf("machine %d leads, want %d", next, fit)
		}
		g.nodes[unfit].SetUnfit(nil)
		g.start(leader)
		eventually(t, "the end of the reason", func() bool {
			s := g.nodes[fit].Status()
			return !slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Unfit != "" })
		})
	})
}
