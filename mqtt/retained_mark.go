package mqtt

import (
	"cmp"
	"slices"

	"github.com/linnetmq/linnet/internal/retainedmark"
	"github.com/linnetmq/linnet/packets"
)

// This file answers the requests of package retainedmark.

func requestsRetainedMark(p *packets.Properties) bool {
	return slices.Contains(p.User, retainedmark.Request)
}

// ids returns the Subscription Identifiers of the cursor's messages, which are those of the SUBSCRIBE that requested them.
func (cur *retainedCursor) ids() []uint32 {
	sub := cmp.Or(cur.requester, cur.sub)
	if sub.marksRetained && sub.id != 0 {
		return []uint32{sub.id, retainedmark.ID}
	}
	return sub.ids()
}

// reportPendingRetained completes the properties of a SUBACK or UNSUBACK.
func (in *inbound) reportPendingRetained(request, ack *packets.Properties) {
	if in.client.problemInformation && requestsRetainedMark(request) && in.session().hasUnsentRetained() { // [MQTT-3.1.2-29]
		ack.User = append(ack.User, retainedmark.Pending)
	}
}

func (s *session) hasUnsentRetained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.cursors) > 0
}
