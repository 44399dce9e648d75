package bridgetest

import (
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// At is the arrival time of the messages that Published returns.
var At = time.Date(2026, 1, 31, 12, 0, 0, 5e6, time.UTC)

// Published returns a QoS 1 message from the user "ann".
func Published(clientID, topic, payload string) *bridge.Message {
	return &bridge.Message{Event: bridge.Published, At: At, ClientID: clientID, Username: "ann", Topic: topic, Payload: []byte(payload), QoS: 1}
}

// Published returns the messages of a Load, all on one topic.
func (l Load) Published(topic string) (all []*bridge.Message) {
	for i := range l.Devices * l.Messages {
		all = append(all, Published("device"+strconv.Itoa(i%l.Devices), topic, strconv.Itoa(i/l.Devices+1)))
	}
	return all
}

// Benchmark sends messages of 256 bytes from 1000 devices.
func Benchmark(b *testing.B, target bridge.Target, topic string) {
	b.Helper()
	messages := Load{Devices: 1000, Messages: 1}.Published(topic)
	for _, m := range messages {
		m.Payload = []byte(strings.Repeat("x", 256))
	}
	b.ReportAllocs()
	var all sync.WaitGroup
	for i := 0; b.Loop(); i++ {
		all.Add(1)
		target.Send(messages[i%len(messages)], func(err error) {
			if err != nil {
				b.Error(err)
			}
			all.Done()
		})
	}
	all.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "messages/s")
}
