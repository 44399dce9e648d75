package matrix

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

var throughEdge = flag.Bool("edge", false, "connect the clients of every control through an edge node")

// edgeConfiguration has the broker's listeners for clients. TCP and QUIC use links, and CoAP is relayed.
const edgeConfiguration = `
listeners:
  - {protocol: quic, address: %[1]q, tls: {cert_file: local.pem, key_file: local.key}}
  - {protocol: coap, address: %[2]q}
  - {protocol: tcp, address: %[3]q}
admin: {address: off}
cluster: {join: [%[4]q]}
`

// startEdge starts an edge node, and configures the broker, which has not started yet, as its data node. The edge node
// keeps running while the broker restarts.
func (b *broker) startEdge() {
	quic, coap, tcp, peer := testport.Address(b.t), testport.Address(b.t), testport.Address(b.t), testport.Address(b.t)
	b.process.Args = append(b.process.Args, "--cluster", peer, "--cluster-peers", peer)
	b.edgeURLs = map[string]string{"quic": "quic://" + quic, "coap": "coap://" + coap, "mqtt": "mqtt://" + tcp}
	b.write("edge.yaml", fmt.Sprintf(edgeConfiguration, quic, coap, tcp, peer))
	edge, err := brokerproc.Start(context.WithoutCancel(b.t.Context()), brokerproc.Options{
		Command: []string{b.process.Program, "serve", "--config", filepath.Join(b.dir, "edge.yaml")}, Dir: b.dir,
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
	if err := edge.AwaitListening(ctx, "tcp", tcp); err != nil { // it is bound last
		b.t.Fatal(err)
	}
}
