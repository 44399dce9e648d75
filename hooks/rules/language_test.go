package rules_test

import (
	"encoding/json"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/expr-lang/expr"

	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/test/need"
)

// Rules work expressions out themselves, and must come to what the language's own machine does.
func TestSameAsTheLanguage(t *testing.T) {
	t.Parallel()
	const payload = `{"n":7,"f":2.5,"s":"a,b,ä","none":null,"ns":[3,1,2,3],"os":[{"k":"a","v":2},{"k":"b","v":1},{"k":"a","v":5}],"o":{"x":1}}`
	env := map[string]any{"at": noon, "payload": map[string]any{
		"n": 7, "f": 2.5, "s": "a,b,ä", "none": nil, "ns": []any{3, 1, 2, 3}, "o": map[string]any{"x": 1},
		"os": []any{map[string]any{"k": "a", "v": 2}, map[string]any{"k": "b", "v": 1}, map[string]any{"k": "a", "v": 5}},
	}}
	for line := range strings.Lines(`[p.n + 1, p.n - p.f, p.n * 2, p.n / 2, 6 / 3, p.n % 4, -p.n % 4, 2 ** 3, p.f ^ 2, 2 ** -1, -p.f, +p.n]
		[p.n < 7, p.n <= 7, p.n > p.f, p.f >= 3, p.s < "b", p.n == 7.0, p.n != "7", p.none == nil, p.ns == [3, 1, 2, 3], p.o == {x: 1}, 1 < p.n < 9]
		[true && p.n > 1, false || p.n > 9, not (p.n > 1), p.none ?? 3, p.n > 1 ? "a" : "b", false ?: 2, if p.n > 9 { 1 } else { 2 }]
		[2 in p.ns, 9 not in p.ns, "x" in p.o, p.n in 1..9, p.f in 1..9, 1 in p.none, 2..4, 4..2]
		[p.s contains "b", p.s startsWith "a", p.s endsWith "a", p.s matches "^a,.", p.s matches p.os[0].k, p.none contains "a", p.s + "!"]
		[p.ns[1:3], p.ns[:2], p.ns[2:], p.ns[:], p.ns[-1], p.ns[p.n - 6], p.s[0:1], p.o["x"], p.o.y, p.none?.a.b, p?.o?.x]
		[all(p.ns, # > 0), any(p.ns, # > 3), none(p.ns, # > 3), one(p.ns, # == 3), all([], false), count(p.ns, # > 1), count([true, false])]
		[filter(p.ns, # > 1), filter(p.ns, # > 9), map(p.os, .v * 2), map(p.ns, #index), map(p.ns, {map(1..#, # * 2)})]
		[find(p.ns, # < 3), findLast(p.ns, # < 3), findIndex(p.ns, # == 3), findLastIndex(p.ns, # == 3), find(p.ns, # > 9), findIndex(p.ns, # > 9)]
		[sum(p.ns), sum(p.os, .v), sum([]), reduce(p.ns, #acc * #), reduce(p.ns, #acc + sum(p.ns, #) + #index, 10)]
		[sortBy(p.os, .v), sortBy(p.os, .v, "desc"), groupBy(p.os, .k).a, groupBy(p.ns, # % 2)[1], len(groupBy(p.os, .k))]
		let g = groupBy(p.os, .k); [len(g.none), g.none, g.none == nil, g.none ?? 1, 1 in g, max(at - at, duration("1s")), min(duration("1m"), duration("1s"))]
		let a = p.n; let b = (let c = 2; c * a); map(p.ns, let d = # + b; d + a)
		[len(p.s), len(p.ns), type(p.n), type(p.f), type(p.o), type(p.ns), abs(-p.n), abs(p.f), ceil(p.f), floor(-p.f), round(p.f), round(p.n)]
		[int(p.f), int("12"), float(p.n), float("1.5"), string(p.n), string(p.f), max(p.ns), min(p.n, p.f), max(p.ns, 9), mean(p.ns), median(p.ns)]
		[trim(" a "), trim("xax", "x"), upper(p.s), split(p.s, ","), join(split(p.s, ","), "-"), replace(p.s, ",", ""), repeat("ab", 2), indexOf(p.s, "b")]
		[toJSON(p.o), fromJSON("[1, 2.5]"), toBase64(p.s), fromBase64("YQ=="), first(p.ns), last(p.ns), get(p.ns, 9), take(p.ns, 2), keys(p.o), values(p.o)]
		[toPairs(p.o), fromPairs([["a", 1]]).a, merge(p.o, {y: 2}).y, reverse(p.ns), uniq(p.ns), concat(p.ns, [1]), flatten([p.ns, [[1]]]), sort(p.ns, "desc")]
		[bitand(p.n, 2), bitor(p.n, 8), bitxor(p.n, 1), bitshl(p.n, 4), bitshr(p.n, 1), bitnot(p.n), p.s | upper() | split(",")]
		[at.Hour(), at.Unix(), at.Format("2006-01"), at.Weekday().String(), int(at.Month()), at.AddDate(0, 1, 0), at.In(timezone("UTC")).Day(), at.Add(duration("1h"))]
		[at + duration("1h"), at - duration("1h") < at, at - date("2026-01-01"), duration("1h") * 2, duration("1m") >= duration("60s"), at == at, duration("90s").Minutes()]
		{a: 1, "b c": [p.n], (p.os[0].k + "x"): {}, a: 2}`) {
		text := strings.NewReplacer("p.", "payload.", "p?.", "payload?.").Replace(line)
		v, err := expr.Eval(text, env)
		if err != nil {
			t.Fatal(err)
		}
		want, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := mustRule(t, rules.Options{Value: text}).Apply(message("a", payload)); err != nil || joined(got) != string(want) {
			t.Errorf("%s\nhave %s, %v\nwant %s", text, got, err, want)
		}
	}
}

