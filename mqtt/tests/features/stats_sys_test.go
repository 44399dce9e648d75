package features

import (
	"maps"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// The server's own $SYS messages are not shown to the hooks of a PUBLISH, which
// would count, store, bill or refuse them as if they came from a client.
func TestSysTopicsPassNoPublishHooks(t *testing.T) {
	t.Parallel()
	var seen testkit.Recorder
	s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: 1},
		testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			seen.Add("publish %s", pk.Topic)
			return nil, mqtt.ErrRejectPacket
		}),
		testkit.FnPublished(func(_ *mqtt.Client, pk *packets.Publish) { seen.Add("published %s", pk.Topic) }),
		testkit.FnRetain(func(_ *mqtt.Client, pk *packets.Publish, _ int64) { seen.Add("retained %s", pk.Topic) }),
	)
	c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
	c.Subscribe("$SYS/broker/version", 1)
	if pk := c.Message(); pk.Topic != "$SYS/broker/version" || pk.QoS != 0 {
		t.Errorf("got %s at QoS %d", pk.Topic, pk.QoS)
	}
	if pk := c.Message(); pk.Retain {
		t.Error("a message that is sent again is marked as retained")
	}
	c.Publish("t", "x", 1, false)
	c.Ping()
	seen.Expect(t, "publish t")
}

// Every interval the figures are published below $SYS/broker, and kept as retained
// messages for who comes between.
func TestSysTopics(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		s := mqtttest.NewServerWith(t, &mqtt.Options{Version: "v1.2.3", SysTopicResendInterval: 5, MemoryBudget: testkit.InMemory})
		synctest.Wait() // the first figures
		clients := map[string]*mqtttest.Client{}
		for _, id := range []string{"gone", "busy", "pub", "c"} {
			clients[id] = mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, id))
		}
		sleeper, busy, pub, c := mqtttest.Dial(t, s, testkit.DurableConnect(packets.V5, "sleeper")), clients["busy"], clients["pub"], clients["c"]
		sleeper.Subscribe("a/1", 1)
		busy.Subscribe("a/+", 1)
		sleeper.Close()
		clients["gone"].Close()
		synctest.Wait()
		pub.Publish("a/1", "x", 1, true)
		mqtttest.Expect[*packets.Publish](busy) // it stays in flight
		pub.Publish("b", "nobody", 0, false)
		pub.Publish("$SYS/b", "not for clients", 0, false)
		pub.Ping()
		c.Subscribe("$SYS/broker/#", 1)
		first := sysMessages(t, c, true)
		if first["clients/connected"] != "0" || first["uptime"] != "0" {
			t.Errorf("the first figures, of the start: %v", first)
		}
		synctest.Wait()
		now := s.Stats()
		for _, at := range []time.Duration{5 * time.Second, 10 * time.Second} {
			got := sysMessages(t, c, false)
			if since := time.Since(start); since != at {
				t.Errorf("published after %s, not %s", since, at)
			}
			number := func(n int64) string { return strconv.FormatInt(n, 10) }
			again := int64(at/(5*time.Second)) - 1 // times that c got the figures meanwhile
			want := map[string]string{
				"version": "v1.2.3", "started": number(start.Unix()), "time": number(start.Add(at).Unix()), "uptime": number(int64(at / time.Second)),
				"clients/connected": "3", "clients/disconnected": "1", "clients/maximum": "5", "clients/total": "4",
				"messages/received": "3", "messages/sent": number(1 + sysTopics + sysTopics*again), "messages/dropped": "1", "messages/inflight": "1",
				"retained": number(1 + sysTopics), "subscriptions": "3",
				"packets/received": number(now.PacketsReceived), "packets/sent": number(now.PacketsSent + sysTopics*again),
				"load/bytes/received": number(now.BytesReceived), "load/bytes/sent": number(now.BytesSent),
			}
			for _, measured := range []string{"system/memory", "system/threads"} {
				if n, err := strconv.ParseInt(got[measured], 10, 64); err != nil || n <= 0 {
					t.Errorf("%s is %q", measured, got[measured])
				}
				want[measured] = got[measured]
			}
			maps.DeleteFunc(got, func(name, _ string) bool { return want[name] == "" }) // those of TestMosquittosSysTopics
			if !maps.Equal(got, want) {
				t.Errorf("after %s have\n%v\nwant\n%v", at, got, want)
			}
			synctest.Wait()
			now.BytesSent = s.Stats().BytesSent
		}
	})
}

// sysTopics is how many there are.
const sysTopics = 65

