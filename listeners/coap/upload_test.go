package coap

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pion/dtls/v3"
	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/test/logbuffer"
	"github.com/linnetmq/linnet/test/testcert"
)

func TestUploadsWithoutRequestTags(t *testing.T) {
	t.Parallel()
	const more, done, refused = codes.Continue, codes.Changed, codes.RequestEntityIncomplete
	type step struct {
		block string // the letter that fills its 16 bytes, its number, and a period if it is the last
		token string
		size1 uint32
		want  codes.Code
	}
	for _, tt := range []struct {
		name      string
		steps     []step
		published string // a letter for each block
	}{
		{"one token for each upload", []step{{"a0", "a", 0, more}, {"b0", "b", 0, more}, {"a1.", "a", 0, refused}, {"b1.", "b", 0, done}}, "bb"},
		{"the later upload catches up", []step{
			{"a0", "a", 0, more}, {"a1", "a", 0, more}, {"b0", "b", 0, more}, {"b1", "b", 0, more}, {"a2.", "a", 0, refused}, {"b2.", "b", 0, done},
		}, "bbb"},
		{"the earlier upload is ahead", []step{{"a0", "a", 0, more}, {"a1", "a", 0, more}, {"b0", "b", 0, more}, {"a2.", "a", 0, refused}, {"b1.", "b", 0, done}}, "bb"},
		{"three uploads", []step{
			{"a0", "a", 0, more}, {"b0", "b", 0, more}, {"c0", "c", 0, more}, {"a1.", "a", 0, refused}, {"b1.", "b", 0, refused}, {"c1.", "c", 0, done},
		}, "cc"},
		{"Size1 in each block", []step{{"a0", "1", 48, more}, {"b0", "2", 32, more}, {"a1", "3", 48, refused}, {"b1.", "4", 32, done}}, "bb"},
		{"Size1 in the first block", []step{{"a0", "1", 32, more}, {"b0", "2", 48, more}, {"a1.", "3", 0, refused}, {"b1", "4", 0, more}, {"b2.", "5", 0, done}}, "bbb"},
		{"a mix that shows at its end", []step{{"a0", "1", 48, more}, {"b0", "2", 32, more}, {"a1", "3", 0, more}, {"a2.", "4", 0, refused}, {"b1.", "5", 0, refused}}, ""},

		{"a restart with the same token", []step{{"a0", "a", 32, more}, {"b0", "a", 32, more}, {"b1.", "a", 32, done}}, "bb"},
		{"a restart without tokens", []step{{"a0", "", 0, more}, {"b0", "", 0, more}, {"b1.", "", 0, done}}, "bb"},
		{"a restart with new tokens", []step{{"a0", "1", 32, more}, {"b0", "2", 32, more}, {"b1.", "3", 0, done}}, "bb"},
		{"a restart with another size", []step{{"a0", "1", 32, more}, {"b0", "2", 48, more}, {"b1", "3", 0, more}, {"b2.", "4", 0, done}}, "bbb"},
		{"a restart with an inexact Size1", []step{{"a0", "1", 40, more}, {"b0", "2", 50, more}, {"b1.", "3", 0, done}}, "bb"},
		{"a reboot that repeats tokens", []step{{"a0", "1", 0, more}, {"a1", "2", 0, more}, {"b0", "1", 0, more}, {"b1", "2", 0, more}, {"b2.", "3", 0, done}}, "bbb"},
		{"a reboot that shifts tokens", []step{{"a0", "2", 0, more}, {"a0", "1", 0, more}, {"a1.", "2", 0, done}}, "aa"},
		{"a reboot that looks like a mix is refused once", []step{
			{"a0", "2", 0, more}, {"b0", "1", 0, more}, {"b1.", "2", 0, refused}, {"b0", "1", 0, more}, {"b1.", "2", 0, done},
		}, "bb"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world, d *peer) {
				watcher := w.watch()
				for _, s := range tt.steps {
					n := uint32(s.block[1]-'0') << 4
					if !strings.HasSuffix(s.block, ".") {
						n |= 8
					}
					m := d.request(codes.PUT, "/ps/a"+ann, strings.Repeat(s.block[:1], 16), number(message.Block1, n))
					if m.Token = []byte(s.token); s.size1 > 0 {
						m.Options = m.Options.Add(number(message.Size1, s.size1))
					}
					d.send(m)
					d.expect(s.want)
				}
				d.ask(done, codes.PUT, "/ps/end"+ann, "")
				var got, want string
				for pk := watcher.Message(); pk.Topic != "end"; pk = watcher.Message() {
					got += string(pk.Payload)
				}
				for _, letter := range tt.published {
					want += strings.Repeat(string(letter), 16)
				}
				if got != want {
					t.Errorf("published %q, want %q", got, want)
				}
			})
		})
	}
}

func TestLargestDatagramWithDTLS(t *testing.T) {
	t.Parallel()
	cert := testcert.Local()
	for suite, overhead := range map[dtls.CipherSuiteID]int{dtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: 37, dtls.TLS_ECDHE_ECDSA_WITH_AES_128_CCM_8: 29} {
		t.Run(fmt.Sprint(suite), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Options{TLSConfig: &tls.Config{Certificates: []tls.Certificate{cert.TLS()}}})
				var log logbuffer.Buffer
				if err := w.listener.Listen(slog.New(slog.NewTextHandler(&log, nil))); err != nil { // only to set the log
					t.Fatal(err)
				}
				defer w.listener.Close(t.Context())
				conn, err := dtls.ClientWithOptions(w.network.Open("198.51.100.1:1"), brokerAddress,
					dtls.WithRootCAs(cert.Pool()), dtls.WithServerName("localhost"), dtls.WithCipherSuites(suite))
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				d := &peer{t: t, conn: conn}
				put := func(size int) {
					m := d.request(codes.PUT, "/ps/a"+ann, "x")
					m.Payload = make([]byte, size-overhead-len(encode(m))+1)
					d.send(m)
				}
				put(maxDatagram + 1)
				d.nothing()
				if log := log.String(); !strings.Contains(log, "oversized DTLS datagram") || !strings.Contains(log, "size=8193") {
					t.Errorf("the log has %q", log)
				}
				put(maxDatagram)
				d.expect(codes.Changed)
			})
		})
	}
}