func TestValues(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ value, payload, want string }{
		{"payload + 1", "9223372036854775807", "9223372036854775808"},
		{"[payload - 1, -payload, abs(payload)]", "-9223372036854775808", "[-9223372036854775809,9223372036854775808,9223372036854775808]"},
		{
			"[payload * payload, payload % 10, payload / 5, round(payload), int(string(payload))]", "18446744073709551615",
			"[340282366920938463426481119284349108225,5,3689348814741910323,18446744073709551615,18446744073709551615]",
		},
		{"[payload > 9007199254740992.0, payload == 9007199254740992.0, max(payload, 1.5)]", "9007199254740993", "[true,false,9007199254740993]"},
		{"[sum(payload), 3 ** 40, bitshl(1, 64), int(1e20)]", "[9223372036854775807, 1]", "[9223372036854775808,12157665459056928801,18446744073709551616,100000000000000000000]"},
		{"fromJSON(payload.text).id", `{"text":"{\"id\":9007199254740993}"}`, "9007199254740993"},
		{"merge(payload, {b: 2})", `{"a":18446744073709551615,"b":1}`, `{"a":18446744073709551615,"b":2}`},
		{"[payload.t, payload.o.a, payload]", `{"t":20,"o":{"a":1,"a":2},"t":99}`, `[99,2,{"o":{"a":2},"t":99}]`},
		{"[payload.t, payload.u]", `{"t":1,"u":2,` + strings.Repeat(`"x":0,`, 10_000) + `"t":3,"t":4}`, "[4,2]"},
		{"[fromPairs([['a', 1]]), groupBy([1, 2], # % 2)]", "", `[{"a":1},{"0":[2],"1":[1]}]`},
		{`[payload["PM2.5"], round(1.005 * 3, 2), round(-0.2)]`, `{"PM2.5":7}` + "\x00", "[7,3.01,0]"},
		{"[payload?.temp, payload]", "offline", `[null,"offline"]`},
		{"let bytes = 1; let bit = 2; let window = {count: 3}; bytes + bit + window.count", "", "6"},
		{"[uint8(bytes), int8(bytes), int16be(bytes), int16le(bytes, 1), uint24be(bytes, 1), int24le(bytes), bytes[1], len(bytes), sum(bytes)]", "\xff\xfe\x80\x01", "[255,-1,-2,-32514,16678913,-8323329,254,4,638]"},
		{"[uint64be(bytes), int64le(bytes), bits(uint64be(bytes), 60, 4)]", strings.Repeat("\xff", 8), "[18446744073709551615,-1,15]"},
		{"[float32be(fromHex(bytes)), float64le(toBytes(0.1, 'float64le')), uint16be([1, 2])]", "41 AA 66 66", "[21.3,0.1,258]"},
		{"toHex(toBytes([1, -2], 'int16le') + bytes[1:]) + toBase64(bytes)", "\x00\x01", "0100feff01AAE="},
	} {
		if got, err := mustRule(t, rules.Options{Value: tt.value}).Apply(message("a", tt.payload)); err != nil || joined(got) != tt.want {
			t.Errorf("%s\nhave %s, %v\nwant %s", tt.value, got, err, tt.want)
		}
	}
}

