package emqxsql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/emqxsql"
	"github.com/linnetmq/linnet/packets"
)

// run returns the message that an action makes, nil if there is none.
func run(sql string, arguments map[string]string, payload string) (*emqxsql.Message, error) {
	q, err := emqxsql.Parse(sql)
	if err != nil {
		return nil, err
	}
	a, err := emqxsql.NewAction(q, arguments)
	if err != nil {
		return nil, err
	}
	made, _, err := q.Run(&emqxsql.Message{
		Topic: "t/1/x", ClientID: "a/b", Payload: []byte(payload), QoS: 1, Retain: true, At: time.UnixMilli(5),
		Properties: packets.Properties{ContentType: "text/plain", User: []packets.UserProperty{{Key: "k", Value: "v"}}},
	}, []*emqxsql.Action{a}, 1_000_000)
	if len(made) == 0 {
		return nil, err
	}
	return &made[0], err
}

func TestWhere(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ where, payload, want string }{
		{"payload.temp > 30 OR payload.smoke > 0", `{"smoke":1}`, "yes"},
		{"payload.state != 'ok'", `{"battery":90}`, "no"},
		{"payload.a = payload.b", `{}`, "yes"},
		{"not (payload.a > 1)", `{}`, "yes"},
		{"not payload.a", `{"a":0}`, "no"},
		{"payload = '1'", `1`, "yes"},
		{"payload = 1.0", `1`, "yes"},
		{"payload > 30", `on`, "error"},
		{"payload.id = 5 AND payload.temp > 30", `{"id":"5","temp":"31.5"}`, "yes"},
		{"payload.on = 'true'", `{"on":true}`, "yes"},
		{"payload.a > 30", `{"a":null}`, "yes"}, // Erlang orders atoms after numbers
		{"is_null(payload.a)", `{"a":null}`, "no"},
		{"is_null_var(payload.a)", `{"a":null}`, "yes"},
		{"is_not_null(username) OR username != 'admin'", ``, "no"},
		{"payload.a IN (1, 'x')", `{"a":1.0}`, "no"},
		{"payload.a = 1", `no JSON`, "error"},
		{"payload.a.b = 1", `{"a":"{\"b\":1}"}`, "yes"},
		{`payload.list[-1] = 3 AND payload."PM2.5" < -1`, `{"list":[1,3],"PM2.5":-2}`, "yes"},
		{"payload.n > 9007199254740992", `{"n":9007199254740993}`, "yes"},
		{"regex_match(payload, '^1')", `12`, "yes"},
		{"regex_match(payload, '^..$')", "é\n", "yes"},
		{"topic =~ 't/+/x' AND flags.retain = true AND qos = 1", ``, "yes"},
		{"payload.a mod 2 = 1 AND payload.a div 2 = 3 AND payload.a / 2 = 3.5", `{"a":7}`, "yes"},
		{"1 / payload.a > 0", `{"a":0}`, "error"},
		{"abs(payload.a) > 1", `{"a":-2.5}`, "error"},
	} {
		m, err := run(`SELECT * FROM "t/#" WHERE `+tt.where, map[string]string{"action": "republish"}, tt.payload)
		if got := map[bool]string{true: "yes", false: "no"}[m != nil]; err != nil && tt.want != "error" || err == nil && got != tt.want {
			t.Errorf("%s on %s: %s, %v; want %s", tt.where, tt.payload, got, err, tt.want)
		}
	}
}

func TestPayloads(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ fields, action, template, payload, want string }{
		{"upper(clientid) as who, payload", "republish", "${who}${payload}", "\xff\x00\x01", "A/B\xff\x00\x01"},
		{"upper(clientid) as who, payload", "republish", "${.}", `{"t":1.50}`, `{"payload":"{\"t\":1.50}","who":"A/B"}`},
		{"json_decode(payload) as p", "republish", "${.}", `{"t":1.50,"u":1e3}`, `{"p":{"t":1.5,"u":1000.0}}`},
		{"payload.a, payload.b", "http", "${.}", `{"a":1}`, `{"payload":{"a":1,"b":"undefined"}}`},
		{"payload.c * 1.8 + 32 AS f, f / 3 third", "republish", "${f} ${.third}", `{"c":35}`, "95.0 31.6666666667"},
		{"topic", "republish", "${payload}|${$}{x}|${a-b}", "x", "undefined|${x}|${a-b}"},
		{"topic", "mqtt", "${payload}|${a-b}", "x", "|"},
		{"*", "kafka", "${payload.a.b} ${timestamp} ${pub_props.User-Property.k}", `{"a":{"b":[1,2]}}`, "[1,2] 5 v"},
		{"*", "sql", "${payload.a} ${payload.b} ${payload.c} ${username}", `{"a":"","b":null,"c":true}`, `["","null",true,null]`},
		{"nth(2, tokens(topic, '/')) + 1 as a, split(clientid, '/') as b", "republish", "${a} ${b}", "", `11 ["a","b"]`},
		{"CASE WHEN payload.t > 30 THEN 'hot' ELSE 'ok' END as a, CASE qos WHEN 0 THEN 1 END as b", "republish", "${a} ${b}", `{"t":31}`, "hot undefined"},
		{"int(payload.a) as a, round(-2.5) as b, float('2') as c, coalesce(username, trim(' x ')) as d", "mqtt", "${a} ${b} ${c} ${d}", `{"a":"-1.5"}`, "-2 -3 2.0 x"},
		{"base64_encode(payload) as a, bin2hexstr(payload) as b", "mqtt", "${a} ${b}", "\xff", "/w== FF"},
	} {
		m, err := run("SELECT "+tt.fields+` FROM "t/#" -- comment`, map[string]string{"action": tt.action, "payload": tt.template}, tt.payload)
		if m == nil || string(m.Payload) != tt.want {
			t.Errorf("%s with %s: %+v, %v; want %q", tt.fields, tt.template, m, err, tt.want)
		}
	}
}

