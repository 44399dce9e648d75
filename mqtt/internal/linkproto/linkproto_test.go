package linkproto

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/packets"
)

// Queued messages are stored with their metadata, and older releases read it, so these numbers are fixed.
func TestMetadataEncoding(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ got, want Metadata }{
		"ID only":       {NewMetadata(0, 5), Metadata{1, 1, 6}},
		"retained":      {NewMetadata(Retain, 2<<24|3), Metadata{3, 3, 4}},
		"retained copy": {NewMetadata(RetainedCopy|QoSFlags(2), 0), Metadata{1 | 4 | 2<<9, 1, 1}},
		"one group":     {NewMetadata(OnlyGroup, 0).With(7), Metadata{9, 1, 1, 1, 8}},
		"other groups":  {Metadata(nil).WithFlags(ExceptGroups), Metadata{17, 1, 1}},
		"degraded":      {NewMetadata(DegradedCopy|OriginalSent, 0).With(9), Metadata{1 | 32 | 64, 1, 1, 1, 10}},
		"remainder":     {NewMetadata(Remainder, 0), Metadata{129, 1, 1}},
		"timestamp":     {NewMetadata(0, 0).WithTimestamp(1<<48 | 2), Metadata{257, 1, 1, 1, 2, 1, 3}},
	} {
		if !slices.Equal(c.got, c.want) || !c.got.IsValid() {
			t.Errorf("%s: got %v, want %v", name, c.got, c.want)
		}
	}
}

func TestMetadataRoundTrip(t *testing.T) {
	t.Parallel()
	const value, at, group, seq = 1<<48 - 1, 1_800_000_000_000_000, 0xabcdef012345, 77
	m, gotSeq := NewMetadata(DegradedCopy|QoSFlags(1), value).WithTimestamp(at).With(group).With(seq).CutSequence()
	gotAt, timed := m.Timestamp()
	if m.Value() != value || m.QoS() != 1 || gotSeq != seq || !timed || gotAt != at || !m.ListsGroup(group) || m.ListsGroup(seq) {
		t.Errorf("decoded %v with sequence number %d and timestamp %d", m, gotSeq, gotAt)
	}
}

func TestMetadataTooShort(t *testing.T) {
	t.Parallel()
	for _, m := range []Metadata{{1}, {1, 1}, {1, 1, 1, 1}, {1 | DegradedCopy, 1, 1}} {
		if m.IsValid() {
			t.Errorf("%v is accepted", m)
		}
	}
}

func TestVersionIDInStoredProperties(t *testing.T) {
	t.Parallel()
	own := []byte{byte(packets.PropPayloadFormatIndicator), 1}
	stored := VersionID(1<<24 | 200).PrependTo(own)
	if want := []byte{0x0b, 2, 0x0b, 0xc9, 1, 1, 1}; !bytes.Equal(stored, want) {
		t.Fatalf("stored %x, want %x", stored, want)
	}
	if v, rest := CutVersionID(stored); v != 1<<24|200 || !bytes.Equal(rest, own) {
		t.Errorf("read %d and %x", v, rest)
	}
	if v, rest := CutVersionID(own); v != 0 || !bytes.Equal(rest, own) {
		t.Errorf("without a version: read %d and %x", v, rest)
	}
}

func TestHelloRoundTrip(t *testing.T) {
	t.Parallel()
	sent := Hello{Fresh: true, DegradedReceived: 42, Flags: true}
	var wire bytes.Buffer
	if err := errors.Join(WriteHello(&wire, sent.Connect("id", "b")), WriteHello(&wire, sent.Connack())); err != nil {
		t.Fatal(err)
	}
	connect, err := ReadHello[*packets.Connect](&wire)
	if err != nil || HelloOfConnect(connect) != sent || CheckConnect(connect, "b") != nil {
		t.Fatalf("CONNECT %+v, %v", connect, err)
	}
	if err := CheckConnect(connect, "c"); err == nil || !strings.Contains(err.Error(), "check the addresses") {
		t.Errorf("at the wrong member: %v", err)
	}
	if _, err := ReadHello[*packets.Connect](bytes.NewReader(wire.Bytes())); !errors.Is(err, errNoHello) {
		t.Errorf("a CONNACK in place of a CONNECT: %v", err)
	}
	if connack, err := ReadHello[*packets.Connack](&wire); err != nil || HelloOfConnack(connack) != sent {
		t.Errorf("CONNACK %+v, %v", connack, err)
	}
}
