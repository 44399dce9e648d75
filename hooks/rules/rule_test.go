package rules_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

const device = `{"temp":21.5,"count":7,"unit":"°C","state":{"mode":"au\"to","on":true,"none":null},` +
	`"list":[{"id":"a","v":1},{"id":"b","v":2.5}],"a b":{"c":3},"big":123456789012345678901234567890}`

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func message(topic, payload string) *bridge.Message {
	m := &bridge.Message{
		Event: bridge.Published, At: noon, ClientID: "pump7", Username: "ann",
		Topic: topic, Payload: []byte(payload), QoS: 1, Retain: true,
	}
	m.Properties.User = []packets.UserProperty{{Key: "unit", Value: "C"}, {Key: "unit", Value: "F"}}
	return m
}

func mustRule(t testing.TB, o rules.Options) *rules.Rule {
	t.Helper()
	r, err := rules.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestWhen(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		when, payload string
		want          bool
	}{
		{"payload.temp > 21 && payload.state.on", device, true},
		{"payload.temp > 22", device, false},
		{`payload.state.mode == 'au"to' && payload?.state?.mode != nil`, device, true},
		{"payload.list[1].v == 2.5 && payload.list[-1].id == 'b'", device, true},
		{"payload.count % 2 == 1", device, true},
		{`payload["a b"].c == 3 && payload["a" + " b"].c == 3`, device, true},
		{"payload.state.none == nil && payload.no.such == nil && payload.list[7] == nil", device, true},
		{"any(payload.list, .v > 2) && len(payload.list) == 2", device, true},
		{"payload.big > 1e29", device, true},
		{"(payload.humidity ?? 0) > 10", device, false},
		{"topic[1] == 'kitchen' && topic[9] == '' && topic startsWith 'home/'", "", true},
		{"client_id == 'pump7' && username == 'ann' && qos == 1 && retain", "", true},
		{"properties.unit == 'C' && properties.none == ''", "", true},
		{"at.Hour() >= 12 && at > date('2026-01-01')", "", true},
		{"payload > 21", " 21.5\n", true},
		{"payload == 'on'", "on", true},
		{"payload == 'on'", `"on"`, true},
		{"payload == ''", "", true},
		{"payload.temp == nil", "21.5", true},
		{"payload == '007'", "007", true},
		{"payload matches '^o[nf]'", "off", true},
		{"let t = payload.temp; t > 20 and t < 22", device, true},
		{"true", "\xff\x00", true},
		{"payload not in ['ok', 'idle']", "17", true},
		{"payload not in ['ok', 'idle']", "true", true},
		{"payload not in ['ok', 'idle']", "idle", false},
		{"payload.none in ['', 'ok']", device, false},
	} {
		r := mustRule(t, rules.Options{When: tt.when})
		got, err := r.Apply(message("home/kitchen/temp", tt.payload))
		if err != nil || len(got) == 1 != tt.want {
			t.Errorf("%s: %q, %v", tt.when, got, err)
		}
		if len(got) == 1 && string(got[0]) != tt.payload {
			t.Errorf("%s: the payload became %q", tt.when, got)
		}
	}
}

