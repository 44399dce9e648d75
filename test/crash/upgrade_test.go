package crash

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

var earlierFlag = flag.String("earlier", "", "absolute path of the `program` that upgrade tests take for the earlier release (default: built from the repository)")

// TestUpgrade has a broker replaced under some load, by a program that serves and by one that
// does not: no connection is refused, and nothing that was acknowledged is lost. With LINNET_LONG=1, it also
// upgrades brokers and clusters of the earlier releases.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	need.Unix(t, "signals")
	for _, test := range []struct {
		name   string
		broken bool
	}{
		{"works", false},
		{"broken", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			u := Upgrade{Broker: linnet(t), Broken: test.broken, Clients: 40, Rate: 200, Before: time.Second / 2, After: time.Second / 2}
			upgradeHolds(t, u)
		})
	}
	if os.Getenv("LINNET_LONG") == "1" {
		for version := range program.Releases() {
			t.Run("from "+version, func(t *testing.T) {
				u := Upgrade{Broker: linnet(t), Next: program.Linnet(t), Clients: need.Size(40, 5000), Rate: need.Size(200, 2500)}
				u.Broker.Program = program.Release(t, version)
				upgradeHolds(t, u)
			})
		}
		t.Run("cluster", clusterChangesRelease)
	}
}

func upgradeHolds(t *testing.T, u Upgrade) {
	t.Helper()
	r, err := u.Run(testContext(t))
	if err != nil {
		t.Fatalf("%v\n%s", err, u.Broker.Log())
	}
	t.Log(r)
	if r.Faults() > 0 || r.Acknowledged == 0 || r.Connects < 2*r.Clients {
		t.Errorf("%s\n%s", r.Answer, u.Broker.Log())
	}
}

// earlierProgram returns the program given with -earlier, or else builds a commit.
func earlierProgram(t *testing.T, commit string) string {
	t.Helper()
	if *earlierFlag != "" {
		return *earlierFlag
	}
	return program.Commit(t, commit)
}
