package coap

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/refusals"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testcert"
)

func TestAnswers(t *testing.T) {
	t.Parallel()
	observe := []message.Option{number(message.Observe, register)}
	for _, tt := range []struct {
		name    string
		method  codes.Code
		uri     string
		options []message.Option
		want    codes.Code
	}{
		{"PUT", codes.PUT, "/ps/a/b" + ann, nil, codes.Changed},
		{"POST with long names", codes.POST, "/ps/a?clientid=x&username=ann&password=pw&qos=2", nil, codes.Changed},
		{"no login", codes.PUT, "/ps/a", nil, codes.Unauthorized},
		{"wrong password", codes.PUT, "/ps/a?u=ann&p=x", nil, codes.Unauthorized},
		{"observe without login", codes.GET, "/ps/a", observe, codes.Unauthorized},
		{"publish without the right", codes.PUT, "/ps/secret" + ann, nil, codes.Forbidden},
		{"read without the right", codes.GET, "/ps/secret" + ann, nil, codes.Forbidden},
		{"observe without the right", codes.GET, "/ps/secret" + ann, observe, codes.Forbidden},
		{"read what may not be received", codes.GET, "/ps/hidden" + ann, nil, codes.NotFound},
		{"nothing retained", codes.GET, "/ps/none" + ann, nil, codes.NotFound},
		{"another path", codes.GET, "/a" + ann, nil, codes.NotFound},
		{"publish to a filter", codes.PUT, "/ps/a/+" + ann, nil, codes.BadRequest},
		{"read a filter", codes.GET, "/ps/#" + ann, nil, codes.BadRequest},
		{"unknown parameter", codes.PUT, "/ps/a" + ann + "&retian=true", nil, codes.BadRequest},
		{"QoS 3", codes.PUT, "/ps/a" + ann + "&qos=3", nil, codes.BadRequest},
		{"negative expiry", codes.PUT, "/ps/a" + ann + "&expiry=-1", nil, codes.BadRequest},
		{"rh 3", codes.GET, "/ps/a" + ann + "&rh=3", observe, codes.BadRequest},
		{"no text", codes.PUT, "/ps/a?u=\xff", nil, codes.BadRequest},
		{"DELETE", codes.DELETE, "/ps/a" + ann, nil, codes.MethodNotAllowed},
		{"OSCORE", codes.PUT, "/ps/a" + ann, []message.Option{{ID: 9}}, codes.BadOption},
		{"a block without the first", codes.PUT, "/ps/a" + ann, []message.Option{number(message.Block1, 0x16)}, codes.RequestEntityIncomplete},
		{"too large", codes.PUT, "/ps/a" + ann, []message.Option{number(message.Block1, 0x0e), number(message.Size1, 2<<20)}, codes.RequestEntityTooLarge},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world, d *peer) {
				w.Publish("secret", []byte("x"), true, 0)
				w.Publish("hidden", []byte("x"), true, 0)
				d.ask(tt.want, tt.method, tt.uri, "", tt.options...)
			})
		})
	}
}

func TestPublishAndRead(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		watcher := w.watch()
		put := d.request(codes.PUT, "/ps/a/b"+ann+"&c=meter&retain=true", "21", number(message.ContentFormat, uint32(message.AppJSON)))
		for range 2 { // the first answer was lost
			d.send(put)
			d.expect(codes.Changed)
		}
		if pk := watcher.Message(); pk.Topic != "a/b" || string(pk.Payload) != "21" || pk.QoS != 1 || pk.Properties.ContentType != "application/json" {
			t.Errorf("got %+v", pk)
		}
		watcher.Ping()
		if c, ok := w.Client("meter"); !ok || c.Username() != "ann" || c.RemoteAddr() != "198.51.100.1:1000" || c.Remote().Local {
			t.Errorf("the device is no client of ann at its address")
		}
		d.ask(codes.Unauthorized, codes.PUT, "/ps/a/b?c=meter", "an address is no login")
		m := d.ask(codes.Content, codes.GET, "/ps/a/b"+ann, "")
		if format, _ := m.Options.ContentFormat(); string(m.Payload) != "21" || format != message.AppJSON {
			t.Errorf("read %v", m)
		}
		w.Publish("a/b", []byte("22"), false, 0)
		d.nothing()
		<-time.After(idleTime)
		if _, ok := w.Client("meter"); ok {
			t.Error("a silent device stays logged in")
		}
		d.send(put) // after a restart, with the same Message ID
		d.expect(codes.Changed)
		watcher.Message()
	})
}

