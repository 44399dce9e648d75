package webhook

import (
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
)

func TestLine(t *testing.T) {
	t.Parallel()
	const usual = "m,room=${topic[1]} ${payload}"
	for _, tt := range []struct{ template, topic, payload, want string }{
		{lineExample, "a/hall", `{"temp":21.50}`, "climate,room=hall temp=21.50 1769860800005000000"},
		{usual, "a", `{"b":{"on":true,"l":[1,"x"]},"a":-1e3,"n":null}`, `m a=-1e3,b_l_0=1,b_l_1="x",b_on=true`},
		{usual, "a/x y,z=1\nm", `{"k ,=":"\"\\\n"}`, `m,room=x\ y\,z\=1\nm k\ \,\=="\"\\\\n"`},
		{`a\ b,c\,d=e\=f g="h \"${payload}\"",i=1i,j=true`, "a", "1", `a\ b,c\,d=e\=f g="h \"1\"",i=1i,j=true`},
		{usual, "a", `{"time":"12:00","a":{"time":1}}`, `m a_time=1,time_="12:00"`},
		{usual, "a", `{"a":{"b":1},"a_b":2}`, `! both named "a_b"`},
		{usual, "a", `{"l":[1],"l_0":2}`, `! both named "l_0"`},
		{usual, "a", `{"time":1,"time_":2}`, `! both named "time_"`},
		{`m ${payload},a=1`, "a", `{"a":2}`, `! both named "a"`},
		{`m ${payload},a=${payload.a}i,b="${payload.b}"`, "a", `{"a":1,"b":2}`, `m a=1,b=2,a=1i,b="2"`},
		{usual, "a", `{"a":"\ud800"}`, "! not valid UTF-8"},
		{usual, "a", `{"a":"\ud83d\ude00\\ud800"}`, `m a="😀\\ud800"`},
		{`m v="${payload}"`, "a", "\xff", "! not valid UTF-8"},
		{usual, "a", `{"a":[` + strings.Repeat("{},", maxDecoded) + `1]}`, "! more than 1000 fields"},
		{`m v=${payload}`, "a", " 7\n", "m v=7"},
		{`m v=${payload}`, "a", `1,evil=2`, `m v="1,evil=2"`},
		{`m a=${payload["a b"]}i,b=${payload.b}i,c=${payload.c} ${payload.t}`, "a", `{"a b":9007199254740993}`, "m a=9007199254740993i"},
		{`m a=${payload}`, "a", "9007199254740992", "m a=9007199254740992"},
		{`m a=${payload}`, "a", "9007199254740993", "! InfluxDB would round 9007199254740993"},
		{`m a=${payload}`, "a", "1e999", "! InfluxDB would round"},
		{`m a=${payload}i`, "a", "1.5", `! "1.5" is not a 64-bit integer`},
		{`m a=1 ${payload}`, "a", "1\nm a=2", "! is not an integer"},
		{`m a=${payload.a}`, "a", "{}", "! none of the fields"},
		{usual, "a", "21.5", "! name the field, for example value=${payload}"},
		{usual, `a/b\`, `{"a":1}`, "! it contains a backslash"},
		{usual, "a", `{"":1}`, "! makes a name empty"},
		{usual, "a", `{"a":[` + strings.Repeat("1,", maxFields) + `1]}`, "! more than 1000 fields"},
		{"${payload} a=1", "a", "#m", "! marks a comment"},
	} {
		l, err := parseLine(tt.template)
		if err != nil {
			t.Fatalf("%s: %v", tt.template, err)
		}
		got, err := l.of(bridgetest.Published("c", tt.topic, tt.payload))
		if want, fails := strings.CutPrefix(tt.want, "! "); fails && (err == nil || !strings.Contains(err.Error(), want)) || !fails && (err != nil || string(got) != want+"\n") {
			t.Errorf("%s of %.80s\nhave %.80s, %v\nwant %s", tt.template, tt.payload, got, err, tt.want)
		}
	}
}

// FuzzLine holds every line to the grammar, with the tag and the time that its template has.
func FuzzLine(f *testing.F) {
	const (
		name  = `(\\[ ,=nrt]|[^ ,=\\"\n\r])+`
		field = name + `=("(\\[\\"]|[^\\"\n\r])*"|true|false|-?[0-9][-+.eE0-9]*)`
	)
	grammar := regexp.MustCompile(`^m(,t=` + name + `)? ` + field + `(,` + field + `)* 1769860800005\n$`)
	l, err := parseLine(`m,t=${topic} ${payload},all="${payload}" ${at.ms}`)
	if err != nil {
		f.Fatal(err)
	}
	f.Add("a b,c=d\n", `{"a b":[1,"\"\\\n",{"c":true}]}`)
	f.Add(`\`, `{"\\":1}`)
	f.Fuzz(func(t *testing.T, topic, payload string) {
		if got, err := l.of(bridgetest.Published("c", topic, payload)); err == nil && !grammar.Match(got) {
			t.Errorf("%q", got)
		}
	})
}
