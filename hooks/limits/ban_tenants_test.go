package limits_test

import (
	"net/netip"
	"testing"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestTenantsBanSurvivesAStartWithAnotherStore(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	bans, original := new(limits.Bans), bridgetest.NewDisk()
	for i, disk := range []bridgetest.Disk{original, bridgetest.NewDisk(), original} {
		hook, err := limits.New(limits.Options{Bans: bans})
		check(err)
		o := disk.Options(t)
		o.Tenants = true
		s := mqtttest.NewServerWith(t, o, hook)
		if i == 0 {
			_, err = s.Tenants().Create(t.Context(), "a", mqtt.TenantSettings{}, false)
			check(err)
			check(bans.Add(limits.Ban{Username: "stolen", Tenant: "a"}))
		}
		if _, banned := bans.Find("@a/c", "stolen", netip.Addr{}); banned != (i != 1) {
			t.Errorf("start %d: banned = %t", i, banned)
		}
		check(s.Close())
	}
}

func TestBanOfClientIDWithoutTenant(t *testing.T) {
	t.Parallel()
	bans := new(limits.Bans)
	hook, err := limits.New(limits.Options{Bans: bans})
	if err != nil {
		t.Fatal(err)
	}
	mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true}, hook)
	for _, ban := range []limits.Ban{{ClientID: "stolen"}, {ClientID: "@a/one"}, {ClientID: "flaps", Automatic: true}} {
		if err := bans.Add(ban); err != nil {
			t.Fatal(err)
		}
	}
	for clientID, want := range map[string]bool{
		"stolen": true, "@a/stolen": true, "@b/stolen": true,
		"one": false, "@a/one": true, "@b/one": false, "@b/@a/one": false,
		"flaps": true, "@a/flaps": false,
	} {
		if _, banned := bans.Find(clientID, "", netip.Addr{}); banned != want {
			t.Errorf("%s: banned = %t", clientID, banned)
		}
	}
}