func TestLargePayloadIsDecodedOnce(t *testing.T) {
	t.Parallel()
	payload := `{"a":1,"b":"` + strings.Repeat("x", 1<<19) + `"}`
	m, err := run(`SELECT * FROM "#"`, map[string]string{"action": "mqtt", "payload": strings.Repeat("${payload.a}", 50)}, payload)
	if err != nil || len(m.Payload) != 50 {
		t.Error(err)
	}
}

func TestMessages(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		fields    string
		arguments map[string]string
		want      string
	}{
		{"*", map[string]string{"action": "republish", "topic": "out/${clientid}", "qos": "${qos}", "retain": "${retain}"}, "out/a/b 1 false  0 []"},
		{"flags", map[string]string{"action": "republish", "qos": "${qos}", "retain": "${flags.retain}"}, "t/1/x 0 true  0 []"},
		{"qos", map[string]string{"action": "republish", "user_properties": "${pub_props.'User-Property'}", "Message-Expiry-Interval": "${qos}0"}, "t/1/x 1 true  10 [{k v}]"},
		{"*", map[string]string{"action": "mqtt", "qos": "2", "retain": "false"}, "t/1/x 2 false text/plain 0 [{k v}]"},
		{"topic", map[string]string{"action": "mqtt"}, "t/1/x 1 true  0 []"},
		{"*", map[string]string{"action": "kafka", "properties.a": "${topic}", "properties.b": "${username}"}, "t/1/x 1 true  0 [{a t/1/x}]"},
	} {
		m, err := run("SELECT "+tt.fields+` FROM "#"`, tt.arguments, "")
		if err != nil {
			t.Fatal(err)
		}
		p := &m.Properties
		if got := fmt.Sprintf("%s %d %v %s %d %v", m.Topic, m.QoS, m.Retain, p.ContentType, p.MessageExpiryInterval, p.User); got != tt.want {
			t.Errorf("%v: have %s, want %s", tt.arguments, got, tt.want)
		}
	}
}

func TestErrors(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ sql, argument, template, want string }{
		{``, "payload", "", "unexpected end of SQL"},
		{`SELECT * FROM "a" WHERE (`, "payload", "", "unexpected end of SQL"},
		{`FOREACH payload.list FROM "a"`, "payload", "", "FOREACH is not supported"},
		{`SELECT jq('.', payload) AS a FROM "a"`, "payload", "", "the function jq is not supported, or not with this number of arguments (2)"},
		{`SELECT peerhost FROM "a"`, "payload", "", "the field peerhost is not available"},
		{`SELECT * FROM "a"`, "payload", "${id}", "the field id is not available"},
		{`SELECT qos + 1 FROM "a"`, "payload", "", "a computed field has no name"},
		{`SELECT * FROM "a" WHERE payload.on`, "payload", "", "EMQX cannot evaluate a bare value as a condition"},
		{`SELECT * FROM "a" WHERE qos NOT IN (1)`, "payload", "", "EMQX cannot evaluate NOT IN"},
		{`SELECT * FROM "a" WHERE NOT (qos = 1 OR qos = 2)`, "payload", "", "EMQX cannot evaluate OR"},
		{`SELECT * FROM "a" WHERE clientid = 'it''s'`, "payload", "", "the quotes in the string"},
		{`SELECT * FROM "a" WHERE regex_match(topic, '(?=a)')`, "payload", "", "regex_match: "},
		{`SELECT * FROM "a"`, "qos", "3", "qos cannot be"},
		{`SELECT * FROM "a"`, "tpoic", "a", "unknown action argument tpoic"},
		{`SELECT * FROM "a"`, "qos", "${topic}", "qos must be 0, 1 or 2"},
		{`SELECT payload FROM "a"`, "payload", "${.}", "bytes that are not valid UTF-8"},
		{`SELECT topic AS a` + strings.Repeat(", a + a AS a", 60) + ` FROM "a"`, "payload", "", "evaluation exceeds the step limit"},
		{`SELECT topic AS a` + strings.Repeat(", [a, a] AS a", 60) + ` FROM "a"`, "payload", "${a}", "evaluation exceeds the step limit"},
		{`SELECT 7 AS a` + strings.Repeat(", a * a AS a", 60) + ` FROM "a"`, "payload", "", "numeric overflow"},
	} {
		if _, err := run(tt.sql, map[string]string{"action": "republish", tt.argument: tt.template}, "\xff"); err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%.80s: error %v, want %s", tt.sql, err, tt.want)
		}
	}
}

func FuzzRun(f *testing.F) {
	f.Add(`SELECT *, payload.a[1] as payload.b, CASE qos WHEN 1 THEN [1, -2.5] END x FROM "a" WHERE x > payload.a`, "${.} ${x.y}", `{"a":[1]}`)
	f.Fuzz(func(t *testing.T, sql, template, payload string) {
		if m, err := run(sql, map[string]string{"action": "mqtt", "payload": template}, payload); m != nil && err != nil {
			t.Errorf("a message despite %v", err)
		}
	})
}
