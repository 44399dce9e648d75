package routemark

import (
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
)

func route(words ...string) []packets.UserProperty {
	return []packets.UserProperty{{Key: "other", Value: "A"}, {Key: Property, Value: strings.Join(words, " ")}}
}

func out(from, to, payload string) Stamp { return NewStamp(from, to, []byte(payload)) }

func in(from, to, payload string) Stamp {
	s := out(from, to, payload)
	s.Inbound = true
	return s
}

func TestClassify(t *testing.T) {
	t.Parallel()
	sent := out("t", "p/t", "x").After("A")
	for name, tt := range map[string]struct {
		user []packets.UserProperty
		next Stamp
		want Kind
	}{
		"no route":                      {nil, in("t", "t", "x"), New},
		"echo":                          {route(sent), in("p/t", "t", "x"), Echo},
		"echo under another local name": {route(sent), in("p/t", "u", "x"), Echo},
		"echo of release 0.6":           {route("A"), in("p/t", "t", "x"), Echo},
		"answer on the same topic":      {route(sent), in("p/t", "t", "y"), New},
		"answer with the same payload":  {route(sent), in("u", "u", "x"), New},
		"answer through a chain":        {route(sent, out("p/t", "p/t", "x").After("B"), in("u", "u", "x").After("B")), in("u", "u", "x"), New},
		"result of a rule":              {route(sent, "rule:r:1"), in("p/t", "t", "x"), New},
		"ring with prefixes":            {route(sent, out("p/t", "q/p/t", "x").After("B")), out("q/p/t", "p/q/p/t", "x"), Loop},
		"ring with an earlier release":  {route(sent, "B"), out("q/p/t", "p/q/p/t", "x"), Loop},
		"ring through a tenant":         {route(sent, Boundary, out("acme/p/t", "t", "x").After("B")), out("t", "p/t", "x"), Loop},
		"ring without other marks":      {route(in("t", "t", "x").After("A")), in("t", "t", "x"), Loop},
		"renamed in each round":         {route(sent, sent, sent, sent), out("u", "p/u", "x"), Loop},
		"damaged stamps":                {route("in: out:!!!!!!!!!!!!!!!! A in:AAAAAAAAAAAAAAAA!"), out("t", "t", "x"), Loop},
	} {
		if got, _ := Classify(tt.user, "A", tt.next); got != tt.want {
			t.Errorf("%s: got kind %d, want %d", name, got, tt.want)
		}
	}
}

func TestRemoveStamps(t *testing.T) {
	t.Parallel()
	user := route(out("t", "t", "secret").After("A"), "rule:r:1")
	RemoveStamps(user, true)
	if user[1].Value != "A rule:r:1" {
		t.Errorf("the route is %q", user[1].Value)
	}
}

// No earlier route keeps a bridge from recognizing its echo.
func FuzzClassify(f *testing.F) {
	f.Add("B in:AAAAAAAAAAAAAAAAzz rule:r:1 out:", "t", "x")
	f.Fuzz(func(t *testing.T, earlier, topic, payload string) {
		stamp := out(topic, topic, payload)
		stamp.At = time.UnixMilli(1_800_000_000_000)
		kind, at := Classify(route(earlier, stamp.After("A")), "A", in(topic, topic, payload))
		if kind != Echo || !at.Equal(stamp.At) {
			t.Errorf("got kind %d and time %v", kind, at)
		}
	})
}
