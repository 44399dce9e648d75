package consumers

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestDeadLettersAreDeletedWithTheirTenant(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := pebble.NewStore(pebble.Options{Dir: t.TempDir(), Reserve: -1}, storage.Options{})
	must(err)
	s := mqtttest.NewServerWith(t, &mqtt.Options{Store: store, Tenants: true})
	set := New(s.Server, slog.New(slog.DiscardHandler))
	s.Tenants().Register(set.TenantResource(func(string) error { return nil }))
	apply := func(entries string) {
		t.Helper()
		cfg, err := config.Parse("test", []byte("tenants: {enabled: true}\nconsumers: ["+entries+"]"))
		must(err)
		must(set.Apply(cfg))
	}
	_, err = s.Tenants().Create(t.Context(), "acme", mqtt.TenantSettings{}, false)
	must(err)
	apply("{name: removed, filter: t, tenant: acme}, {name: changed, filter: t, tenant: acme}")
	for _, d := range set.all() {
		must(d.options().DeadLetter(t.Context(), []mqtt.DeadLetter{{Packet: &packets.Publish{Topic: "acme/t"}}, {Packet: &packets.Publish{Topic: "other/t"}}}))
	}
	apply("{name: changed, filter: t}")
	must(s.Tenants().Delete(t.Context(), "acme"))

	apply("{name: removed, filter: t}, {name: changed, filter: t}")
	var left []string
	for _, queue := range set.DeadLetters() {
		must(queue.Refused(0, func(r *bridge.Refused) bool {
			left = append(left, r.Message.Topic)
			return true
		}))
	}
	if want := []string{"other/t", "other/t"}; !slices.Equal(left, want) {
		t.Errorf("the dead letters left are on %q, want %q", left, want)
	}
}
