package embedding

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func annsLogin(_ *mqtt.Client, username string, password []byte) bool {
	return username == "ann" && string(password) == "right"
}

type onlyAnn struct{}

func (onlyAnn) OnConnectAuthenticate(c *mqtt.Client, pk *packets.Connect) bool {
	return annsLogin(c, pk.Username, pk.Password)
}

type onlyOpen struct{}

func (onlyOpen) OnACLCheck(_ *mqtt.Client, topic string, _ bool) bool { return topic == "open" }

var notSecret = testkit.FnACL(func(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
	if topic == "secret" {
		return mqtt.Deny, nil
	}
	return mqtt.Pass, nil
})

func TestOnLogin(t *testing.T) {
	t.Parallel()
	login, allow := mqtt.HookFuncs{OnLogin: annsLogin}, new(auth.AllowHook)
	anybody := func(*mqtt.Client) packets.Code { return packets.CodeSuccess }
	for _, tc := range []struct {
		name   string
		hooks  []any
		secret bool // may be subscribed to
	}{
		{"alone", []any{login}, true},
		{"before AllowHook", []any{login, allow}, true},
		{"behind AllowHook", []any{allow, login}, true},
		{"behind another that admits", []any{mqtt.HookFuncs{OnLogin: func(*mqtt.Client, string, []byte) bool { return true }}, login}, true},
		{"with rules that deny", []any{login, notSecret}, false},
		{"with rules that list", []any{login, onlyOpen{}}, false},
		{"with OnConnect and rules that list", []any{mqtt.HookFuncs{OnLogin: annsLogin, OnConnect: anybody}, onlyOpen{}}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := mqtttest.NewBareServer(t, testkit.QuietOptions(), tc.hooks...)
			for _, pk := range []*packets.Connect{mqtttest.Login("c", "ann", "wrong"), mqtttest.Login("c", "ann", ""), mqtttest.Connect("c")} {
				if code := mqtttest.DialRefused(t, s, pk).Connack.Code; code != packets.ErrBadUsernameOrPassword {
					t.Errorf("%q with %q: %v", pk.Username, pk.Password, code)
				}
			}
			method := mqtttest.Connect("c")
			method.Properties.AuthenticationMethod = "none"
			if code := mqtttest.DialRefused(t, s, method).Connack.Code; code != packets.ErrBadAuthenticationMethod {
				t.Errorf("with an authentication method: %v", code)
			}
			c := mqtttest.Dial(t, s, mqtttest.Login("c", "ann", "right"))
			if code := c.Subscribe("secret", 0); code.Failed() == tc.secret {
				t.Errorf("secret: %v", code)
			}
			c.Subscribe("open", 0)
			c.Publish("open", "x", 0, false)
			testkit.WantMessage(t, c, "open", "x")
		})
	}
}

func TestOnLoginAndOnConnectMustBothAdmit(t *testing.T) {
	t.Parallel()
	login, banned := mqtt.HookFuncs{OnLogin: annsLogin}, testkit.DenyWith(packets.ErrBanned)
	both := mqtt.HookFuncs{OnLogin: annsLogin, OnConnect: func(*mqtt.Client) packets.Code { return packets.ErrBanned }}
	for name, hooks := range map[string][]any{"one hook": {both}, "OnLogin first": {login, banned}, "OnLogin last": {banned, login}} {
		s := mqtttest.NewBareServer(t, testkit.QuietOptions(), hooks...)
		for password, want := range map[string]packets.Code{"wrong": packets.ErrBadUsernameOrPassword, "right": packets.ErrBanned} {
			if code := mqtttest.DialRefused(t, s, mqtttest.Login("refused", "ann", password)).Connack.Code; code != want {
				t.Errorf("%s, %s password: %v, want %v", name, password, code, want)
			}
		}
	}
}

type halfByPointer struct{}

func (halfByPointer) OnStarted()  {}
func (*halfByPointer) OnStopped() {}

type (
	startsOnly    struct{}
	wrongInit     struct{ startsOnly }
	wrongAttach   struct{ startsOnly }
	wrongStop     struct{ startsOnly }
	stopByPointer struct{ startsOnly }
)

func (startsOnly) OnStarted()      {}
func (wrongInit) Init() error      { return nil }
func (wrongAttach) Attach()        {}
func (wrongStop) Stop()            {}
func (*stopByPointer) Stop() error { return nil }

func TestAdviceOnHooks(t *testing.T) {
	t.Parallel()
	login, allow := mqtt.HookFuncs{OnLogin: annsLogin}, new(auth.AllowHook)
	connect := testkit.DenyWith(packets.ErrBanned)
	for _, tc := range []struct {
		name  string
		hooks []any
		want  string
	}{
		{"no hooks", nil, ""},
		{"AllowHook twice", []any{allow, allow}, ""},
		{"OnLogin", []any{login}, ""},
		{"OnLogin behind AllowHook", []any{allow, login}, ""},
		{"logins and topics", []any{onlyAnn{}, onlyOpen{}}, ""},
		{"OnLogin and topics", []any{login, onlyOpen{}}, ""},
		{"refusals before AllowHook", []any{connect, notSecret, allow}, ""},
		{"logins alone", []any{onlyAnn{}}, "none authorizes topics"},
		{"false before AllowHook", []any{onlyAnn{}, allow}, `another hook's denials" hook=embedding.onlyAnn`},
		{"false about topics before AllowHook", []any{onlyOpen{}, allow}, "mqtt.Deny"},
		{"rules behind AllowHook", []any{allow, notSecret}, "add it last"},
		{"OnConnect behind AllowHook", []any{allow, connect}, "add it last"},
		{"OnConnect and false about topics", []any{connect, onlyOpen{}}, "use OnLogin"},
		{"a method of the pointer", []any{halfByPointer{}}, "method=OnStopped"},
		{"Init without a parameter", []any{wrongInit{}}, "method=Init"},
		{"Attach without a parameter", []any{wrongAttach{}}, "method=Attach"},
		{"Stop without a result", []any{wrongStop{}}, "method=Stop"},
		{"Stop of the pointer", []any{stopByPointer{}}, "method=Stop"},
		{"Stop", []any{new(stopByPointer)}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			var log bytes.Buffer
			s := mqtt.New(&mqtt.Options{Hooks: tc.hooks, Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
			if err := s.Serve(); err != nil {
				t.Fatal(err)
			}
			s.Close()
			if got := log.String(); !strings.Contains(got, tc.want) || strings.Count(got, "\n") != min(1, len(tc.want)) {
				t.Errorf("the log has %q, want %q", got, tc.want)
			}
		})
	}
}

func TestAdviceWithoutALoggerGoesToStandardError(t *testing.T) {
	file, err := os.Create(t.TempDir() + "/stderr")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	stderr := os.Stderr
	os.Stderr = file
	s := mqtt.New(&mqtt.Options{Hooks: []any{onlyAnn{}}})
	os.Stderr = stderr
	defer s.Close()
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(file.Name()); !bytes.Contains(got, []byte("none authorizes topics")) {
		t.Errorf("standard error has %q", got)
	}
}
