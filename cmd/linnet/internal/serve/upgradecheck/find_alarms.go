package upgradecheck

import (
	"context"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
)

func rulesWithAlarms(c *config.Config) []string {
	return collect(c.Rules, func(r *config.Rule) []string { return when(r.AlarmTarget() != nil, "rule "+r.Name) })
}

// changedConditions evaluates the alarms' conditions for incomplete messages, in the old way and in the new one.
func changedConditions(_ context.Context, in *Installation) (affected []string, err error) {
	var unknown []string
	for i := range in.Config.Rules {
		r := &in.Config.Rules[i]
		now, changes, mayChange := bridges.ProbeAlarm(r, true), false, false
		for j, old := range bridges.ProbeAlarm(r, false) {
			switch {
			case len(old.Missing) == 0:
			case old.ReadsMore:
				mayChange = true
			case old.Met != now[j].Met, old.Unmet != now[j].Unmet:
				changes = true
			}
		}
		affected = append(affected, when(changes, "rule "+r.Name)...)
		unknown = append(unknown, when(mayChange && !changes, "rule "+r.Name)...)
	}
	if len(unknown) > 0 {
		err = fmt.Errorf("the result of %s depends on more than the payload", shortList(unknown))
	}
	return affected, err
}

func alarmBodyNowJSON(c *config.Config) []string {
	w := &c.AlarmWebhook
	wasJSON := w.Body == "" || strings.HasPrefix(strings.TrimSpace(w.Body), "{")
	return when(w.HasJSONBody() && !wasJSON, "alarms.webhook.body")
}
