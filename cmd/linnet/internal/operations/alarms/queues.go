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
	opened := false // after a restart, the statistics lack the stored queues until a scan has opened those
	return sessionScan(s, scanInterval, func() (all []apitypes.Alarm) {
		if opened && s.Stats().Queued == 0 {
			return nil
		}
		opened = true
		mayBeAffected := func(c *mqtt.SessionInfo) bool { return c.QueueUsage >= defaultLimitWarning }
		for _, c := range firstPage(s, mqtt.SessionsByQueueUsage, nil, mayBeAffected) {
			switch isDeclared := strings.HasPrefix(c.ClientID, mqtt.CollectorPrefix); {
			case !mayBeAffected(&c):
			case isDeclared && c.DefaultLimit:
				all = append(all, declaredQueueAlarm(&c))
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

func declaredQueueAlarm(c *mqtt.SessionInfo) apitypes.Alarm {
	command := "linnet sessions purge '" + c.ClientID + "'"
	if group, is := strings.CutPrefix(c.ClientID, mqtt.ConsumerGroupPrefix); is {
		command = "linnet consumers purge " + group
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
