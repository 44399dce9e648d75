package rest

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// /readyz fails while a new client is refused for lack of room, and not for a silent subscriber,
// whom Why names.
func TestReadyWhileClientsCanConnect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, MemoryBudget: 1 << 20})
		h := newGmqtt(t, s)
		check := func(reason string) {
			t.Helper()
			<-time.After(time.Second)
			status := http.StatusServiceUnavailable
			if reason == "" {
				status = http.StatusOK
				mqtttest.Dial(t, s, mqtttest.Connect("new")).Disconnect(packets.CodeSuccess)
			} else {
				mqtttest.DialRefused(t, s, mqtttest.Connect("new"))
			}
			reasons := strings.Join(askJSON[healthView](t, h, "/api/v1/health").Reasons, "")
			if got := ask(t, h, http.MethodGet, "/readyz", nil).Code; got != status || !strings.Contains(reasons, reason) {
				t.Errorf("%d %s, want %d %s", got, reasons, status, reason)
			}
		}
		publish := func(size int) {
			t.Helper()
			if err := s.Publish("t", make([]byte, size), false, 1); err != nil {
				t.Fatal(err)
			}
		}
		silent := func() bool {
			findings := askJSON[apitypes.Why](t, h, "/api/v1/why?client_id=silent&topic=t").Findings
			return findings[len(findings)-1].Check == "silence" && !findings[len(findings)-1].OK
		}
		pk := mqtttest.Connect("silent")
		pk.KeepAlive = 0
		c := mqtttest.Dial(t, s, pk)
		c.Subscribe("t", 1)
		publish(1)
		early := silent()
		if <-time.After(time.Minute); early || !silent() {
			t.Errorf("silent at first: %t, after a minute: %t", early, silent())
		}
		check("")
		s.SetMaximumClients(1)
		check("connection limit of 1 reached")
		s.SetMaximumClients(0)
		publish(950 << 10)
		check("") // a backlog locks nobody out
		s.CountMemory(950 << 10)
		check("low on memory")
		s.CountMemory(-950 << 10)
		check("")
	})
}

type sameAlarms []apitypes.Alarm

func (s sameAlarms) Active() []apitypes.Alarm { return s }
func (s sameAlarms) Past() []apitypes.Alarm   { return s }

func TestRuleAlarmTextRequiresTheReadScope(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) {
		o.Alarms = sameAlarms{
			{Name: "rule_alarm", Subject: "r: a/door", Text: "door code"}, {Name: "rule_alarm", Subject: "r", Text: "most recently: door code"}, {Name: "disk_space", Text: "disk full"},
		}
	})
	for _, tc := range []struct {
		scope apitypes.Scope
		path  string
	}{{apitypes.ScopeMetrics, "/health"}, {apitypes.ScopeInspect, "/health"}, {apitypes.ScopeInspect, "/alarms"}, {apitypes.ScopeRead, "/health"}, {apitypes.ScopeRead, "/alarms"}} {
		if text := a.expect("GET "+tc.path, "", 200, "disk full", as(a.token(tc.scope))); strings.Contains(text, "door code") != (tc.scope == apitypes.ScopeRead) {
			t.Errorf("%v: %s", tc, text)
		}
	}
}

func TestDisplaysOfManyAlarmsAreTruncated(t *testing.T) {
	t.Parallel()
	var all sameAlarms
	for i := range 30 {
		all = append(all, apitypes.Alarm{Name: "rule_alarm", Subject: "offline: valve" + strconv.Itoa(i), Text: "gone"})
	}
	a := newTestAPI(t, func(o *Options) {
		o.Alarms = append(all, apitypes.Alarm{Name: "rule_alarm", Subject: "burst: north", Text: "water"})
	})
	for _, tc := range []struct {
		scope      apitypes.Scope
		path, want string
		gone       int // in both lists
	}{
		{apitypes.ScopeRead, "/alarms", "water", 60},
		{apitypes.ScopeRead, "/alarms?per_kind=2", "water", 4},
		{apitypes.ScopeRead, "/alarms?per_kind=2", `"omitted":28`, 4},
		{apitypes.ScopeRead, "/alarms?search=VALVE29", "valve29", 2},
		{apitypes.ScopeInspect, "/alarms?search=water", `"alarms":[]`, 0},
		{apitypes.ScopeRead, "/health", `"water","more alarms of these kinds are active: 20"`, 10},
	} {
		if text := a.expect("GET "+tc.path, "", 200, tc.want, as(a.token(tc.scope))); strings.Count(text, "gone") != tc.gone {
			t.Errorf("%v: %s", tc, text)
		}
	}
}
