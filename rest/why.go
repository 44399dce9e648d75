package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
	"github.com/linnetmq/linnet/rest/internal/recorder"
	"github.com/linnetmq/linnet/topics"
)

const (
	// findingTime is a format that the dashboard and the commands convert to local time.
	findingTime = time.RFC3339
	// noticeableLag is the lag from which a message counts as queued even if it is sent at once, because it
	// then waits in network buffers or in the client.
	noticeableLag = 5 * time.Second
)

type whyInput struct {
	ClientID  string `query:"client_id" maxLength:"65535" doc:"The subscriber's client ID. If omitted, the result summarizes the topic's subscribers."`
	Topic     string `query:"topic" required:"true" minLength:"1" maxLength:"65535"`
	QoS       byte   `query:"qos" minimum:"0" maximum:"2" default:"1" doc:"The QoS of the message."`
	Size      int    `query:"size" minimum:"0" doc:"The payload size in bytes."`
	Publisher string `query:"publisher" maxLength:"65535" doc:"The publisher's client ID, used to check its permissions, the limits of its listener and No Local."`
}

// diagnosisAPI implements the operations for ACL decisions and undelivered messages.
type diagnosisAPI struct {
	server    *mqtt.Server
	explain   explainer
	principal principals
	recorder  *recorder.Recorder
	alarms    Alarms  // may be nil
	bridges   Bridges // may be nil
	rules     Rules   // may be nil
}

func (api *diagnosisAPI) register(a huma.API) {
	api.whyOperations(a)
	api.accessOperations(a)
}

func (api *diagnosisAPI) whyOperations(a huma.API) {
	register(a, operation{
		id: "why", method: http.MethodGet, path: "/why", scope: apitypes.ScopeInspect, tag: "why",
		summary: "Diagnose whether a message would reach a client, and if not, why",
	}, func(ctx context.Context, in *whyInput) (*body[apitypes.Why], error) {
		// Few subscriptions of one client match one topic, however many other clients there are.
		page, err := api.server.Subscriptions(mqtt.SubscriptionQuery{ClientID: in.ClientID, Topic: in.Topic, Limit: 10_000})
		if err != nil {
			return nil, problemOf(err)
		}
		d := diagnosis{server: api.server, explain: api.explain.withFullNames(api.server), principal: api.principal, recorder: api.recorder, in: in}
		d.targets = sync.OnceValue(func() map[string]targetState { return targetStates(api.bridges, api.rules) })
		if in.ClientID == "" {
			d.runForTopic(page.Subscriptions)
		} else {
			d.checkPublisher()
			d.checkLimits()
			d.checkSubscriber(page.Subscriptions)
			d.checkDevice("client_state", "the client", in.ClientID)
		}
		d.checkDrops()
		d.checkLoops(api.bridges)
		d.checkRuleLoops(api.rules)
		d.checkAlarms(api.alarms)
		return respond(apitypes.Why{Verdict: d.verdict(), Findings: d.findings}), nil
	})
}

// diagnosis collects the findings about one delivery.
type diagnosis struct {
	server    *mqtt.Server
	explain   explainer
	recorder  *recorder.Recorder
	principal principals
	in        *whyInput
	targets   func() map[string]targetState // by the client ID of their queues
	findings  []apitypes.Finding
	blocked   bool
	queued    bool // the message would be queued
	uncertain bool // see perhaps in whyView
}

func (d *diagnosis) addFinding(check string, ok bool, format string, args ...any) {
	d.findings = append(d.findings, apitypes.Finding{Check: check, OK: ok, Text: fmt.Sprintf(format, args...)})
	d.blocked = d.blocked || !ok
}

func (d *diagnosis) addWarning(check, format string, args ...any) {
	d.findings = append(d.findings, apitypes.Finding{Check: check, OK: true, Warning: true, Text: fmt.Sprintf(format, args...)})
}

func (d *diagnosis) verdict() string {
	switch {
	case d.blocked:
		return "not_delivered"
	case d.uncertain:
		return "perhaps"
	case d.queued:
		return "queued"
	}
	return "delivered"
}