// A rule that says nothing passes everything on.
func TestNoExpression(t *testing.T) {
	t.Parallel()
	if got, err := mustRule(t, rules.Options{}).Apply(message("a", "x")); err != nil || len(got) != 1 || string(got[0]) != "x" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestNewPayloads(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		o    rules.Options
		want string
	}{
		{rules.Options{Value: "payload.temp * 1.8 + 32"}, "70.7"},
		{rules.Options{Value: "payload.count + 1"}, "8"},
		{rules.Options{Value: "payload.unit"}, "°C"},
		{rules.Options{Value: "{temp: payload.temp, who: client_id, mode: payload.state.mode}"}, `{"mode":"au\"to","temp":21.5,"who":"pump7"}`},
		{rules.Options{Value: "payload"}, `{"a b":{"c":3},"big":123456789012345678901234567890,"count":7,"list":[{"id":"a","v":1},{"id":"b","v":2.5}],"state":{"mode":"au\"to","none":null,"on":true},"temp":21.5,"unit":"°C"}`},
		{rules.Options{Value: "'<' + topic[1] + '>'"}, "<kitchen>"},
		{rules.Options{Value: "{html: '<&>', at: at}"}, `{"at":"2026-01-31T12:00:00Z","html":"<&>"}`},
		{rules.Options{Value: "at"}, "2026-01-31T12:00:00Z"},
		{rules.Options{Value: "at - date('2026-01-31T11:59:58.5Z')"}, "1.5"},
		{rules.Options{Value: "payload.state.on"}, "true"},
		{rules.Options{Value: "''"}, ""},
		{rules.Options{Split: "payload.list"}, `{"id":"a","v":1}|{"id":"b","v":2.5}`},
		{rules.Options{Split: "map(payload.list, {{from: client_id, v: .v}})"}, `{"from":"pump7","v":1}|{"from":"pump7","v":2.5}`},
		{rules.Options{When: "payload.temp > 30", Split: "payload.list"}, ""},
		{rules.Options{Split: "[]"}, ""},
		{rules.Options{Split: "split('21,22', ',')"}, "21|22"},
		{rules.Options{Split: "[21, payload.state.none, 22]"}, "21|null|22"},
	} {
		got, err := mustRule(t, tt.o).Apply(message("home/kitchen", device))
		if text := joined(got); err != nil || text != tt.want {
			t.Errorf("%+v\nhave %s, %v\nwant %s", tt.o, text, err, tt.want)
		}
	}
}

func joined(payloads [][]byte) string {
	texts := make([]string, len(payloads))
	for i, p := range payloads {
		texts[i] = string(p)
	}
	return strings.Join(texts, "|")
}

func TestValidationErrors(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		o    rules.Options
		want string
	}{
		{rules.Options{When: "payload.temp > 3 && paylod.x"}, "when: column 21: unknown name paylod; the available names are topic, payload,"},
		{rules.Options{When: "payload.temp >"}, "when: column 14: unexpected"},
		{rules.Options{When: "true &&\n  qos > 'a'"}, "when: line 2, column 7: invalid operation"},
		{rules.Options{When: "qos + 1"}, "when: the expression returns a number, but must return true or false"},
		{rules.Options{Value: "topic[1].x"}, "value: column"},
		{rules.Options{Value: "$env"}, "value: column 1: $env: unknown message variable"},
		{rules.Options{Split: "foo(payload)"}, "split: column 1: unknown name foo"},
		{rules.Options{Split: "topic"}, "split: the expression returns a string, but must return a list"},
		{rules.Options{Value: "1", Split: "[1]"}, "split: set either value or split"},
		{rules.Options{When: "qos == 0 && changed()"}, "when: column 13: changed(): an argument is required"},
		{rules.Options{When: "changed(paylod)"}, "when: column 9: unknown name paylod"},
		{rules.Options{When: "any(payload.list, changed(.v))"}, "changed(.v): the argument must be self-contained"},
		{rules.Options{When: "changed(payload, qos)"}, "qos must be a number, a string, true or false"},
		{rules.Options{When: "changed(payload, 0)"}, "minimum change: a number above 0"},
		{rules.Options{When: "changed(payload, -1.5)"}, "a number above 0"},
		{rules.Options{When: "average(payload) > 1"}, "the span to average over: 1 to 100"},
		{rules.Options{When: "average(payload, 101) > 1"}, "the span to average over: 1 to 100"},
		{rules.Options{When: "lasts(payload > 1, 5)"}, `a duration such as "10m"`},
		{rules.Options{When: "previous(1, 2, 3)"}, "default for the first message"},
		{rules.Options{When: "paylod.temp > 3"}, "did you mean payload?"},
		{rules.Options{When: "temp > 3"}, `use payload.temp for a payload field, or "temp" for a string`},
		{rules.Options{When: "payload.DS18B20-1.Temperature > 3"}, `use payload["DS18B20-1"]`},
		{rules.Options{When: "payload.air.PM2.5 > 3"}, `use payload.air["PM2.5"]`},
		{rules.Options{When: "payload.last-seen > 3"}, `use payload["last-seen"]`},
		{rules.Options{When: "payload.temp = 3"}, "use == to compare"},
		{rules.Options{When: `SELECT * FROM "a/#" WHERE payload.temp = 3`}, "only the condition in when"},
		{rules.Options{When: "where payload.temp > 3"}, "only the condition in when"},
		{rules.Options{When: "payload.a > 1 AND payload.b"}, "must be lowercase"},
		{rules.Options{When: "payload.a != null"}, "use nil for"},
		{rules.Options{When: "${payload.a} > 1"}, "use the plain name"},
		{rules.Options{Value: "{...payload, a: 1}"}, "use merge(payload"},
		{rules.Options{When: "topic > 1"}, "mismatched types string and number"},
		{rules.Options{When: "payload matches '('"}, "missing closing )"},
		{rules.Options{Value: "bit(payload)"}, "example: bit(payload.flags, 3)"},
		{rules.Options{Value: "toBytes(1, 'word')"}, `such as "uint8"`},
		{rules.Options{Value: "window.count"}, "the rule has no window"},
		{rules.Options{Value: "lookup('a', 1)"}, "no lookup tables are configured"},
		{rules.Options{Value: "latest('a/+')"}, "expected a single topic"},
		{rules.Options{Value: "hysteresis(payload, 1)"}, "a lower limit and an upper limit"},
		{rules.Options{Per: "topic[1]"}, "per: this setting requires a window"},
		{rules.Options{Per: "changed(payload)"}, "per: this expression selects the state key"},
		{rules.Options{When: strings.Repeat("(", 20000)}, "when: column"},
	} {
		if _, err := rules.New(tt.o); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.50v\nhave %v\nwant %s", tt.o, err, tt.want)
		}
	}
}