func TestObserve(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		w.Publish("a", []byte("retained"), true, 0)
		first := d.observe("/ps/a" + ann)
		if string(first.Payload) != "retained" {
			t.Errorf("the first answer has %q", first.Payload)
		}
		d.ask(codes.Content, codes.GET, "/ps/a"+ann, "") // does not end the observation
		for i := range 300 {
			w.Publish("a", fmt.Append(nil, i, strings.Repeat(" ", 500)), false, 1)
		}
		for i := range 300 {
			m := d.notified()
			if n, _ := m.Options.Observe(); strings.TrimSpace(string(m.Payload)) != fmt.Sprint(i) || int(n) != i+2 || string(m.Token) != string(first.Token) {
				t.Fatalf("notification %d is %v, with the number %d", i, m, n)
			}
		}
		d.within(time.Hour) // it answers pings
		w.Publish("a", []byte("lost once"), false, 0)
		lost := d.expect(codes.Content)
		if again := d.notified(); again.MessageID != lost.MessageID {
			t.Errorf("got %v, want %v again", again, lost)
		}
	})
}

func TestObserveFilter(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		w.Publish("a/1", []byte("x"), true, 0)
		d.observe("/ps/a/+" + ann)
		w.Publish("b/2", []byte("x"), false, 0)
		w.Publish("a/3", []byte("x"), false, 0)
		got := map[string]bool{}
		for range 2 {
			path, _ := d.notified().Options.LocationPath()
			got[path] = true
		}
		if d.nothing(); !got["/ps/a/1"] || !got["/ps/a/3"] {
			t.Errorf("got %v", got)
		}
	})
}

// renamer rewrites filters as package hooks/emqx does.
type renamer struct{}

func (*renamer) OnSubscribe(_ *mqtt.Client, pk *packets.Subscribe) *packets.Subscribe {
	pk.Subscriptions[0].Filter = strings.NewReplacer("old", "a", "$queue/", "$share/g/").Replace(pk.Subscriptions[0].Filter)
	return pk
}

func TestObserveFilterThatTopicsDoNotMatch(t *testing.T) {
	t.Parallel()
	for _, filter := range []string{"$exclusive/a", "$share/g/a", "$queue/a", "old"} {
		t.Run(filter, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world, d *peer) {
				if err := w.AddHook(new(renamer), nil); err != nil {
					t.Fatal(err)
				}
				want := map[string]int{}
				for _, filter := range []string{filter, "+"} {
					want[string(d.observe("/ps/"+filter+ann).Token)] = 1
				}
				w.Publish("a", []byte("x"), false, 0)
				got := map[string]int{}
				for range want {
					got[string(d.notified().Token)]++
				}
				if d.nothing(); !maps.Equal(got, want) {
					t.Errorf("notifications by token: %v, want %v", got, want)
				}
			})
		})
	}
}

func TestObserveWithoutSubscriptionIdentifiers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorldWith(t, mqtt.Capabilities{SubIDAvailable: mqtt.Unavailable}, Options{})
		w.Publish("a", []byte("retained"), true, 0)
		d := w.peer("198.51.100.1:1")
		first := d.observe("/ps/a" + ann)
		w.Publish("a", []byte("live"), false, 0)
		if next := d.notified(); string(first.Payload) != "retained" || string(next.Payload) != "live" {
			t.Errorf("got %q and %q", first.Payload, next.Payload)
		}
	})
}

func TestDeviceThatIgnoresPingsCanPublish(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		d.send(d.request(codes.GET, "/ps/a"+ann, "", number(message.Observe, register)))
		d.raw(time.Minute) // the ping
		d.send(d.request(codes.PUT, "/ps/a"+ann, "x"))
		if m, _ := decode(d.raw(time.Minute)); m.Code != codes.Changed {
			t.Errorf("got %v, want 2.04", m)
		}
		for range maxRetransmit {
			if m, _ := decode(d.raw(time.Minute)); !m.IsPing(false) {
				t.Errorf("got %v, want the ping again", m)
			}
		}
		if b := d.raw(time.Hour); b != nil {
			t.Errorf("an unproven address is sent % x", b)
		}
	})
}

