package testkit

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// HistoryAt returns the payloads that a member reads, each with its time.
func (m *Mesh) HistoryAt(member string, q mqtt.HistoryQuery) (payloads []string, times []time.Time) {
	m.T.Helper()
	if err := m.At(member).ReadMessageHistory(m.T.Context(), q, func(kept *mqtt.HistoryMessage) bool {
		payloads, times = append(payloads, strings.TrimSpace(string(kept.Payload))), append(times, kept.At)
		return true
	}); err != nil {
		m.T.Fatal(err)
	}
	return payloads, times
}

// ExpectHistory wants the same messages at all members, with the same times.
func (m *Mesh) ExpectHistory(q mqtt.HistoryQuery, want ...string) {
	m.T.Helper()
	_, wantTimes := m.HistoryAt(m.Names[0], q)
	for _, name := range m.Names {
		if got, times := m.HistoryAt(name, q); !slices.Equal(got, want) || !slices.Equal(times, wantTimes) {
			m.T.Fatalf("%+v at %s: %q at %v, want %q at %v", q, name, got, times, want, wantTimes)
		}
	}
}

// PublishAndWait publishes at a member, and lets time pass.
func (m *Mesh) PublishAndWait(member, topic, payload string, qos byte) {
	m.T.Helper()
	Publish(m.T, m.At(member), topic, payload, qos, false)
	Advance(100 * time.Millisecond)
}

// TroubleOne has a fault come to a member and pass. Meanwhile it calls f with those that run.
func (m *Mesh) TroubleOne(random *rand.Rand, f func(running []string)) {
	i := random.IntN(len(m.Names))
	name, others := m.Names[i], slices.Delete(slices.Clone(m.Names), i, i+1)
	if random.IntN(2) == 0 {
		m.Kill(name)
		if random.IntN(2) == 0 {
			m.Disks[name] = NewDisk()
		}
		f(others)
		m.Start(name)
		return
	}
	for _, other := range others {
		w := m.Wire(min(name, other), max(name, other))
		w.Silence()
		defer func() {
			w.Cut()
			w.Restore()
		}()
	}
	f(m.Names)
}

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
