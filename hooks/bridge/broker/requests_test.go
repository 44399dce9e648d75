package broker_test

import (
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
)

// A request from either side gets its answer through the prefixes.
func TestRequestsGetAnswers(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) string{
		"Linnet":    func(t *testing.T) string { _, url := startLinnet(t); return url },
		"Mosquitto": func(t *testing.T) string { return bridgetest.StartMosquitto(t, "").URL() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			center := start(t)
			server, site := startLinnet(t)
			addBridgeWith(t, server, "site", 0, quick(center,
				broker.Topic{Pattern: "down/#", Direction: broker.In, QoS: 1, Local: "l/", Remote: "site/"},
				broker.Topic{Pattern: "up/#", QoS: 1, Local: "l/", Remote: "site/"}))
			awaitState(t, site, "site")
			for _, tt := range []struct{ caller, callee, request, arrivesOn, response string }{
				{center, site, "site/down/ping", "l/down/ping", "site/up/reply/1"},
				{site, center, "l/up/ping", "site/up/ping", "l/down/reply/2"},
			} {
				requests, answers := listen(t, tt.callee, tt.arrivesOn), listen(t, tt.caller, tt.response)
				request := &packets.Publish{Topic: tt.request, QoS: 1, Properties: packets.Properties{ResponseTopic: tt.response, CorrelationData: []byte("7")}}
				must(t, bridgetest.Connect(t, tt.caller, client.Options{}).Publish(t.Context(), request))
				got := next(t, requests).Properties
				answer := &packets.Publish{Topic: got.ResponseTopic, QoS: 1, Properties: packets.Properties{CorrelationData: got.CorrelationData}}
				must(t, bridgetest.Connect(t, tt.callee, client.Options{}).Publish(t.Context(), answer))
				if pk := next(t, answers); string(pk.Properties.CorrelationData) != "7" {
					t.Errorf("the answer to %s: %+v", tt.request, pk)
				}
			}
		})
	}
}