func TestConversionsToStrings(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ value, payload, want, failure string }{
		{`"SN-" + string(payload.sn)`, `{"sn":7}`, "SN-7", ""},
		{`"SN-" + string(payload.sn)`, `{"sn":1234567.0}`, "SN-1234567", ""},
		{`"SN-" + string(payload.sn)`, `{}`, "", "payload.sn is missing"},
		{`"SN-" + string(payload.sn)`, `{"sn":null}`, "", "payload.sn is missing"},
		{`map(payload, string(#))`, `[1,null]`, "", "is missing"},
		{`"SN-" + string(payload.sn ?? "none")`, `{}`, "SN-none", ""},
		{`[string(payload.sn) != "0", string(payload.sn) in ["1"], string(payload.sn) not startsWith "1"]`, `{}`, "[true,false,true]", ""},
		{`groupBy(payload, #)`, `[1,"1"]`, "", "the same name"},
		{`groupBy(payload, string(#))`, `[1,"1"]`, `{"1":[1,"1"]}`, ""},
	} {
		got, err := mustRule(t, rules.Options{Value: tt.value}).Apply(message("a", tt.payload))
		if joined(got) != tt.want || (err != nil) != (tt.failure != "") || err != nil && !strings.Contains(err.Error(), tt.failure) {
			t.Errorf("%s of %s: %s, %v", tt.value, tt.payload, joined(got), err)
		}
	}
}

// A part of what is no JSON is not nil, nor what there is of it.
func TestNoJSON(t *testing.T) {
	t.Parallel()
	for payload, want := range map[string]string{
		`{"temp":7`:             "truncated",
		`{"temp":7,"on":tr`:     "truncated",
		`nonsense`:              "plain text",
		`{'temp': 31}`:          "double quotes",
		`{temp: 31}`:            "double quotes",
		`{"temp":7,"x":NaN}`:    "does not allow NaN",
		`{"temp":7}{"temp":8}`:  "unexpected data after",
		"\ufeff" + `{"temp":7}`: "byte order mark",
	} {
		for _, when := range []string{"(payload.temp ?? 0) < 30", "changed(payload.temp)"} {
			r := mustRule(t, rules.Options{When: when})
			_, err := r.Apply(message("a", payload))
			if err == nil || !strings.Contains(err.Error(), "the payload is not valid JSON") || !strings.Contains(err.Error(), want) || r.Stats().Failed != 1 {
				t.Errorf("%s of %s: %v, want %s", when, payload, err, want)
			}
		}
	}
}

// doubled is a list that has one element 2^40 times.
var doubled = "let x = reduce(1..40, [#acc, #acc], 1); "

// greedy are expressions that would take hours or gigabytes.
var greedy = []string{
	"all(payload, all(payload, all(payload, true)))",
	"map(payload, map(payload, {{a: #, b: [#]}}))",
	"map(payload, map(payload, {{}}))",
	"1..2000000000",
	"reduce(1..60, #acc + #acc, 'x')",
	"repeat('x', 100000000)",
	"map(payload, map(payload, string(bytes)))",
	"map(payload, sortBy(payload, -#))",
	"map(payload, sort(payload))",
	"uniq(map(1..50000, [#]))",
	"map(payload, -1 in payload)",
	"map(payload, toHex(bytes) matches '(\\\\d{1,50}c){20}x')",
	"'a' matches '(?:' + repeat('ab', 480) + '){1000}'",
	"map(1..1000, max(bytes))", "map(1..1000, len(uniq(bytes)))",
	"map(payload, fromJSON(bytes))",
	"map(payload, map(payload, int(9 ** 99) % int(7 ** 60)))",
	"map(payload, map(payload, date('2026-01-01').Format('2006')))",
	"map(payload, map(payload, timezone('UTC')))",
	doubled + "x", doubled + "x == x", doubled + "toJSON(x)", doubled + "flatten(x)", doubled + "max(x)", doubled + "x in [x]",
}

