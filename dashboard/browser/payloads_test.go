package browser

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"testing"
)

func TestPayloads(t *testing.T) {
	t.Parallel()
	schema := filepath.Join(t.TempDir(), "reading.proto")
	if err := os.WriteFile(schema, []byte(`syntax = "proto3"; message Reading { int32 level = 1; }`), 0o600); err != nil {
		t.Fatal(err)
	}
	b := startBroker(t, "--config", configured(t, "payloads: [{filters: [proto], schema_file: '"+schema+"'}]"))
	publish := func(topic, contentType, payload string) {
		b.api("POST", "publish", fmt.Sprintf(`{"topic":%q,"content_type":%q,"payload_base64":%q,"retain":true}`,
			topic, contentType, base64.StdEncoding.EncodeToString([]byte(payload))), nil)
	}
	var picture bytes.Buffer
	if err := png.Encode(&picture, image.NewGray(image.Rect(0, 0, 40, 30))); err != nil {
		t.Fatal(err)
	}
	publish("image", "", picture.String())
	publish("damaged", "", picture.String()[:20])
	publish("cbor", "application/cbor", "\xa1\x61n\x1b\xff\xff\xff\xff\xff\xff\xff\xff")
	publish("proto", "", "\x08\x07")
	publish("unknown", "", "\x81\xa1a\x01")
	p := logIn(t, b)
	p.open("#/retained")
	for _, row := range []string{`{"level":7}`, "PNG image", `{"n":18446744073709551615}`, "81 a1 61 01", "4 B"} {
		p.see("tbody", row)
	}
	p.click("image")
	p.until("the image", `all('.picture img')[0]?.naturalWidth === 40`)
	p.open("#/topics?topic=damaged")
	p.see(".detail", "cannot be decoded as an image")
	p.open("#/topics?topic=cbor")
	p.see(".payload", "{\n  \"n\": 18446744073709551615\n}")
	p.open("#/topics?topic=unknown")
	p.see(".payload", "81 a1 61 01")
	p.fill("Decode as", "cbor")
	p.see(".detail", "cannot be decoded as CBOR")
	p.fill("Decode as", "msgpack")
	p.see(".payload", `"a": 1`)

	p.open("#/topics?topic=spBv1.0/%23")
	p.see(".detail", "No messages since you opened")
	publish("spBv1.0/g/NBIRTH/n", "", "\x12\x0c\x0a\x04temp\x10\x07\x20\x03\x50\x01") // temp, alias 7, Int32, 1
	publish("spBv1.0/g/NDATA/n", "", "\x12\x04\x10\x07\x50\x02")                      // alias 7, 2
	p.see(".payload", `"temp": 2`)
}
