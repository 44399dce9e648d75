package crash

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// TestUpgrade has a broker replaced under some load, by a program that serves and by one that
// does not: no connection is refused, and nothing that was acknowledged is lost.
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
			r, err := u.Run(testContext(t))
			if err != nil {
				t.Fatalf("%v\n%s", err, u.Broker.Log())
			}
			if r.Faults() > 0 || r.Acknowledged == 0 || r.Connects < 2*r.Clients {
				t.Errorf("%s%s\n%s", r, r.Answer, u.Broker.Log())
			}
		})
	}
}
