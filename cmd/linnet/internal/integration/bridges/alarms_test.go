package bridges

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtttest"
)

func TestAlarmsOfRules(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		set, err := AddRules(s.Server, configOf(t, `
rules:
  - {name: few, filters: [in/+], when: changed(payload), state: {maximum_keys: 2}, to: [{publish: a}]}
  - {name: wrong, filters: [in/+], to: [{publish: "b/${payload.id}"}]}
`), nil, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			messages int
			payload  string
			wait     time.Duration
			want     string
		}{
			{1, "secret", time.Second, "dead_letters rule:wrong"},
			{1, "secret", 2 * time.Minute, "dead_letters rule:wrong"},
			{3, "secret", time.Second, "rule_limit few, bridge_refusing rule:wrong"},
			{9, "secret", 11 * time.Minute, "bridge_refusing rule:wrong"},
			{1, `{"id":1}`, time.Minute, "dead_letters rule:wrong"},
		} {
			for i := range step.messages {
				if err := s.Publish(fmt.Sprint("in/", i), []byte(step.payload), false, 1); err != nil {
					t.Fatal(err)
				}
			}
			<-time.After(step.wait)
			synctest.Wait()
			var got []string
			for _, a := range slices.Concat(set.Alarms(), Refused{Bridges: new(Set), Rules: set}.Alarms()) {
				if got = append(got, a.Name+" "+a.Subject); strings.Contains(a.Text+a.Help, "secret") {
					t.Errorf("an alarm quotes a message: %+v", a)
				}
			}
			if strings.Join(got, ", ") != step.want {
				t.Errorf("%+v: have %q", step, got)
			}
		}
	})
}

func TestIsSubjectRemoved(t *testing.T) {
	t.Parallel()
	cfg, err := config.Parse("f", []byte("bridges: [{name: b}]\nrules: [{name: r, to: [{bridge: b}]}]\nsources: [{name: s}]"))
	if err != nil {
		t.Fatal(err)
	}
	for alarm, owned := range map[string]bool{
		"bridge b": true, "bridge_client_id b.r": true, "dead_letters b": true, "dead_letters rule:r:b": true, "rule_target r:b": true,
		"rule_alarm r: a/b": true, "source s": true, "dead_letters webhook-1": false, "crash b": false,
	} {
		name, subject, _ := strings.Cut(alarm, " ")
		if with, without := IsSubjectRemoved(cfg, name, subject), IsSubjectRemoved(config.Default(), name, subject); with || without != owned {
			t.Errorf("%s: removed is %t with its entry, and %t without", alarm, with, without)
		}
	}
}

func TestStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		all := []bridge.Status{
			{Name: "slow", Waiting: 9},
			{Name: "stalled", Waiting: 9},
			{Name: "idle"},
			{Name: "paused", Waiting: 9, Paused: true},
			{Name: "refusing", Waiting: 9, Refusing: true},
		}
		stalls := make([]stall, len(all))
		for poll := range 6 {
			for i := range all {
				if stalls[i] = stalls[i].after(&all[i]); stalls[i].lasts() != (poll >= 4 && all[i].Name == "stalled") {
					t.Errorf("%s at poll %d: stalled is %t", all[i].Name, poll, stalls[i].lasts())
				}
			}
			all[0].Forwarded++
			<-time.After(15 * time.Second)
		}
	})
}

func TestTargetAlarm(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		degraded                 bool
		offlineQueue, text, help string
	}{
		{false, "all", "is not accepting messages", "Messages are queued"},
		{false, "none", "is not accepting messages", "Messages are discarded"},
		{false, "except_qos0", "is not accepting messages", "QoS 0 messages are discarded"},
		{true, "all", "is connected", "retries automatically"},
	} {
		if a := targetAlarm(&bridge.Status{Degraded: tt.degraded}, tt.offlineQueue); !strings.Contains(a.Text, tt.text) || !strings.Contains(a.Help, tt.help) {
			t.Errorf("%+v: have %+v", tt, a)
		}
	}
}