// A message with which a rule cannot work is counted, and one example is kept.
func TestFailures(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		o    rules.Options
		want string
	}{
		{rules.Options{When: "payload.humidity > 30"}, "when: column 18: payload.humidity is missing: check payload.humidity != nil first, or"},
		{rules.Options{When: "payload.temp"}, "payload.temp: the result is not true or false"},
		{rules.Options{Value: "payload.humidity"}, "payload.humidity: the result is nil: the message does not contain the referenced field"},
		{rules.Options{Value: "payload.temp / 0"}, "check for a division by zero"},
		{rules.Options{Value: "[payload.temp / 0]"}, "check for a division by zero"},
		{rules.Options{Split: "payload.temp"}, "payload.temp: the result is not a list"},
		{rules.Options{Split: "[1, payload.temp / 0]"}, "split: column 1: [1, payload.temp / 0]: the result is NaN or infinity"},
		{rules.Options{Split: "map(1..20000, 0)"}, "the list has more than 10000 elements"},
		{rules.Options{When: "payload.unit > 1"}, `cannot evaluate payload.unit > 1 when payload.unit is a string; if it is a quoted number such as "21.5", use float(payload.unit)`},
		{rules.Options{When: "payload > 1"}, "payload is an object; select one of its fields, for example payload.temp"},
		{rules.Options{When: "payload.DS18B20-1 > 1"}, `payload.DS18B20 is missing: if the name is DS18B20-1, use payload["DS18B20-1"]`},
		{rules.Options{When: "payload.none && true"}, "payload.none is missing"},
		{rules.Options{Value: "upper(payload.count)"}, "cannot evaluate upper(payload.count) when payload.count is a number"},
		{rules.Options{Value: "payload.count % 0"}, "modulo by zero"},
		{rules.Options{Value: "payload.big ** 4"}, "a number is too large"},
		{rules.Options{Value: "uint32be(fromHex('0102'))"}, "not enough bytes"},
		{rules.Options{Value: "toBytes(payload.count * 40, 'uint8')"}, "cannot be represented"},
		{rules.Options{Value: "fromHex(payload.unit)"}, "invalid hexadecimal"},
		{rules.Options{When: "previous(payload) == 1"}, "previous(payload): a list, an object or a long string is too large"},
	} {
		r := mustRule(t, tt.o)
		for range 3 {
			if got, err := r.Apply(message("home/kitchen", device)); err == nil || !strings.Contains(err.Error(), tt.want) || got != nil {
				t.Errorf("%+v: %q, %v, want %s", tt.o, got, err, tt.want)
			}
		}
		if st := r.Stats(); st.Matched != 3 || st.Passed != 0 || st.Failed != 3 || st.Failure == nil || st.Failure.Topic != "home/kitchen" {
			t.Errorf("%+v: %+v", tt.o, st)
		}
	}
}

