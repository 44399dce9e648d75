package browser

import (
	"testing"

	"github.com/linnetmq/linnet/test/testport"
)

// The machines of a cluster stand on the page of the server; here there is one, which has nobody
// to hand over to.
func TestCluster(t *testing.T) {
	t.Parallel()
	machine := testport.Address(t)
	p := logIn(t, startBroker(t, "--cluster", machine, "--cluster-peers", machine))
	p.click("Server")
	p.see("table[aria-label=Nodes] td", "leader")
	p.see("main", "stops serving clients if one more node fails")
	p.click("Transfer leadership")
	p.click("Transfer")
	p.see(".notices", "no other node is available")
}
