package broker_test

import (
	"crypto/sha256"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// withSite runs a test in fake time on a connected site, with both MQTT versions unless the options have one.
func withSite(t *testing.T, o broker.Options, test func(t *testing.T, s *site, cloud *node)) {
	t.Helper()
	versions := []packets.Version{packets.V5, packets.V311}
	if o.Version != 0 {
		versions = []packets.Version{o.Version}
	}
	for _, o.Version = range versions {
		t.Run(o.Version.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cloud := newCloud(t)
				s := newSite(t, cloud.dial, o)
				s.settle()
				test(t, s, cloud)
			})
		})
	}
}

func (s *site) watch(f func(pk packets.Packet, outbound bool) bool) {
	s.change(func() { s.inspect = f })
}

// ignoreEcho turns the synchronization on in a session that keeps its No Local, as after an upgrade on Mosquitto 2.0.11.
func (s *site) ignoreEcho() {
	s.settle()
	s.watch(func(pk packets.Packet, _ bool) bool {
		if pk, ok := pk.(*packets.Subscribe); ok {
			for i := range pk.Subscriptions {
				pk.Subscriptions[i].NoLocal = true
			}
		}
		return true
	})
	s.options.RetainedSync = broker.SyncAuto
	s.reload()
}

func (s *site) expectSync(want string) {
	s.t.Helper()
	if got := s.bridge.Status().RetainedSync; got != want {
		s.t.Errorf("the synchronization is %q, want %q", got, want)
	}
}

func TestReconnectRepeatsNothingAndKeepsRepeatedCommands(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(_ *testing.T, s *site, cloud *node) {
		for _, topic := range []string{"in/idle", "both/idle", "in/gate", "both/gate"} {
			cloud.write(topic, "open", 1)
		}
		s.write("out/mine", "x", 0)
		s.write("both/mine", "x", 1)
		s.settle()
		s.outage()
		for _, value := range []string{"open", "close"} {
			cloud.write("in/gate", value, 1)
			cloud.write("both/gate", value, 1)
		}
		s.settle()
		cloud.write("in/gate", "close", 1)
		s.settle()
		for _, n := range []*node{s.node, cloud} {
			n.expect("in/idle", "open")
			n.expect("both/idle", "open")
			n.expect("out/mine", "x")
			n.expect("both/mine", "x")
			n.expect("in/gate", "open", "open", "close", "close")
			n.expect("both/gate", "open", "open", "close")
		}
	})
}

func TestReplayDoesNotRevertLocalChanges(t *testing.T) {
	t.Parallel()
	for _, o := range []broker.Options{{}, {CleanStart: true}, {CleanStart: true, OfflineQueue: broker.QueueNone}, {RetainedSync: broker.SyncNever}} {
		withSite(t, o, func(_ *testing.T, s *site, cloud *node) {
			const topics = 100
			for i := range topics {
				cloud.write(fmt.Sprint("both/", i), "old", 1)
			}
			s.settle()
			s.outage()
			values := []string{"new", ""}
			for i := range topics { // before and after a crash, and at each step of the next connection
				if i == 2 {
					s.restart(true)
					s.repair()
				}
				s.write(fmt.Sprint("both/", i), values[i%2], 1)
				wait(latency + time.Millisecond)
			}
			s.settle()
			for i := range topics {
				s.expect(fmt.Sprint("both/", i), "old", values[i%2])
				cloud.expect(fmt.Sprint("both/", i), "old", values[i%2])
			}
		})
	}
}