// The names and meanings are those of mosquitto(8).
func TestMosquittosSysTopics(t *testing.T) {
	t.Parallel()
	for _, like := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			options := &mqtt.Options{Version: "v1.2.3", SysTopicResendInterval: 60, MemoryBudget: testkit.InMemory}
			options.Capabilities.Compatibilities.MosquittoSys = like
			s := mqtttest.NewServerWith(t, options)
			synctest.Wait() // the first figures
			sleeper := mqtttest.Dial(t, s, testkit.DurableConnect(packets.V5, "sleeper"))
			sleeper.Subscribe("a/#", 1)
			sleeper.Subscribe("$share/g/b", 1)
			sleeper.Close()
			synctest.Wait()
			pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
			for range 6 {
				pub.Publish("a/1", "payload", 1, false)
			}
			c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "c"))
			c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "$SYS/broker/#", RetainHandling: 2})
			testkit.Advance(time.Minute)
			got := sysMessages(t, c, false)
			want := map[string]string{
				"clients/active": "2", "clients/inactive": "1", "clients/expired": "0",
				"publish/messages/received": "6", "publish/messages/sent": "0", "publish/messages/dropped": "0",
				"subscriptions/count": "2", "shared_subscriptions/count": "1",
				"retained messages/count": "65", "messages/stored": "71", "store/messages/count": "71",
				// Six in this minute, that is 6 * (1 - exp(-1/n)) for n minutes.
				"load/publish/received/1min": "3.79", "load/publish/received/5min": "1.09", "load/publish/received/15min": "0.39",
				"load/connections/1min": "1.90", "load/sockets/1min": "1.90", "load/publish/dropped/1min": "0.00",
				"messages/received": "6", "uptime": "60",
			}
			if like { // 3 CONNECT, 3 SUBSCRIBE, 6 PUBLISH
				want["messages/received"], want["uptime"] = "12", "60 seconds"
			}
			for name, value := range want {
				if got[name] != value {
					t.Errorf("like Mosquitto %t: %s is %q, want %s", like, name, got[name], value)
				}
			}
			now := s.Stats()
			for name, least := range map[string]int64{
				"bytes/received": now.BytesReceived, "bytes/sent": 1, "heap/current": 1, "heap/maximum": 1, "store/messages/bytes": 1,
				"publish/bytes/received": 6 * int64(len("payload")),
			} {
				if n, err := strconv.ParseInt(got[name], 10, 64); err != nil || n < least {
					t.Errorf("%s is %q, want %d or more", name, got[name], least)
				}
			}
		})
	}
}

// sysMessages receives all $SYS messages of one time.
func sysMessages(t *testing.T, c *mqtttest.Client, retained bool) map[string]string {
	t.Helper()
	got := map[string]string{}
	for range sysTopics {
		pk := c.Message()
		name, ours := strings.CutPrefix(pk.Topic, "$SYS/broker/")
		if _, twice := got[name]; !ours || twice || pk.Retain != retained || pk.QoS != 0 {
			t.Errorf("got %s, retain %t, QoS %d", pk.Topic, pk.Retain, pk.QoS)
		}
		got[name] = string(pk.Payload)
	}
	return got
}

// Who looks soon after a restart or a failover sees the clients that have come back.
func TestSysTopicsAfterRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		s := testkit.NewDisk().NewServer(t, &mqtt.Options{SysTopicResendInterval: 5})
		synctest.Wait()
		c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
		c.Subscribe("$SYS/broker/clients/connected", 0)
		for i, want := range []struct {
			at    time.Duration
			count string
		}{{0, "0"}, {time.Second, "1"}, {3 * time.Second, "1"}, {7 * time.Second, "1"}, {12 * time.Second, "1"}, {17 * time.Second, "1"}} {
			if pk := c.Message(); string(pk.Payload) != want.count || time.Since(start) != want.at {
				t.Errorf("message %d: %s clients after %v, want %s after %v", i, pk.Payload, time.Since(start), want.count, want.at)
			}
		}
	})
}

// A negative interval switches them off.
func TestSysTopicsOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "c"))
		c.Subscribe("$SYS/#", 0)
		testkit.Advance(time.Minute)
		c.Ping()
	})
}

// Who asks to have RETAIN as it was published sees that the figures are retained.
func TestSysTopicsRetainAsPublished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: 5, MemoryBudget: testkit.InMemory})
		synctest.Wait() // the first figures
		c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "c"))
		c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "$SYS/broker/uptime", RetainAsPublished: true, RetainHandling: 2})
		if pk := c.Message(); !pk.Retain || string(pk.Payload) != "5" {
			t.Errorf("retain %t, %s", pk.Retain, pk.Payload)
		}
	})
}
