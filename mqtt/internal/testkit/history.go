package testkit

import (
	"slices"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

var Only5 = []packets.Version{packets.V5}

// HistoryOptions are the options of a server that keeps s/# within the bounds of h.
func HistoryOptions(h mqtt.MessageHistory) *mqtt.Options {
	h.Name, h.Filters = "sensors", []string{"s/#"}
	return &mqtt.Options{SysTopicResendInterval: -1, MessageHistories: []mqtt.MessageHistory{h}}
}

func AskingFor(since string) packets.Properties {
	return packets.Properties{User: []packets.UserProperty{{Key: "history", Value: since}}}
}

// SubscribeSince asks for history in the way of the client's version.
func SubscribeSince(c *mqtttest.Client, v packets.Version, filter, since string, qos byte) packets.Code {
	if v != packets.V5 {
		return c.Subscribe("$history/"+since+"/"+filter, qos)
	}
	return c.SubscribeWith(AskingFor(since), packets.Subscription{Filter: filter, QoS: qos})[0]
}

func (sc *Scenario) Keep(topic string, payloads ...string) {
	sc.T.Helper()
	for _, payload := range payloads {
		if err := sc.Publish(topic, []byte(payload), false, 1); err != nil {
			sc.T.Fatal(err)
		}
	}
}

func (sc *Scenario) HistoryPayloads(q mqtt.HistoryQuery) (payloads []string) {
	sc.T.Helper()
	if err := sc.ReadMessageHistory(sc.T.Context(), q, func(m *mqtt.HistoryMessage) bool {
		payloads = append(payloads, string(m.Payload))
		return true
	}); err != nil {
		sc.T.Fatal(err)
	}
	return payloads
}

func (sc *Scenario) ExpectHistory(filter string, payloads ...string) {
	sc.T.Helper()
	if got := sc.HistoryPayloads(mqtt.HistoryQuery{Filter: filter}); !slices.Equal(got, payloads) {
		sc.T.Fatalf("the history of %.40s is %.80q, want %.80q", filter, got, payloads)
	}
}

func (sc *Scenario) WantFormat(want uint64) {
	sc.T.Helper()
	found, err := storage.Check(sc.Memory, "the disk", func(p *storage.Problem) { sc.T.Error(p) })
	if err != nil || found.FormatVersion != want {
		sc.T.Fatalf("the store: %+v, %v; want format %d", found, err, want)
	}
}