// The session repeats an unacknowledged replay on the next connection, where it looks like a queued message.
func TestInterruptedReplayEndsWithTheLocalChange(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for name, o := range map[string]broker.Options{
		"default":    {},
		"never":      {RetainedSync: broker.SyncNever},
		"discarding": {OfflineQueue: broker.QueueNone},
		"both":       {OfflineQueue: broker.QueueNone, RetainedSync: broker.SyncNever},
	} {
		o.Topics = []broker.Topic{{Pattern: "#", Direction: broker.Both, QoS: 1}}
		withSite(t, o, func(t *testing.T, s *site, cloud *node) {
			for i := range 24 {
				packet, crashes := 1+i/2, i%2 == 1
				cloud.write("a", "old", 1)
				s.settle()
				s.restart(false)
				s.failAt(packet, false)
				wait(3 * time.Second)
				s.write("backlog", "", 1) // a deletion is always queued
				if s.write("a", "new", 1); crashes {
					s.restart(true)
				}
				if s.settle(); s.value("a") != "new" || cloud.value("a") != "new" {
					t.Errorf("%s: after a cut at packet %d (crash: %t), the site has %q and the cloud %q", name, packet, crashes, s.value("a"), cloud.value("a"))
				}
				if got := s.history("a"); got[len(got)-1] != "new" {
					t.Errorf("%s: after a cut at packet %d (crash: %t), subscribers are left with the old value", name, packet, crashes)
				}
			}
		})
	}
}

func TestLostValuesAreRestored(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(_ *testing.T, s *site, cloud *node) {
		for _, topic := range []string{"out/a", "both/a", "both/replaced"} {
			s.write(topic, "x", 1)
		}
		s.settle()
		s.outage()
		cloud.wipe()
		cloud.write("both/replaced", "y", 1)
		s.failAt(3, false) // only this connection reports the new session
		wait(time.Second)
		s.restart(true)
		s.settle()
		cloud.expect("out/a", "x", "x")
		cloud.expect("both/a", "x", "x")
		cloud.expect("both/replaced", "x", "y")
		s.expect("both/replaced", "x", "y")
	})
}

func TestOutboundBridgeSubscribesToNothing(t *testing.T) {
	t.Parallel()
	o := broker.Options{OfflineQueue: broker.QueueNone, Topics: []broker.Topic{{Pattern: "out/#", QoS: 1}}}
	withSite(t, o, func(t *testing.T, s *site, cloud *node) {
		s.watch(func(pk packets.Packet, _ bool) bool {
			if pk.Type() == packets.TypeSubscribe {
				t.Errorf("the bridge sent %v", pk)
			}
			return true
		})
		s.write("out/same", "x", 1)
		s.settle()
		s.outage()
		for i := range 10 {
			s.write("out/changed", fmt.Sprint(i), 1)
		}
		if st := s.bridge.Status(); st.Waiting != 0 {
			t.Errorf("%d discarded values take room in the queue", st.Waiting)
		}
		s.restart(true)
		s.settle()
		cloud.expect("out/same", "x")
		cloud.expect("out/changed", "9")
	})
}

func TestValuesSurviveAFullQueue(t *testing.T) {
	t.Parallel()
	for _, policy := range []mqtt.QueuePolicy{mqtt.DropNewest, mqtt.DropOldest} {
		withSite(t, broker.Options{Inflight: 2}, func(_ *testing.T, s *site, cloud *node) {
			s.queue = mqtt.CollectorOptions{MaximumMessages: 3, QueuePolicy: policy}
			s.reload()
			s.outage()
			for i := range 20 {
				s.write(fmt.Sprint("out/", i), "x", 1)
			}
			cloud.write("in/a", "x", 0)
			s.restart(false)
			s.settle()
			for i := range 20 {
				cloud.expect(fmt.Sprint("out/", i), "x")
			}
			s.expect("in/a", "x")
		})
	}
}

