package alarms

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func TestWebhookGivesTheEndReasonOnlyInItsText(t *testing.T) {
	t.Parallel()
	w := webhook{config: new(config.AlarmWebhook)}
	changes := []apitypes.Alarm{{Name: "rule_alarm", Ended: time.Now(), EndReason: "expired"}}
	for range 2 { // a notification is rendered more than once
		body := w.render(changes)
		if !strings.Contains(string(body), "Expired at") || strings.Contains(string(body), "end_reason") {
			t.Errorf("the body is %s", body)
		}
	}
}

func TestWebhookTextNamesClientsAndTopics(t *testing.T) {
	t.Parallel()
	w := webhook{config: &config.AlarmWebhook{Body: "${text}"}}
	for a, want := range map[apitypes.Alarm]string{
		{Client: true, Subject: "twin.example"}:      `"twin.example"`,
		{Client: true, Subject: "@acme/pump7"}:       "\"@\u200bacme/pump7\"",
		{Client: true, Subject: "<!here>\nResolved"}: "\"<\u200b!here>\\nResolved\"",
		{Client: true, Subject: "[fix](//x.test)"}:   "\"[fix]\u200b(//x.test)\"",
		{Name: "rule_alarm", Subject: "r: acme/1"}:   `"r: acme/1"`,
	} {
		if body := string(w.render([]apitypes.Alarm{a})); !strings.Contains(body, want) {
			t.Errorf("%s: %s", a.Subject, body)
		}
	}
}

// However many devices fail together, a chat message names the other rules and tenants, and counts what it omits. The
// default body has every alarm.
func TestMassFailureHidesNoOtherAlarm(t *testing.T) {
	t.Parallel()
	for _, devices := range []int{3, 20, 80, 10_000} {
		changes := []apitypes.Alarm{{Name: "rule_alarm", Subject: "burst: acme/north", Text: "burst pipe"}, {Name: "rule_alarm", Subject: "offline: bolt/1", Text: "offline"}}
		for i := range devices {
			changes = append(changes, apitypes.Alarm{Name: "rule_alarm", Subject: fmt.Sprint("offline: acme/", i), Text: "offline"})
		}
		for _, template := range []string{"", "${text}"} {
			body := (&webhook{config: &config.AlarmWebhook{Body: template}}).render(changes)
			got := notification{Text: string(body), Alarms: changes}
			if template == "" {
				got = notification{}
				json.Unmarshal(body, &got)
			}
			named, omitted := strings.Count(got.Text, `"offline: acme/`), 0
			if _, count, ok := strings.Cut(got.Text, " and "); ok {
				fmt.Sscan(count, &omitted)
			}
			hasOthers := strings.Contains(got.Text, `burst pipe ("burst: acme/north")`) && strings.Contains(got.Text, "bolt/1")
			if !hasOthers || len(got.Text) > maxMessageBytes || named < min(devices, 70) || named+omitted != devices || len(got.Alarms) != len(changes) {
				t.Errorf("%d devices: %d alarms, and the text %s", devices, len(got.Alarms), got.Text)
			}
		}
	}
}

func TestSubscribersGetTheFirstAlarmsOfEachKind(t *testing.T) {
	t.Parallel()
	var active []apitypes.Alarm
	for i := range 1000 {
		active = append(active, apitypes.Alarm{Name: "rule_alarm", Subject: fmt.Sprint("offline: ", i)})
	}
	shown := ForSubscribers(append(active, apitypes.Alarm{Name: "rule_alarm", Subject: "burst: north"}))
	if len(shown) != 12 || !strings.Contains(shown[10].Text, "rule burst") || !strings.HasSuffix(shown[11].Text, " 990") {
		t.Errorf("have %+v", shown)
	}
}
