package rest

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// runForTopic adds a finding for each of a topic's first subscribers. The verdict is the worst of theirs, except that it
// is "perhaps" if some would get the message and others not, or were not checked.
func (d *diagnosis) runForTopic(matching []mqtt.SubscriptionInfo) {
	const limit = 20
	d.checkPublisher()
	d.checkLimits()
	matching, groups, kept := d.checkGroups(matching)
	byClient := make(map[string][]mqtt.SubscriptionInfo)
	for i := range matching {
		if sub := &matching[i]; !sub.Inline {
			byClient[sub.ClientID] = append(byClient[sub.ClientID], *sub)
		}
	}
	reached, onlyQueues := kept, groups == 0
	for _, clientID := range slices.Sorted(maps.Keys(byClient))[:min(limit, len(byClient))] {
		one := diagnosis{server: d.server, explain: d.explain, principal: d.principal, recorder: d.recorder, targets: d.targets, in: new(*d.in)}
		one.in.ClientID = clientID
		one.checkSubscriber(byClient[clientID])
		onlyQueues = onlyQueues && strings.HasPrefix(clientID, bridgeQueuePrefix)
		text := strconv.Quote(clientID) + ": " + strings.ReplaceAll(one.verdict(), "_", " ")
		if i := slices.IndexFunc(one.findings, func(f apitypes.Finding) bool { return !f.OK || (f.Warning && f.Check == "target") }); i >= 0 {
			text += "; " + one.findings[i].Text
		}
		d.findings = append(d.findings, apitypes.Finding{Check: "subscriber", OK: !one.blocked, Text: text})
		reached, d.queued, d.uncertain = reached || !one.blocked, d.queued || one.queued, d.uncertain || one.uncertain || one.blocked
	}
	switch {
	case len(byClient) > limit:
		d.uncertain = true
		d.addWarning("subscriber", "only the first %d subscribers were checked; name a client to check another", limit)
	case len(byClient) == 0 && groups == 0:
		d.addFinding("subscriber", false, "no client has a subscription that matches this topic")
	case !reached:
		d.blocked = true
	case onlyQueues && !d.queued:
		d.uncertain = true
		d.addWarning("subscriber", "no client has a subscription that matches this topic; the conditions and templates of rules and bridges were not checked")
	}
}
