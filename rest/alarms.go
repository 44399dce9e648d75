package rest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/restext"
)

// Alarm is a current or imminent problem.
type Alarm struct {
	Name     string    `json:"name" doc:"The kind of problem." example:"disk_space"`
	Subject  string    `json:"subject,omitzero" doc:"The affected client, bridge, listener or node, for alarms that can apply to more than one."`
	Client   bool      `json:"client,omitzero" doc:"Whether the subject is a client ID."`
	Critical bool      `json:"critical" doc:"Whether the problem causes clients or messages to be refused."`
	Text     string    `json:"text" doc:"A description of the problem. It contains no client names, unless a rule's template inserts them."`
	Help     string    `json:"help" doc:"How to fix the problem."`
	Since    time.Time `json:"since"`
	Ended    time.Time `json:"ended,omitzero" doc:"When the alarm cleared. Omitted while it is active."`

	MutedUntil time.Time `json:"muted_until,omitzero" doc:"Until this time, the alarm sends no notifications and does not affect the health status."`
	EndReason  string    `json:"end_reason,omitzero" doc:"Why a rule's alarm has ended: resolved (by a message), expired (by its timer), dismissed (by an administrator) or withdrawn (it is no longer monitored). Only resolved means that the problem is gone."`
}

// Alarms gives access to a broker's alarms. It is safe for concurrent use.
type Alarms interface {
	// Active returns the active alarms, ordered by severity and then oldest first.
	Active() []Alarm
	// Past returns the cleared alarms, newest first.
	Past() []Alarm
}

type alarmList struct {
	Alarms []Alarm `json:"alarms" nullable:"false" doc:"Active alarms, most severe first."`
	Past   []Alarm `json:"past" nullable:"false" doc:"Cleared alarms, most recent first."`

	Omitted int `json:"omitted,omitzero" doc:"How many active alarms per_kind has left out."`
}

type alarmQuery struct {
	Search  string `query:"search" maxLength:"1000" doc:"Selects the alarms whose name, subject, text or end reason contains this string, ignoring case."`
	PerKind int    `query:"per_kind" minimum:"0" doc:"The most alarms with the same name, rule, severity and mute status in each list. Default: all."`
}

// apply returns the alarms that the query selects, and how many it has omitted.
func (q *alarmQuery) apply(all []Alarm) (selected []Alarm, omitted int) {
	selected = []Alarm{}
	sample, search := restext.AlarmSample{PerKind: q.PerKind}, strings.ToLower(q.Search)
	for _, a := range all {
		if search != "" && !strings.Contains(strings.ToLower(a.Name+" "+a.Subject+" "+a.Text+" "+a.EndReason), search) {
			continue
		}
		if sample.Takes(fmt.Sprint(restext.AlarmKind(a.Name, a.Subject), a.Critical, a.MutedUntil.IsZero())) {
			selected = append(selected, a)
		}
	}
	return selected, sample.Omitted
}

func (api *nodeAPI) alarmOperations(a huma.API) {
	register(a, operation{
		id: "listAlarms", method: http.MethodGet, path: "/alarms", scope: ScopeInspect, tag: "node",
		summary: "List alarms with their start times and remedies",
	}, func(ctx context.Context, in *alarmQuery) (*body[alarmList], error) {
		list := alarmList{Alarms: []Alarm{}, Past: []Alarm{}}
		if api.options.Alarms != nil {
			list.Alarms, list.Omitted = in.apply(redactAlarms(ctx, api.options.Alarms.Active()))
			list.Past, _ = in.apply(redactAlarms(ctx, api.options.Alarms.Past()))
		}
		return respond(list), nil
	})
}

// redactAlarms returns the alarms without payload values, unless the caller may read messages.
func redactAlarms(ctx context.Context, all []Alarm) []Alarm {
	if identityOf(ctx).may(ScopeRead) {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		a := &all[i]
		a.Text = restext.RedactedAlarmText(a.Name, a.Subject, a.Text)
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
		sample := restext.AlarmSample{PerKind: restext.SummarizedAlarms}
		for _, alarm := range redactAlarms(ctx, api.options.Alarms.Active()) {
			if !alarm.MutedUntil.IsZero() || !sample.Takes(restext.AlarmKind(alarm.Name, alarm.Subject)) {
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
