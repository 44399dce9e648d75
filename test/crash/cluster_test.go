package crash

import (
	"os"
	"testing"
)

// cluster is the program linnet on three machines.
func cluster(t *testing.T) *Cluster {
	t.Helper()
	p := linnet(t)
	return &Cluster{Program: p.Program, Env: p.Env, Dir: p.Dir}
}

// network returns one that the machines have for themselves, nil where this process may not
// make one.
func network(t *testing.T) *Network {
	t.Helper()
	n, err := NewNetwork()
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Log("no link is cut: ", err)
		return nil
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// TestCluster has 20 faults come to three machines, each kind at least once.
func TestCluster(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	c.Network, c.Seed = network(t), 1
	r, err := c.Run(testContext(t), Config{Seed: 1, Kills: 20, Events: 300, Crowd: 100})
	if err != nil || len(r.Violations) > 0 || r.Stored == 0 || r.Received == 0 || r.Wills == 0 {
		t.Errorf("%v\n%s\nbroken: %v", err, r, r.Rules())
	}
	t.Log(r)
	for _, o := range c.Outages() {
		t.Log(o)
	}
}
