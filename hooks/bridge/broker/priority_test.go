package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func alarmsFirst(high bool, qos byte) []broker.Topic {
	return []broker.Topic{{Pattern: "out/alarm/#", QoS: qos, HighPriority: high}, {Pattern: "out/#", QoS: qos}}
}

// An alarm crosses 64 kbit/s within five seconds, whatever the backlog, which still fills the link.
func TestAlarmOvertakesBacklog(t *testing.T) {
	t.Parallel()
	for _, version := range []packets.Version{packets.V311, packets.V5} {
		for qos := range byte(3) {
			t.Run(fmt.Sprint(version, ", QoS ", qos), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					link := &shapedLink{cloud: newCloud(t), rate: 8000, delay: 300 * time.Millisecond, buffer: 1 << 20}
					link.dead.Store(true)
					s := link.attach(newSite(t, nil, broker.Options{Version: version, Topics: alarmsFirst(true, qos)}))
					for range 2000 {
						s.send("out/reading", strings.Repeat("x", 300), 2)
					}
					link.dead.Store(false)
					for i := range 6 {
						if wait(5 * time.Second); i == 4 {
							link.cut()
						}
						s.send(fmt.Sprint("out/alarm/", i), "dry run", 2)
						wait(5 * time.Second)
						link.cloud.expect(fmt.Sprint("out/alarm/", i), "dry run")
					}
					least := int64(40 * 8000)
					if version == packets.V311 && qos == 2 { // only twenty messages may be in flight
						least = 30 * 8000
					}
					if sent := link.sent.Load(); sent < least || s.bridge.Status().Waiting == 0 {
						t.Errorf("%d bytes crossed in a minute, and %d messages are left", sent, s.bridge.Status().Waiting)
					}
				})
			})
		}
	}
}

// Across outages, crashes, pauses and reloads, no message is lost, order holds within each priority, and the retained
// values agree. A change of the priority lets a topic's new messages overtake its old ones, but loses none.
func TestPriorityHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 30, 30, 30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { runPriorityHistory(t, seed) })
		})
	}
}

func runPriorityHistory(t *testing.T, seed uint64) {
	const alarm, reading = "out/alarm/a", "out/reading"
	r, cloud := rand.New(rand.NewPCG(seed, 0)), newCloud(t)
	maxChanges := []int{0, 1, 100}[seed%3]
	high, qos, changes := maxChanges == 0 || r.IntN(2) == 0, byte(1+r.IntN(2)), 0
	s := newSite(t, cloud.dial, broker.Options{Topics: alarmsFirst(high, qos), Inflight: []int{1, 4, 100}[r.IntN(3)]})
	sent := map[string][]string{}
	for step := range 150 {
		event := r.IntN(20)
		if event < 2 && changes < maxChanges && r.IntN(2) == 0 {
			high, changes = !high, changes+1
			s.options.Topics = alarmsFirst(high, qos)
		}
		switch event {
		case 0:
			s.restart(r.IntN(2) == 0)
		case 1:
			s.reload()
		case 2:
			s.failAt(1+r.IntN(12), false)
		case 3:
			s.repair()
		case 4:
			s.bridge.Pause()
		case 5, 6:
			s.bridge.Resume()
		default:
			topic, publish := []string{alarm, reading}[r.IntN(2)], []func(string, string, byte){s.write, s.send}[r.IntN(2)]
			publish(topic, fmt.Sprint(step), qos)
			sent[topic] = append(sent[topic], fmt.Sprint(step))
		}
		wait(time.Duration(r.IntN(100)) * time.Millisecond)
	}
	s.bridge.Resume()
	s.settle()
	for topic, want := range sent {
		got := firstCopies(cloud.history(topic))
		if topic == alarm && changes > 0 {
			slices.Sort(got)
			slices.Sort(want)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s had %q, want %q", topic, got, want)
		}
		if cloud.value(topic) != s.value(topic) {
			t.Errorf("%s is %q here, and %q there", topic, s.value(topic), cloud.value(topic))
		}
	}
}

func firstCopies(all []string) (first []string) {
	for _, payload := range all {
		if !slices.Contains(first, payload) {
			first = append(first, payload)
		}
	}
	return first
}

func TestPriorityWithoutEffectIsRefused(t *testing.T) {
	t.Parallel()
	for want, topics := range map[string][]broker.Topic{
		"matches first":    {{Pattern: "#"}, {Pattern: "alarm/#", HighPriority: true}},
		"inbound messages": {{Pattern: "cmd/#", Direction: broker.In, HighPriority: true}},
	} {
		if _, err := broker.New(broker.Options{URLs: []string{"mqtt://127.0.0.1:1"}, ClientID: "site", Topics: topics}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// Each connection sets its aliases again, and stays within the remote broker's maximum, which is 32.
func TestAliasesArePerConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cloud, highest := newCloud(t), uint16(0)
		s := newSite(t, cloud.dial, broker.Options{})
		s.change(func() {
			s.inspect = func(pk packets.Packet, outbound bool) bool {
				if p, ok := pk.(*packets.Publish); ok && outbound {
					highest = max(highest, p.Properties.TopicAlias)
				}
				return true
			}
		})
		for connection := range 2 {
			s.settle()
			for i := range 120 {
				s.send(fmt.Sprint("out/", (i+20*connection)%40), "x", 1)
			}
			wait(time.Second)
			s.outage()
		}
		for i := range 40 {
			cloud.expect(fmt.Sprint("out/", i), slices.Repeat([]string{"x"}, 6)...)
		}
		s.change(func() {
			if highest != 32 {
				t.Errorf("the highest alias is %d, want 32", highest)
			}
		})
	})
}

// MQTT 3 has no marks that would stop an inbound message from going back through the priority queue.
func TestTwoWayPriorityTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cloud := newCloud(t)
		s := newSite(t, cloud.dial, broker.Options{Version: packets.V311, Topics: []broker.Topic{{Pattern: "#", Direction: broker.Both, QoS: 1, HighPriority: true}}})
		s.settle()
		cloud.write("down", "1", 1)
		s.write("up", "2", 1)
		s.settle()
		s.bridge.Pause()
		s.send("paused", "3", 1)
		s.settle()
		cloud.expect("down", "1")
		cloud.expect("up", "2")
		cloud.expect("paused")
		s.expect("down", "1")
	})
}

// Mosquitto offers ten aliases, and a window of twenty messages.
func TestAliasesAndPriorityWithMosquitto(t *testing.T) {
	t.Parallel()
	url := bridgetest.StartMosquitto(t, "").URL()
	got := listen(t, url, "out/#")
	site, _ := startLinnet(t)
	addBridgeWith(t, site, "site", 0, quick(url, alarmsFirst(true, 1)...))
	const count = 90
	for i := range count {
		topic := fmt.Sprint([]string{"out/alarm/", "out/reading/"}[i%2], i%15)
		must(t, site.Publish(topic, []byte(topic), false, 1))
	}
	for range count {
		if pk := next(t, got); pk.Topic != string(pk.Payload) {
			t.Errorf("the message for %s arrived on %s", pk.Payload, pk.Topic)
		}
	}
}
