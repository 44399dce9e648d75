package payload_test

import (
	"bytes"
	"encoding/hex"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/linnetmq/linnet/internal/payload"
)

func unhex(text string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

// expect compares a decoded value as JSON, or an error by a part of its text behind "error: ".
func expect(t *testing.T, value any, err error, want string) {
	t.Helper()
	if part, fails := strings.CutPrefix(want, "error: "); fails {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, %v; want an error with %q", value, err, part)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, err := payload.JSON(value); string(got) != want || err != nil {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
}

var samples = []struct {
	name    string
	format  payload.Format
	payload []byte
	want    string
}{
	{"cbor map", "cbor", unhex("a2 6174 fa41ad999a 626f6e f5"), `{"on":true,"t":21.7}`},
	{"cbor numbers as keys", "cbor", unhex("a2 00 613c 21 24"), `{"-2":-5,"0":"<"}`},
	{"cbor large numbers", "cbor", unhex("83 1bffffffffffffffff 3bffffffffffffffff fa4f800000"), `[18446744073709551615,"-18446744073709551616",4294967296]`},
	{"cbor double", "cbor", unhex("fb3fb999999999999a"), `0.1`},
	{"cbor double that fits a single", "cbor", unhex("fb4132d68740000000"), `1234567.25`},
	{"cbor double with the bits of a single", "cbor", unhex("fb4035104000000000"), `21.0634765625`},
	{"cbor single with few digits", "cbor", unhex("fa4996b43a"), `1234567.25`},
	{"cbor decimal fractions", "cbor", unhex("84 c48221196ab3 c4820224 c4822100 c482001bffffffffffffffff"), `[273.15,-500,0,18446744073709551615]`},
	{"cbor decimal fractions beyond a double", "cbor", unhex("82 c48221c249010000000000000001 c48219040001"), `["18446744073709551617e-2","1e1024"]`},
	{"cbor bigfloat", "cbor", unhex("c5822003"), `1.5`},
	{"cbor broken fraction", "cbor", unhex("c48221f93e00"), "error: not a pair of integers"},
	{"cbor of indefinite length", "cbor", unhex("d9d9f7 bf 6161 9f 01 80 ff 4101 7f61786179ff ff"), `{"AQ==":"xy","a":[1,[]]}`},
	{"cbor with more after it", "cbor", unhex("01 01"), "error: the payload is not CBOR"},
	{"cbor time, tag, bytes, no number", "cbor", unhex("84 c11a65000000 d82a01 420102 f97e00"), `["2023-09-12T06:06:56Z",1,"AQI=","NaN"]`},
	{"cbor cut off", "cbor", unhex("a2 6174 01"), "error: the payload is not CBOR"},
	{"cbor that announces much", "cbor", unhex("9a003fffff 01"), "error: the payload is not CBOR"},
	{"cbor too deep", "cbor", append(bytes.Repeat([]byte{0x81}, 65), 1), "error: nested level"},
	{"cbor keys that become one string", "cbor", unhex("a2 01 01 6131 02"), "error: a map has a duplicate key"},
	{"json for cbor", "cbor", []byte(`{"t":21.7}`), "error: the payload is not CBOR"},
	{"msgpack map", "msgpack", unhex("83 a174 ca41ad999a 07 d0fb a16c 92 c0 c4020102"), `{"7":-5,"l":[null,"AQI="],"t":21.7}`},
	{"msgpack large number, time, extension", "msgpack", unhex("93 cfffffffffffffffff d6ff65000000 d42a07"), `[18446744073709551615,"2023-09-12T06:06:56Z",{"data":"Bw==","type":42}]`},
	{"msgpack that ends with a time", "msgpack", unhex("81 a174 d6ff65000000"), `{"t":"2023-09-12T06:06:56Z"}`},
	{"msgpack times of 96 and 64 bits", "msgpack", unhex("92 c70cff00000001ffffffffffffffff d7ff7735940065000000"), `["1969-12-31T23:59:59.000000001Z","2023-09-12T06:06:56.5Z"]`},
	{"msgpack extensions of the application", "msgpack", unhex("93 c70c05000000000000000000000000 c70004 01"), `[{"data":"AAAAAAAAAAAAAAAA","type":5},{"data":"","type":4},1]`},
	{"msgpack extension cut off", "msgpack", unhex("c9ffffffff 01 02"), "error: the payload is not MessagePack"},
	{"msgpack extension without a length", "msgpack", unhex("c8 00"), "error: the payload is not MessagePack"},
	{"msgpack broken time", "msgpack", unhex("d5ff0000"), "error: a timestamp has 2 bytes"},
	{"msgpack that announces much", "msgpack", unhex("ddffffffff 01"), "error: the payload is not MessagePack"},
	{"msgpack too deep", "msgpack", append(bytes.Repeat([]byte{0x91}, 65), 1), "error: exceeds 64 levels"},
	{"msgpack keys that become one string", "msgpack", unhex("82 01 01 a131 02"), "error: a map has a duplicate key"},
	{"msgpack in Latin-1", "msgpack", unhex("83 a1fc 93 a4fc225c0a 90 80 a1f6 c40101 a174 07"), "{\"t\":7,\"\xf6\":\"AQ==\",\"\xfc\":[\"\xfc\\\"\\\\\\u000a\",[],{}]}"},
	{"json for msgpack", "msgpack", []byte(`{"t":21.7}`), "error: trailing bytes after the value: 9"},
	{"too long", "msgpack", make([]byte, payload.MaximumSize+1), "error: exceeds the limit of 1048576"},
	{
		"sparkplug", "sparkplug", message(1, 1000, 2, message(1, "t", 3, 999, 4, 9, 12, float32(21.7)), 3, 4),
		`{"list":[{"datatype":"Float","name":"t","timestamp":999,"value":21.7}],"metrics":{"t":21.7},"seq":4,"timestamp":1000}`,
	},
	{"json for sparkplug", "sparkplug", []byte(`{"online":true}`), "error: the payload is not Sparkplug B"},
	{"protobuf without a schema", "protobuf", message(1, 1), "error: add one under payloads"},
}

func TestFormats(t *testing.T) {
	t.Parallel()
	for _, s := range samples {
		t.Run(s.name, func(t *testing.T) {
			value, err := new(payload.Decoder).Decode(s.format, "a", s.payload)
			expect(t, value, err, s.want)
		})
	}
}

// message encodes pairs of a field's number and its value.
func message(pairs ...any) []byte {
	b := []byte{}
	for i := 0; i < len(pairs); i += 2 {
		id := protowire.Number(pairs[i].(int))
		switch v := pairs[i+1].(type) {
		case int:
			b = protowire.AppendVarint(protowire.AppendTag(b, id, protowire.VarintType), uint64(v))
		case float32:
			b = protowire.AppendFixed32(protowire.AppendTag(b, id, protowire.Fixed32Type), math.Float32bits(v))
		case float64:
			b = protowire.AppendFixed64(protowire.AppendTag(b, id, protowire.Fixed64Type), math.Float64bits(v))
		case string:
			b = protowire.AppendString(protowire.AppendTag(b, id, protowire.BytesType), v)
		case []byte:
			b = protowire.AppendBytes(protowire.AppendTag(b, id, protowire.BytesType), v)
		}
	}
	return b
}

func TestValuesOfSparkplug(t *testing.T) {
	t.Parallel()
	deep := message(1, "x")
	for range 70 {
		deep = message(18, message(2, deep))
	}
	for name, c := range map[string]struct {
		metric []byte
		want   string
	}{
		"Int8 in one byte":   {message(4, 1, 10, 0xe9), "-23"},
		"Int16 in all bytes": {message(4, 2, 10, -300), "-300"},
		"Int64":              {message(4, 4, 11, -2), "-2"},
		"UInt32":             {message(4, 7, 10, -1), "4294967295"},
		"UInt64":             {message(4, 8, 11, -1), "18446744073709551615"},
		"Double":             {message(4, 10, 13, 0.1), "0.1"},
		"Boolean":            {message(4, 11, 14, 1), "true"},
		"String":             {message(4, 12, 15, "on"), `"on"`},
		"String in Latin-1":  {message(4, 12, 15, "\xb0C"), "\"\xb0C\""},
		"null":               {message(4, 3, 7, 1, 10, 0), "null"},
		"Bytes":              {message(4, 17, 16, "\x01\x02"), `"AQI="`},
		"Int16Array":         {message(4, 23, 16, unhex("feff 0001")), "[-2,256]"},
		"FloatArray":         {message(4, 30, 16, unhex("9a99ad41")), "[21.7]"},
		"BooleanArray":       {message(4, 32, 16, unhex("03000000 a0")), "[true,false,true]"},
		"StringArray":        {message(4, 33, 16, "a\x00\x00b\x00"), `["a","","b"]`},
		"array cut off":      {message(4, 24, 16, "abc"), "error: an array of Int32 has an invalid size of 3 bytes"},
		"too few bits":       {message(4, 32, 16, unhex("ffffffff a0")), "error: does not match its declared length"},
		"DataSet": {
			message(4, 16, 17, message(2, "n", 2, "s", 3, 3, 3, []byte{12}, 4, message(1, message(1, -1), 1, message(6, "a")))),
			`{"columns":["n","s"],"rows":[[-1,"a"]]}`,
		},
		"Template": {
			message(4, 19, 18, message(2, message(1, "rpm", 4, 3, 10, 7), 3, message(1, "p", 2, 12, 8, "v"), 4, "Motor")),
			`{"metrics":{"rpm":7},"parameters":{"p":"v"},"template_ref":"Motor"}`,
		},
		"templates too deep": {deep, "error: exceeds 64 levels"},
	} {
		t.Run(name, func(t *testing.T) {
			value, err := payload.Sparkplug(message(2, append(c.metric, message(1, "m")...)))
			if err == nil {
				value = value.(map[string]any)["metrics"].(map[string]any)["m"]
			}
			expect(t, value, err, c.want)
		})
	}
}

func TestBirthsGiveNamesAndTypes(t *testing.T) {
	t.Parallel()
	var d payload.Decoder
	data := message(2, message(2, 7, 10, -4))
	for _, step := range []struct {
		topic   string
		payload []byte
		want    string
	}{
		{"spBv1.0/plant/DDATA/edge/oven", data, "error: request a rebirth"},
		{
			"spBv1.0/plant/DBIRTH/edge/oven", message(2, message(1, "temp", 2, 7, 4, 3, 9, message(1, "engUnit", 2, message(1, 12, 8, "C")), 10, 1)),
			`"properties":{"engUnit":"C"}`,
		},
		{"spBv1.0/plant/DDATA/edge/oven", data, `"metrics":{"temp":-4}`},
		{"spBv1.0/plant/DDATA/other/oven", data, "error: request a rebirth"},
		{"spBv1.0/STATE/host", []byte(`{"online":true}`), `{"online":true}`},
	} {
		d.Witness(step.topic, step.payload)
		got, err := d.AsJSON(step.topic, "", step.payload)
		if strings.HasPrefix(step.want, "error: ") {
			expect(t, got, err, step.want)
		} else if err != nil || !strings.Contains(string(got), step.want) {
			t.Errorf("%s: %s, %v; want %s in it", step.topic, got, err, step.want)
		}
	}
}

func TestNamesThatAreNotUTF8(t *testing.T) {
	t.Parallel()
	const topic = "spBv1.0/g/NBIRTH/n"
	var d payload.Decoder
	birth := message(2, message(1, "T_\xe4", 4, 3, 10, 1), 2, message(1, "T_\xf6", 4, 3, 10, 2))
	if got, err := d.AsJSON(topic, "", birth); err != nil || !strings.Contains(string(got), "\"metrics\":{\"T_\xe4\":1,\"T_\xf6\":2}") {
		t.Errorf("forwarded %q, %v", got, err)
	}
	_, shown, err := d.Preview("", topic, "", birth)
	expect(t, shown, err, "error: not valid UTF-8")
}

func TestFormatOf(t *testing.T) {
	t.Parallel()
	var d payload.Decoder
	d.Choose([]payload.Choice{{Filters: []string{"x", "meters/#"}, Format: "msgpack"}, {Filters: []string{"meters/a"}, Format: "cbor"}})
	for _, c := range []struct {
		topic, contentType string
		want               payload.Format
	}{
		{"meters/a", "application/cbor", "msgpack"},
		{"a", "Application/SenML+CBOR; v=1", "cbor"},
		{"a", "application/x-msgpack", "msgpack"},
		{"a", "application/json", ""},
		{"spBv1.0/g/NDATA/n", "", "sparkplug"},
		{"$sparkplug/certificates/spBv1.0/g/NBIRTH/n", "", "sparkplug"},
		{"spBv1.0/STATE/host", "", ""},
	} {
		if got := d.FormatOf(c.topic, c.contentType); got != c.want {
			t.Errorf("FormatOf(%q, %q) = %q, want %q", c.topic, c.contentType, got, c.want)
		}
	}
}

const schemaText = `syntax = "proto3";
package plant;
import "google/protobuf/timestamp.proto";
message Reading {
  enum State { OFF = 0; ON = 1; }
  float temp = 1;
  sint32 step = 2;
  State state = 3;
  repeated uint64 counts = 4;
  map<int32, string> labels = 5;
  google.protobuf.Timestamp at = 6;
  optional bool door = 7;
}
`

func TestSchemas(t *testing.T) {
	t.Parallel()
	reading := message(1, float32(21.7), 2, 3, 3, 1, 4, -1, 5, message(1, 2, 2, "b"), 6, message(1, 0x65000000), 99, 1)
	whole := `{"at":"2023-09-12T06:06:56Z","counts":[18446744073709551615],"labels":{"2":"b"},"state":"ON","step":-2,"temp":21.7}`
	set, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{{
		Name: new("a.proto"), MessageType: []*descriptorpb.DescriptorProto{{Name: new("A"), Field: []*descriptorpb.FieldDescriptorProto{
			{Name: new("n"), Number: new(int32(2)), Type: descriptorpb.FieldDescriptorProto_TYPE_INT32.Enum()},
		}}},
	}}})
	for name, c := range map[string]struct {
		file, text, message string
		payload             []byte
		want                string
	}{
		"the only message": {"a.proto", schemaText, "", reading, whole},
		"saved by Windows": {"a.proto", "\ufeff" + strings.ReplaceAll(schemaText, "\n", "\r\n"), "Reading", reading, whole},
		"defaults":         {"a.proto", schemaText, "plant.Reading", nil, `{"counts":[],"labels":{},"state":"OFF","step":0,"temp":0}`},
		"descriptor set":   {"a.desc", string(set), "", reading, `{"n":3}`},
		"cut off":          {"a.proto", schemaText, "", reading[:3], "error: the payload is not a Protobuf message plant.Reading"},
		"too many fields":  {"a.proto", schemaText + "message L { repeated Reading r = 1; }", "L", bytes.Repeat(message(1, ""), 150_000), "error: more than 1048576 fields"},
		"proto2, Latin-1":  {"a.proto", `syntax = "proto2"; message A { optional string s = 1; }`, "", message(1, "\xb0C"), "{\"s\":\"\xb0C\"}"},
		"which message":    {"a.proto", schemaText + "message B {}", "", nil, "error: a message name is required; use one of plant.B, plant.Reading"},
		"no such message":  {"a.proto", schemaText, "Readng", nil, "error: no message named Readng; the schema defines plant.Reading"},
		"a mistake":        {"a.proto", schemaText + "message {", "", nil, "error: a.proto:14:"},
		"a missing import": {"a.proto", `import "b.proto";`, "", nil, "error: b.proto"},
		"Struct": {
			"a.proto", `syntax = "proto3"; import "google/protobuf/struct.proto"; message A { google.protobuf.Struct o = 1; }`, "",
			message(1, message(1, message(1, "t", 2, message(2, 0.0)), 1, message(1, "l", 2, message(6, message(1, message(1, 0), 1, message(3, "x"), 1, message(5, "")))))),
			`{"o":{"l":[null,"x",{}],"t":0}}`,
		},
		"an import from the root": {"net/a.proto", `syntax = "proto3"; import "common/part.proto"; message A { Part p = 1; }`, "", message(1, message(1, 5)), `{"p":{"n":5}}`},
		"text, another name":      {"a.txt", schemaText, "", nil, "error: give it the extension .proto"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			file := filepath.Join(dir, c.file)
			if err := os.CopyFS(dir, fstest.MapFS{
				c.file: {Data: []byte(c.text)}, "common/part.proto": {Data: []byte(`syntax = "proto3"; message Part { int32 n = 1; }`)},
			}); err != nil {
				t.Fatal(err)
			}
			var value any
			schema, err := payload.LoadSchema(file, c.message)
			if err == nil {
				value, err = schema.Decode(c.payload)
			}
			expect(t, value, err, c.want)
		})
	}
}

