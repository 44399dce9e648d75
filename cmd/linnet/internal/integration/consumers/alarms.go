package consumers

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	nearLimit = 0.8
	// stalledAfter is how old a message that cannot be delivered must be to raise an alarm. A deployment takes less.
	stalledAfter = time.Minute
)

// Alarms reports groups that are near a limit, cannot deliver, may lose messages, or wait for their tenant.
func (set *Set) Alarms() (all []apitypes.Alarm) {
	for _, d := range set.all() {
		if d.group == nil {
			all = append(all, apitypes.Alarm{
				Name: "consumer_group_inactive", Subject: d.config.Name,
				Text: fmt.Sprintf("consumer group %s keeps no messages, because its tenant %s does not exist", d.config.Name, d.config.Tenant),
				Help: "create the tenant, or run linnet consumers delete " + d.config.Name,
			})
			continue
		}
		info := d.group.Info()
		queue, _ := set.server.Session(info.ClientID)
		all = append(all, limitAlarms(&info, queue.QueuedBytesMaximum-queue.QueuedBytes)...)
		all = append(all, stallAlarms(&info)...)
		all = append(all, setupAlarms(&info)...)
	}
	return all
}

// limitAlarms warns before a limit that the operator has set is reached. tenantRoom is how many more bytes the group's tenant allows it.
func limitAlarms(g *mqtt.ConsumerGroupInfo, tenantRoom int64) []apitypes.Alarm {
	o, limit, setting := &g.Options, cmp.Or(g.Options.MaximumBytes, math.MaxInt64), "queue.maximum_bytes"
	if o.Tenant != "" && g.Bytes+tenantRoom < g.MaximumBytes {
		limit, setting = g.Bytes+tenantRoom, "the tenant's queued_bytes quota"
	}
	used, state := float64(g.Bytes)/float64(max(1, limit)), bytesize.Format(g.Bytes)+" of "+bytesize.Format(limit)
	if o.MaximumAge > 0 && float64(g.OldestAge)/float64(o.MaximumAge) > used {
		used, setting = float64(g.OldestAge)/float64(o.MaximumAge), "queue.maximum_age"
		state = fmt.Sprintf("the oldest is %v old, and expires after %v", g.OldestAge, o.MaximumAge)
	}
	if used < nearLimit {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "consumer_group_limit", Subject: g.Name, Critical: used >= 0.98,
		Text: fmt.Sprintf("consumer group %s has reached %.0f%% of a limit, with %d messages queued: %s", g.Name, 100*min(1, used), g.Messages, state),
		Help: "start more workers, or raise " + setting + "; linnet consumers status " + g.Name + " shows the workers",
	}}
}

func stallAlarms(g *mqtt.ConsumerGroupInfo) []apitypes.Alarm {
	var cause, help string
	switch {
	case g.DeadLetterErr != nil:
		cause = fmt.Sprintf("cannot dead-letter %d messages: %v", g.PendingDeadLetters, g.DeadLetterErr)
		help = "run linnet consumers dead-letters " + g.Name + " to see, resend or delete its dead letters"
	case g.OldestAge < stalledAfter:
		return nil
	case g.MostFailed.Attempts > g.Options.MaximumAttempts: // first, since a crashing worker is often not connected
		cause = fmt.Sprintf("has a message on %.200q that workers have failed at %d times", g.MostFailed.Topic, g.MostFailed.Attempts)
		help = "check the workers and their database; if only this message is at fault, run linnet consumers skip " + g.Name + " to dead-letter it"
		if g.Options.Order != mqtt.Unordered && g.Options.DeadLetterBlocking {
			help += "; the group does so itself after a pause, which doubles with each such message, up to an hour"
		} else if g.Options.Order != mqtt.Unordered {
			help += "; with refused.blocking: dead_letter, the group does so automatically"
		}
	case len(g.Workers) == 0:
		cause, help = "has no worker", "start a worker that subscribes at QoS 1 to exactly the filter that linnet consumers shows"
	case g.Denied > 0:
		cause = fmt.Sprintf("has at least %d messages that no worker is allowed to receive", g.Denied)
		help = "change the workers' ACL, or start a worker that may receive all topics of the group"
	case !slices.ContainsFunc(g.Workers, func(w mqtt.WorkerInfo) bool { return w.Completed > 0 && w.Stalled < stalledAfter }):
		cause, help = "has workers that acknowledge nothing", "check the workers; linnet consumers status "+g.Name+" lists them"
	default:
		return nil
	}
	return []apitypes.Alarm{{
		Name: "consumer_group_stalled", Subject: g.Name, Help: help,
		Text: fmt.Sprintf("consumer group %s %s (%d queued, the oldest for %v)", g.Name, cause, g.Messages, g.OldestAge),
	}}
}

// setupAlarms reports settings with which a group does not protect its workers' messages.
func setupAlarms(g *mqtt.ConsumerGroupInfo) (all []apitypes.Alarm) {
	if len(g.OtherFilters) > 0 {
		all = append(all, apitypes.Alarm{
			Name: "consumer_group_mismatch", Subject: g.Name,
			Text: fmt.Sprintf("consumer group %s has no worker, but clients subscribe to %.200q, which is not the group's subscription", g.Name, g.OtherFilters[0]),
			Help: fmt.Sprintf("have the workers subscribe to exactly $share/%s/%s, or correct the group's filter or tenant", g.Name, g.Options.Filter),
		})
	}
	if g.QoS0AtRisk && g.OldestAge >= stalledAfter {
		all = append(all, apitypes.Alarm{
			Name: "consumer_group_qos0", Subject: g.Name,
			Text: fmt.Sprintf("the backlog of consumer group %s has QoS 0 messages, and a worker that fails can lose all of them", g.Name),
			Help: "to turn on upgrade_qos, run linnet consumers set " + g.Name + " upgrade_qos=true",
		})
	}
	return all
}

// OrphanAlarms returns an alarm source for the queues that have messages, but no group.
func (set *Set) OrphanAlarms() func() []apitypes.Alarm {
	var queues []string
	scanned := -1
	return func() (all []apitypes.Alarm) {
		set.mu.Lock()
		removals := set.removals
		set.mu.Unlock()
		if removals != scanned { // a scan visits all sessions
			queues, scanned = set.storedQueues(), removals
		}
		owned := map[string]bool{}
		for _, g := range set.server.ConsumerGroups() {
			owned[g.Info().ClientID] = true
		}
		for _, id := range queues {
			if s, _ := set.server.Session(id); !owned[id] && s.Queued > 0 {
				name := strings.TrimPrefix(id, mqtt.ConsumerGroupPrefix)
				all = append(all, apitypes.Alarm{
					Name: "orphaned_queue", Subject: strings.TrimPrefix(id, mqtt.CollectorPrefix),
					Text: fmt.Sprintf("consumer group %s is no longer declared, but its queue is not empty (%d undelivered)", name, s.Queued),
					Help: fmt.Sprintf("to deliver the messages, declare the group with its old name and filter again. To discard them, run: linnet sessions delete '%s'", id),
				})
			}
		}
		return all
	}
}

func (set *Set) storedQueues() (ids []string) {
	for query := (mqtt.SessionQuery{Search: mqtt.ConsumerGroupPrefix, Limit: 1000}); ; {
		page, _ := set.server.Sessions(query) // only a foreign cursor is an error
		for i := range page.Sessions {
			if id := page.Sessions[i].ClientID; strings.HasPrefix(id, mqtt.ConsumerGroupPrefix) {
				ids = append(ids, id)
			}
		}
		if query.After = page.Next; query.After == "" {
			return ids
		}
	}
}
