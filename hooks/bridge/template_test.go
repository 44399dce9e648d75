package bridge_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

const device = `{"temp":21.5,"unit":"°C","state":{"mode":"au\"to","on":true,"none":null},"list":[1,{"x":"y"}, [2,3]],"a b":"\u00e4"}`

func message(payload string) *bridge.Message {
	return &bridge.Message{
		Event: bridge.Published, At: time.Date(2026, 1, 31, 12, 0, 0, 5e6, time.FixedZone("", 3600)),
		ClientID: `pump/7 "x"`, Username: "ann", Topic: "site/a+b/temp", Payload: []byte(payload), QoS: 1, Retain: true,
		Properties: packets.Properties{User: []packets.UserProperty{{Key: "a.b", Value: "1\r\n%"}, {Key: "a.b", Value: "2"}}},
	}
}

func TestTemplate(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		text   string
		syntax bridge.Syntax
		want   string
	}{
		{"", bridge.Text, ""},
		{"as it is", bridge.Text, "as it is"},
		{"${topic}|${topic[0]}|${topic[2]}|${topic[3]}", bridge.Text, "site/a+b/temp|site|temp|"},
		{"${client_id} ${username} ${qos} ${retain} ${event}", bridge.Text, `pump/7 "x" ann 1 true published`},
		{"${at}", bridge.Text, "2026-01-31T11:00:00.005Z"},
		{"${payload.temp} ${payload.unit} ${payload.state.mode} ${payload.state.on}", bridge.Text, `21.5 °C au"to true`},
		{"${payload.list[0]} ${payload.list[1].x} ${payload.list[2][1]} ${payload.list[2]}", bridge.Text, "1 y 3 [2,3]"},
		{"${payload.a b}", bridge.Text, "ä"},
		{"<${payload.none}${payload.state.none}${payload.list[3]}${payload.temp.x}${payload.unit[0]}>", bridge.Text, "<>"},
		{"${at.date} ${at.s} ${at.ms} ${at.us} ${at.ns}", bridge.Text, "2026-01-31 1769857200 1769857200005 1769857200005000 1769857200005000000"},
		{`${properties.a.b} ${properties["a.b"]} <${properties.A.b}>`, bridge.Text, "1\r\n% 1\r\n% <>"},
		{`${properties.a.b} ${payload.unit} ${client_id}`, bridge.Header, `1%0D%0A%25 %C2%B0C pump/7 "x"`},
		{`[${at.ms},${at.date},${properties.none}]`, bridge.JSON, `[1769857200005,"2026-01-31",null]`},
		{"$${topic} costs $5 {}", bridge.Text, "${topic} costs $5 {}"},

		{"${topic}/${client_id}/${payload.state.mode}", bridge.Topic, `site/a+b/temp/pump%2F7 "x"/au"to`},
		{"${topic[1]}", bridge.Topic, "a%2Bb"},
		{"https://x/${topic}?c=${client_id}&u=${payload.unit}", bridge.URL, "https://x/site%2Fa%2Bb%2Ftemp?c=pump%2F7%20%22x%22&u=%C2%B0C"},
		{"a.${topic}.${client_id}.${payload.temp}.${payload.unit}", bridge.RoutingKey, `a.site.a+b.temp.pump/7 "x".21/5.°C`},

		{`{"t":${payload.temp},"s":${payload.state},"n":${payload.none}}`, bridge.JSON, `{"t":21.5,"s":{"mode":"au\"to","on":true,"none":null},"n":null}`},
		{`{"id":"${client_id}","id2":${client_id},"mode":"<${payload.state.mode}>"}`, bridge.JSON, `{"id":"pump/7 \"x\"","id2":"pump/7 \"x\"","mode":"<au\"to>"}`},
		{`{"q":${qos},"r":${retain},"at":${at},"level":${topic[9]}}`, bridge.JSON, `{"q":1,"r":true,"at":"2026-01-31T11:00:00.005Z","level":null}`},
		{`{"quote \" ${username}":"\\","p":${payload.unit}}`, bridge.JSON, `{"quote \" ann":"\\","p":"°C"}`},
		{`{"text":"$${x}"}`, bridge.JSON, `{"text":"${x}"}`},
	} {
		template, err := bridge.ParseTemplate(tt.text, tt.syntax)
		if err != nil {
			t.Errorf("%s: %v", tt.text, err)
			continue
		}
		if got := template.Text(message(device)); got != tt.want {
			t.Errorf("%s\nhave %s\nwant %s", tt.text, got, tt.want)
		}
	}
}

