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
	// docs/guides/monitoring.md states these limits.
	notificationPeriod = time.Minute
	notificationBurst  = 10

	// retryBatch is how many changes follow a failure, since a server may fail on a large request without saying so.
	retryBatch = 10

	// refusalPause is how long an alarm waits after the server has refused its change, while the others continue.
	refusalPause = 5 * time.Minute
)

// outbox is a channel's queue. Its JSON is a storage format.
type outbox struct {
	Waiting []entry   `json:"waiting,omitempty"`
	Rested  time.Time `json:"rested,omitzero"` // when the whole burst is available again

	sends slowness.Meter

	failingSince time.Time // zero unless the last attempt failed
	batchLimit   int       // after a failure or refusal, how many changes to send at once; 0 for no limit

	refused map[identity]refusal // the alarms of which the server has refused a single change
}

// refusal is the state of an alarm whose change was refused. That alone says nothing about its content, because some
// servers refuse everything while they are out of order: Teams while a workflow is off, and Mattermost without its
// database (HandleIncomingWebhook in its app/webhook.go).
type refusal struct {
	retry  time.Time
	passed bool // the server has accepted another notification since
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
	var changes, retries []apitypes.Alarm
	for i := range o.Waiting {
		a := o.Waiting[i].Alarm
		if r, ok := o.refused[identityOf(&a)]; !ok {
			changes = append(changes, a)
		} else if !r.retry.After(now) {
			retries = append(retries, a)
		}
	}
	if o.batchLimit > 0 && o.batchLimit < len(changes)+len(retries) {
		slices.SortStableFunc(retries, func(a, b apitypes.Alarm) int { // they take turns
			return o.refused[identityOf(&a)].retry.Compare(o.refused[identityOf(&b)].retry)
		})
		return append(byPriority(changes), retries...)[:o.batchLimit]
	}
	return append(retries, changes...)
}

// verdict is what a request has done with its changes.
type verdict int

const (
	unsettled verdict = iota // they are still due
	accepted
	postponed // a single change was refused, and waits for refusalPause
	discarded
)

// record applies the result of a request that began at a time. A refused notification is split, down to a single change.
// That is discarded only if the server has accepted others since its first refusal, and never while it reports an active alarm.
func (o *outbox) record(batch []apitypes.Alarm, began time.Time, err error) (v verdict) {
	switch {
	case err == nil:
		v = accepted
	case !errors.Is(err, errContentRefused):
		o.failingSince, o.batchLimit = cmp.Or(o.failingSince, time.Now()), min(cmp.Or(o.batchLimit, retryBatch), retryBatch)
		return unsettled
	case len(batch) > 1:
		o.batchLimit = cmp.Or(o.countUnrefused(batch)%len(batch), len(batch)/2) // retries are the likely cause
		return unsettled
	case o.refused[identityOf(&batch[0])].passed && !o.isCurrentStart(&batch[0]):
		v = discarded
	default:
		v = postponed
	}
	if v == postponed {
		o.postpone(identityOf(&batch[0]), began)
	} else {
		o.remove(batch)
	}
	if v == accepted {
		o.serverAccepted(began)
	}
	o.failingSince, o.batchLimit = time.Time{}, 0
	if o.Rested.Before(began) {
		o.Rested = began
	}
	o.Rested = o.Rested.Add(notificationPeriod).Round(0)
	return v
}

func (o *outbox) countUnrefused(batch []apitypes.Alarm) (n int) {
	for i := range batch {
		if _, ok := o.refused[identityOf(&batch[i])]; !ok {
			n++
		}
	}
	return n
}

// isCurrentStart reports whether a is the start of an alarm whose end is not waiting.
func (o *outbox) isCurrentStart(a *apitypes.Alarm) bool {
	for _, e := range slices.Backward(o.Waiting) {
		if identityOf(&e.Alarm) == identityOf(a) {
			return a.Ended.IsZero() && e.Alarm == *a
		}
	}
	return false
}

func (o *outbox) postpone(id identity, now time.Time) {
	if o.refused == nil {
		o.refused = map[identity]refusal{}
	}
	o.refused[id] = refusal{retry: now.Add(refusalPause), passed: o.refused[id].passed}
}

// remove takes changes out of the queue, and forgets the refusals of the alarms that have none left.
func (o *outbox) remove(batch []apitypes.Alarm) {
	sent := make(map[apitypes.Alarm]bool, len(batch))
	for _, a := range batch {
		sent[a] = true
	}
	o.Waiting = slices.Clone(slices.DeleteFunc(o.Waiting, func(e entry) bool { return sent[e.Alarm] })) // frees the memory of a burst
	o.refused = o.waitingRefusals()
}

// waitingRefusals returns the refusals of the alarms that still have changes in the queue.
func (o *outbox) waitingRefusals() map[identity]refusal {
	left := map[identity]refusal{}
	for i := range o.Waiting {
		id := identityOf(&o.Waiting[i].Alarm)
		if r, ok := o.refused[id]; ok {
			left[id] = r
		}
	}
	return left
}

// serverAccepted makes the alarms due that were refused since the last success, since the server may have been repaired.
func (o *outbox) serverAccepted(now time.Time) {
	for id, r := range o.refused {
		if !r.passed {
			o.refused[id] = refusal{retry: now, passed: true}
		}
	}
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
