package broker_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Messages of all sizes cross in both directions, whether or not the remote broker accepts compression.
func TestCompression(t *testing.T) {
	t.Parallel()
	for _, accepts := range []bool{true, false} {
		t.Run(fmt.Sprint("accepts=", accepts), func(t *testing.T) {
			t.Parallel()
			site, siteURL := startLinnet(t)
			center, centerURL := startLinnet(t)
			l := listeners.NewWebsocket("ws", "127.0.0.1:0", &listeners.Config{WebsocketCompression: accepts})
			if err := center.AddListener(l); err != nil {
				t.Fatal(err)
			}
			o := quick("ws://"+l.Address(), broker.Topic{Pattern: "#", Direction: broker.Both, QoS: 1})
			o.Compression = true
			addBridgeWith(t, site, "site", 0, o)
			awaitState(t, siteURL, "site")
			awaitState(t, centerURL, "site")
			for i, urls := range [][2]string{{siteURL, centerURL}, {centerURL, siteURL}} {
				topic := fmt.Sprint("t/", i)
				from, got := bridgetest.Connect(t, urls[0], client.Options{}), listen(t, urls[1], topic)
				for _, size := range []int{1, 1000, need.Quick(t, 200_000, 2<<20)} {
					pk := &packets.Publish{Topic: topic, QoS: 1}
					for len(pk.Payload) < size {
						pk.Payload = fmt.Append(pk.Payload, "reading ", len(pk.Payload))
					}
					if err := from.Publish(t.Context(), pk); err != nil {
						t.Fatal(err)
					}
					if !bytes.Equal(next(t, got).Payload, pk.Payload) {
						t.Errorf("a payload of %d bytes has changed", len(pk.Payload))
					}
				}
			}
		})
	}
}

func TestCompressionNeedsWebSocket(t *testing.T) {
	t.Parallel()
	o := quick("mqtt://127.0.0.1:1883", broker.Topic{Pattern: "#"})
	o.Compression = true
	if _, err := broker.New(o); err == nil || !strings.Contains(err.Error(), "use a ws:// or wss:// URL") {
		t.Errorf("got %v", err)
	}
}
