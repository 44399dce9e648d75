package rest

import (
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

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
