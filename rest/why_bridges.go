package rest

import (
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// bridgeQueuePrefix begins the client IDs of the queues of bridges, rules and webhooks.
const bridgeQueuePrefix = mqtt.CollectorPrefix + "bridge:"

// targetState is what the diagnosis knows of the target of a bridge, or of all targets of a rule.
type targetState struct {
	connected, degraded, paused, refusing bool
	lastError, missingTable, command      string
}

// targetStates returns the states by the client ID of their queues. bridges and rules may be nil.
func targetStates(bridges Bridges, rules Rules) map[string]targetState {
	all := map[string]targetState{}
	if bridges != nil {
		for _, b := range bridges.List() {
			all[bridgeQueuePrefix+b.Name] = targetState{b.Connected, b.Degraded, b.Paused, b.Refusing, b.LastError, "", "linnet bridges"}
		}
	}
	if rules != nil {
		for _, r := range rules.List() {
			all[bridgeQueuePrefix+"rule:"+r.Name] = targetState{r.Connected, r.Degraded, r.Paused, r.Refusing, r.LastError, r.MissingTable, "linnet rules"}
		}
	}
	return all
}

// checkTarget reports whether a message would leave the queue of a bridge or rule. It omits the error, which may quote a message.
func (d *diagnosis) checkTarget() {
	if !strings.HasPrefix(d.in.ClientID, bridgeQueuePrefix) {
		return
	}
	t, ok := d.targets()[d.in.ClientID]
	var problem string
	switch {
	case !ok:
		d.uncertain = true
		d.addWarning("target", "this session is the queue of a bridge, rule or webhook whose target was not checked; run linnet bridges to see its state")
		return
	case t.missingTable != "":
		problem = "gets nothing until the lookup table " + t.missingTable + " has loaded"
	case t.paused:
		problem = "is paused"
	case t.refusing:
		problem = "refuses every message"
	case t.degraded:
		d.uncertain = true
		d.addWarning("target", "this session is a queue, and its target is connected, but does not accept some messages, which wait; run %s for details", t.command)
		return
	case !t.connected && t.lastError != "":
		problem = "is unreachable, or does not accept the login or the messages"
	case !t.connected:
		problem = "is not connected"
	default:
		d.addFinding("target", true, "this session is a queue, and its target is connected")
		return
	}
	d.queued = true
	d.addWarning("target", "this session is a queue, and its target %s; run %s for details", problem, t.command)
}

// checkLoops reports the messages on the topic that bridges have stopped in the last day. bridges may be nil.
func (d *diagnosis) checkLoops(bridges Bridges) {
	if bridges == nil {
		return
	}
	for _, b := range bridges.List() {
		for _, l := range b.Looped {
			switch {
			case !d.concerns(l):
			case l.HopLimit:
				d.addFinding("loop", true, "bridge %q skipped a message on this topic at %s (%d so far), because it had crossed as many bridges as the hops setting allows",
					b.Name, l.Last.Format(findingTime), l.Count)
			default:
				d.addWarning("loop", "bridge %q dropped a message on this topic as a loop at %s (%d so far), because it had already crossed that bridge; "+
					"bridge each topic on only one of two brokers, and do not copy the User Property linnet-route into new messages", b.Name, l.Last.Format(findingTime), l.Count)
			}
		}
	}
}

// checkRuleLoops reports the messages on the topic that rules have stopped in the last day. rules may be nil.
func (d *diagnosis) checkRuleLoops(rules Rules) {
	if rules == nil {
		return
	}
	for _, r := range rules.List() {
		for _, l := range r.Looped {
			if d.concerns(l) {
				d.addFinding("loop", true, "rule %q skipped a message on this topic at %s (%d so far), because it was derived from that rule's own result; "+
					"if it is a new message, do not copy the User Property linnet-route into it", r.Name, l.Last.Format(findingTime), l.Count)
			}
		}
	}
}

func (d *diagnosis) concerns(l apitypes.LoopedTopic) bool {
	return l.Topic == d.in.Topic && time.Since(l.Last) < 24*time.Hour
}
