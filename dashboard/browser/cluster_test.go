package browser

import (
	"os/exec"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/testport"
)

// The Server page lists the nodes of a cluster, also through an edge node. The only data node cannot transfer leadership.
func TestCluster(t *testing.T) {
	t.Parallel()
	machine := testport.Address(t)
	b, edge := startBroker(t, "--cluster", machine, "--cluster-peers", machine), testport.Address(t)
	startBroker(t, "--cluster-join", machine, "--admin", edge)
	b.page = "http://" + edge + "/"
	for deadline := time.Now().Add(patience); exec.Command(program, "healthcheck", b.page+"readyz").Run() != nil; {
		if time.Now().After(deadline) {
			t.Fatal("the edge node does not find the leader")
		}
	}
	p := logIn(t, b)
	p.click("Server")
	p.see("table[aria-label=Nodes] td", "leader")
	p.see("table[aria-label='Edge nodes'] td", "serving")
	p.see("main", "stops serving clients if one more node fails")
	p.click("Transfer leadership")
	p.click("Transfer")
	p.see(".notices", "no other node is available")
}
