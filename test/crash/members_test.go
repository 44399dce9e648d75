package crash

import (
	"os"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// TestMembers has a few faults come to three members. With LINNET_LONG=1 they are many and last
// longer, and there are runs for what takes time or needs root.
func TestMembers(t *testing.T) {
	t.Parallel()
	if os.Getenv("LINNET_LONG") != "1" {
		membersHold(t, planMembers(t, &Members{Longest: 300 * time.Millisecond}), Config{Kills: 2, Events: 600})
		return
	}
	many := Config{Kills: 60, Events: 3000}
	t.Run("faults", func(t *testing.T) { membersHold(t, planMembers(t, &Members{Clustered: true}), many) })
	t.Run("roaming", func(t *testing.T) { membersHold(t, planMembers(t, &Members{Clustered: true, Roaming: true}), many) })
	t.Run("full disk", membersWithFullDisks)
	t.Run("slow disk", membersWithSlowDisks)
	t.Run("two releases", membersOfTwoReleases)
	t.Run("kafka", membersTakeOverKafka)
	t.Run("bridge", membersTakeOverBridge)
	t.Run("million", membersWithManyFilters)
}

// planMembers makes the machines, which a test may change before they start.
func planMembers(t *testing.T, m *Members) *Members {
	t.Helper()
	need.LoopbackAliases(t)
	need.Unix(t, "signals")
	p := linnet(t)
	m.Program, m.Dir, m.Seed = p.Program, p.Dir, 1
	if err := m.prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	return m
}

func membersHold(t *testing.T, m *Members, conf Config) {
	t.Helper()
	conf.Seed = 1
	r, err := m.Run(t.Context(), conf)
	if err != nil || len(r.Violations) > 0 || r.Stored == 0 || r.Received == 0 {
		t.Errorf("%v\n%s\nbroken: %v", err, r, r.Rules())
	}
	t.Log(r)
}
