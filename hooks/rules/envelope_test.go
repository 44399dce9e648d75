package rules_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/packets"
)

func TestEnvelope(t *testing.T) {
	t.Parallel()
	to, err := rules.NewPublisher(rules.PublisherOptions{Rule: "r", Topic: "${topic}", Within: []string{"#"}, QoS: 1, Origin: rules.Origin{Made: true, Envelope: true}})
	if err != nil {
		t.Fatal(err)
	}
	for value, want := range map[string]string{
		`{topic: "out/" + topic, payload: "x"}`:                         `out/a/b "x" 1 false old [k]`,
		`{payload: {a: 1}, qos: 2, retain: true}`:                       `a/b "{\"a\":1}" 2 true old [k]`,
		`{payload_base64: toBase64(bytes), qos: 0, properties: {}}`:     `a/b "\xff" 0 false  []`,
		`{payload: "", properties: {user: [["linnet-route", "fake"]]}}`: `a/b "" 1 false  []`,
		`{topic: "a/#", payload: 1}`:                                    "envelope: ",
		`{topic: "$SYS/a", payload: 1}`:                                 "$SYS/a",
		`{topic: "a"}`:                                                  "envelope: exactly one of payload and payload_base64",
		`{payload: 1, qos: 3}`:                                          "envelope: qos must be 0, 1 or 2",
		`{payload: 1, retained: true}`:                                  "envelope: the result must be an object",
		"emqx(`SELECT * FROM \"#\"`, {action: `republish`, topic: `${topic}/c`, qos: `2`})[0]": `a/b/c "\xff" 2 true  []`,
	} {
		m := message("a/b", "\xff")
		m.Properties = packets.Properties{ContentType: "old", User: []packets.UserProperty{{Key: "k"}, {Key: "linnet-route", Value: "earlier"}}}
		payloads, err := mustRule(t, rules.Options{Value: value}).Apply(m)
		if err != nil {
			t.Fatal(err)
		}
		m.Payload = payloads[0]
		pk, err := to.Packet(m)
		got := fmt.Sprint(err)
		if err == nil {
			var keys []string
			for _, u := range pk.Properties.User {
				if u.Key != "linnet-route" {
					keys = append(keys, u.Key)
				} else if !strings.HasPrefix(u.Value, "earlier rule:r:") {
					t.Errorf("%s: the route is %q", value, u.Value)
				}
			}
			got = fmt.Sprintf("%s %q %d %v %s %v", pk.Topic, pk.Payload, pk.QoS, pk.Retain, pk.Properties.ContentType, keys)
		}
		if !strings.HasPrefix(got, want) || err == nil && !rules.Passed(pk.Properties.User, "r") {
			t.Errorf("%s: have %s, want %s", value, got, want)
		}
	}
}

func TestEMQXIsCheckedWhenItIsRead(t *testing.T) {
	t.Parallel()
	for split, want := range map[string]string{
		`emqx(topic, {action: "mqtt"})`:                           "must be string literals",
		`emqx("SELECT * FROM a", {action: "mqtt", topic: topic})`: "must be string literals",
		`emqx("SELECT id FROM a", {action: "mqtt"})`:              "the field id is not available",
		`emqx("SELECT * FROM a", {action: "redis"})`:              "use republish, mqtt",
	} {
		if _, err := rules.New(rules.Options{Split: split}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %s", split, err, want)
		}
	}
}
