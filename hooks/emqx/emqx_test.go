package emqx_test

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/emqx"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func serve(t *testing.T, o emqx.Options, rules ...emqx.Rewrite) *mqtttest.Server {
	t.Helper()
	hook, err1 := emqx.New(o)
	rewriter, err2 := emqx.NewRewriter(rules)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return mqtttest.NewServer(t, hook, rewriter)
}

func expect(t *testing.T, c *mqtttest.Client, topic string) []byte {
	t.Helper()
	m := c.Message()
	if m.Topic != topic {
		t.Fatalf("a message to %s, want one to %s", m.Topic, topic)
	}
	return m.Payload
}

func TestQueueSharesMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, emqx.Options{})
		a, b, from := mqtttest.Dial(t, s, mqtttest.Connect("a")), mqtttest.Dial(t, s, mqtttest.Connect("b")), mqtttest.Dial(t, s, mqtttest.Connect("from"))
		a.Subscribe("$queue/jobs/#", 0)
		b.Subscribe("$queue/jobs/#", 0)
		from.Publish("jobs/1", "", 1, false)
		from.Publish("jobs/1", "", 1, false)
		expect(t, a, "jobs/1")
		expect(t, b, "jobs/1")
		a.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{"$queue/jobs/#"}})
		if ack := mqtttest.Expect[*packets.Unsuback](a); ack.Codes[0] != 0 { // and no second message came before it
			t.Errorf("UNSUBACK has %v", ack.Codes)
		}
		b.Ping()
	})
}

func TestAutomaticSubscriptions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, emqx.Options{Subscriptions: []packets.Subscription{{Filter: "c/${clientid}"}, {Filter: "u/${username}"}}})
		ann, wild := mqtttest.Dial(t, s, mqtttest.Login("c1", "ann", "")), mqtttest.Dial(t, s, mqtttest.Connect("#"))
		synctest.Wait()
		for _, topic := range []string{"c/c1", "u/ann"} {
			if err := errors.Join(s.Publish("u/", nil, false, 0), s.Publish(topic, nil, false, 0)); err != nil {
				t.Fatal(err)
			}
			expect(t, ann, topic)
		}
		wild.Ping() // it has got nothing
	})
}

func TestSkippedSubscriptionIsLoggedOnceAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := serve(t, emqx.Options{Subscriptions: []packets.Subscription{{Filter: "c/${clientid}"}}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		for _, id := range []string{"site/7", "site/8", "plain", "site/9"} {
			if id == "site/9" {
				<-time.After(time.Minute)
			}
			mqtttest.Dial(t, s, mqtttest.Connect(id)).Ping()
			synctest.Wait()
		}
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 2 || !strings.HasSuffix(lines[0], "client_id=site/7 filter=c/${clientid} count=1") || !strings.HasSuffix(lines[1], "client_id=site/9 filter=c/${clientid} count=2") {
			t.Errorf("the log has %q", lines)
		}
	})
}

func TestRewrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, emqx.Options{},
			emqx.Rewrite{Publish: true, Filter: "x/y/+", Match: `^x/y/(\d+)$`, To: "z/$1/${clientid}"},
			emqx.Rewrite{Publish: true, Subscribe: true, Filter: "x/#", Match: `^x/(.+)$`, To: "$1"},
		)
		c, all := mqtttest.Dial(t, s, mqtttest.Connect("c")), mqtttest.Dial(t, s, mqtttest.Connect("all"))
		all.Subscribe("$queue/x/#", 0)
		for from, to := range map[string]string{"x/y/7": "z/7/c", "x/y/a": "x/y/a", "x/b": "b", "other": "other"} {
			c.Publish(from, "", 0, false)
			expect(t, all, to)
		}
		sole := mqtttest.Dial(t, s, mqtttest.Connect("sole"))
		sole.Subscribe("$exclusive/x/b", 0)
		c.Publish("b", "", 0, false)
		expect(t, sole, "b")
		c.Send(&packets.Publish{Topic: "x/$SYS/brokers", QoS: 1, PacketID: 1})
		if ack := mqtttest.Expect[*packets.Puback](c); ack.Code != packets.ErrTopicNameInvalid {
			t.Errorf("a topic that becomes the server's own gets %v", ack.Code)
		}
	})
}

func TestEvents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, emqx.Options{Node: "n", Events: []string{"connected", "disconnected", "subscribed", "unsubscribed"}})
		monitor := mqtttest.Dial(t, s, mqtttest.Connect("monitor"))
		monitor.Subscribe("$SYS/brokers/+/clients/c%2B/+", 0)
		c := mqtttest.Dial(t, s, mqtttest.Login("c+", "ann", "secret"))
		c.Subscribe("a", 1)
		c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{"a"}})
		mqtttest.Expect[*packets.Unsuback](c)
		c.Disconnect(0)
		for _, want := range [][3]string{{"connected", "proto_name", "MQTT"}, {"subscribed", "topic", "a"}, {"unsubscribed", "topic", "a"}, {"disconnected", "reason", "normal"}} {
			var event map[string]any
			err := json.Unmarshal(expect(t, monitor, "$SYS/brokers/n/clients/c%2B/"+want[0]), &event)
			if err != nil || event["clientid"] != "c+" || event["username"] != "ann" || event[want[1]] != want[2] {
				t.Errorf("%s is %v: %v", want[0], event, err)
			}
		}
	})
	if v := (auth.Private{auth.EMQXEvents}).WithoutRules(auth.Receive, "$SYS/brokers/n/clients/c/connected"); v.Decision != mqtt.Deny {
		t.Error("events may be read without a rule")
	}
}

func TestFigures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hook := new(emqx.Hook)
		s := mqtttest.NewServer(t, hook)
		synctest.Wait() // for the server's own first round
		c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
		for topic, want := range map[string]string{"stats/live_connections/count": "1", "metrics/packets/connect/received": "1", "metrics/messages/qos2/sent": "0"} {
			topic = "$SYS/brokers/emqx@127.0.0.1/" + topic
			c.Subscribe(topic, 0)
			hook.OnSysInfoTick(s.Stats())
			if got := string(expect(t, c, topic)); got != want {
				t.Errorf("%s is %s, want %s", topic, got, want)
			}
			c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{topic}})
			mqtttest.Expect[*packets.Unsuback](c)
		}
		c.Subscribe("$SYS/brokers", 0)
		if got := string(expect(t, c, "$SYS/brokers")); got != emqx.DefaultNode {
			t.Errorf("the retained list of nodes is %s", got)
		}
	})
}

func TestWrongOptions(t *testing.T) {
	t.Parallel()
	_, node := emqx.New(emqx.Options{Node: "a/b"})
	_, event := emqx.New(emqx.Options{Events: []string{"gone"}})
	_, filter := emqx.New(emqx.Options{Subscriptions: []packets.Subscription{{Filter: "#/a"}}})
	_, match := emqx.NewRewriter([]emqx.Rewrite{{Filter: "old", Match: "("}})
	for want, err := range map[string]error{`node name "a/b"`: node, `event "gone"`: event, `subscription "#/a"`: filter, `rewrite "old"`: match} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one about %s", err, want)
		}
	}
}
