package rules_test

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/rules"
)

// Bytes that are not UTF-8 arrive unchanged or encoded, or the message fails. They are never replaced.
func TestBytesAreNotReplaced(t *testing.T) {
	t.Parallel()
	const latin1 = "{\"unit\":\"\xb0C\",\"temp\":7}"
	for _, tt := range []struct{ value, payload, want string }{
		{"{d: payload}", "S\x80S", ""},
		{"[payload.unit]", latin1, ""},
		{"merge(payload, {a: 1})", latin1, ""},
		{"toJSON(payload)", latin1, ""},
		{"upper(payload.unit)", latin1, ""},
		{"[payload]", `"\ud800"`, ""},
		{"payload", "S\x80S", "S\x80S"},
		{"payload.unit", latin1, "\xb0C"},
		{"[toBase64(payload)]", "S\x80S", `["U4BT"]`},
		{"[payload.temp, toHex(payload.unit)]", latin1, `[7,"b043"]`},
	} {
		got, err := mustRule(t, rules.Options{Value: tt.value}).Apply(message("a", tt.payload))
		if tt.want == "" && (err == nil || !strings.Contains(err.Error(), "not valid UTF-8")) || tt.want != "" && (err != nil || string(got[0]) != tt.want) {
			t.Errorf("%s of %q: %q, %v", tt.value, tt.payload, got, err)
		}
	}
}

func TestChangedTellsLongBinaryPayloadsApart(t *testing.T) {
	t.Parallel()
	r := mustRule(t, rules.Options{When: "changed(payload)"})
	for i, want := range []int{1, 0, 1} {
		if got, err := r.Apply(message("a", strings.Repeat([]string{"\x80", "\x80", "\x81"}[i], 300))); err != nil || len(got) != want {
			t.Errorf("message %d: %d results, %v", i, len(got), err)
		}
	}
}

func TestPayloadFormatIndicatorOnlyForUTF8(t *testing.T) {
	t.Parallel()
	p := mustPublisher(t, rules.PublisherOptions{Topic: "a", Origin: rules.Origin{Made: true}})
	w, _ := rules.NewRewriter(nil, "", "")
	for payload, want := range map[string]byte{"21 °C": 1, "\x01\x00\xd7": 0} {
		m := message("a", payload)
		m.Properties.PayloadFormatIndicator = 1
		if pk, err := p.Packet(m); err != nil || pk.Properties.PayloadFormatIndicator != want {
			t.Errorf("published %q: %+v, %v", payload, pk, err)
		}
		if sent, err := w.Rewrite(m); err != nil || sent.Properties.PayloadFormatIndicator != want {
			t.Errorf("forwarded %q: %+v, %v", payload, sent, err)
		}
	}
}

func TestPublisherEncodesThePayloadAsPublished(t *testing.T) {
	t.Parallel()
	sources := &rules.Sources{Decode: func(_, _ string, _ []byte) ([]byte, error) { return []byte(`{"a":1}`), nil }}
	p := mustPublisher(t, rules.PublisherOptions{Topic: "a", Payload: "[${payload.a},${hex(payload)}]", Origin: rules.Origin{Sources: sources}})
	if pk, err := p.Packet(message("a", "\xa1\x61a\x01")); err != nil || string(pk.Payload) != `[1,"a1616101"]` {
		t.Errorf("%+v, %v", pk, err)
	}
	p = mustPublisher(t, rules.PublisherOptions{Topic: "a", Payload: "[${payload}]"})
	if pk, err := p.Packet(message("a", "\x80")); err == nil {
		t.Errorf("published %q", pk.Payload)
	}
}