var numbers = "[" + strings.Repeat("7,3,", 2500) + "1]"

func TestStepsAreBounded(t *testing.T) { // not parallel: it counts what is allocated
	need.NoRace(t)
	for _, text := range greedy {
		r := mustRule(t, rules.Options{Value: text})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		began := time.Now()
		_, err := r.Apply(message("a", numbers))
		took := time.Since(began)
		runtime.ReadMemStats(&after)
		if err == nil || !strings.Contains(err.Error(), "exceeds 1,000,000 steps") {
			t.Errorf("%s: %v", text, err)
		}
		if mb := (after.TotalAlloc - before.TotalAlloc) >> 20; mb > 100 || took > time.Minute {
			t.Errorf("%s took %s and %d MiB", text, took, mb)
		}
	}
	large := "[" + strings.Repeat("1,", rules.MaximumSteps) + "1]" // the bound grows with the payload
	if got, err := mustRule(t, rules.Options{Value: "sum(payload)"}).Apply(message("a", large)); joined(got) != "1000001" {
		t.Errorf("%s, %v", got, err)
	}
}

// A turn of a loop costs what it does: neither more, so that usual work fails, nor less.
func TestStepsOfLoops(t *testing.T) {
	t.Parallel()
	sources := &rules.Sources{Lookup: func(_, _ string) ([]byte, error) { return nil, nil }}
	for text, want := range map[string]string{
		`count(payload, "a-7" matches "^" + topic + "-[0-9]+$")`:    "5001",
		`count(0..4999, uint16be(bytes, # * 2) > 0)`:                "5000",
		`let key = string(payload); map(payload, lookup("t", key))`: "exceeds 1,000,000 steps",
	} {
		got, err := mustRule(t, rules.Options{Value: text, Sources: sources}).Apply(message("a", numbers))
		if joined(got) != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: have %.50s, %v; want %s", text, joined(got), err, want)
		}
	}
}

// Parts of such a variable would be those of the message.
func TestVariableHidesNoMessage(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"let payload = {a: 1}; payload.a", `let topic = split(client_id, "-"); topic[1]`} {
		if _, err := rules.New(rules.Options{Value: text}); err == nil || !strings.Contains(err.Error(), "rename the variable") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// BenchmarkBound shows the time after which each of them is stopped.
func BenchmarkBound(b *testing.B) {
	for _, text := range greedy {
		b.Run(text, func(b *testing.B) {
			r, m := mustRule(b, rules.Options{Value: text}), message("a", numbers)
			b.ReportAllocs()
			for b.Loop() {
				_, _ = r.Apply(m)
			}
		})
	}
}

func TestSteps(t *testing.T) {
	t.Parallel()
	r := mustRule(t, rules.Options{When: "payload.temp * 2 > 30 && any(payload.list, .v > 2)", Value: "payload.none + 1"})
	var got strings.Builder
	for _, s := range r.Explain(message("a", device)).Steps {
		if s.Err != nil {
			s.Value = "fails"
		}
		got.WriteString(s.Option + strings.Repeat(" ", s.Depth+1) + s.Expression + ": " + s.Value + "\n")
	}
	const want = `when    payload.temp: 21.5
when   payload.temp * 2: 43
when  payload.temp * 2 > 30: true
when   payload.list: [{"id":"a","v":1},{"id":"b","v":2.5}]
when  any(payload.list, .v > 2): true
when payload.temp * 2 > 30 && any(payload.list, .v > 2): true
value  payload.none: null
value payload.none + 1: fails
`
	if got.String() != want {
		t.Errorf("have\n%swant\n%s", &got, want)
	}
}