func (d *diagnosis) checkSubscriber(matching []mqtt.SubscriptionInfo) {
	info, ok := d.server.Session(d.in.ClientID)
	if !info.Connected && d.checkRefusedLogin() && !ok {
		d.blocked = true
		return
	}
	if !ok {
		d.addFinding("session", false, "no session with this client ID: the client never connected, or its session has ended or expired")
		return
	}
	if info.Connected {
		d.addFinding("session", true, "connected from %s through listener %s", info.Remote, info.Listener)
		if p := d.principal.of(info.ClientID); p != nil {
			d.addFinding("principal", true, "%s", describePrincipal(p))
		}
	} else {
		d.addFinding("session", true, "offline since %s, with a durable session", info.DisconnectedAt.Format(findingTime))
		d.queued = true
	}
	if !info.Connected {
		d.checkReconnect(&info, slices.ContainsFunc(matching, func(sub mqtt.SubscriptionInfo) bool { return !sub.Denied }))
	}
	qos, found := d.checkSubscriptions(&info, matching)
	if !found {
		return
	}
	if info.RaisesQoS0 {
		qos = max(1, qos)
	}
	d.checkQueue(&info, qos)
	d.checkTarget()
}

// checkReconnect predicts the access checks for an offline session, which the server makes only when the client
// reconnects. subscribed reports whether a subscription would queue the message.
func (d *diagnosis) checkReconnect(info *mqtt.SessionInfo, subscribed bool) {
	if strings.HasPrefix(info.ClientID, mqtt.CollectorPrefix) {
		return
	}
	login := d.ask(info, "connect", "")
	switch {
	case login.Decision != mqtt.Deny.String():
	case info.Username == "": // anonymous access depends on where the client connects from
		return
	case len(login.Steps) == 0: // refused before any backend sees the credentials
		d.addFinding("login", false, "the client cannot reconnect: %s", login.Rule)
		return
	default: // the message is still queued, so the verdict does not change
		d.findings = append(d.findings, apitypes.Finding{Check: "login", Text: fmt.Sprintf(
			"user %q cannot log in with a password, which is expected only if it uses a certificate, a token or a specific listener or address: %s", info.Username, login.Rule)})
	}
	if !subscribed {
		return
	}
	if receive := d.ask(info, "receive", d.in.Topic); receive.Decision == mqtt.Deny.String() {
		d.uncertain = true // only the username and client ID of the next connection are known
		d.findings = append(d.findings, apitypes.Finding{Check: "acl", Denied: "receive", Text: "the ACL will drop the message when the client reconnects, " +
			"unless its address, listener, certificate or token allows the topic: " + receive.Rule})
	}
}

