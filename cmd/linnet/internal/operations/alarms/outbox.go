package alarms

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

const (
	// A channel sends one notification per notificationPeriod, with a burst of notificationBurst after a quiet time.
	// docs/guides/notifications.md compares the result with the quotas of common receivers.
	notificationPeriod = time.Minute
	notificationBurst  = 10

	// retryBatch is how many changes follow a failure, since a server may fail on a large request without saying so.
	retryBatch = 10
)

// outbox is a channel's queue. Its JSON is a storage format.
type outbox struct {
	Waiting []entry   `json:"waiting,omitempty"`
	Rested  time.Time `json:"rested,omitzero"` // when the whole burst is available again

	sends slowness.Meter

	failingSince time.Time // zero unless the last attempt failed
	batchLimit   int       // after a failure or refusal, how many changes to send at once; 0 for no limit
	discarded    int       // the changes that were refused since the last success
}

// urgent reports whether a is the start of a critical alarm.
func urgent(a apitypes.Alarm) bool { return a.Critical && a.Ended.IsZero() }

// compact keeps the last two changes of each alarm, which show that it began and how it stands. Beyond limit, it discards
// the oldest changes, urgent ones last, and returns their number.
func (o *outbox) compact(limit int) (discarded int) {
	counts := make(map[identity]int, len(o.Waiting))
	for i := range o.Waiting {
		counts[identityOf(&o.Waiting[i].Alarm)]++
	}
	o.Waiting = slices.DeleteFunc(o.Waiting, func(e entry) bool {
		counts[identityOf(&e.Alarm)]--
		return counts[identityOf(&e.Alarm)] >= 2
	})
	discarded = max(0, len(o.Waiting)-limit)
	excess := discarded
	o.Waiting = slices.DeleteFunc(o.Waiting, func(e entry) bool {
		if excess == 0 || urgent(e.Alarm) {
			return false
		}
		excess--
		return true
	})
	o.Waiting = slices.Delete(o.Waiting, 0, excess)
	return discarded
}

// due returns the changes that may be sent now, in one notification.
func (o *outbox) due(now time.Time) []apitypes.Alarm {
	if latest := now.Add(notificationBurst * notificationPeriod); o.Rested.After(latest) { // the clock was set back
		o.Rested = latest
	}
	if o.Rested.Sub(now) > (notificationBurst-1)*notificationPeriod {
		return nil
	}
	changes := make([]apitypes.Alarm, len(o.Waiting))
	for i := range o.Waiting {
		changes[i] = o.Waiting[i].Alarm
	}
	if o.batchLimit > 0 && o.batchLimit < len(changes) {
		return byPriority(changes)[:o.batchLimit]
	}
	return changes
}

// record applies the result of a request that began at a time, and reports whether its changes have left the queue.
// Refused content is never repeated: it is split, down to a single change, which is discarded.
func (o *outbox) record(batch []apitypes.Alarm, began time.Time, err error) (done bool) {
	switch {
	case err == nil:
		o.discarded = 0
	case !errors.Is(err, errContentRefused):
		o.failingSince, o.batchLimit = cmp.Or(o.failingSince, time.Now()), min(cmp.Or(o.batchLimit, retryBatch), retryBatch)
		return false
	case len(batch) > 1:
		o.batchLimit = len(batch) / 2
		return false
	default:
		o.discarded++
	}
	sent := make(map[apitypes.Alarm]bool, len(batch))
	for _, a := range batch {
		sent[a] = true
	}
	o.Waiting = slices.Clone(slices.DeleteFunc(o.Waiting, func(e entry) bool { return sent[e.Alarm] })) // frees the memory of a burst
	o.failingSince, o.batchLimit = time.Time{}, 0
	if o.Rested.Before(began) {
		o.Rested = began
	}
	o.Rested = o.Rested.Add(notificationPeriod).Round(0)
	return true
}

// byPriority orders changes for a notification that cannot have them all: critical alarms, other new ones, and then ends.
// Within those, the kinds take turns, and so do the tenants of a kind, newest first. Thousands of similar alarms therefore
// cannot displace a different one. The changes of one alarm stay together and in order.
func byPriority(changes []apitypes.Alarm) []apitypes.Alarm {
	type history struct {
		changes []apitypes.Alarm
		class   int // 0 with an urgent change, 1 with another start, and otherwise 2
		turn    int
	}
	var all []*history
	known := make(map[identity]*history, len(changes))
	for _, a := range changes {
		h := known[identityOf(&a)]
		if h == nil {
			h = &history{class: 2}
			all, known[identityOf(&a)] = append(all, h), h
		}
		h.changes = append(h.changes, a)
		if urgent(a) {
			h.class = 0
		} else if a.Ended.IsZero() {
			h.class = min(h.class, 1)
		}
	}
	takeTurns := func(groupOf func(*apitypes.Alarm) string) {
		type group struct {
			class int
			name  string
		}
		turns := map[group]int{}
		for _, h := range all {
			g := group{h.class, groupOf(&h.changes[0])}
			h.turn = turns[g]
			turns[g]++
		}
		slices.SortStableFunc(all, func(a, b *history) int { return cmp.Or(a.class-b.class, a.turn-b.turn) })
	}
	slices.Reverse(all)
	takeTurns(func(a *apitypes.Alarm) string { return kindOf(a) + " " + ownerOf(a) })
	takeTurns(kindOf)
	ordered := make([]apitypes.Alarm, 0, len(changes))
	for _, h := range all {
		ordered = append(ordered, h.changes...)
	}
	return ordered
}

func kindOf(a *apitypes.Alarm) string { return rest.AlarmKind(a.Name, a.Subject) }

// ownerOf returns the tenant of an alarm's client, or the first level of its topic, which is the tenant if there are any.
func ownerOf(a *apitypes.Alarm) (owner string) {
	if a.Client {
		owner, _ = mqtt.SplitClientID(a.Subject)
		return owner
	}
	_, topic, _ := strings.Cut(a.Subject, ": ")
	owner, _ = topics.Level(topic, 0)
	return owner
}
