package recorder

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	// lastingTime is the age from which a connection counts as working.
	lastingTime = time.Minute
	// problemTime is how long a problem stays after it has last occurred.
	problemTime = 5 * time.Minute
	// lostTime is how long a client that has lost its connection needs attention.
	lostTime = 24 * time.Hour
	// shortestSleep is the silence after which a takeover is a device waking up. Two clients with one ID alternate faster.
	shortestSleep = 10 * time.Second

	// A failure is a problem after this many in a row.
	repeatedRefusals    = 3
	repeatedDisconnects = 5
)

// trouble holds a device's current failures. It is not stored, since a failure that matters recurs.
type trouble struct {
	refusals, disconnects streak
	refusal               string          // the whole error of the last one
	banned                bool            // an operator has shut it out on purpose
	origin                *originFailures // set while it is the latest new ID of its origin to have failed
}

// streak counts failures that are at most problemTime apart.
type streak struct {
	count  int
	last   time.Time
	reason string
	note   string // follows the count in a problem's text
}

func (s *streak) add(reason string, at time.Time) {
	if at.Sub(s.last) > problemTime {
		s.count = 0
	}
	s.count, s.last, s.reason = s.count+1, at, reason
}

func (t *trouble) loggedIn() {
	if t != nil {
		t.refusals, t.refusal, t.banned, t.origin = streak{}, "", false, nil
	}
}

func (d *device) ensureTrouble() *trouble {
	if d.trouble == nil {
		d.trouble = new(trouble)
	}
	return d.trouble
}

func (d *device) countRefusal(err error, at time.Time) {
	t := d.ensureTrouble()
	t.banned, t.refusal = errors.Is(err, packets.ErrBanned), textfile.Excerpt(fmt.Sprint(err), 200)
	t.refusals.add(causeOf(err), at)
}

func (t *trouble) refusedText(reason string) string {
	refusals, _ := t.streaks()
	return fmt.Sprintf("refused %d times%s: %s", refusals.count, refusals.note, reason)
}

// hasFailed reports whether the end of a connection is a failure. A battery device publishes and falls silent without
// DISCONNECT, so its connection times out, or its next one takes over.
func (d *device) hasFailed(cl *mqtt.Client, err error, at time.Time) bool {
	switch {
	case err == nil, errors.Is(err, packets.ErrAdministrativeAction):
		return false
	case errors.Is(err, packets.ErrServerShuttingDown): // only a known ID is expected to return
		return d.known
	case cl.LastMessageAt().IsZero(), d.isRecovering(cl):
		return true
	case errors.Is(err, packets.ErrKeepAliveTimeout):
		return wasSteady(cl, at)
	case errors.Is(err, packets.ErrSessionTakenOver):
		return at.Sub(cl.LastMessageAt()) < shortestSleep
	}
	return true
}

// wasSteady reports whether Keep Alive proves that a client was still active lastingTime after it had connected.
func wasSteady(cl *mqtt.Client, end time.Time) bool {
	return cl.KeepAlive() > 0 && end.Sub(cl.ConnectedAt())-cl.KeepAlive()*3/2 >= lastingTime
}

// isSteadyLoss reports whether a steady connection has ended without the intent of the client or an operator.
func isSteadyLoss(cl *mqtt.Client, err error, at time.Time) bool {
	return err != nil && !errors.Is(err, packets.ErrAdministrativeAction) && wasSteady(cl, at)
}

// isRecovering reports whether a connection follows the loss of a steady one. If it fails too, the device is not asleep.
func (d *device) isRecovering(cl *mqtt.Client) bool {
	return d.lostAt != 0 && cl.ConnectedAt().Sub(time.Unix(d.lostAt, 0)) < problemTime
}

// countDisconnect counts a connection that has failed early. Any other ends the streak.
func (d *device) countDisconnect(failedEarly bool, reason string, at time.Time) {
	if failedEarly {
		d.ensureTrouble().disconnects.add(reason, at)
	} else {
		d.trouble = nil
	}
}

// connectionProblem returns what keeps a device from staying connected, or nil.
func (d *device) connectionProblem(now, startedAt time.Time) *apitypes.ClientProblem {
	t := cmp.Or(d.trouble, new(trouble))
	refusals, disconnects := t.streaks()
	switch {
	case t.banned:
		return nil
	case refusals.count >= repeatedRefusals && now.Sub(refusals.last) < problemTime:
		return &apitypes.ClientProblem{Kind: apitypes.ProblemRefused, At: refusals.last, Text: t.refusedText(refusals.reason)}
	case disconnects.count >= repeatedDisconnects && now.Sub(disconnects.last) < lastingTime:
		return &apitypes.ClientProblem{Kind: apitypes.ProblemFlapping, At: disconnects.last, Text: fmt.Sprintf("disconnected %d times in a row%s: %s", disconnects.count, disconnects.note, disconnects.reason)}
	}
	if left := d.left; left != nil && left.Unexpected && now.Sub(left.At) < lostTime && min(now.Sub(left.At), now.Sub(startedAt)) >= lastingTime {
		return &apitypes.ClientProblem{Kind: apitypes.ProblemLost, At: left.At, Text: "has not returned: " + left.Reason}
	}
	return nil
}

// avoidableDrops are the reasons for dropped messages that an operator can act on, in the words of a problem.
var avoidableDrops = map[string]string{
	"queue_full": "its queue is full", "slow_connection": "its connection is too slow", "too_large": "they are too large",
	"throttled": "it exceeds its rate limit", "tenant_quota": "its tenant has reached a quota",
}

// messageProblem returns what keeps a client's messages from getting through, or nil. It may call the ACL, so no lock is held.
func (r *Recorder) messageProblem(drops *apitypes.ClientDrops, now time.Time) *apitypes.ClientProblem {
	if now.Sub(drops.Last) >= problemTime {
		return nil
	}
	for _, q := range drops.Refused {
		isSubscribe := q.Action == "subscribe"
		if now.Sub(q.Last) >= problemTime || (!isSubscribe && q.Count < repeatedRefusals) {
			continue
		}
		if !isSubscribe || !r.server.DryRun().HasWorkingSubscription(drops.ClientID, q.Topic) {
			return &apitypes.ClientProblem{Kind: apitypes.ProblemDenied, At: q.Last, Topic: q.Topic, Text: fmt.Sprintf("cannot %s: %s", q.Action, q.Reason)}
		}
	}
	i := slices.IndexFunc(drops.Lost, func(c apitypes.DropCount) bool {
		return avoidableDrops[c.Reason] != "" && now.Sub(c.Last) < problemTime
	})
	if i < 0 {
		return nil
	}
	c := drops.Lost[i]
	return &apitypes.ClientProblem{Kind: apitypes.ProblemDropping, At: c.Last, Text: "messages are dropped, because " + avoidableDrops[c.Reason]}
}

// messageProblems returns the result of messageProblem by client ID.
func (r *Recorder) messageProblems(now time.Time) map[string]*apitypes.ClientProblem {
	_, recent := r.drops.find(func(c *apitypes.ClientDrops) bool { return now.Sub(c.Last) < problemTime })
	all := map[string]*apitypes.ClientProblem{}
	for i := range recent {
		if p := r.messageProblem(&recent[i], now); p != nil {
			all[recent[i].ClientID] = p
		}
	}
	return all
}
