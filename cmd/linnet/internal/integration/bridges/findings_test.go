package bridges

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// withTenantAlarms returns a rule r that has raised its alarm for n topics of tenant a, and then for ab/0.
func withTenantAlarms(t *testing.T, n int) *Rules {
	t.Helper()
	s := mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true})
	set, err := AddRules(s.Server, configOf(t, "rules: [{name: r, filters: [+/+], to: [{alarm: hot}]}]"), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	raise := func(tenant string, count int) {
		_, err := s.Tenants().Create(t.Context(), tenant, mqtt.TenantSettings{}, false)
		if err != nil {
			t.Fatal(err)
		}
		topics := make([]string, count)
		for i := range topics {
			topics[i] = fmt.Sprint(tenant, "/", i)
		}
		raiseAlarms(t, &set.findings, topics...)
	}
	raise("a", n)
	raise("ab", 1)
	return set
}

func raiseAlarms(t *testing.T, fs *findings, topics ...string) {
	t.Helper()
	fs.mu.Lock()
	for _, topic := range topics {
		fs.raiseLocked("r", &bridge.Message{Topic: topic}, time.Hour)
	}
	fs.mu.Unlock()
	if err := fs.save(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestTenantCannotHideTheRuleAlarmsOfAnother(t *testing.T) {
	t.Parallel()
	all := withTenantAlarms(t, maxFindings+reservedFindings).Alarms()
	has := func(subject string) bool {
		return slices.ContainsFunc(all, func(a apitypes.Alarm) bool { return a.Subject == subject })
	}
	if len(all) != maxFindings+2 || !has("r: ab/0") || !has("r") {
		t.Errorf("have %d alarms, the other tenant's: %t, one for the limit: %t", len(all), has("r: ab/0"), has("r"))
	}
}

func TestRuleAlarmsAreDeletedWithTheirTenant(t *testing.T) {
	t.Parallel()
	set := withTenantAlarms(t, 2)
	if err := set.server.Tenants().Delete(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	for _, when := range []string{"in memory", "in the store"} {
		if all := set.Alarms(); len(all) != 1 || all[0].Subject != "r: ab/0" {
			t.Errorf("%s: have %+v", when, all)
		}
		set.findings.load(set.findings.book, set.log)
	}
}

func TestSilenceAlarmEndsWithItsFilter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, long := newFileBridges(t), strings.Repeat("x", maxFindingText+1)
		f.rules.findings.load(f.server.Notebook("findings"), f.rules.log)
		f.load("", "{name: r, filters: [retired, dead, "+long+"], silence: 5s, to: [{alarm: silent}]}")
		if <-time.After(10 * time.Second); len(f.rules.Alarms()) != 3 {
			t.Fatalf("before the change: %+v", f.rules.Alarms())
		}
		f.load("", "{name: r, filters: [dead, "+long+"], silence: 5s, to: [{alarm: silent}]}")
		if all := f.rules.Alarms(); len(all) != 2 || slices.ContainsFunc(all, func(a apitypes.Alarm) bool { return a.Subject == "r: retired" }) {
			t.Errorf("after the change: %+v", all)
		}
		f.load("", "{name: r, filters: [+], silence: 5s, to: [{alarm: silent}]}")
		if all := f.rules.Alarms(); len(all) != 3 {
			t.Errorf("after the topic matches again: %+v", all)
		}
	})
}

func TestHiddenAlarmsMakeRoom(t *testing.T) {
	t.Parallel()
	set := withTenantAlarms(t, maxFindings)
	fs := &set.findings
	fs.alarms(func(*finding) string { return "" }, func(*finding) bool { return true })
	raiseAlarms(t, fs, "a/freezer")
	for _, when := range []string{"in memory", "in the store"} {
		if all := fs.byRule["r"]; len(all) != maxFindings+1 || all["a/freezer"] == nil {
			t.Errorf("%s: have %d alarms, and %+v for the new topic", when, len(all), all["a/freezer"])
		}
		fs.load(fs.book, set.log)
	}
}
