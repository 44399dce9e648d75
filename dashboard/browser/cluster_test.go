package browser

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/testport"
)

// startNode starts a node of a cluster, which is killed when the test ends. It does not wait, since the node needs the others.
func startNode(t *testing.T, config string, args ...string) *broker {
	t.Helper()
	admin := testport.Address(t)
	node := &broker{t: t, page: "http://" + admin + "/", data: filepath.Join(t.TempDir(), "data")}
	node.cmd = exec.CommandContext(t.Context(), program, append([]string{
		"serve", "--config", config, "--host", "127.0.0.1", "--port", "0", "--wsport", "0", "--admin", admin, "--data", node.data,
	}, args...)...)
	node.cmd.Stderr = t.Output()
	noError(t, node.cmd.Start())
	t.Cleanup(func() { _ = node.cmd.Wait() }) // it was killed
	return node
}

// Pages that are open on a follower stay logged in when the leader dies, show the new leader, and mark what they missed.
// It runs alone, because the load of other tests could cause an election before that.
func TestViewsDuringFailover(t *testing.T) {
	config := configured(t, "admin: {users: [{name: ann, password: a long enough password, scopes: [admin]}]}\n")
	peers := []string{testport.Address(t), testport.Address(t), testport.Address(t)}
	var nodes []*broker
	for _, peer := range peers {
		nodes = append(nodes, startNode(t, config, "--cluster", peer, "--cluster-peers", strings.Join(peers, ",")))
	}
	leader := -1
	retryFor(t, 4*patience, func() (bool, string) {
		_, text := getFrom("127.0.0.1", nodes[0].page+"api/v1/cluster", basic("ann", "a long enough password"))
		var cluster struct {
			Machines []struct{ Address, State string }
		}
		_ = json.Unmarshal([]byte(text), &cluster) // an error has no nodes
		for _, m := range cluster.Machines {
			if m.State == "leads" {
				leader = slices.Index(peers, m.Address)
			}
		}
		return leader >= 0 && strings.Count(text, `"follows"`) == 2, text
	})
	open := func(hash string) *tab {
		p := openTab(t, nodes[(leader+1)%3].page+hash)
		p.logInAs("ann", "a long enough password")
		return p
	}
	server, topic := open("#/server"), open("#/topics?topic=room")
	const row = `all('table[aria-label=Nodes] tbody tr').some((e) => e.innerText.includes(%q) && e.innerText.includes(%q))`
	server.until("the leader", fmt.Sprintf(row, peers[leader], "leader"))
	topic.see(".detail", "No messages since you opened")

	noError(t, nodes[leader].cmd.Process.Kill())
	server.until("the dead node", fmt.Sprintf(row, peers[leader], "unreachable"))
	server.see("table[aria-label=Nodes] td", "leader")
	topic.see(".detail .warn", "Gap from")
	server.open("#/try?topic=room")
	server.fill("Message", "after the failover")
	server.click("Publish")
	topic.see(".history", "after the failover")
}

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
