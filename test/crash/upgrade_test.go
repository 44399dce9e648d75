package crash

import (
	"os"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// TestUpgrade has a broker replaced under some load, by a program that serves and by one that
// does not: no connection is refused, and nothing that was acknowledged is lost. With LINNET_LONG=1, it also
// upgrades brokers and clusters of the previous release.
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
		t.Run("from "+program.PreviousRelease, func(t *testing.T) {
			u := Upgrade{Broker: linnet(t), Next: program.Linnet(t), Clients: need.Size(40, 5000), Rate: need.Size(200, 2500)}
			u.Broker.Program = program.Release(t, program.PreviousRelease)
			upgradeHolds(t, u)
		})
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
