package rest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// matchingGroups returns the consumer groups that get the topic.
func (d *diagnosis) matchingGroups() (all []mqtt.ConsumerGroupInfo) {
	for _, g := range d.server.ConsumerGroups() {
		info := g.Info()
		topic, inside := d.in.Topic, true
		if tenant := info.Options.Tenant; tenant != "" {
			topic, inside = strings.CutPrefix(topic, tenant+"/")
		}
		if inside && topics.Match(info.Options.Filter, topic) {
			all = append(all, info)
		}
	}
	return all
}

// groupOf returns the consumer group that a subscription is a worker of, or nil.
func (d *diagnosis) groupOf(groups []mqtt.ConsumerGroupInfo, sub *mqtt.SubscriptionInfo) *mqtt.ConsumerGroupInfo {
	tenant, filter := "", sub.Filter
	if name, _ := mqtt.SplitClientID(sub.ClientID); name != "" && d.server.Tenants() != nil {
		if t := d.server.Tenants().Get(name); t != nil {
			tenant = name
			filter, _ = t.Namespace().Local(filter) //arch:ok not a time
		}
	}
	i := slices.IndexFunc(groups, func(g mqtt.ConsumerGroupInfo) bool { return g.Options.Tenant == tenant && workerFilter(&g) == filter })
	if i < 0 {
		return nil
	}
	return &groups[i]
}

// checkGroup describes a consumer group's lag, and reports whether it would keep the message. subs are the subscriptions
// that match the topic, or nil if they are not known.
func (d *diagnosis) checkGroup(g *mqtt.ConsumerGroupInfo, subs []*mqtt.SubscriptionInfo) (keeps bool) {
	o := &g.Options
	f := apitypes.Finding{Check: "consumer_group", OK: true, Text: fmt.Sprintf("consumer group %s keeps the message until a worker acknowledges it", g.Name)}
	full := g.Messages > 0 && g.Bytes+int64(len(d.in.Topic)+d.in.Size)+queuedOverhead > g.MaximumBytes
	switch {
	case full && o.QueuePolicy == mqtt.DropOldest:
		f.Warning, f.Text = true, f.Text+", but its queue is full, so the oldest message is dropped"
	case full:
		f.OK, f.Text = false, fmt.Sprintf("the queue of consumer group %s is full (%d of %d bytes)", g.Name, g.Bytes, g.MaximumBytes)
	}
	f.Text += fmt.Sprintf("; workers: %d, lag: %d messages, the oldest %v old", len(g.Workers), g.Messages, g.OldestAge)
	denied := subs != nil && !slices.ContainsFunc(subs, func(sub *mqtt.SubscriptionInfo) bool { return sub.Connected && !sub.Denied })
	switch {
	case len(g.Workers) == 0:
		f.Warning, f.Text = f.OK, f.Text+fmt.Sprintf("; workers must subscribe to exactly %q at QoS 1", workerFilter(g))
	case denied:
		f.Warning, f.Text = f.OK, f.Text+"; the ACL allows no connected worker to receive this topic"
	}
	d.queued = d.queued || f.Warning || g.OldestAge >= noticeableLag
	d.findings = append(d.findings, f)
	return f.OK
}

// queuedOverhead is what a message counts against a queue's limit besides its topic, payload and properties.
const queuedOverhead = 128

// checkGroups adds a finding for each consumer group that gets the topic. It returns the subscriptions that are not those of
// their workers, the number of groups, and whether one of them would keep the message.
func (d *diagnosis) checkGroups(matching []mqtt.SubscriptionInfo) (others []mqtt.SubscriptionInfo, n int, kept bool) {
	groups, workers := d.matchingGroups(), map[*mqtt.ConsumerGroupInfo][]*mqtt.SubscriptionInfo{}
	for i := range matching {
		if g := d.groupOf(groups, &matching[i]); g != nil {
			workers[g] = append(workers[g], &matching[i])
		} else {
			others = append(others, matching[i])
		}
	}
	for i := range groups {
		keeps := d.checkGroup(&groups[i], workers[&groups[i]])
		kept, d.uncertain = kept || keeps, d.uncertain || !keeps
	}
	return others, len(groups), kept
}