// TestPayloadTemplate has payloads that are no JSON, or none at all.
func TestPayloadTemplate(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, payload, want string }{
		{` {"p":${payload}}`, `{"a": 1}`, ` {"p":{"a": 1}}`},
		{`{"p":${payload}}`, `on`, `{"p":"on"}`},
		{`{"p":${payload}}`, ``, `{"p":""}`},
		{`{"p":"${payload}"}`, `{"a":"\n"}`, `{"p":"{\"a\":\"\\n\"}"}`},
		{`{"p":"${payload}"}`, "a\nb\x01", `{"p":"a\nb\u0001"}`},
		{`[${base64(payload)},"x${hex(payload)}"]`, "S\x80S", `["U4BT","x538053"]`},
		{`[${base64(payload)},${hex(payload.a)}]`, ``, `["",null]`},
		{`[${hex(payload.a)},${hex(payload["b)"])},${base64(payload.c)}]`, "{\"a\":\"\xb0\\n\",\"b)\":12,\"c\":\"\"}", `["b00a","3132",""]`},
		{`[${truncate(payload.a, 3)},${truncate(payload.b,3)},${truncate(payload.c, 1)}]`, `{"a":"é\"ü","b":"é\"üx","c":12}`, `["é\"ü","é\"…","…"]`},
		{`t=${payload.f(x)}`, `{"f(x)":1}`, `t=1`},
		{`t=${payload.a}`, "{\"a\":\"\xb0\\n\"}", "t=\xb0\n"},
		{`{"p":${payload.a}}`, `{"a":1x}`, `{"p":null}`},
		{`{"p":${payload.a}}`, `{"a":1`, `{"p":null}`},
		{`${payload["PM2.5"]} ${payload['PM2.5']} ${payload.PM2.5}`, `{"PM2.5":7}`, `7 7 7`},
		{`${payload.a.b.c.d[0]} ${payload["a"].b.c.d}`, `{"a.b.c":{"d":[1]}}`, `1 `},
		{`${payload.a.b} ${payload["a.b"]}`, `{"a.b":1,"a":{"b":2}}`, `2 1`},
		{`{"p":"${payload["}\"]"]}"}`, `{"}\"]":1}`, `{"p":"1"}`},
		{`[${payload.a},${payload.b}]`, `{"a":18446744073709551617,"b":0.10000000000000000001}`, `[18446744073709551617,0.10000000000000000001]`},
		{`[${payload.a}]`, `no JSON`, `[null]`},
		{`t=${payload.a}`, `{"b":[{}, "]"],"a" : "x\"y" }`, `t=x"y`},
		{`t=${payload}`, `{"a":1}`, `t={"a":1}`},
		{`t=${payload.a}`, `{"\u0061":2}`, `t=2`},
		{`t=${payload.a}`, `{"a`, `t=`},
		{`t=${payload.a}`, `{"a":1,"b":{"a":2},"a":3,"c":{"a":4}}`, `t=3`},
		{`t=${payload.a} ${payload.b}`, `{"a":1,"\u0061":2,"\u0062":3,"b":4}`, `t=2 4`},
		{`t=${payload.ä} ${payload.a/b}`, `{"ä":1,"\u00e4":2,"a/b":3,"a\/b":4}`, `t=2 4`},
		{`t=${payload.o.a}`, `{"o":{"a":1},"a":2}`, `t=1`},
		{`t=${payload[0].a}`, `[{"a":7}]`, `t=7`},
		{`[${payload},${payload.a}]`, `{"a":7}` + "\x00", `[{"a":7},7]`},
		{`[${payload}]`, "[7]\n\x00\x00", `[[7]]`},
		{`[${payload}]`, "7\x00", `["7\u0000"]`},
		{`[${payload}]`, "7]\x00", `["7]\u0000"]`},
		{`["${payload}",${hex(payload)}]`, "{}\x00", `["{}\u0000","7b7d00"]`},
		{`${payload}`, "{}\x00", "{}\x00"},
	} {
		template, err := bridge.ParsePayload(tt.text)
		if err != nil {
			t.Errorf("%s: %v", tt.text, err)
			continue
		}
		if got := template.Text(message(tt.payload)); got != tt.want {
			t.Errorf("%s of %s\nhave %s\nwant %s", tt.text, tt.payload, got, tt.want)
		}
	}
}