func TestNewPrefixOrDestinationGetsTheValues(t *testing.T) {
	t.Parallel()
	for _, mode := range []broker.RetainedSync{broker.SyncAuto, broker.SyncNever} {
		withSite(t, broker.Options{RetainedSync: mode}, func(t *testing.T, s *site, cloud *node) {
			s.write("out/a", "x", 1)
			cloud.write("in/a", "y", 1)
			s.settle()
			s.options.Topics[0].Local, s.options.Topics[1].Remote = "here/", "there/"
			s.reload()
			s.settle()
			s.expect("here/in/a", "y")
			cloud.expect("there/out/a", "x")

			s.outage()
			other := newCloud(t)
			s.change(func() { s.route = other.dial })
			s.options.URLs = []string{"quic://second.invalid:1"}
			s.reload()
			s.settle()
			other.expect("there/out/a", "x")
			s.outage()
		})
	}
}

func TestFailbackToAnotherBrokerSendsWhatItMissed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		clouds := map[string]*node{"first.invalid:1": newCloud(t), "second.invalid:1": newCloud(t)}
		first, second := clouds["first.invalid:1"], clouds["second.invalid:1"]
		route := func(address string) (net.Conn, error) { return clouds[address].dial(address) }
		s := newSite(t, route, broker.Options{URLs: []string{"quic://first.invalid:1", "quic://second.invalid:1"}})
		s.write("both/a", "old", 1)
		s.settle()
		s.outage()
		first.stop(false)
		s.settle()
		s.write("both/a", "new", 1)
		s.settle()
		first.start()
		s.settle()
		for _, n := range []*node{s.node, first, second} {
			n.expect("both/a", "old", "new")
		}
	})
}

func TestExtraTrafficFollowsTheSetting(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		mode             broker.RetainedSync
		values, received int
		state            string
	}{{broker.SyncAuto, 3, 4, "on"}, {broker.SyncNever, 3, 0, "off"}, {broker.SyncAuto, 1001, 0, "partial"}, {broker.SyncAlways, 1001, 1002, "on"}} {
		withSite(t, broker.Options{Version: packets.V5, RetainedSync: tt.mode}, func(t *testing.T, s *site, cloud *node) {
			for i := range tt.values {
				cloud.write(fmt.Sprint("in/", i), "x", 0)
			}
			s.settle()
			s.outage()
			received := 0
			s.watch(func(pk packets.Packet, outbound bool) bool {
				if pk.Type() == packets.TypePublish && !outbound {
					received++
				}
				return true
			})
			s.settle()
			s.send("both/a", "x", 1)
			s.settle()
			s.expectSync(tt.state)
			if s.cut(); received != tt.received {
				t.Errorf("%+v: received %d messages", tt, received)
			}
		})
	}
}

func TestExpiry(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5}, func(t *testing.T, s *site, cloud *node) {
		write := func(n *node, topic string, seconds uint32) {
			c := mqtttest.Dial(t, n.server.Load(), mqtttest.Connect("writer"))
			c.Send(&packets.Publish{Topic: topic, Payload: []byte("x"), Retain: true, Properties: packets.Properties{MessageExpiryInterval: seconds}})
			c.Ping()
			c.Close()
		}
		write(cloud, "in/renewed", 100)
		write(cloud, "in/expires", 100)
		write(s.node, "both/expires", 100)
		s.settle()
		s.outage()
		write(cloud, "in/renewed", 1000)
		write(s.node, "out/late", 1)
		wait(2 * time.Second)
		s.settle()
		s.outage()
		wait(time.Minute)
		if got := s.value("in/renewed") + "," + s.value("in/expires") + "," + cloud.value("both/expires"); got != "x,," {
			t.Errorf("the values are %s, want only the renewed one", got)
		}
		s.settle()
		s.expect("in/expires", "x")
		s.expect("both/expires", "x")
		cloud.expect("out/late")
	})
}