// TestMemory sends the payloads of a table, a minute apart, and lists those that pass.
func TestMemory(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ when, payloads, want string }{
		{"changed(payload)", "1 1 2 2 1 1.0", "1 2 1"},
		{"changed(payload, 0.5)", "1 1.2 1.4 1.6 1.5 1.1", "1 1.6 1.1"},
		{"changed(payload.a)", `{"a":[1]} {"a":[1]} {"b":1} {"a":[2]}`, `{"a":[1]} {"a":[2]}`},
		{"payload > 5 && changed(at, '3m')", "9 9 9 9 9 1 1 9", "9 9 9"},
		{"payload > 5 && previous(payload, 0) <= 5", "9 9 1 6 6 2 7", "9 6 7"},
		{"payload < previous(payload)", "5 6 4 4 3", "4 3"},
		{"previous(payload.a) == 1", `{"a":1} {"b":1} {"a":2} {"a":2}`, `{"a":1} {"b":1} {"a":2}`},
		{"average(payload, 3) > 2", "1 2 3 4 0 0", "4 0"},
		{"average(payload, '3m') > 2", "1 2 3 4 0 0", "4 0"},
		{"average(payload, 3) > 2 && payload != nil", "x 3 x 3", "3 x 3"},
		{"lasts(payload > 5, '2m')", "6 6 6 7 1 6 6 6", "6 7 6"},
		{"changed(lasts(payload > 5, '2m'))", "6 6 6 7 1 6 6 6", "6 6 1 6"},
		{"changed(payload)", "9007199254740992 9007199254740993 9007199254740993", "9007199254740992 9007199254740993"},
		{"changed(payload, 2)", "18446744073709551613 18446744073709551614 18446744073709551615", "18446744073709551613 18446744073709551615"},
		{"hysteresis(payload, 3, 7)", "5 7 4 3 6 8", "7 4 8"},
		{"held(payload > 5, '2m')", "6 7 8 9 1 6 7 8", "8 8"},
		{"latest('other') == payload", "1 2", "1 2"},
		{"false && changed(payload)", "1 2", ""},
	} {
		r := mustRule(t, rules.Options{When: tt.when})
		var passed []string
		for i, payload := range strings.Fields(tt.payloads) {
			m := message("a", payload)
			m.At = noon.Add(time.Duration(i) * time.Minute)
			if _, err := r.Apply(message("other", payload)); err != nil && !strings.Contains(err.Error(), "is missing") {
				t.Errorf("%s: %v", tt.when, err)
			}
			if got, _ := r.Apply(m); len(got) > 0 {
				passed = append(passed, payload)
			}
		}
		if got := strings.Join(passed, " "); got != tt.want {
			t.Errorf("%s of %s\nhave %s\nwant %s", tt.when, tt.payloads, got, tt.want)
		}
	}
}

// The time of a message is shown without the reading of the monotonic clock.
func TestTimeAsText(t *testing.T) {
	t.Parallel()
	m := message("a", "1")
	m.At = time.Now()
	if got, err := mustRule(t, rules.Options{Value: "string(at)"}).Apply(m); err != nil || joined(got) != m.At.Round(0).String() {
		t.Errorf("%s, %v", joined(got), err)
	}
}