func TestCheckPayload(t *testing.T) {
	t.Parallel()
	whole, _ := bridge.ParsePayload("${payload}")
	value, _ := bridge.ParsePayload("${payload.temp}")
	for payload, want := range map[string]string{
		`{"temp":7}`: "", `{"other":1}`: "", `7`: "", ``: "", `{"temp":7}` + "\x00": "", `{"temp":7}` + "\x00\r\n": "",
		`{"temp":7`:         "it is truncated after byte 9",
		`{"temp":7,"hum":4`: "it is truncated after byte 17",
		`{"temp":21,5}`:     "byte 12: invalid character '5'",
		"21.5\x00":          "byte 5: invalid character",
		`nonsense`:          "byte 2: invalid character 'o'",
	} {
		if err := bridge.CheckPayload(message(payload), whole, nil); err != nil {
			t.Errorf("%s as a whole: %v", payload, err)
		}
		err := bridge.CheckPayload(message(payload), whole, nil, value)
		if want == "" && err != nil || want != "" && (!errors.Is(err, bridge.ErrNoJSON) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: have %v, want %q", payload, err, want)
		}
	}
}

func TestCheckPayloadRefusesBytesInJSON(t *testing.T) {
	t.Parallel()
	const latin1 = "{\"unit\":\"\xb0C\",\"temp\":7}"
	for _, tt := range []struct {
		text, payload string
		refused       bool
	}{
		{`[${payload}]`, "S\x80S", true},
		{`["${payload}"]`, "S\x80S", true},
		{`[${truncate(payload, 5)}]`, "S\x80S", true},
		{`[${base64(payload)},"${hex(payload)}"]`, "S\x80S", false},
		{`t=${payload}`, "S\x80S", false},
		{`[${payload}]`, latin1, true},
		{`[${payload.unit}]`, latin1, true},
		{`[${payload.temp},${hex(payload.unit)}]`, latin1, false},
		{`["${payload.a}"]`, `{"a":"\ud800"}`, true},
		{`["${payload.a}"]`, `{"a":"\ud83d\ude00 \ufffd"}`, false},
	} {
		template, err := bridge.ParsePayload(tt.text)
		if err != nil {
			t.Fatalf("%s: %v", tt.text, err)
		}
		if err := bridge.CheckPayload(message(tt.payload), template); (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), "base64(") {
			t.Errorf("%s of %q: %v", tt.text, tt.payload, err)
		}
	}
}

func TestEncodingIgnoresDecodedPayload(t *testing.T) {
	t.Parallel()
	template, _ := bridge.ParsePayload(`[${payload.a},${hex(payload)}]`)
	if got := template.Text(message("\xa1\x61a\x01").WithDecodedPayload([]byte(`{"a":1}`))); got != `[1,"a1616101"]` {
		t.Errorf("have %s", got)
	}
}

func TestValuesAsJSON(t *testing.T) {
	t.Parallel()
	template, _ := bridge.ParseTemplate("${payload.temp}${payload.unit}${payload.none}${topic[0]}", bridge.Text)
	_, values := template.Values()
	for i, want := range []string{`21.5`, `"°C"`, ``, `"site"`} {
		if got := values[i].JSON(message(device)); string(got) != want {
			t.Errorf("have %s, want %s", got, want)
		}
	}
}

// backwards is a format of the topic "back".
type backwards struct{ decoded int }

func (*backwards) Has(topic, _ string) bool { return topic == "back" }

func (b *backwards) AsJSON(_, _ string, payload []byte) ([]byte, error) {
	b.decoded++
	text := slices.Clone(payload)
	slices.Reverse(text)
	return text, bridge.CheckJSON(text)
}

