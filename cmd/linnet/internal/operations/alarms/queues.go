package alarms

import (
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// The usage at which a queue is reported. A default limit depends on the free space, and takes longer to raise.
const (
	defaultLimitWarning    = 0.5
	configuredLimitWarning = 0.8
)

// Queues reports the queues that are nearly full: those of connected and offline clients, and the declared ones.
func Queues(s *mqtt.Server) Source {
	// The statistics lack stored queues until a scan has opened those, and a full session may have all its messages in flight.
	wasQuiet, sessionsFull := false, int64(0)
	return sessionScan(s, scanInterval, func() (all []apitypes.Alarm) {
		stats := s.Stats()
		if wasQuiet && stats.Queued == 0 && stats.SessionsFull == sessionsFull {
			return nil
		}
		defer func() { wasQuiet, sessionsFull = len(all) == 0, stats.SessionsFull }()
		mayBeAffected := func(c *mqtt.SessionInfo) bool { return c.QueueUsage >= defaultLimitWarning }
		for _, c := range firstPage(s, mqtt.SessionsByQueueUsage, nil, mayBeAffected) {
			switch isDeclared := strings.HasPrefix(c.ClientID, mqtt.CollectorPrefix); {
			case !mayBeAffected(&c):
			case isDeclared && c.DefaultLimit:
				all = append(all, declaredQueueAlarm(s, &c))
			case !isDeclared && (c.DefaultLimit || c.QueueUsage >= configuredLimitWarning):
				all = append(all, sessionQueueAlarm(s, &c))
			}
		}
		return all
	})
}

func describeUsage(c *mqtt.SessionInfo) string {
	return fmt.Sprintf("%.0f%% full, with %d messages (%s)", 100*c.QueueUsage, c.Queued, bytesize.Format(c.QueuedBytes))
}

// sessionQueueAlarm has the client ID only in its subject, which is hidden from those who may not see it.
func sessionQueueAlarm(s *mqtt.Server, c *mqtt.SessionInfo) apitypes.Alarm {
	a := apitypes.Alarm{Name: "queue_nearly_full", Subject: c.ClientID, Client: true, Text: "a client's queue is " + describeUsage(c)}
	const commands = "empty the queue with linnet sessions purge, or remove an unused session with linnet sessions delete"
	tenant, _ := mqtt.SplitClientID(c.ClientID)
	switch {
	case c.Full:
		a.Text += "; its session takes no more messages, and ends when the client has received these"
		a.Help = "bring the client back, or remove its session with linnet sessions delete"
	case tenant != "" && s.Tenants() != nil:
		a.Help = "check the client, raise the tenant's queued_bytes quota or the limits under queues, " + commands
	case c.DefaultLimit:
		a.Help = "check the client, " + commands
	default:
		a.Help = "check the client, raise the limits under queues, " + commands
	}
	if !c.Full && c.DefaultLimit && c.QueuePolicy == mqtt.DefaultQueuePolicy {
		a.Text += "; when it is full, the session ends"
	}
	a.Help += sharedQueueAdvice(s, c.ClientID)
	return a
}

func declaredQueueAlarm(s *mqtt.Server, c *mqtt.SessionInfo) apitypes.Alarm {
	command := "linnet sessions purge '" + c.ClientID + "'"
	if strings.HasPrefix(c.ClientID, mqtt.ConsumerGroupPrefix) {
		command = "linnet sessions delete '" + c.ClientID + "'" // unless the group is still declared
	}
	for _, g := range s.ConsumerGroups() {
		if info := g.Info(); info.ClientID == c.ClientID {
			command = "linnet consumers purge " + info.Name
		}
	}
	a := apitypes.Alarm{
		Name: "queue_nearly_full", Subject: c.ClientID, Text: "the queue " + c.ClientID + " is " + describeUsage(c),
		Help: "repair its receiver, add disk space, or empty the queue with " + command,
	}
	if c.QueuePolicy == mqtt.RejectPublish {
		a.Text += "; when it is full, publishers are refused"
	}
	return a
}

// sharedQueueAdvice suggests a consumer group if the client has a shared subscription.
func sharedQueueAdvice(s *mqtt.Server, clientID string) string {
	page, _ := s.Subscriptions(mqtt.SubscriptionQuery{ClientID: clientID, Search: "$share/"}) // only a cursor or a topic can be invalid
	if !slices.ContainsFunc(page.Subscriptions, func(sub mqtt.SubscriptionInfo) bool { return sub.ShareName != "" }) {
		return ""
	}
	return ". The client has a shared subscription: declare it with linnet consumers add, and the group gets its own queue"
}