// An explanation has the values that the expressions have read, and no others.
func TestExplain(t *testing.T) {
	t.Parallel()
	r := mustRule(t, rules.Options{When: "payload.temp > 30 && average(payload.count, 3) < 9 && payload.none == nil", Value: "client_id"})
	x := r.Explain(message("home/kitchen", device))
	if want := "map[average(payload.count, 3):7 payload.count:7 payload.none:<nil> payload.temp:21.5]"; x.Err != nil || len(x.Payloads) > 0 || fmt.Sprint(x.Values) != want {
		t.Errorf("%+v", x)
	}
	if x = r.Explain(message("home/kitchen", `{"temp":31,"count":8}`)); len(x.Payloads) != 1 || x.Values["client_id"] != "pump7" {
		t.Errorf("%+v", x)
	}
	if x = r.Explain(message("home/kitchen", "31")); x.Err == nil || x.Values["payload.temp"] != nil {
		t.Errorf("%+v", x)
	}
}

// What is remembered is bounded by default.
func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	r := mustRule(t, rules.Options{When: "changed(payload)"})
	if _, err := r.Apply(message(strings.Repeat("x", 2000), "1")); err == nil {
		t.Error("a long topic is remembered")
	}
	apply := func(clientID string, i int) error {
		m := message(fmt.Sprint(clientID, "/", i), "1")
		m.ClientID = clientID
		_, err := r.Apply(m)
		return err
	}
	keys := 0
	for keys < 200_000 && apply("gateway", keys) == nil {
		keys++
	}
	if keys < 50_000 || keys == 200_000 {
		t.Fatalf("64 MiB hold %d keys", keys)
	}
	for i := range 5000 {
		if err := apply("other", i); err != nil {
			t.Fatalf("the gateway has left room for only %d keys: %v", i, err)
		}
	}
}

// FuzzPayload compares what is read from the bytes with what encoding/json makes of them.
func FuzzPayload(f *testing.F) {
	f.Add(device)
	f.Add(`{"a":{"b":[1,{"c":"x"}]}}`)
	f.Add(`{"a":{"b":[1,{"c":1e999}]}}`)
	f.Add(`{"a":{"b":1},"a":{"b":2,"b":[1,{"c":3,"c":4}]}}`)
	f.Add(`[[[[`)
	f.Add("\x00")
	part := mustRule(f, rules.Options{Value: "[payload.a.b[1].c, payload.a.b]"})
	whole := mustRule(f, rules.Options{When: "payload.a?.b != nil", Value: `let p = payload; [p?.a?.b?.[1]?.c, p?.a?.b]`})
	all := mustRule(f, rules.Options{When: "changed(payload) || previous(qos) == 0", Value: "payload"})
	f.Fuzz(func(t *testing.T, payload string) {
		_, _ = all.Apply(message("a", payload)) // it must not panic
		want, err := whole.Apply(message("a", payload))
		if err != nil || len(want) == 0 || strings.Contains(payload, `\`) {
			return
		}
		if got, err := part.Apply(message("a", payload)); err != nil || joined(got) != joined(want) {
			t.Errorf("%q: have %q, %v, want %q", payload, got, err, want)
		}
	})
}

// 256 bytes of JSON, of which a rule looks at one field.
const telemetry = `{"id":"pump-0007","site":"hall-3","firmware":"4.2.11+build.202612310","uptime":86400,"rssi":-61,` +
	`"state":{"mode":"auto","on":true,"error":null},"position":{"x":12.5,"y":8.25},"temp":21.5,"humidity":48.2,` +
	`"pressure":1013.25,"seq":123456,"ok":true,"v":1234567}`

func BenchmarkRule(b *testing.B) {
	for _, bb := range []struct {
		name string
		o    rules.Options
	}{
		{"field", rules.Options{When: "payload.temp > 30"}},
		{"two fields", rules.Options{When: `payload.temp > 20 && payload.state.mode == "manual"`}},
		{"topic", rules.Options{When: `topic[1] == "kitchen"`}},
		{"in a list", rules.Options{When: `payload.state.mode in ["manual", "off"]`}},
		{"changed", rules.Options{When: "changed(payload.temp, 0.5)"}},
		{"payload", rules.Options{Value: "{f: payload.temp * 1.8 + 32}"}},
	} {
		b.Run(bb.name, func(b *testing.B) {
			r, m := mustRule(b, bb.o), message("home/hall/temp", telemetry)
			b.ReportAllocs()
			for b.Loop() {
				if _, err := r.Apply(m); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