// sender is a target that only sends.
type sender struct {
	bridge.Target
	send func(m *bridge.Message)
}

func (s sender) Send(m *bridge.Message, _ func(error)) { s.send(m) }

func TestDecoding(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		text, topic, payload, replaced, want string
		decoded                              int
	}{
		{`[${payload.a},${payload},"${payload}"]`, "back", `}1:"a"{`, "", `[1,{"a":1},"{\"a\":1}"] <nil>`, 1},
		{`${payload}`, "back", `}1:"a"{`, "", `}1:"a"{ <nil>`, 0},
		{`[${payload}]`, "back", `B`, "", `["B"] decode payload: the payload is not valid JSON: byte 1: invalid character 'B' looking for beginning of value`, 1},
		{`["${payload}"]`, "back", `{`, "", `["{"] decode payload: the payload is not valid JSON: it is truncated after byte 1`, 1},
		{`[${hex(payload)}]`, "back", `B`, "", `["42"] <nil>`, 0},
		{`${payload.a}`, "other", `{"a":1}`, "", `1 <nil>`, 0},
		{`${payload.a}`, "back", `}1:"a"{`, `{"a":2}`, `2 <nil>`, 0},
		{`${payload.a}`, "back", `1:"a"{`, "", ` decode payload: the payload is not valid JSON: it is truncated after byte 6`, 1},
	} {
		template, _ := bridge.ParsePayload(tt.text)
		var format backwards
		got := ""
		bridge.Decoding(sender{send: func(m *bridge.Message) {
			if tt.replaced != "" {
				m.Payload = []byte(tt.replaced)
			}
			got = fmt.Sprintf("%s %v", template.Text(m), bridge.CheckPayload(m, template))
		}}, &format).Send(&bridge.Message{Topic: tt.topic, Payload: []byte(tt.payload)}, nil)
		if got != tt.want || format.decoded != tt.decoded {
			t.Errorf("%s of %s, decoded %d times\nhave %s\nwant %s", tt.text, tt.payload, format.decoded, got, tt.want)
		}
	}
}

func TestUndecodablePayloadIsNoJSONValue(t *testing.T) {
	t.Parallel()
	template, _ := bridge.ParseTemplate("${payload}", bridge.Text)
	_, values := template.Values()
	for payload, want := range map[string]string{"]1[": "[1]", "B\x01": "B\x01"} {
		var got []byte
		bridge.Decoding(sender{send: func(m *bridge.Message) { got = values[0].JSON(m) }}, new(backwards)).
			Send(&bridge.Message{Topic: "back", Payload: []byte(payload)}, nil)
		if string(got) != want {
			t.Errorf("have %q, want %q", got, want)
		}
	}
}

func TestCustomPlaceholders(t *testing.T) {
	t.Parallel()
	places := bridge.Places{"key", "header.name", "payload"}
	template, err := places.Parse("${key}/${header.X-Kind}/${payload.temp}", bridge.Topic)
	if err != nil {
		t.Fatal(err)
	}
	m := message(device)
	m.Properties.User = []packets.UserProperty{{Key: "header.x-kind", Value: "up"}, {Key: "key", Value: "a/b"}}
	if got := template.Text(m); got != "a%2Fb/up/21.5" {
		t.Errorf("have %s", got)
	}
	if _, err := places.Parse("${client_id}", bridge.Text); err == nil || !strings.HasSuffix(err.Error(), "the available placeholders are key, header.name and payload") {
		t.Errorf("have %v", err)
	}
}

