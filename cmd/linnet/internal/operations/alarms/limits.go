package alarms

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// recentCounter tracks a counter of events that raise an alarm for a while after the last one.
type recentCounter struct {
	before, last int64
	changed      time.Time
}

const recentPeriod = 5 * time.Minute

// update returns by how much the counter has risen since it was last unchanged for recentPeriod.
func (r *recentCounter) update(value int64) int64 {
	if value < r.last { // the counter was reset
		r.before = 0
	}
	if value != r.last {
		r.last, r.changed = value, time.Now()
	}
	if time.Since(r.changed) >= recentPeriod {
		r.before = value
	}
	return value - r.before
}

// Delayed reports delayed messages that were refused at a limit, or have been overdue for a minute.
func Delayed(stats func() mqtt.DelayedStats) Source {
	var refused recentCounter
	onTime := time.Now()
	return func() (all []apitypes.Alarm) {
		now := stats()
		if n := refused.update(now.Refused); n > 0 {
			all = append(all, apitypes.Alarm{
				Name: "delayed_limit", Text: fmt.Sprintf("delayed messages were refused: %d recently, with %d pending", n, now.Messages),
				Help: "see the log for the publisher and the limit; delete messages with linnet delayed delete, or raise the limit in the delayed settings",
			})
		}
		if now.Postponed == 0 {
			onTime = time.Now()
		}
		if time.Since(onTime) >= time.Minute {
			all = append(all, apitypes.Alarm{
				Name: "delayed_overdue", Text: fmt.Sprintf("%d delayed messages are due but cannot be published yet", now.Postponed),
				Help: `see the log message "delayed message postponed" for the reason, such as a full queue, a full store or an unreachable database`,
			})
		}
		return all
	}
}

// History reports requests that were refused for too many topics, and timestamps that are ahead of the clock.
func History(stats func() mqtt.MessageHistoryStats) Source {
	var refused recentCounter
	return func() (all []apitypes.Alarm) {
		now := stats()
		if n := refused.update(now.Refused); n > 0 {
			all = append(all, apitypes.Alarm{
				Name: "history_limit", Text: fmt.Sprintf("%d requests for the latest messages per topic were refused because they matched too many topics", n),
				Help: "use narrower filters, or raise limits.maximum_history_topics and limits.memory_budget",
			})
		}
		if now.ClockLead > 2*time.Minute {
			all = append(all, apitypes.Alarm{
				Name: "history_clock", Text: fmt.Sprintf("timestamps of new messages in the message history are %v ahead of the system clock", now.ClockLead.Round(time.Minute)),
				Help: "check the system time; if it is correct, the alarm clears when the clock catches up",
			})
		}
		return all
	}
}

// lossCauses are the drop reasons that raise an alarm. The others are what the clients asked for: messages
// that expired, that a subscriber rejected, or whose session ended. Rejections by a bridge's target have
// their own alarms, and so have tenants at a quota.
var lossCauses = []struct {
	reason mqtt.DropReason
	text   string
}{
	{mqtt.DropQueueFull, "a queue was full or a quota was exceeded"},
	{mqtt.DropSlowConnection, "a QoS 0 subscriber was too slow"},
	{mqtt.DropTooLarge, "a size limit was exceeded"},
	{mqtt.DropNoMember, "a shared subscription had no available subscriber"},
	{mqtt.DropNotAuthorized, "the publisher was not authorized"},
	{mqtt.DropByHook, "a limit or a hook rejected the publish"},
	{mqtt.DropNotRetained, "there was no memory for retained messages"},
	{mqtt.DropThrottled, "a client was disconnected while it was over its rate limit"},
	{mqtt.DropNotStored, "a write to the store failed"},
}

// Losses reports recently lost messages, by reason. Deliveries that the ACL withholds are not lost.
func Losses(stats func() *mqtt.Stats) Source {
	recent, rates := make([]recentCounter, len(lossCauses)), make([]failureRate, len(lossCauses))
	return func() (all []apitypes.Alarm) {
		now := stats()
		lost := now.Lost()
		for i, cause := range lossCauses {
			n := lost[cause.reason.String()]
			switch cause.reason {
			case mqtt.DropNotAuthorized, mqtt.DropByHook: // some are intended
				n, _ = rates[i].update(n, now.MessagesReceived)
			case mqtt.DropTooLarge:
				n, _ = rates[i].update(n, 0)
			default:
				n = recent[i].update(n)
			}
			if n > 0 {
				all = append(all, apitypes.Alarm{
					Name: "messages_lost", Subject: cause.reason.String(), Text: fmt.Sprintf("the broker recently dropped %s because %s", messages(n), cause.text),
					Help: "run linnet drops to see the affected clients",
				})
			}
		}
		return all
	}
}

// messageQuotas are the quotas of a tenant that reject or drop messages.
var messageQuotas = []string{"messages_per_second", "bytes_per_second", "queued_bytes", "retained_bytes", "history_bytes", "delayed_bytes"}

func quotaSubject(tenant string) string { return mqtt.DropTenantQuota.String() + ": " + tenant }

// TenantLosses reports each tenant that has recently lost messages at a quota. tenants may be nil.
func TenantLosses(tenants *mqtt.Tenants) Source {
	if tenants == nil {
		return func() []apitypes.Alarm { return nil }
	}
	var known map[[2]string]recentCounter // by the tenant's ID and the quota
	return cached(scanInterval, func() (all []apitypes.Alarm) {
		before := known
		known = make(map[[2]string]recentCounter)
		for _, t := range tenants.All() {
			var reached []string
			var lost int64
			refused := t.Info().Refused
			for _, quota := range messageQuotas {
				if refused[quota] == 0 {
					continue
				}
				key := [2]string{t.ID(), quota}
				counter := before[key]
				if n := counter.update(refused[quota]); n > 0 {
					reached, lost = append(reached, quota), lost+n
				}
				known[key] = counter
			}
			if lost > 0 {
				all = append(all, apitypes.Alarm{
					Name: "messages_lost", Subject: quotaSubject(t.Name()),
					Text: fmt.Sprintf("the broker recently dropped %s because tenant %s had reached a quota: %s", messages(lost), t.Name(), strings.Join(reached, ", ")),
					Help: "run linnet drops to see the affected clients, or raise the tenant's quota",
				})
			}
		}
		return all
	})
}

// FailingRules reports rules that cannot be evaluated for a large share of their messages. counts returns the totals by rule.
func FailingRules(counts func() (failed, matched map[string]int64)) Source {
	var known map[string]failureRate
	return func() (all []apitypes.Alarm) {
		before := known
		failed, matched := counts()
		known = make(map[string]failureRate, len(failed))
		for _, name := range slices.Sorted(maps.Keys(failed)) {
			rate := before[name]
			if n, of := rate.update(failed[name], matched[name]); n > 0 {
				all = append(all, apitypes.Alarm{
					Name: "rule_failing", Subject: name, Text: fmt.Sprintf("rule %s recently failed on %d of %s", name, n, messages(max(n, of))),
					Help: "run linnet rules to see the error and an example",
				})
			}
			known[name] = rate
		}
		return all
	}
}

func messages(n int64) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprintf("%d messages", n)
}
