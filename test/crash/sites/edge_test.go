//go:build acceptance

//acceptance:part sites

package sites

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testport"
)

// TestCompressionInACluster sends a message to the center and back, at its leader and at an edge node.
func TestCompressionInACluster(t *testing.T) {
	const listeners = "listeners: [{id: ws, protocol: ws, address: 'ADDRESS', anonymous: everybody, compression: true}, {address: '127.0.0.1:0'}]\n"
	linnet := program.Linnet(t) // the build does not count against the timeout
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	peer := testport.Address(t)
	for _, cluster := range []string{"cluster: {address: '%s', machines: ['%[1]s']}", "cluster: {join: ['%s']}"} {
		node := newBroker(t, listeners+fmt.Sprintf(cluster, peer))
		var err error
		node.process, err = brokerproc.Start(t.Context(), brokerproc.Options{Command: []string{linnet, "-c", "linnet.yaml"}, Dir: node.dir})
		must(t, err)
		_, err = node.process.AwaitReady(ctx)
		must(t, err)

		link := newUplink(t, node.address)
		conn, err := (&client.Target{Scheme: "ws", Address: link.address, Path: "/mqtt", Compress: true}).Dial(ctx, new(net.Dialer), nil)
		must(t, err)
		got := make(chan []byte, 1) // for the one message
		c, err := client.Connect(ctx, conn, client.Options{OnMessage: func(pk *packets.Publish) { got <- pk.Payload }})
		must(t, err)
		_, err = c.Subscribe(ctx, packets.Properties{}, packets.Subscription{Filter: "image", QoS: 1})
		must(t, err)
		image := bytes.Repeat([]byte("firmware "), 30_000)
		must(t, c.Publish(ctx, &packets.Publish{Topic: "image", Payload: image, QoS: 1}))
		select {
		case payload := <-got:
			if carried := link.carried.Load(); !bytes.Equal(payload, image) || carried > int64(len(image)/10) {
				t.Errorf("%s: %d of %d bytes returned, and the link carried %d", cluster, len(payload), len(image), carried)
			}
		case <-ctx.Done():
			t.Fatalf("%s: the message did not return", cluster)
		}
		conn.Close()
	}
}
