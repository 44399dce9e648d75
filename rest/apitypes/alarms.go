package apitypes

import "time"

// The values of Alarm.EndReason.
const (
	AlarmResolved  = "resolved"
	AlarmExpired   = "expired"
	AlarmDismissed = "dismissed"
	AlarmWithdrawn = "withdrawn"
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