func TestObservationsEnd(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(w *world, d *peer, first *message.Message){
		"deregistered": func(_ *world, d *peer, first *message.Message) {
			m := d.request(codes.GET, "/ps/a"+ann+"&c=d", "", number(message.Observe, deregister))
			m.Token = first.Token
			d.send(m)
			d.expect(codes.Content)
		},
		"reset": func(w *world, d *peer, _ *message.Message) {
			w.Publish("a", nil, false, 0)
			d.reply(message.Reset, d.expect(codes.Content))
		},
		"not acknowledged": func(w *world, d *peer, _ *message.Message) {
			w.Publish("a", nil, false, 0)
			for range 1 + maxRetransmit {
				d.expect(codes.Content)
			}
			<-time.After(time.Minute)
		},
		"no reply to pings": func(_ *world, d *peer, _ *message.Message) {
			for d.raw(2*idleTime) != nil {
				continue
			}
		},
		"disconnected": func(w *world, d *peer, _ *message.Message) {
			c, _ := w.Client("d")
			w.DisconnectClient(c, packets.ErrAdministrativeAction)
			d.expect(codes.Forbidden)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world, d *peer) {
				end(w, d, d.observe("/ps/a"+ann+"&c=d"))
				if synctest.Wait(); w.Stats().Subscriptions != 0 {
					t.Error("the subscription stays")
				}
				w.Publish("a", nil, false, 0)
				d.nothing()
			})
		})
	}
}

func TestSlowObserverGetsTheNewest(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		d.observe("/ps/a" + ann)
		const sent = maxQueued + 100
		for i := range sent {
			w.Publish("a", fmt.Append(nil, i), false, 0)
			synctest.Wait()
		}
		for range maxQueued {
			d.notified()
		}
		if last := d.notified(); string(last.Payload) != fmt.Sprint(sent-1) {
			t.Errorf("the last is %q", last.Payload)
		}
	})
}

func TestBlocks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		var b strings.Builder
		for i := range 30_000 {
			fmt.Fprint(&b, i)
		}
		payload := b.String()
		observer := w.peer("198.51.100.2:1")
		observer.observe("/ps/+" + ann)
		for n := uint32(0); ; n++ {
			rest := payload[n*512:]
			if len(rest) <= 512 {
				d.ask(codes.Changed, codes.PUT, "/ps/a"+ann+"&retain=1", rest, number(message.Block1, n<<4|5))
				break
			}
			d.ask(codes.Continue, codes.PUT, "/ps/a"+ann+"&retain=1", rest[:512], number(message.Block1, n<<4|8|5))
		}
		w.Publish("b", []byte("next"), false, 0)
		if got := d.whole(d.ask(codes.Content, codes.GET, "/ps/a"+ann, "", number(message.Block2, 4)), "/ps/a"+ann); got != payload {
			t.Errorf("read %d bytes, want %d", len(got), len(payload))
		}
		if got := observer.whole(observer.notified(), "/ps/+"+ann); got != payload {
			t.Errorf("was notified of %d bytes, want %d", len(got), len(payload))
		}
		if m := observer.notified(); string(m.Payload) != "next" {
			t.Errorf("then came %v", m)
		}
		d.ask(codes.BadOption, codes.GET, "/ps/a"+ann, "", number(message.Block2, 999<<4|6))
	})
}

func TestUnprovenAddressIsNotFlooded(t *testing.T) {
	t.Parallel()
	observe := []message.Option{number(message.Observe, register)}
	for _, tt := range []struct {
		uri     string
		options []message.Option
	}{{"/x", nil}, {"/ps/a?x", nil}, {"/ps/a" + ann, nil}, {"/ps/a" + ann, observe}, {"/ps/#" + ann, observe}} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world, d *peer) {
				w.Publish("a", make([]byte, 1000), true, 0)
				request := d.request(codes.GET, tt.uri, "", tt.options...)
				d.send(request)
				answers := d.raw(time.Minute)
				if m, _ := decode(answers); m.IsPing(false) {
					m.MessageID ^= 1 // a guess
					d.reply(message.Reset, m)
				}
				w.Publish("a", make([]byte, 1000), false, 0)
				for b := d.raw(time.Hour); b != nil; b = d.raw(time.Hour) {
					answers = append(answers, b...)
				}
				if size := len(encode(request)); len(answers) == 0 || len(answers) > 3*size {
					t.Errorf("%d bytes were answered with %d", size, len(answers))
				}
				if w.Stats().Subscriptions != 0 {
					t.Error("the subscription stays")
				}
			})
		})
	}
}

