package source_test

import (
	"bytes"
	"compress/gzip"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/source"
	"github.com/linnetmq/linnet/internal/quote"
)

func gzipped(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write([]byte(text)); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestCompressedBodies(t *testing.T) {
	t.Parallel()
	small := gzipped(t, `{"t":1}`)
	for _, tt := range []struct{ encoding, body, answer string }{
		{"gzip", small, "200"},
		{"X-GZIP", small, "200"},
		{"identity", `{"t":1}`, "200"},
		{"br", "x", "415 unsupported Content-Encoding"},
		{"gzip, gzip", small, "415 "},
		{"gzip", `{"t":1}`, "400 Content-Encoding is gzip, but the body is not valid gzip"},
		{"gzip", small[:len(small)-1], "400 "},
		{"gzip", gzipped(t, strings.Repeat("x", 101)), "413 the decompressed body exceeds maximum_size (100 bytes)"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := source.ReceiverOptions{Signature: &source.Signature{Header: "X-Sig", Secret: "secret"}, MaximumSize: 100}
			s, _, c := receiving(t, nil, source.Options{Topic: "a/${payload.t}"}, o)
			mac := hmac.New(sha256.New, []byte("secret")) // of the bytes that are sent
			mac.Write([]byte(tt.body))
			if got := post(s, "", tt.body, fmt.Sprintf("X-Sig: %x", mac.Sum(nil)), "Content-Encoding: "+tt.encoding); !strings.HasPrefix(got, tt.answer) {
				t.Fatalf("%s: have %s, want %s", tt.encoding, got, tt.answer)
			}
			if tt.answer == "200" {
				if pk := c.Message(); pk.Topic != "a/1" || string(pk.Payload) != `{"t":1}` {
					t.Errorf("%s: have %s %q", tt.encoding, pk.Topic, pk.Payload)
				}
			} else if st := s.Status(); st.Refused != 1 || st.Received != 0 {
				t.Errorf("%s: %+v", tt.encoding, st)
			}
		})
	}
}

// The management API omits quotations for keys that may not read messages.
func TestErrorsMarkDataAsQuotations(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"secret", "a/secret/+", "$secret", "»secret«"} {
		synctest.Test(t, func(t *testing.T) {
			s, _, _ := receiving(t, nil, source.Options{Topic: "${payload}", Within: []string{"a/#"}}, withKey(""))
			post(s, "", topic, login)
			if text := s.Status().LastError; !strings.Contains(text, "secret") || strings.Contains(quote.Omit(text), "secret") {
				t.Errorf("%s becomes %s", text, quote.Omit(text))
			}
		})
	}
}