// A broker denies a read by refusing the subscription, or by delivering nothing.
func TestDeniedReadDeletesNothing(t *testing.T) {
	t.Parallel()
	for _, refuses := range []bool{false, true} {
		withSite(t, broker.Options{CleanStart: true}, func(t *testing.T, s *site, cloud *node) {
			cloud.write("both/theirs", "old", 1)
			s.settle()
			s.outage()
			s.watch(func(pk packets.Packet, _ bool) bool {
				switch pk := pk.(type) {
				case *packets.Subscribe:
					for i := range pk.Subscriptions {
						pk.Subscriptions[i].Filter = "nothing"
					}
				case *packets.Suback:
					for i := 0; refuses && i < len(pk.Codes); i++ {
						pk.Codes[i] = packets.ErrUnspecified
					}
				}
				return true
			})
			cloud.write("both/theirs", "new", 1)
			s.write("both/ours", "x", 1)
			s.settle()
			s.expect("both/theirs", "old")
			cloud.expect("both/theirs", "old", "new")
			cloud.expect("both/ours", "x")
			if st := s.bridge.Status(); st.Degraded != refuses {
				t.Errorf("the status is %+v", st)
			}
			if s.watch(nil); !refuses {
				s.outage()
			}
			s.settle()
			s.expect("both/theirs", "old", "new")
		})
	}
}

func TestPausedBridgeStillReceives(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{CleanStart: true}, func(_ *testing.T, s *site, cloud *node) {
		cloud.write("both/a", "old", 1)
		s.settle()
		s.bridge.Pause()
		s.write("both/a", "new", 1)
		s.outage()
		s.settle()
		cloud.send("both/command", "x", 1)
		s.settle()
		s.expect("both/command", "x")
		s.bridge.Resume()
		s.settle()
		s.expect("both/a", "old", "new")
		cloud.expect("both/a", "old", "new")
	})
}

func TestLostConnackCausesNoDowngrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, newCloud(t).dial, broker.Options{})
		for _, tt := range []struct {
			failures int
			want     packets.Version
		}{{1, packets.V5}, {3, packets.V5}, {1000, packets.V311}} {
			s.outage()
			var last packets.Version
			s.watch(func(pk packets.Packet, _ bool) bool {
				connect, ok := pk.(*packets.Connect)
				if ok {
					last, tt.failures = connect.Version, tt.failures-1
				}
				return !ok || last < packets.V5 || tt.failures < 0
			})
			s.settle()
			if s.cut(); last != tt.want {
				t.Errorf("connected with MQTT %s, want %s", last, tt.want)
			}
		}
	})
}

// Mosquitto 2.0.11 keeps the No Local of an existing subscription, such as one of release 0.5.
func TestIgnoredEchoIsReportedAndLeavesNoGap(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		from, to broker.RetainedSync
		ignores  bool
		want     string
	}{
		{broker.SyncNever, broker.SyncAuto, false, "on"},
		{broker.SyncNever, broker.SyncAuto, true, "partial"},
		{broker.SyncAuto, broker.SyncNever, false, "off"},
		{broker.SyncAuto, broker.SyncNever, true, "partial"},
	} {
		withSite(t, broker.Options{Version: packets.V5, RetainedSync: tt.from}, func(t *testing.T, s *site, cloud *node) {
			s.watch(func(pk packets.Packet, _ bool) bool {
				switch pk := pk.(type) {
				case *packets.Subscribe:
					for i := 0; tt.ignores && i < len(pk.Subscriptions); i++ {
						pk.Subscriptions[i].NoLocal = tt.from == broker.SyncNever
					}
				case *packets.Unsubscribe:
					if slices.Contains(pk.Filters, "both/#") {
						t.Error("the bridge unsubscribed from a filter that it needs")
					}
				}
				return true
			})
			s.options.RetainedSync = tt.to
			s.reload()
			if s.settle(); tt.to == broker.SyncAuto {
				s.expectSync("on") // the values are equal, and no write has needed the echo yet
			}
			s.write("both/a", "x", 1)
			wait(time.Second)
			s.expectSync(tt.want)
			s.restart(true)
			if s.settle(); tt.to == broker.SyncAuto {
				s.expectSync(tt.want)
			}
			s.outage()
			s.write("both/a", "ours", 1)
			cloud.write("both/a", "theirs", 1)
			if s.settle(); tt.to == broker.SyncAuto && s.value("both/a") != cloud.value("both/a") {
				t.Errorf("%+v: the brokers differ after an outage", tt)
			}
		})
	}
}