func TestOneReplyIsWorthLittle(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		w.Publish("a", make([]byte, 1000), true, 0)
		d.ask(codes.Content, codes.GET, "/ps/a"+ann, "")
		sent, received := 0, 0
		for range 500 {
			m := d.request(codes.GET, "/ps/a"+ann, "")
			d.send(m)
			sent, received = sent+len(encode(m)), received+len(d.raw(time.Minute))
		}
		if received > 3*sent+creditPerPing {
			t.Errorf("%d bytes were answered with %d", sent, received)
		}
	})
}

func TestDTLS(t *testing.T) {
	t.Parallel()
	authority := testcert.Authority("ours")
	good, revoked := authority.Issue(testcert.ForHosts("good")), authority.Issue(testcert.ForHosts("revoked"))
	stranger := testcert.Authority("theirs").Issue(testcert.ForHosts("stranger"))
	old := testcert.ForHosts("expired")
	old.NotAfter = time.Unix(1, 0)
	expired := authority.Issue(old)
	config := &tls.Config{
		Certificates: []tls.Certificate{authority.Issue(testcert.ForHosts("other")).TLS(), authority.Issue(testcert.ForHosts("broker")).TLS()},
		ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: authority.Pool(),
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.VerifiedChains[0][0].Equal(revoked.Certificate) {
				return errors.New("revoked")
			}
			return nil
		},
	}
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, Options{TLSConfig: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return config, nil }}})
		var reported atomic.Pointer[x509.Certificate]
		w.listener.ObserveRefusals(func(_ net.Addr, err error) { reported.Store(refusals.Certificate(err)) })
		dial := func(address string, cert *testcert.Certificate) (*peer, error) {
			conn, err := dtls.ClientWithOptions(w.network.Open(address), brokerAddress, dtls.WithRootCAs(authority.Pool()), dtls.WithServerName("broker"),
				dtls.WithGetClientCertificate(func(*dtls.CertificateRequestInfo) (*tls.Certificate, error) { return new(cert.TLS()), nil }))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return &peer{t: t, conn: conn}, conn.HandshakeContext(t.Context())
		}
		for range 2 { // the second time it has restarted, and has the same port
			d, err := dial("198.51.100.1:1", good)
			if err != nil {
				t.Fatal(err)
			}
			d.ask(codes.Changed, codes.PUT, "/ps/a"+ann+"&c=d", "x")
			<-time.After(10 * idleTime)
			d.ask(codes.Changed, codes.PUT, "/ps/a"+ann+"&c=d", "x")
			if c, _ := w.Client("d"); !good.Equal(conninfo.Certificate(c.Conn())) {
				t.Error("hooks do not see the certificate")
			}
		}
		for i, cert := range []*testcert.Certificate{revoked, stranger, expired} {
			if _, err := dial(fmt.Sprint("198.51.100.2:", 1+i), cert); err == nil {
				t.Errorf("%s was admitted", cert.Subject.CommonName)
			}
			synctest.Wait()
		}
		if w.listener.Refused() != 3 {
			t.Errorf("%d refusals were counted, want 3", w.listener.Refused())
		}
		if !expired.Equal(reported.Load()) {
			t.Error("the observer of refusals does not get the expired certificate")
		}
	})
}

// Whatever comes is answered with at most three times its size, and the device is served after it.
func FuzzDatagram(f *testing.F) {
	var p peer
	f.Add(encode(p.request(codes.PUT, "/ps/a"+ann+"&qos=2", "x", number(message.Block1, 0x0e))))
	f.Add(encode(p.request(codes.GET, "/ps/+"+ann, "", number(message.Observe, register), number(message.Block2, 2))))
	f.Add([]byte{0x40, 0, 0, 1})
	f.Add([]byte{0x40, 1, 0, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, Options{})
			w.Publish("a", make([]byte, 3000), true, 0)
			d := w.peer("198.51.100.1:1")
			d.conn.Write(b)
			if answer := d.raw(time.Minute); len(answer) > 3*len(b) {
				t.Errorf("% x was answered with % x", b, answer)
			}
			d.ask(codes.Changed, codes.PUT, "/ps/b"+ann+"&c=after", "x")
		})
	})
}