func TestTemplateErrors(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"größe ${payload":          "column 7: ${ has no closing }",
		"a/${clientid}":            "column 3: unknown placeholder ${clientid}; the available placeholders are topic, topic[0], client_id",
		"${topic[x]}":              "column 1: ${topic[x]}: expected a zero-based index or a quoted name between [ and ]",
		`${payload["a]}`:           `or a quoted name between [ and ], for example ["PM2.5"]`,
		`${payload[""]}`:           "or a quoted name",
		"${base32(payload)}":       "unknown function base32",
		"${truncate(payload)}":     "maximum number of characters",
		"${truncate(payload, 0)}":  "maximum number of characters",
		"${hex(paylod)}":           "unknown placeholder ${paylod}",
		"${at.hour}":               "unknown placeholder ${at.hour}",
		"${properties}":            "unknown placeholder ${properties}",
		"${properties[0]}":         "unknown placeholder ${properties[0]}",
		"${qos.a}":                 "unknown placeholder ${qos.a}",
		"${topic.a}":               "unknown placeholder ${topic.a}",
		"${payload.}":              "expected a name after each dot",
		"${payload[1]x}":           "expected a name after each dot",
		`{"a":${qos} "b":1}`:       "column 13: invalid JSON",
		`{"a":${qos}`:              "invalid JSON",
		`{"a":${payload.temp}mm}`:  "column 21: invalid JSON",
		`{"a":"x${payload.temp} }`: "invalid JSON",
		`[${qos}0]`:                "column 8: invalid JSON",
		`[-${payload.temp}]`:       "column 3: invalid JSON",
		`{${client_id}:1}`:         "column 2: invalid JSON",
	} {
		if _, err := bridge.ParsePayload(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: have %v, want %s", text, err, want)
		}
	}
}

func TestTemplateAllocations(t *testing.T) {
	template, err := bridge.ParseTemplate("${topic[1]}/${client_id}/${payload.state.on}/${qos}", bridge.Text)
	if err != nil {
		t.Fatal(err)
	}
	m, dst := message(device), make([]byte, 0, 1000)
	if n := testing.AllocsPerRun(100, func() { dst = template.Append(dst[:0], m) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkTemplate(b *testing.B) {
	template, err := bridge.ParsePayload(`{"id":"${client_id}","mode":${payload.state.on}}`)
	if err != nil {
		b.Fatal(err)
	}
	m, dst := message(device), make([]byte, 0, 1000)
	b.ReportAllocs()
	for b.Loop() {
		dst = template.Append(dst[:0], m)
	}
}

// FuzzTemplate holds templates to what they promise: JSON is JSON, a topic is a
// topic, whatever a client sends; and values are those that encoding/json finds.
func FuzzTemplate(f *testing.F) {
	f.Add(`{"a":${payload.temp},"b":"${payload}"}`, device, "c/1")
	f.Add(`a/${client_id}/${payload.state.mode}`, device, "+\x00#")
	f.Add(`[${payload.a[0]}]`, `{"a":[{"b":"]"}]`, "")
	f.Add(`x`, `{"a":1,"a":2}`, "\xff")
	value, err := bridge.ParseTemplate("[${payload.a}]", bridge.JSON)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text, payload, client string) {
		m := message(payload)
		m.ClientID = client
		if template, err := bridge.ParseTemplate(text, bridge.JSON); err == nil && !json.Valid(template.Append(nil, m)) {
			t.Errorf("no JSON: %s", template.Text(m))
		}
		if !utf8.ValidString(text) || strings.ContainsAny(text, "+#\x00") {
			return
		}
		if template, err := bridge.ParseTemplate("t/"+text, bridge.Topic); err == nil && len(text)+len(payload)*9+len(client)*9 < 1000 {
			if err := topics.ValidName(template.Text(m)); err != nil {
				t.Errorf("%q: %v", template.Text(m), err)
			}
		}
		if want, ok := member(payload, "a"); ok {
			if got := value.Text(m); got != "["+want+"]" {
				t.Errorf("have %s, want %s", got, want)
			}
		}
	})
}

// member is the last member of that name in a JSON object; false if text is none.
func member(text, name string) (value string, isObject bool) {
	if !json.Valid([]byte(text)) || !utf8.ValidString(text) {
		return "", false
	}
	d := json.NewDecoder(strings.NewReader(text))
	if start, err := d.Token(); err != nil || start != json.Delim('{') {
		return "", false
	}
	value = "null"
	for d.More() {
		key, err := d.Token()
		var raw json.RawMessage
		if err != nil || d.Decode(&raw) != nil {
			return "", false
		}
		if key == name {
			value = string(bytes.TrimSpace(raw))
		}
	}
	return value, true
}
