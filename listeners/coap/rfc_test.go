package coap

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// upload sends block n of 16 bytes, all of them the first letter of fill.
func (p *peer) upload(want codes.Code, topic, fill string, n uint32, last bool, options ...message.Option) {
	p.t.Helper()
	if n <<= 4; !last {
		n |= 8
	}
	p.ask(want, codes.PUT, "/ps/"+topic+ann, strings.Repeat(fill[:1], 16), append(options, number(message.Block1, n))...)
}

func tag(value string) message.Option { return message.Option{ID: requestTag, Value: []byte(value)} }

func TestConcurrentUploads(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		watcher := w.watch()
		all := []struct {
			topic, fill string
			tags        []message.Option
		}{{"a", "1", nil}, {"b", "2", nil}, {"a", "3", []message.Option{tag("")}}, {"a", "4", []message.Option{tag("x")}}, {"a", "5", []message.Option{tag("x"), tag("")}}}
		for _, u := range all {
			d.upload(codes.Continue, u.topic, u.fill, 0, false, append(u.tags, number(message.ContentFormat, uint32(message.AppCBOR)))...)
		}
		d.upload(codes.RequestEntityIncomplete, "a", "6", 1, true, tag("y"))
		for _, u := range all {
			d.upload(codes.Changed, u.topic, u.fill, 1, true, u.tags...)
			if pk := watcher.Message(); pk.Topic != u.topic || string(pk.Payload) != strings.Repeat(u.fill, 32) || pk.Properties.ContentType != "application/cbor" {
				t.Errorf("got %+v, want upload %s", pk, u.fill)
			}
		}
	})
}

func TestUploadsEnd(t *testing.T) {
	inWorld(t, func(_ *testing.T, _ *world, d *peer) {
		for i := range maxUploads + 1 {
			d.upload(codes.Continue, fmt.Sprint(i), "x", 0, false, number(message.ContentFormat, uint32(message.AppJSON)))
		}
		d.upload(codes.RequestEntityIncomplete, "0", "x", 1, true)
		d.upload(codes.Changed, "1", "x", 1, true)
		d.upload(codes.RequestEntityIncomplete, "2", "x", 1, true, number(message.ContentFormat, uint32(message.AppCBOR)))
		for range 5 {
			<-time.After(time.Minute)
			d.ask(codes.Changed, codes.PUT, "/ps/alive"+ann, "")
		}
		d.upload(codes.RequestEntityIncomplete, "3", "x", 1, true)
	})
}

func TestRegisteringAgainKeepsWhatIsQueued(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		first := d.observe("/ps/a" + ann)
		for i := range 5 {
			w.Publish("a", fmt.Append(nil, i), false, 0)
		}
		d.expect(codes.Content) // the first notification is lost
		again := d.request(codes.GET, "/ps/a"+ann, "", number(message.Observe, register))
		again.Token = first.Token
		d.send(again)
		last, _ := d.expect(codes.Content).Options.Observe()
		for i := range 5 {
			m := d.notified()
			n, _ := m.Options.Observe()
			if string(m.Payload) != fmt.Sprint(i) || n <= last {
				t.Fatalf("notification %d is %q with the number %d, after %d", i, m.Payload, n, last)
			}
			last = n
		}
		d.nothing()
	})
}

func TestPingIsRetransmitted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		w.Publish("a", make([]byte, 500), true, 0)
		get := d.request(codes.GET, "/ps/a"+ann, "")
		get.Type = message.NonConfirmable
		d.send(get)
		d.raw(time.Second) // the ping is lost
		if m := d.expect(codes.Content); len(m.Payload) != 500 {
			t.Errorf("got %v", m)
		}
	})
}

func TestRenewalIsWorthMoreUnlessItWasGuessed(t *testing.T) {
	t.Parallel()
	for guesses, want := range map[bool]int{false: 2, true: 5} {
		t.Run(fmt.Sprint(guesses), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world, d *peer) {
				w.Publish("a", make([]byte, 1000), true, 0)
				pings := 0
				for range 300 {
					d.send(d.request(codes.GET, "/ps/a"+ann, ""))
					if m, _ := decode(d.raw(time.Second)); m.IsPing(false) {
						if pings++; guesses {
							d.reply(message.Reset, &message.Message{MessageID: m.MessageID ^ 1})
						}
						d.reply(message.Reset, m)
						d.expect(codes.Content)
					}
				}
				if pings != want {
					t.Errorf("%d pings, want %d", pings, want)
				}
			})
		})
	}
}

func (w *world) publishAs(contentType, payload string) {
	pk := &packets.Publish{Topic: "a", Payload: []byte(payload), Retain: true}
	pk.Properties.ContentType = contentType
	if err := w.PublishPacket(pk); err != nil {
		w.t.Fatal(err)
	}
}