// Whatever is decoded can be written as JSON.
func FuzzDecode(f *testing.F) {
	for _, s := range samples {
		if len(s.payload) < 1000 {
			f.Add(s.payload)
		}
	}
	var d payload.Decoder
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, format := range []payload.Format{payload.FormatCBOR, payload.FormatMessagePack, payload.FormatSparkplug} {
			if value, err := d.Decode(format, "spBv1.0/g/NBIRTH/n", b); err == nil {
				if _, err := payload.JSON(value); err != nil {
					t.Errorf("%s: %v", format, err)
				}
			}
		}
	})
}

func TestAliasesDoNotBlowUpAMessage(t *testing.T) {
	t.Parallel()
	var d payload.Decoder
	d.Witness("spBv1.0/g/NBIRTH/n", message(2, message(1, strings.Repeat("n", 500), 2, 1)))
	one := message(2, message(2, 1))
	if _, err := d.AsJSON("spBv1.0/g/NDATA/n", "", bytes.Repeat(one, 1000)); err != nil {
		t.Error(err)
	}
	if text, err := d.AsJSON("spBv1.0/g/NDATA/n", "", bytes.Repeat(one, 20_000)); err == nil {
		t.Errorf("%d bytes became %d", 20_000*len(one), len(text))
	}
}
