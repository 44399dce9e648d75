package alarms

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/duration"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	maxMute  = 366 * 24 * time.Hour
	maxMutes = 200
)

// mute silences the alarms with a name for a time. An empty subject matches all.
type mute struct {
	Name    string    `json:"name"`
	Subject string    `json:"subject,omitzero"`
	Until   time.Time `json:"until"`
}

func (m *mute) matches(name, subject string) bool {
	if m.Name == "messages_lost" && !strings.Contains(m.Subject, ": ") {
		subject, _, _ = strings.Cut(subject, ": ") // a reason covers all tenants
	}
	return m.Name == name && (m.Subject == "" || m.Subject == subject)
}

// mutedUntil returns zero if an alarm is not muted. l.mu must be held.
func (l *List) mutedUntil(a *apitypes.Alarm) (until time.Time) {
	for _, m := range l.Mutes {
		if m.matches(a.Name, a.Subject) && m.Until.After(until) {
			until = m.Until
		}
	}
	return until
}

// applyMutes deletes expired mutes, and reports whether any alarm has changed. An active alarm whose mute has ended is
// announced again. l.mu must be held.
func (l *List) applyMutes(now time.Time) (changed bool) {
	l.Mutes = slices.DeleteFunc(l.Mutes, func(m mute) bool { return !m.Until.After(now) })
	for i := range l.All {
		e := &l.All[i]
		until := l.mutedUntil(&e.Alarm)
		if mayReturn := !e.Ended.IsZero() && !e.Over; mayReturn && until.IsZero() { // update announces its return
			continue
		}
		if !until.Equal(e.MutedUntil) {
			if e.MutedUntil, changed = until, true; e.Ended.IsZero() {
				l.enqueue(e.Alarm)
			}
		}
	}
	return changed
}

func withoutMuted(list []apitypes.Alarm) []apitypes.Alarm {
	return slices.DeleteFunc(list, func(a apitypes.Alarm) bool { return !a.MutedUntil.IsZero() })
}

// setMute replaces the mutes that m covers. If its time is zero, it also deletes those that cover it.
func (l *List) setMute(ctx context.Context, m mute) error {
	l.poll()
	defer l.save(ctx) // if the store is down, its alarm can still be muted
	l.mu.Lock()
	defer l.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(l.Mutes), func(old mute) bool {
		return m.matches(old.Name, old.Subject) || m.Until.IsZero() && old.matches(m.Name, m.Subject)
	})
	switch {
	case len(others) < len(l.Mutes):
	case m.Until.IsZero():
		return huma.Error404NotFound("this alarm is not muted")
	case !slices.ContainsFunc(l.All, func(e entry) bool { return m.matches(e.Name, e.Subject) }):
		return huma.Error404NotFound("no active or past alarm has this name and subject")
	case len(others) >= maxMutes:
		return huma.Error409Conflict("too many alarms are muted; unmute some, or omit the subject")
	}
	l.Mutes, l.unsaved = append(others, m), true
	l.applyMutes(time.Now())
	l.changes++
	return nil
}

// DeleteMutes deletes the mutes of subjects that no longer exist, so that a new one with the same name does not inherit
// them. Their alarms end without a notification.
func (l *List) DeleteMutes(isRemoved func(name, subject string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Mutes = slices.DeleteFunc(l.Mutes, func(m mute) bool {
		if m.Subject == "" || !isRemoved(m.Name, m.Subject) {
			return false
		}
		for i := range l.All {
			if e := &l.All[i]; m.matches(e.Name, e.Subject) {
				if e.Over, e.EndHeld = true, false; e.Ended.IsZero() {
					e.Ended = time.Now()
				}
			}
		}
		l.unsaved = true
		return true
	})
}

// DeleteTenantMutes deletes the mutes that name a tenant's clients or topics. It is a function for Tenants.OnDelete.
func (l *List) DeleteTenantMutes(ctx context.Context, tenant string) error {
	l.DeleteMutes(func(name, subject string) bool {
		if name == "rule_alarm" {
			_, topic, _ := strings.Cut(subject, ": ")
			return strings.HasPrefix(topic, tenant+"/")
		}
		if name == "messages_lost" {
			return subject == quotaSubject(tenant)
		}
		owner, _ := mqtt.SplitClientID(subject)
		return owner == tenant
	})
	l.save(ctx)
	return nil
}

// Selector names the alarms of a request. It is exported because the API framework ignores other embedded fields.
type Selector struct {
	Name    string `path:"name" maxLength:"100"`
	Subject string `query:"subject" maxLength:"2000" doc:"Default: all subjects."`
}

type muteRequest struct {
	Duration string `json:"duration" example:"1h" doc:"At most 366d."`
}

type muteInput struct {
	Selector
	Body muteRequest
}

// Manage adds the alarms to the management API's options.
func (l *List) Manage(o *rest.Options) {
	const path = "/alarms/{name}/mute"
	o.Alarms = l
	o.AddRoutes("node", func(h rest.Host) {
		huma.Register(h.API, h.Describe("testNotifications", http.MethodPost, "/alarms/test", "Send a test notification"), l.testChannels)
		huma.Register(h.API, h.Describe("muteAlarm", http.MethodPut, path, "Mute an alarm for a time"), func(ctx context.Context, in *muteInput) (*struct{}, error) {
			h.Audit(ctx, slog.String("subject", in.Subject), slog.String("duration", in.Body.Duration))
			d, ok := duration.Parse(in.Body.Duration)
			if !ok || d < time.Second || d > maxMute {
				return nil, huma.Error422UnprocessableEntity("the duration must be between 1s and 366d, for example 2h")
			}
			return nil, l.setMute(ctx, mute{in.Name, in.Subject, time.Now().Add(d)})
		})
		huma.Register(h.API, h.Describe("unmuteAlarm", http.MethodDelete, path, "Unmute an alarm"), func(ctx context.Context, in *Selector) (*struct{}, error) {
			return nil, l.setMute(ctx, mute{Name: in.Name, Subject: in.Subject})
		})
	})
}
