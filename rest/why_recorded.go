package rest

import (
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/recorder"
	"github.com/linnetmq/linnet/topics"
)

// The checks in this file report what has happened before: refusals, lost messages and alarms.

// checkRefusedLogin reports whether the client's last attempt to connect was refused.
func (d *diagnosis) checkRefusedLogin() bool {
	past := d.recorder.Connections(d.in.ClientID, func(*recorder.Connection) bool { return true })
	if len(past) == 0 || !past[0].Refused {
		return false
	}
	last := &past[0]
	d.findings = append(d.findings, finding{Check: "refused_login", Text: fmt.Sprintf(
		"the client's last connection, at %s from %s with username %q, was refused: %s", last.At.Format(findingTime), last.Remote, last.Username, last.Reason)})
	return true
}

// checkRefusedSubscriptions explains why a client has no subscription to the topic.
func (d *diagnosis) checkRefusedSubscriptions(info *mqtt.SessionInfo) {
	for _, r := range d.recorder.DropsOf(info.ClientID).Refused {
		if r.Action == "subscribe" && topics.Match(d.server.Prefixes().ParseFilter(r.Topic).Topic, d.in.Topic) {
			d.addFinding("refused_subscription", false, "its subscription to %q was refused at %s: %s", r.Topic, r.Last.Format(findingTime), r.Reason)
			return
		}
	}
	if !info.Connected || info.Remote == "" || queueNote(info.ClientID) != "" { // the ACL may depend on the connection
		return
	}
	if answer := d.ask(info, "subscribe", d.in.Topic); answer.Decision == mqtt.Deny.String() {
		d.addDenial("acl", "subscribe", "the ACL would refuse a subscription to this topic, unless the client's certificate or token allows it: %s", answer.Rule)
	}
}

// checkDrops reports the messages that the client has lost, and the publishes to the topic that were refused
// in the last day.
func (d *diagnosis) checkDrops() {
	if own := d.recorder.DropsOf(d.in.ClientID); len(own.Lost) > 0 {
		last := slices.MaxFunc(own.Lost, func(a, b recorder.DropCount) int { return a.Last.Compare(b.Last) }).Last
		d.addWarning("lost", "messages to or from the client were dropped, most recently at %s (%s)", last.Format(findingTime), formatReasons(own.ByReason()))
	}
	relevant := func(r recorder.RefusedRequest) bool {
		return r.Action == "publish" && r.Topic == d.in.Topic && time.Since(r.Last) < 24*time.Hour
	}
	_, publishers := d.recorder.Drops(func(c *recorder.ClientDrops) bool {
		return (d.in.Publisher == "" || c.ClientID == d.in.Publisher) && slices.ContainsFunc(c.Refused, relevant)
	})
	const limit = 3
	for _, c := range publishers[:min(limit, len(publishers))] {
		r := c.Refused[slices.IndexFunc(c.Refused, relevant)]
		d.addWarning("refused_publish", "a publish from %q to this topic was refused at %s (%d so far): %s", c.ClientID, r.Last.Format(findingTime), r.Count, r.Reason)
	}
}

// checkAlarms reports the alarms that may affect the delivery: those about its clients or bridge, critical ones, and
// an invalid file, which may be the ACL. alarms may be nil.
func (d *diagnosis) checkAlarms(alarms Alarms) {
	if alarms == nil {
		return
	}
	hasLag := slices.ContainsFunc(d.findings, func(f finding) bool { return f.Check == "lag" })
	for _, a := range alarms.Active() {
		switch subscriber := a.Client && a.Subject == d.in.ClientID; {
		case subscriber && hasLag && (a.Name == "slow_subscriber" || a.Name == "silent_client"): // already reported
		case subscriber, a.Client && a.Subject == d.in.Publisher:
			d.addWarning("alarm", "%s for %q: %s", a.Name, a.Subject, a.Text)
		case a.Critical, a.Name == "file_invalid", d.in.ClientID == mqtt.CollectorPrefix+"bridge:"+a.Subject:
			d.addWarning("alarm", "%s: %s", a.Name, a.Text)
		}
	}
}
