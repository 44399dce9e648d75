package rest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/recorder"
	"github.com/linnetmq/linnet/topics"
)

// The checks in this file report what has happened before: refusals, lost messages and alarms.

const publisherState = "publisher_state"

// checkDevice reports what the list of clients shows about one. That does not change the verdict, which is about the next message.
func (d *diagnosis) checkDevice(check, who, clientID string) {
	d.recorder.DropsOf(clientID) // collects the latest refusals
	device, listed := d.recorder.Device(clientID)
	_, hasSession := d.server.Session(clientID)
	if !listed || device.OnlyRefused {
		return
	}
	switch p := device.Problem; {
	case p == nil:
		if !device.LeftAt.IsZero() && (!hasSession || check == publisherState) { // checkSubscriber reports an offline session
			d.addWarning(check, "%s has been offline since %s (%s)", who, device.LeftAt.Format(findingTime), device.Status)
		}
	case p.Topic == "":
		d.addWarning(check, "%s has a problem, as of %s: %s", who, p.At.Format(findingTime), p.Text)
	case p.Topic != d.in.Topic: // other checks report the refusals of this topic
		d.addWarning(check, "%s was denied %q at %s: %s", who, p.Topic, p.At.Format(findingTime), p.Text)
	}
}

// checkRefusedLogin reports whether the client's last attempt to connect was refused.
func (d *diagnosis) checkRefusedLogin() bool {
	past := d.recorder.Connections(d.in.ClientID, func(*recorder.Connection) bool { return true })
	if len(past) == 0 || !past[0].Refused {
		return false
	}
	last := &past[0]
	d.findings = append(d.findings, apitypes.Finding{Check: "refused_login", Text: fmt.Sprintf(
		"the client's last connection, at %s from %s with username %q, was refused: %s", last.At.Format(findingTime), last.Remote, last.Username, last.Reason)})
	return true
}

// checkAbsentPublisher judges a publisher whose permissions cannot be checked by its last connection.
func (d *diagnosis) checkAbsentPublisher(cause string) {
	if past := d.recorder.Connections(d.in.Publisher, func(*recorder.Connection) bool { return true }); len(past) > 0 {
		last := &past[0]
		if last.Refused {
			d.addFinding("publisher", false, "the publisher's last connection, at %s, was refused: %s", last.At.Format(findingTime), last.Reason)
			return
		}
		answer := d.ask(&mqtt.SessionInfo{ClientID: d.in.Publisher, Username: last.Username, Listener: last.Listener, Remote: last.Remote}, "publish", d.in.Topic)
		if answer.Decision == mqtt.Deny.String() && slices.ContainsFunc(d.recorder.DropsOf(d.in.Publisher).Refused, d.isRefusedPublish) {
			d.addDenial("publisher", "publish", "the publisher is offline, and the ACL does not allow its last login to publish to this topic: %s", answer.Rule)
			return
		}
	}
	d.uncertain = true
	d.addWarning("publisher", "%s", cause)
}

func (d *diagnosis) isRefusedPublish(r apitypes.RefusedRequest) bool {
	return r.Action == "publish" && r.Topic == d.in.Topic && time.Since(r.Last) < 24*time.Hour
}

// checkRefusedSubscriptions explains why a client has no subscription to the topic.
func (d *diagnosis) checkRefusedSubscriptions(info *mqtt.SessionInfo) {
	for _, r := range d.recorder.DropsOf(info.ClientID).Refused {
		if r.Action == "subscribe" && topics.Match(d.server.Prefixes().ParseFilter(r.Topic).Topic, d.in.Topic) {
			d.addFinding("refused_subscription", false, "its subscription to %q was refused at %s: %s", r.Topic, r.Last.Format(findingTime), r.Reason)
			return
		}
	}
	if !info.Connected || info.Remote == "" || strings.HasPrefix(info.ClientID, bridgeQueuePrefix) { // the ACL may depend on the connection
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
		last := slices.MaxFunc(own.Lost, func(a, b apitypes.DropCount) int { return a.Last.Compare(b.Last) }).Last
		d.addWarning("lost", "messages to or from the client were dropped, most recently at %s (%s)", last.Format(findingTime), formatReasons(own.ByReason()))
	}
	_, publishers := d.recorder.Drops(func(c *apitypes.ClientDrops) bool {
		return (d.in.Publisher == "" || c.ClientID == d.in.Publisher) && slices.ContainsFunc(c.Refused, d.isRefusedPublish)
	})
	const limit = 3
	for _, c := range publishers[:min(limit, len(publishers))] {
		r := c.Refused[slices.IndexFunc(c.Refused, d.isRefusedPublish)]
		d.uncertain = d.uncertain || d.in.Publisher == "" // it depends on who publishes
		d.addWarning("refused_publish", "a publish from %q to this topic was refused at %s (%d so far): %s", c.ClientID, r.Last.Format(findingTime), r.Count, r.Reason)
		if d.in.Publisher != "" && !d.blocked && !strings.HasSuffix(r.Reason, aclDenial) {
			d.uncertain = true
			d.addWarning("publisher", "that refusal may happen again: the checks of a message itself, such as a hook's, cannot be predicted")
		}
	}
}

// aclDenial ends the recorded reason of the only refusal that checkPublisher can rule out. The record has no code for it,
// because a hook can return the same one.
const aclDenial = "no ACL rule allows this action"

// checkAlarms reports the alarms that may affect the delivery: those about its clients or bridge, critical ones, and
// an invalid file, which may be the ACL. alarms may be nil.
func (d *diagnosis) checkAlarms(alarms Alarms) {
	if alarms == nil {
		return
	}
	hasLag := slices.ContainsFunc(d.findings, func(f apitypes.Finding) bool { return f.Check == "lag" })
	for _, a := range alarms.Active() {
		switch subscriber := a.Client && a.Subject == d.in.ClientID; {
		case subscriber && hasLag && (a.Name == "slow_subscriber" || a.Name == "silent_client"): // already reported
		case subscriber, a.Client && a.Subject == d.in.Publisher:
			d.addWarning("alarm", "%s for %q: %s", a.Name, a.Subject, a.Text)
		case a.Critical, a.Name == "file_invalid", d.in.ClientID == mqtt.CollectorPrefix+"bridge:"+a.Subject:
			d.addWarning("alarm", "%s: %s", a.Name, RedactedAlarmText(a.Name, a.Subject, a.Text))
		}
	}
}
