package library

import (
	"errors"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

type operators struct{}

func (operators) ResolveTenant(*mqtt.Client) (string, error) { return "", nil }

func TestAccessorsSeeStoredDataBeforeServe(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	options := func() *mqtt.Options {
		store, err := pebble.NewStore(pebble.Options{Dir: dir}, storage.Options{})
		check(t, err)
		return &mqtt.Options{Store: store, Tenants: true, Hooks: []any{operators{}}}
	}
	first, durable := mqtttest.NewServerWith(t, options()), mqtttest.Connect("c")
	durable.Properties.SessionExpiryInterval = 3600
	mqtttest.Dial(t, first, durable).Subscribe("commands", 1)
	_, err := first.Tenants().Create(t.Context(), "acme", mqtt.TenantSettings{}, false)
	check(t, errors.Join(err, first.Publish("setpoint", []byte("23"), true, 1), first.Close()))
	for _, tt := range []struct {
		name  string
		finds func(s *mqtt.Server) bool
	}{
		{"RetainedMessage", func(s *mqtt.Server) bool { _, ok := s.RetainedMessage("setpoint"); return ok }},
		{"EachRetained", func(s *mqtt.Server) (ok bool) {
			check(t, s.EachRetained("#", func(mqtt.RetainedMessage) bool { ok = true; return true }))
			return ok
		}},
		{"Tenants.Get", func(s *mqtt.Server) bool { return s.Tenants().Get("acme") != nil }},
		{"Tenants.OfTopic", func(s *mqtt.Server) bool { return s.Tenants().OfTopic("acme/a") != nil }},
		{"Tenants.All", func(s *mqtt.Server) bool { return len(s.Tenants().All()) == 1 }},
		{"Session", func(s *mqtt.Server) bool { _, ok := s.Session("c"); return ok }},
		{"Sessions", func(s *mqtt.Server) bool { p, _ := s.Sessions(mqtt.SessionQuery{}); return len(p.Sessions) == 1 }},
		{"Subscriptions", func(s *mqtt.Server) bool {
			p, _ := s.Subscriptions(mqtt.SubscriptionQuery{})
			return len(p.Subscriptions) == 1
		}},
		{"DeleteSession", func(s *mqtt.Server) bool { return s.DeleteSession("c") == nil }},
	} {
		s := mqtt.New(options())
		if !tt.finds(s) {
			t.Errorf("%s finds nothing", tt.name)
		}
		check(t, errors.Join(s.Serve(), s.Close()))
	}
}
