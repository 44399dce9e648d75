package embedding

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// logging starts a server and returns what reads its log, and empties it.
func logging(t *testing.T) (s *mqtttest.Server, logged func() string) {
	t.Helper()
	var log bytes.Buffer
	s = mqtttest.NewServerWith(t, &mqtt.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), SysTopicResendInterval: -1})
	return s, func() string {
		synctest.Wait()
		defer log.Reset()
		return log.String()
	}
}

func TestClientsThatComeAndGoAreLogged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, logged := logging(t)
		pk := testkit.CleanConnect(packets.V311, "tv")
		pk.Username, pk.UsernameFlag = "joe", true
		const who = "client_id=tv username=joe remote=memory listener=memory version=3.1.1"
		for _, tt := range []struct {
			reason string
			end    func(c *mqtttest.Client)
		}{
			{`reason="the client sent DISCONNECT"`, func(c *mqtttest.Client) { c.Send(&packets.Disconnect{}) }},
			{`reason="the client closed the connection without DISCONNECT"`, func(c *mqtttest.Client) { c.Close() }},
		} {
			logged()
			c := mqtttest.Dial(t, s, pk)
			if text := logged(); !strings.Contains(text, `msg="client connected" `+who) {
				t.Errorf("at the start: %s", text)
			}
			tt.end(c)
			if text := logged(); !strings.Contains(text, `msg="client disconnected" `+who+" "+tt.reason) {
				t.Errorf("want %s: %s", tt.reason, text)
			}
		}
	})
}

// The log blames no client for what it cannot help.
func TestWhoseFaultIsLogged(t *testing.T) {
	t.Parallel()
	const notNow = "server busy or unavailable"
	for err, want := range map[error]string{
		packets.ErrBadUsernameOrPassword: "client error",
		packets.ErrServerUnavailable:     notNow,
		packets.ErrServerBusy:            notNow,
		fmt.Errorf("%w: %w", packets.ErrImplementationSpecific, packets.ErrServerUnavailable): notNow, // of a PUBLISH
	} {
		synctest.Test(t, func(t *testing.T) {
			s, logged := logging(t)
			if err := s.AddHook(testkit.RefusesAll{Err: err}, nil); err != nil {
				t.Fatal(err)
			}
			mqtttest.DialRefused(t, s, mqtttest.Connect("c"))
			if text := logged(); !strings.Contains(text, `msg="connection closed: `+want+`" client_id=c`) {
				t.Errorf("%v: %s", err, text)
			}
		})
	}
}

// Whatever a client is refused, the log names it and says why.
func TestRefusalsAreLogged(t *testing.T) {
	t.Parallel()
	const who = ` client_id=telegraf username=joe `
	subscribe := func(filters ...string) *packets.Subscribe {
		pk := &packets.Subscribe{PacketID: 1}
		for _, f := range filters {
			pk.Subscriptions = append(pk.Subscriptions, packets.Subscription{Filter: f})
		}
		return pk
	}
	for _, tt := range []struct {
		pk   packets.Packet
		want string
	}{
		{subscribe("a", "foo/#/baz"), `msg="subscription refused"` + who + `filter=foo/#/baz err="topic filter invalid: '#' is not the last level of the topic filter"`},
		{subscribe(""), `msg="subscription refused"` + who + `filter="" err="topic filter invalid: topic is empty"`},
		{&packets.Unsubscribe{PacketID: 1, Filters: []string{"foo/#/baz"}}, `msg="unsubscribe refused"` + who + `filter=foo/#/baz err=`},
		{&packets.Publish{Topic: "$SYS/x"}, `msg="publish refused" client_id=telegraf topic=$SYS/x qos=0 err=`},
		{&packets.Publish{Topic: "a", Retain: true}, `PUBLISH to \"a\": retained messages are disabled`},
		{&packets.Publish{Topic: "a", QoS: 2, PacketID: 1}, `PUBLISH to \"a\": QoS 2`},
	} {
		for _, v := range []packets.Version{packets.V311, packets.V5} {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				s := mqtttest.NewServerWith(t, &mqtt.Options{
					Logger: slog.New(slog.NewTextHandler(&log, nil)), SysTopicResendInterval: -1,
					Capabilities: mqtt.Capabilities{MaximumQos: 1, RetainAvailable: mqtt.Unavailable},
				})
				c := mqtttest.NewClient(t, s.Conn(t), v)
				connect := testkit.CleanConnect(v, "telegraf")
				connect.Username, connect.UsernameFlag = "joe", true
				c.Send(connect, tt.pk)
				synctest.Wait()
				if !strings.Contains(log.String(), tt.want) {
					t.Errorf("%s, %v: no line with %s in\n%s", v, tt.pk.Type(), tt.want, log.String())
				}
			})
		}
	}
}

