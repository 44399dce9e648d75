package bridges

import (
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// OrphanAlarms returns an alarm source for the queues that have messages, but no running bridge, rule or webhook.
func (dlq Refused) OrphanAlarms() func() []apitypes.Alarm {
	var queues []string
	scanned := int64(-1)
	return func() (all []apitypes.Alarm) {
		// A scan visits all sessions, so it is repeated only after a queue has lost its owner.
		if n := dlq.removals(); n != scanned {
			queues, scanned = storedQueues(dlq.Server), n
		}
		owned := map[string]bool{}
		for _, b := range dlq.all() {
			owned[b.Name()] = true
		}
		for _, name := range queues {
			if owned[name] {
				continue
			}
			if s, _ := dlq.Server.Session(bridge.SessionPrefix + name); !s.Connected && s.Queued+s.Inflight > 0 {
				all = append(all, orphanAlarm(name, s.Queued+s.Inflight))
			}
		}
		return all
	}
}

func (dlq Refused) removals() int64 {
	return dlq.Bridges.removals.Load() + dlq.Rules.removals.Load() + dlq.Rules.queues.removals.Load() + dlq.Webhooks.removals.Load()
}

// storedQueues returns the names of all outgoing queues.
func storedQueues(server *mqtt.Server) (names []string) {
	for query := (mqtt.SessionQuery{Search: bridge.SessionPrefix, Limit: 1000}); ; {
		page, _ := server.Sessions(query) // only a foreign cursor is an error
		for i := range page.Sessions {
			if name, ok := strings.CutPrefix(page.Sessions[i].ClientID, bridge.SessionPrefix); ok {
				names = append(names, name)
			}
		}
		if query.After = page.Next; query.After == "" {
			slices.Sort(names)
			return names
		}
	}
}

func orphanAlarm(name string, messages int) apitypes.Alarm {
	remedy := "configure the bridge or rule under its old name again"
	if main := mainName(name); main != name {
		remedy = fmt.Sprintf("configure an MQTT bridge with the name %s again", main)
	}
	if own, ok := strings.CutPrefix(name, webhookPrefix); ok {
		remedy = fmt.Sprintf("set name: %q on the webhook that should get them", own)
	}
	return apitypes.Alarm{
		Name: "orphaned_queue", Subject: name, Text: fmt.Sprintf("%s is no longer configured, but its queue is not empty (%d undelivered)", name, messages),
		Help: fmt.Sprintf("to deliver the messages, %s. To discard them, run: linnet sessions delete %s%s", remedy, bridge.SessionPrefix, name),
	}
}
