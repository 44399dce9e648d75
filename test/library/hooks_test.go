package library

import (
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/debug"
	"github.com/linnetmq/linnet/hooks/emqx"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/hooks/notices"
	"github.com/linnetmq/linnet/hooks/otel"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/hooks/sparkplug"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// exercise has a client do a little of everything.
func exercise(t *testing.T, s *mqtttest.Server) {
	t.Helper()
	c := mqtttest.Dial(t, s, mqtttest.Login("c", "ann", "secret"))
	c.Subscribe("a", 1)
	c.Publish("a", "b", 1, false)
	c.Message()
	s.RecheckAccess()
	c.Disconnect(0)
	if err := s.Close(); err != nil || s.Stats().Panics > 0 {
		t.Errorf("close: %v, after %d panics", err, s.Stats().Panics)
	}
}

func TestZeroHooksWorkOrNameTheirConstructor(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		hook    any
		refusal string
	}{
		{new(auth.Hook), "auth.New"},
		{auth.AllowHook{}, "pass a pointer"},
		{new(bridge.Bridge), "New"},
		{new(debug.Hook), ""},
		{new(emqx.Hook), ""},
		{new(emqx.Rewriter), ""},
		{new(guard.Guard), ""},
		{new(limits.Hook), "limits.New"},
		{new(notices.Hook), "notices.New"},
		{new(otel.Hook), "otel.New"},
		{new(rules.Hook), "NewHook"},
		{new(sparkplug.Hook), ""},
		{new(tlsid.Hook), ""},
		{new(tlsid.Rechecker), "Ask"},
	} {
		t.Run(fmt.Sprintf("%T", tc.hook), func(t *testing.T) {
			t.Parallel()
			s := mqtt.New(nil)
			defer s.Close()
			if tc.refusal == "" {
				exercise(t, mqtttest.NewServer(t, tc.hook))
			} else if err := s.AddHook(tc.hook, nil); err == nil || !strings.Contains(err.Error(), tc.refusal) {
				t.Errorf("AddHook returned %v, want %q", err, tc.refusal)
			}
		})
	}
}

func TestConstructors(t *testing.T) {
	t.Parallel()
	made := func(hook any, err error) any {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return hook
	}
	var log strings.Builder
	hooks := []any{
		made(debug.New(debug.Options{Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})),
		made(limits.New(limits.Options{TopicLevels: 1})),
		made(notices.New(notices.Options{Retain: true})),
		made(auth.New(auth.Options{Data: []byte(`users: {ann: {password: secret}}`)})),
	}
	refusal := regexp.MustCompile(`configured by New|New and pass the options there`)
	for _, hook := range hooks {
		if err := mqtt.New(nil).AddHook(hook, &struct{}{}); err == nil || !refusal.MatchString(err.Error()) {
			t.Errorf("%T with a configuration: %v", hook, err)
		}
	}
	s := mqtttest.NewBareServer(t, nil, hooks...)
	if !mqtttest.DialRefused(t, s, mqtttest.Login("c", "ann", "wrong")).Connack.Code.Failed() {
		t.Error("a wrong password is admitted")
	}
	c := mqtttest.Dial(t, s, mqtttest.Login("other", "ann", "secret"))
	c.Ping()
	if _, ok := s.RetainedMessage(notices.Prefix + "other"); !ok {
		t.Error("no notice is retained")
	}
	exercise(t, s)
	if !strings.Contains(log.String(), "packet received") {
		t.Errorf("the log has %q", log.String())
	}
	if _, err := limits.New(limits.Options{ConnectionsPerUser: -1}); err == nil || !strings.Contains(err.Error(), "negative") {
		t.Errorf("a negative limit: %v", err)
	}
}
