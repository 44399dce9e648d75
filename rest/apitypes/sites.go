package apitypes

import "time"

// Site is another broker whose bridge connects to this one.
type Site struct {
	ClientID  string    `json:"client_id" doc:"The client ID of the site's bridge."`
	Username  string    `json:"username,omitempty"`
	Remote    string    `json:"remote,omitempty" doc:"The address of its last connection."`
	Connected bool      `json:"connected"`
	Since     time.Time `json:"since" doc:"When connected last changed. For a site that has not returned after a restart of this broker, the time of that restart."`

	Report *SiteReport `json:"report,omitempty" doc:"What the site last reported. Omitted unless it is a Linnet that connects with MQTT 5.0."`
}

// SiteReport is what a Linnet site reports about itself.
type SiteReport struct {
	At          time.Time `json:"at" doc:"When the report arrived. A site reports only changes."`
	Queued      int64     `json:"queued" doc:"The number of messages in the bridge's backlog. It is 0 while none has been queued for ten seconds."`
	QueuedBytes int64     `json:"queued_bytes"`
	BacklogProgress
	Alarms   []string `json:"alarms,omitempty" nullable:"false" doc:"The names of the site's active alarms that are not muted."`
	OnDemand bool     `json:"on_demand,omitempty" doc:"Whether the bridge disconnects while it is idle. Such a site raises no alarm."`
}

// BacklogProgress describes how a bridge has worked through its backlog in the last minute.
type BacklogProgress struct {
	BacklogRate      float64 `json:"backlog_rate,omitempty" doc:"Messages forwarded per second. Omitted unless a backlog is being forwarded."`
	RemainingSeconds int64   `json:"remaining_seconds,omitempty" doc:"The estimated time until the backlog is gone, allowing for new messages. Omitted unless it is shrinking."`
}

// SiteList is a page of sites.
type SiteList struct {
	Sites   []Site `json:"sites" nullable:"false"`
	Total   int    `json:"total"`
	Offline int    `json:"offline" doc:"How many of all sites are not connected."`
	Next    string `json:"next,omitempty"`
}
