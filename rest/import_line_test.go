package rest

import (
	"fmt"
	"strings"
	"testing"
)

func TestImportOfMosquittoLines(t *testing.T) {
	t.Parallel()
	for _, user := range []string{`{"a":"1","a":"2"}`, `[{"a":"1"},{"a":"2"}]`} {
		pk, err := parseImport([]byte(`{"tst":"2026-01-31T12:00:00.000000Z+0000","topic":"a/b","qos":1,"retain":1,"payloadlen":2,"mid":1,"properties":` +
			`{"content-type":"text/plain","message-expiry-interval":60,"correlation-data":"x","user-properties":` + user + `},"payload":"é"}`))
		if err != nil {
			t.Fatal(err)
		}
		p := &pk.Properties
		have := fmt.Sprintf("%s %s %d %t %s %d %s %v", pk.Topic, pk.Payload, pk.QoS, pk.Retain, p.ContentType, p.MessageExpiryInterval, p.CorrelationData, p.User)
		if have != "a/b é 1 true text/plain 60 x [{a 1} {a 2}]" {
			t.Error(have)
		}
	}
}

func TestImportRefusesWhatItWouldMisread(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"payload":"b24=","encoding":"base64"`:      `the encoding "base64" is not supported`,
		`"payload":"6f6e","payload_encoding":"hex"`: `the encoding "hex" is not supported`,
		`"payload":"a","payloadlen":3`:              "payloadlen is 3, but the payload has 1 bytes",
		`"payload":{"a":1}`:                         "payload must be a string; found: object",
		`"payload":"a","qos":"1"`:                   "qos must be a whole number",
	} {
		if _, err := parseImport([]byte(`{"topic":"a",` + fields + `}`)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v", fields, err)
		}
	}
}