// formatReasons lists why messages were dropped, the most frequent reason first.
func formatReasons(lost map[string]int64) string {
	names := slices.SortedFunc(maps.Keys(lost), func(a, b string) int {
		return cmp.Or(cmp.Compare(lost[b], lost[a]), strings.Compare(a, b))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%s: %d", strings.ReplaceAll(name, "_", " "), lost[name])
	}
	return strings.Join(names, ", ")
}

func (d *diagnosis) checkPublisher() {
	if d.in.Publisher == "" {
		return
	}
	d.checkDevice(publisherState, "the publisher", d.in.Publisher)
	allowed, err := d.server.MayPublish(d.in.Publisher, d.in.Topic)
	_, listed := d.recorder.Device(d.in.Publisher)
	switch {
	case errors.Is(err, mqtt.ErrNoSession) && listed:
		d.checkAbsentPublisher("the publisher is offline, so it sends nothing until it connects again")
	case errors.Is(err, mqtt.ErrNoSession):
		d.checkAbsentPublisher(fmt.Sprintf("not checked: no session has the client ID %q", d.in.Publisher))
	case err != nil:
		d.checkAbsentPublisher("cannot determine the publisher's permissions: " + err.Error())
	case allowed:
		d.addFinding("publisher", true, "the publisher is allowed to publish to this topic")
	default:
		publisher, _ := d.server.Session(d.in.Publisher)
		d.addDenial("publisher", "publish", "the ACL does not allow the publisher to publish to this topic%s", d.rule(&publisher, "publish"))
	}
}

// addDenial adds a check that failed because the ACL denies an action.
func (d *diagnosis) addDenial(check, action, format string, args ...any) {
	d.addFinding(check, false, format, args...)
	d.findings[len(d.findings)-1].Denied = action
}

func (d *diagnosis) ask(info *mqtt.SessionInfo, action, topic string) apitypes.AccessAnswer {
	return d.explain.answer(AccessQuestion{
		Action: action, ClientID: info.ClientID, Username: info.Username, Listener: info.Listener, Remote: info.Remote, Topic: topic,
	})
}

// rule returns the name of the deciding ACL rule, formatted as the end of a sentence.
func (d *diagnosis) rule(info *mqtt.SessionInfo, action string) string {
	rule := d.ask(info, action, d.in.Topic).Rule
	if rule == "" {
		return ""
	}
	return ": " + rule
}

// checkSubscriptions returns the QoS at which the client would get the message, and whether any subscription
// delivers it.
func (d *diagnosis) checkSubscriptions(info *mqtt.SessionInfo, matching []mqtt.SubscriptionInfo) (qos byte, found bool) {
	certain, groups := false, d.matchingGroups()
	for i := range matching {
		sub := &matching[i]
		if sub.NoLocal && d.in.Publisher == d.in.ClientID {
			d.findings = append(d.findings, apitypes.Finding{Check: "subscription", Text: fmt.Sprintf("%q matches, but has No Local and the client is the publisher", sub.Filter)})
			continue
		}
		if sub.Denied {
			d.findings = append(d.findings, apitypes.Finding{Check: "subscription", Denied: "receive", Text: fmt.Sprintf("%q matches, but the ACL does not allow the client to receive this topic%s", sub.Filter, d.rule(info, "receive"))})
			continue
		}
		found = true
		certain = certain || sub.ShareName == "" || d.isOnlySubscriber(sub)
		qos = max(qos, min(d.in.QoS, sub.QoS))
		d.addFinding("subscription", true, "%q matches with QoS %d", sub.Filter, sub.QoS)
		if g := d.groupOf(groups, sub); g != nil {
			qos = max(1, qos) // it queues QoS 0 messages too
			d.blocked = !d.checkGroup(g, nil) || d.blocked
		}
		if sub.Replaying {
			d.queued = true
			d.addFinding("history", true, "%q is still replaying message history; new messages on topics with a history are delivered after the replay", sub.Filter)
		}
	}
	if !found {
		d.blocked = true
		if len(matching) == 0 { // otherwise each match has its finding
			d.addFinding("subscription", false, "none of the client's subscriptions delivers messages on this topic%s", d.otherFilters())
			d.checkRefusedSubscriptions(info)
		}
		d.checkExclusive()
		return 0, false
	}
	if !certain {
		d.uncertain = true
		d.addFinding("shared", true, "only a shared subscription matches; each message goes to one subscriber in the group, preferring connected subscribers")
	}
	return qos, true
}

// otherFilters lists the client's filters as the end of a sentence, so that a near miss is easy to see.
func (d *diagnosis) otherFilters() string {
	page, _ := d.server.Subscriptions(mqtt.SubscriptionQuery{ClientID: d.in.ClientID, Limit: 5}) // only a cursor or a topic can be invalid
	if page.Total == 0 {
		return "; it has none"
	}
	var filters []string
	for i := range page.Subscriptions {
		filters = append(filters, strconv.Quote(format.Truncate(page.Subscriptions[i].Filter)))
	}
	if n := page.Total - len(filters); n > 0 {
		filters = append(filters, fmt.Sprintf("and %d more", n))
	}
	return "; it has " + strings.Join(filters, ", ")
}

// checkExclusive reports other sessions that hold an exclusive subscription to the topic.
func (d *diagnosis) checkExclusive() {
	page, _ := d.server.Subscriptions(mqtt.SubscriptionQuery{Topic: d.in.Topic, Search: "$exclusive/", Limit: 10}) // the topic was already validated
	for _, sub := range page.Subscriptions {
		holder := sub.ClientID
		theirs, _ := mqtt.SplitClientID(holder)
		own, _ := mqtt.SplitClientID(d.in.ClientID)
		competes := d.server.Tenants() == nil || theirs == own
		if competes && holder != d.in.ClientID && d.server.Prefixes().ParseFilter(sub.Filter).Kind == topics.ExclusivePrefix {
			d.addFinding("exclusive", false, "%q is held by session %q; other clients are refused until that session unsubscribes or ends", sub.Filter, holder)
		}
	}
}

// isOnlySubscriber reports whether a shared subscription has no other subscriber.
func (d *diagnosis) isOnlySubscriber(sub *mqtt.SubscriptionInfo) bool {
	page, err := d.server.Subscriptions(mqtt.SubscriptionQuery{Filter: sub.Filter, Limit: 1})
	if t := d.server.Tenants().OfTopic(d.in.Topic); t != nil && err == nil { // the tenant and the operators have separate groups
		inTenant, _ := d.server.Subscriptions(mqtt.SubscriptionQuery{Filter: sub.Filter, Tenant: t.Name(), Limit: 1}) // as above
		if name, _ := mqtt.SplitClientID(sub.ClientID); name != "" {
			return inTenant.Total <= 1
		}
		page.Total -= inTenant.Total
	}
	return err == nil && page.Total <= 1
}

// checkQueue checks the queue, the in-flight window and the connection's write buffer.
func (d *diagnosis) checkQueue(info *mqtt.SessionInfo, qos byte) {
	o := d.server.Options()
	d.checkSize(info, qos)
	if !info.Connected && qos == 0 && !o.Capabilities.QueueQoS0Messages {
		d.addFinding("queue", false, "QoS 0 messages are not queued for offline clients")
		return
	}
	limit := int64(o.Capabilities.MaximumClientWritesPending)
	switch {
	case info.Full && qos > 0:
		d.addFinding("queue", false, "the queue was full, so the session takes no more messages; it ends when its client has received the %d that are left",
			info.Queued+info.Inflight)
		return
	case info.Connected && qos == 0 && info.PendingBytes > limit:
		d.queued = true
		d.addFinding("connection", true, "%d bytes are pending on the connection; QoS 0 messages are queued above %d bytes, and the oldest are dropped when the queue is full",
			info.PendingBytes, limit)
		return
	case info.Connected && qos == 0:
		return // QoS 0 bypasses the queue
	case info.Connected && info.PendingBytes > limit/2:
		d.queued = true
		d.addFinding("connection", true, "%d bytes are pending on the connection; the message stays queued until at most %d bytes are pending", info.PendingBytes, limit/2)
	}
	if info.Lag >= noticeableLag {
		d.queued = true
		d.addWarning("lag", "the client is %v behind, with %d messages in flight and %d queued", info.Lag.Round(time.Second), info.Inflight, info.Queued)
	}
	if info.Silence >= time.Minute { // the message is still sent or queued, so the verdict does not change
		d.findings = append(d.findings, apitypes.Finding{Check: "silence", Text: fmt.Sprintf(
			"the client has not acknowledged any message for %v (%d in flight) and may be stuck; disconnect it to force a reconnect", info.Silence.Round(time.Second), info.Inflight)})
	}
	if info.Connected && info.Inflight >= info.InflightMaximum {
		d.queued = true
		d.addFinding("window", true, "the client's in-flight window is full (%d unacknowledged); the message stays queued until the next PUBACK", info.Inflight)
	}
	d.queued = d.queued || info.Queued > 0
	isFull := d.queued && d.checkQueueLimits(info)
	if info.Queued > 0 && !isFull {
		d.addFinding("queue", true, "messages queued ahead of this one: %d", info.Queued)
	}
}

// checkQueueLimits reports whether the queue has no room for the message, and then adds the finding.
func (d *diagnosis) checkQueueLimits(info *mqtt.SessionInfo) (isFull bool) {
	if info.Queued < info.QueuedMaximum && info.QueuedBytes < info.QueuedBytesMaximum || info.Queued > 0 && info.QueueUsage < 1 {
		return false
	}
	isAtCount := info.Queued >= info.QueuedMaximum
	full := fmt.Sprintf("the queue is full: %d of %d bytes", info.QueuedBytes, info.QueuedBytesMaximum)
	if isAtCount {
		full = fmt.Sprintf("the queue is full: %d of %d messages", info.Queued, info.QueuedMaximum)
	}
	switch {
	case info.QueuePolicy == mqtt.DropOldest:
		d.addFinding("queue", true, "%s; the oldest message is dropped to make room", full)
	case info.QueuePolicy == mqtt.DefaultQueuePolicy && !isAtCount:
		d.addFinding("queue", false, "%s; with this message, the session takes no more and ends", full)
	default:
		d.addFinding("queue", false, "%s", full)
	}
	return true
}

// checkSize checks the packet against the client's Maximum Packet Size.
func (d *diagnosis) checkSize(info *mqtt.SessionInfo, qos byte) {
	size := publishSize(info.Version, qos, len(d.in.Topic), d.in.Size)
	if maximum := int(info.MaximumPacketSize); maximum > 0 && size > maximum {
		d.addFinding("size", false, "the packet is at least %d bytes, but the client accepts at most %d", size, maximum)
	}
}

// publishSize returns the size of a PUBLISH without properties.
func publishSize(v packets.Version, qos byte, topic, payload int) int {
	n := 2 + topic + payload
	if qos > 0 {
		n += 2 // Packet Identifier
	}
	if v == packets.V5 {
		n++ // Property Length
	}
	length := 1
	for rest := n; rest >= 0x80; rest >>= 7 {
		length++
	}
	return 1 + length + n
}
