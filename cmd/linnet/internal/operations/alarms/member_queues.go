package alarms

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/internal/memberqueue"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// MemberQueues reports the messages that are left in the store for other members; see package memberqueue.
func MemberQueues(s *mqtt.Server) Source {
	var queues []string
	found := false
	return func() (all []apitypes.Alarm) {
		if !found { // the search visits all sessions, and no such queue is ever added
			queues, found = findMemberQueues(s)
		}
		for _, id := range queues {
			info, _ := s.Session(id)
			if info.Queued == 0 {
				continue
			}
			all = append(all, apitypes.Alarm{
				Name: "orphaned_queue", Subject: strings.TrimPrefix(id, mqtt.CollectorPrefix),
				Text: fmt.Sprintf("the queue %s has %s for a former member, which will not be delivered", id, messages(int64(info.Queued))),
				Help: fmt.Sprintf("to export the messages, run: linnet sessions queue %[1]s --json --limit 0 > messages.jsonl. "+
					"To discard them, run: linnet sessions delete %[1]s", id),
			})
		}
		return all
	}
}

func findMemberQueues(s *mqtt.Server) (ids []string, complete bool) {
	query := mqtt.SessionQuery{Search: mqtt.CollectorPrefix, Limit: 1000}
	for {
		page, err := s.Sessions(query)
		if err != nil {
			return nil, false
		}
		for i := range page.Sessions {
			if id := page.Sessions[i].ClientID; memberqueue.Is(id) {
				ids = append(ids, id)
			}
		}
		if page.Next == "" {
			return ids, true
		}
		query.After = page.Next
	}
}
