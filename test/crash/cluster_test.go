package crash

import (
	"testing"
)

// cluster is the program linnet on three machines.
func cluster(t *testing.T) *Cluster {
	t.Helper()
	p := linnet(t)
	return &Cluster{Program: p.Program, Env: p.Env, Dir: p.Dir}
}

// clusterHolds runs the workload, and fails the test at any violation.
func clusterHolds(t *testing.T, c *Cluster, conf Config) *Report {
	t.Helper()
	r, err := c.Run(runContext(t, conf.Kills), conf)
	t.Log(r)
	for _, o := range c.Outages() {
		t.Log(o)
	}
	if err != nil || len(r.Violations) > 0 || r.Stored == 0 || r.Received == 0 {
		t.Errorf("%v\nbroken: %v", err, r.Rules())
	}
	return r
}

// noFault ends a list of faults, since Run calls Kill once more.
var noFault = fault{"none", func(*Cluster, int) error { return nil }}
