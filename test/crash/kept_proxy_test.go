//go:build acceptance

//acceptance:part cluster

package crash

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/need"
)

// The ports of the http listener and of the management API.
const (
	statsPort = 7406
	adminPort = 7407
)

// TestRestartsAreInvisibleBehindEdgeNodes restarts all data nodes while the clients are behind the manual's HAProxy. The
// Helm chart checks an edge node's readiness on the WebSocket port, and its liveness on that of the API. No check may fail.
// The test is not parallel, because a leader that is starved of CPU time for 15 seconds rightly fails the checks.
func TestRestartsAreInvisibleBehindEdgeNodes(t *testing.T) {
	need.FullRun(t)
	need.Unix(t, "signals")
	need.LoopbackAliases(t)
	need.Program(t, "haproxy")
	c := cluster(t)
	r := planKeptRun(t, c, "durable")
	front := hostOf(c.nodes[0].Process) + ":7408"
	settings := "global\n    maxconn 100\n" + strings.Replace(proxySettings, ":1884", front, 1)
	var probes []string
	for i, m := range c.nodes {
		host, file := hostOf(m.Process), m.Dir+".yaml"
		m.OwnListeners, m.Args = true, append(m.Args, "-c", file)
		r.must(os.WriteFile(file, fmt.Appendf(nil, `listeners:
  - {id: direct, address: "%[1]s:%[2]d"}
  - {id: proxied, address: "%[1]s:%[3]d", proxy_protocol: true, proxy_trusted: [127.0.0.0/8]}
  - {id: ws, protocol: ws, address: "%[1]s:%[4]d"}
  - {id: http, protocol: http, address: "%[1]s:%[5]d"}
admin: {address: "%[1]s:%[6]d"}
`, host, clientPort, proxiedPort, websocketPort, statsPort, adminPort), 0o600))
		if i >= nodeCount {
			settings += fmt.Sprintf("    server node%d %s:%d port %d\n", i, host, proxiedPort, websocketPort)
			for _, port := range []int{websocketPort, statsPort, adminPort} {
				probes = append(probes, fmt.Sprintf("http://%s:%d/healthz", host, port))
			}
		}
	}
	file := filepath.Join(c.Dir, "haproxy.cfg")
	r.must(cmp.Or(r.recover(), os.WriteFile(file, []byte(settings), 0o600)))
	proxy, err := brokerproc.Start(t.Context(), brokerproc.Options{Command: []string{"haproxy", "-db", "-f", file}})
	r.must(err)
	defer proxy.Kill()
	r.must(proxy.AwaitListening(t.Context(), "tcp", front))
	r.connect = func() (net.Conn, error) { return net.Dial("tcp", front) }

	polling, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	for _, url := range probes {
		wg.Go(func() { pollHealth(polling, t, url) })
	}
	for range need.Size(1, 8) {
		r.mustKeep(restartDataNodes)
	}
	if strings.Contains(proxy.Log(), "is DOWN") {
		t.Error(proxy.Log())
	}
}

// pollHealth has the timeout of HAProxy and of the chart, but checks much more often.
func pollHealth(ctx context.Context, t *testing.T, url string) {
	client, polls := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}, 0
	for ; retry.Wait(ctx.Done(), 100*time.Millisecond); polls++ {
		response, err := client.Get(url)
		if err != nil {
			t.Error(err)
			continue
		}
		if response.Body.Close(); response.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", url, response.Status)
		}
	}
	t.Logf("%s: %d checks", url, polls)
}

func hostOf(p *Process) string {
	host, _, _ := net.SplitHostPort(p.Address) // the cluster has created a valid address
	return host
}