func TestContentFormatAndAccept(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, d *peer) {
		for contentType, want := range map[string]int{
			"text/plain": 0, "Text/Plain;charset=UTF-8": 0, "application/json; charset=utf-8": 50, "text/plain; charset=iso-8859-1": -1, "image/x-y": -1, "": -1,
		} {
			w.publishAs(contentType, "1")
			format, err := d.ask(codes.Content, codes.GET, "/ps/a"+ann, "").Options.ContentFormat()
			if (err != nil) != (want < 0) || err == nil && int(format) != want {
				t.Errorf("%q has the Content-Format %d, %v; want %d", contentType, format, err, want)
			}
			code := codes.NotAcceptable
			if want == 50 || contentType == "" {
				code = codes.Content
			}
			d.ask(code, codes.GET, "/ps/a"+ann, "", number(message.Accept, 50))
		}
		w.publishAs("application/json", "1")
		d.ask(codes.NotAcceptable, codes.GET, "/ps/a"+ann, "", number(message.Observe, register), number(message.Accept, 60))
		d.ask(codes.Content, codes.GET, "/ps/a"+ann, "", number(message.Observe, register), number(message.Accept, 50))
		w.publishAs("application/cbor", "\x01")
		d.reply(message.Acknowledgement, d.expect(codes.NotAcceptable))
		if d.nothing(); w.Stats().Subscriptions != 0 {
			t.Error("the subscription stays")
		}
	})
}

func TestTooLargeFollowsTheListenersCurrentPacketSize(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorldWith(t, mqtt.Capabilities{MaximumPayloadSize: 500}, Options{})
		d := w.peer("198.51.100.1:1")
		d.ask(codes.Changed, codes.PUT, "/ps/a"+ann, strings.Repeat("x", 300))
		if err := w.SetListenerOptions(&mqtt.Options{ListenerPacketSize: map[string]uint32{"coap": 200}}); err != nil {
			t.Fatal(err)
		}
		m := d.ask(codes.RequestEntityTooLarge, codes.PUT, "/ps/a"+ann, strings.Repeat("x", 300))
		limit, _ := m.Options.GetUint32(message.Size1)
		if limit != 183 { // 200, minus the topic and the framing
			t.Fatalf("Size1 is %d, want 183", limit)
		}
		d.ask(codes.Changed, codes.PUT, "/ps/a"+ann, strings.Repeat("x", int(limit)))
	})
}

func TestTooLargeNamesTheLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newWorldWith(t, mqtt.Capabilities{MaximumPayloadSize: 100}, Options{}).peer("198.51.100.1:1")
		for _, size := range []int{101, 20_000} {
			m := d.ask(codes.RequestEntityTooLarge, codes.PUT, "/ps/a"+ann, strings.Repeat("x", size))
			if limit, _ := m.Options.GetUint32(message.Size1); limit != 100 || m.Options.HasOption(message.Block1) != (size > maxDatagram) {
				t.Errorf("%d bytes are answered with %v", size, m)
			}
		}
	})
}

func TestPayloadLimitFollowsTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorldWith(t, mqtt.Capabilities{MaximumPayloadSize: 10}, Options{})
		d, payload := w.peer("198.51.100.1:1"), strings.Repeat("x", 50)
		d.ask(codes.RequestEntityTooLarge, codes.PUT, "/ps/a"+ann, payload)
		if err := w.SetOptions(&mqtt.Options{Capabilities: mqtt.Capabilities{MaximumPayloadSize: 50}}); err != nil {
			t.Fatal(err)
		}
		d.ask(codes.Changed, codes.PUT, "/ps/a"+ann, payload)
	})
}

func TestExpiryAndRetainHandling(t *testing.T) {
	inWorld(t, func(t *testing.T, _ *world, d *peer) {
		d.ask(codes.Changed, codes.PUT, "/ps/a"+ann+"&retain=true&expiry=30", "x")
		for _, step := range []struct {
			query   string
			observe uint32
			want    string
		}{{"&rh=1", register, "x"}, {"&rh=1", register, ""}, {"&rh=0", register, "x"}, {"", deregister, "x"}, {"&rh=2", register, ""}} {
			m := d.request(codes.GET, "/ps/a"+ann+step.query, "", number(message.Observe, step.observe))
			m.Token = []byte("t")
			d.send(m)
			if m = d.expect(codes.Content); string(m.Payload) != step.want || m.Options.HasOption(message.Observe) != (step.observe == register) {
				t.Errorf("%+v: got %v", step, m)
			}
		}
		<-time.After(31 * time.Second)
		d.ask(codes.NotFound, codes.GET, "/ps/a"+ann, "")
	})
}
