package matrix

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

var throughEdge = flag.Bool("edge", false, "connect the clients of every control through an edge node")

// edgeConfiguration has the broker's listeners for clients. TCP, WebSocket and QUIC use links, and CoAP is relayed.
const edgeConfiguration = `
listeners:
  - {protocol: quic, address: "127.0.0.1:0", tls: {cert_file: local.pem, key_file: local.key}}
  - {protocol: wss, address: "127.0.0.1:0", compression: true, tls: {cert_file: local.pem, key_file: local.key}}
  - {protocol: coap, address: "127.0.0.1:0"}
  - {protocol: tcp, address: "127.0.0.1:0"}
admin: {address: off}
cluster: {join: [%q]}
`

// startEdge starts an edge node, and configures the broker, which has not started yet, as its data node. The edge node
// keeps running while the broker restarts. Both run with the race detector, unless the test needs another build.
func (b *broker) startEdge() {
	if *otherProgram == "" && !b.ctl.customHook {
		b.process.Program, b.process.Env = program.Raced(b.t), []string{"GORACE=halt_on_error=1 atexit_sleep_ms=0"}
	}
	peer := testport.Address(b.t)
	b.process.Args = append(b.process.Args, "--cluster", peer, "--cluster-peers", peer)
	text := fmt.Sprintf(edgeConfiguration, peer)
	if b.ctl.mountPoint { // the access settings of listeners must match
		text = b.ctl.withPrefix(text)
	}
	b.write("edge.yaml", text)
	edge, err := brokerproc.Start(context.WithoutCancel(b.t.Context()), brokerproc.Options{
		Command: []string{b.process.Program, "serve", "--config", filepath.Join(b.dir, "edge.yaml")}, Dir: b.dir, Env: b.process.Env,
	})
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		if err := edge.Kill(); err != nil {
			b.t.Errorf("the edge node has exited: %v", err)
		}
		if b.t.Failed() {
			b.t.Logf("the end of the edge node's log:\n%s", edge.Log())
		}
	})
	ctx, cancel := context.WithTimeout(b.t.Context(), timeout)
	defer cancel()
	if _, err := edge.AwaitReady(ctx); err != nil {
		b.t.Fatal(err)
	}
	if b.edgeURLs, _ = loggedURLs(edge.Log()); len(b.edgeURLs) != 4 {
		b.t.Fatalf("the edge node listens on %v, want QUIC, WebSocket, CoAP and TCP", b.edgeURLs)
	}
}
