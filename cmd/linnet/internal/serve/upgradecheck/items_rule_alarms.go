package upgradecheck

import "context"

var ruleAlarmItems = []item{
	{
		release: "0.9", name: "alarms that had a timer by default", find: alarmsWithoutDuration,
		text: "they now last until a message resolves them; for an event that no message ends, set alarm_duration: 15m",
	},
}

func alarmsWithoutDuration(_ context.Context, in *Installation) (names []string, _ error) {
	for i := range in.Config.Rules {
		if r := &in.Config.Rules[i]; r.AlarmFollowsCondition() && r.AlarmTarget().AlarmDuration == 0 {
			names = append(names, r.Name)
		}
	}
	return names, nil
}