// Without an echo, nothing separates the replay from a remote write that follows a local one.
func TestIgnoredEchoLosesNoRemoteWriteAfterAReconnect(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5, RetainedSync: broker.SyncNever}, func(t *testing.T, s *site, cloud *node) {
		s.ignoreEcho()
		s.settle()
		for i := range 20 {
			topic := fmt.Sprint("both/", i)
			s.outage()
			s.repair()
			wait(time.Duration(i) * 100 * time.Millisecond)
			for s.write(topic, "ours", 1); cloud.value(topic) == ""; {
				wait(10 * latency)
			}
			wait(2 * latency)
			cloud.write(topic, "theirs", 1)
			s.settle()
			s.expect(topic, "ours", "theirs")
		}
		s.expectSync("partial")
	})
}

func TestUpgradeSendsWhatRelease05Discarded(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{OfflineQueue: broker.QueueNone}, func(t *testing.T, s *site, cloud *node) {
		var hashes []mqtt.Note
		for _, topic := range []string{"both/ours", "both/theirs", "both/idle"} {
			s.write(topic, "old", 1)
			payload := sha256.Sum256([]byte("old"))
			hashes = append(hashes, mqtt.Note{Key: fmt.Sprintf("%.16x", sha256.Sum256([]byte("first.invalid:1\x00"+topic))), Value: payload[:16]})
		}
		s.settle()
		s.outage()
		s.write("both/ours", "new", 1)
		cloud.write("both/theirs", "new", 0)
		wait(time.Second)
		book := s.server.Load().Notebook("retained:b")
		must(t, book.DeleteRange(t.Context(), "m", "t"))
		must(t, book.Write(t.Context(), hashes...))
		s.restart(false)
		s.restart(true)
		s.settle()
		for _, n := range []*node{s.node, cloud} {
			n.expect("both/ours", "old", "new")
			n.expect("both/theirs", "old", "new")
			n.expect("both/idle", "old")
		}
	})
}

func TestNotesOfRelease05(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{}, func(t *testing.T, s *site, _ *node) {
		book, hash := s.server.Load().Notebook("retained:b"), strings.Repeat("f", 32)
		must(t, book.Write(t.Context(), mqtt.Note{Key: "state"}, mqtt.Note{Key: hash, Value: make([]byte, 16)}, mqtt.Note{Key: "filters", Value: []byte("former/#")}))
		var removed string
		s.watch(func(pk packets.Packet, _ bool) bool {
			if pk, ok := pk.(*packets.Unsubscribe); ok {
				removed += strings.Join(pk.Filters, " ")
			}
			return true
		})
		s.reload()
		s.settle()
		s.cut()
		if value, err := book.Get(hash); value != nil || err != nil || !strings.Contains(removed, "former/#") {
			t.Errorf("the old record is %v, %v; unsubscribed from %s", value, err, removed)
		}
	})
}

// RabbitMQ replays nothing for a wildcard.
func TestNestedTopicMissingFromAReplayIsRequested(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{CleanStart: true, Version: packets.V5, Topics: inboundTopics("t/#:1 t/a:1")}, func(_ *testing.T, s *site, cloud *node) {
		s.outage()
		s.watch(func(pk packets.Packet, _ bool) bool {
			if pk, ok := pk.(*packets.Subscribe); ok && pk.Subscriptions[0].Filter == "t/#" {
				pk.Subscriptions[0].RetainHandling = 2
			}
			return true
		})
		cloud.write("t/a", "1", 1)
		s.settle()
		cloud.write("t/a", "2", 1)
		s.settle()
		s.expect("t/a", "1", "2")
	})
}
