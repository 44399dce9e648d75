package rest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Alarms gives access to a broker's alarms. It is safe for concurrent use.
type Alarms interface {
	// Active returns the active alarms, ordered by severity and then oldest first.
	Active() []apitypes.Alarm
	// Past returns the cleared alarms, newest first.
	Past() []apitypes.Alarm
}

type alarmList struct {
	Alarms []apitypes.Alarm `json:"alarms" nullable:"false" doc:"Active alarms, most severe first."`
	Past   []apitypes.Alarm `json:"past" nullable:"false" doc:"Cleared alarms, most recent first."`

	Omitted int `json:"omitted,omitzero" doc:"How many active alarms per_kind has left out."`
}

type alarmQuery struct {
	Search  string `query:"search" maxLength:"1000" doc:"Selects the alarms whose name, subject, text or end reason contains this string, ignoring case."`
	PerKind int    `query:"per_kind" minimum:"0" doc:"The most alarms with the same name, rule, severity and mute status in each list. Default: all."`
}

// apply returns the alarms that the query selects, and how many it has omitted.
func (q *alarmQuery) apply(all []apitypes.Alarm) (selected []apitypes.Alarm, omitted int) {
	selected = []apitypes.Alarm{}
	sample, search := AlarmSample{PerKind: q.PerKind}, strings.ToLower(q.Search)
	for _, a := range all {
		if search != "" && !strings.Contains(strings.ToLower(a.Name+" "+a.Subject+" "+a.Text+" "+a.EndReason), search) {
			continue
		}
		if sample.Takes(fmt.Sprint(AlarmKind(a.Name, a.Subject), a.Critical, a.MutedUntil.IsZero())) {
			selected = append(selected, a)
		}
	}
	return selected, sample.Omitted
}

func (api *nodeAPI) alarmOperations(a huma.API) {
	register(a, operation{
		id: "listAlarms", method: http.MethodGet, path: "/alarms", scope: apitypes.ScopeInspect, tag: "node",
		summary: "List alarms with their start times and remedies",
	}, func(ctx context.Context, in *alarmQuery) (*body[alarmList], error) {
		list := alarmList{Alarms: []apitypes.Alarm{}, Past: []apitypes.Alarm{}}
		if api.options.Alarms != nil {
			list.Alarms, list.Omitted = in.apply(redactAlarms(ctx, api.options.Alarms.Active()))
			list.Past, _ = in.apply(redactAlarms(ctx, api.options.Alarms.Past()))
		}
		return respond(list), nil
	})
}

// redactAlarms returns the alarms without payload values, unless the caller may read messages.
func redactAlarms(ctx context.Context, all []apitypes.Alarm) []apitypes.Alarm {
	if identityOf(ctx).may(apitypes.ScopeRead) {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		a := &all[i]
		a.Text = RedactedAlarmText(a.Name, a.Subject, a.Text)
	}
	return all
}

func (api *nodeAPI) health(ctx context.Context) healthView {
	v := healthView{Reasons: api.notReady(), Warnings: []string{}, Alarms: []string{}}
	v.Ready = len(v.Reasons) == 0
	if api.options.Warnings != nil {
		v.Warnings = append(v.Warnings, api.options.Warnings()...)
	}
	if api.options.Alarms != nil {
		sample := AlarmSample{PerKind: SummarizedAlarms}
		for _, alarm := range redactAlarms(ctx, api.options.Alarms.Active()) {
			if !alarm.MutedUntil.IsZero() || !sample.Takes(AlarmKind(alarm.Name, alarm.Subject)) {
				continue
			}
			if !slices.Contains(v.Reasons, alarm.Text) {
				v.Warnings = append(v.Warnings, alarm.Text)
			}
			if !slices.Contains(v.Alarms, alarm.Name) {
				v.Alarms = append(v.Alarms, alarm.Name)
			}
		}
		if sample.Omitted > 0 {
			v.Warnings = append(v.Warnings, sample.Remainder())
		}
	}
	return v
}