// Many clients that come at once are summed up.
func TestLogOfManyClientsIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, logged := logging(t)
		<-time.After(time.Second) // fake time
		logged()
		for i := range 100 {
			mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, fmt.Sprint("c", i)))
		}
		if n := strings.Count(logged(), "client connected"); n != 20 {
			t.Errorf("%d lines, want 20", n)
		}
		<-time.After(time.Second) // fake time
		mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "last"))
		if text := logged(); !strings.Contains(text, `msg="more clients connected or disconnected" lines=80`) {
			t.Errorf("the rest is not summed up: %s", text)
		}
	})
}

// Whoever sends garbage all day does not fill the disk with lines about it.
func TestLogOfUnauthenticatedClientsIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, logged := logging(t)
		logged()
		for range 10 {
			<-time.After(time.Minute) // fake time
			for range 100 {
				_, _ = s.Conn(t).Write([]byte("garbage"))
			}
		}
		text := logged()
		if lines, sums := strings.Count(text, "connection closed"), strings.Count(text, `unauthenticated connections closed" lines=80`); lines != 200 || sums != 9 {
			t.Errorf("%d lines about 1000 strangers in 10 minutes, and %d sums of 80: want 200 and 9: %.300s", lines, sums, text)
		}
	})
}

// Two clients with one identifier throw each other out for ever: the log names them.
func TestClientsWithTheSameIdentifierAreLogged(t *testing.T) {
	t.Parallel()
	const warning = `msg="clients with the same client ID keep disconnecting each other; give each client a unique ID" client_id=twin remote=memory other=memory`
	for _, clean := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s, logged := logging(t)
			pk := testkit.CleanConnect(packets.V311, "twin")
			pk.CleanStart = clean
			mqtttest.Dial(t, s, pk)
			mqtttest.Dial(t, s, pk)
			if text := logged(); strings.Contains(text, warning) {
				t.Errorf("once may be a device whose connection was lost: %s", text)
			}
			mqtttest.Dial(t, s, pk)
			if text := logged(); !strings.Contains(text, warning) {
				t.Errorf("Clean Session %t: no warning: %s", clean, text)
			}
		})
	}
}

func TestInfoLinesDoNotHideWarnings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := mqtttest.NewServerWith(t, &mqtt.Options{
			Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})), SysTopicResendInterval: -1,
			Capabilities: mqtt.Capabilities{MaximumQueueMessages: 1, MaximumDurableQueueMessages: 1},
		})
		sub, pub := testkit.Dial(t, s, packets.V5, "sub"), mqtttest.Dial(t, s, mqtttest.Connect("pub"))
		sub.Subscribe("a", 1)
		sub.Disconnect(packets.CodeSuccess)
		for range 50 {
			pub.Publish("$SYS/refused", "", 0, false)
		}
		for range 3 {
			pub.Publish("a", "", 1, false)
		}
		synctest.Wait()
		if !strings.Contains(log.String(), "session queue full") {
			t.Errorf("the log: %s", &log)
		}
	})
}
