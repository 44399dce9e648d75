package alarms

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func subscriptionKey(c *mqtt.Client, filter string) key {
	return keyOf('s', cmp.Or(c.Username(), c.ID()), filter)
}

// OnSubscribed records granted subscriptions, and the refusal of known ones.
func (f *Fleet) OnSubscribed(c *mqtt.Client, pk *packets.Subscribe, codes []packets.Code) {
	if !isDevice(c) {
		return
	}
	for i, sub := range pk.Subscriptions[:min(len(codes), len(pk.Subscriptions))] {
		if k := subscriptionKey(c, sub.Filter); !codes[i].Failed() {
			f.known.add(k)
			f.subscriptions.succeed(k)
		} else if f.known.has(k) {
			f.subscriptions.fail(k, c.ID(), sub.Filter)
		}
	}
}

// subscriptionAlarms reports refused clients, unless they are a small share of the filter's subscribers.
func (f *Fleet) subscriptionAlarms() (all []apitypes.Alarm) {
	refused := f.subscriptions.find(func(s *streak) bool {
		if c, ok := f.server.Client(s.subject); ok && !c.ConnectedAt().After(s.last) { // most clients do not try again
			return time.Since(s.first) >= minDuration
		}
		return s.isRepeating()
	})
	byFilter := make(map[string]int64)
	for _, s := range refused {
		byFilter[s.detail]++
	}
	isReported := make(map[string]bool)
	for filter, n := range byFilter {
		page, _ := f.server.Subscriptions(mqtt.SubscriptionQuery{Filter: filter, Limit: 1}) // an invalid filter has no subscribers
		isReported[filter] = n >= manyFailures || isLargeShare(n, n+int64(page.Total))
	}
	for _, s := range refused {
		if isReported[s.detail] {
			all = append(all, subscriptionAlarm(s.subject))
		}
	}
	if revoked := f.revoked.clients.Load(); revoked != nil {
		for _, clientID := range *revoked {
			all = append(all, subscriptionAlarm(clientID))
		}
	}
	return all
}

func subscriptionAlarm(clientID string) apitypes.Alarm {
	return apitypes.Alarm{
		Name: "subscription_refused", Subject: clientID, Client: true, Text: "a client is denied a subscription that used to work",
		Help: "run linnet why with the client and one of its topics; after you fix the cause, the client may have to reconnect",
	}
}

// revocationScan finds subscriptions that still exist, but that the ACL no longer allows.
type revocationScan struct {
	withheld failureRate // as a share of all deliveries
	repeated failureRate // whatever their share
	cursor   string
	clients  atomic.Pointer[[]string]
}

// findRevoked checks one page of subscriptions while the ACL keeps withholding deliveries. It stays on a page that has
// revoked ones. Unless a large share of all deliveries is withheld, it checks only filters with few subscribers.
func (f *Fleet) findRevoked(ctx context.Context) {
	f.forgetRestored(ctx)
	var clients []string
	defer f.revoked.clients.Store(&clients)
	stats := f.server.Stats()
	withheld := stats.Deliveries.Dropped[mqtt.DropNotAuthorized.String()]
	widespread, _ := f.revoked.withheld.update(withheld, withheld+stats.MessagesSent)
	repeated, _ := f.revoked.repeated.update(withheld, 0)
	if widespread == 0 && repeated == 0 {
		return
	}
	subscribers := make(map[string]int64)
	page, _ := f.server.Subscriptions(mqtt.SubscriptionQuery{After: f.revoked.cursor, Limit: 10_000}) // the cursor is valid
	for i := 0; i < len(page.Subscriptions) && ctx.Err() == nil; i++ {
		sub := &page.Subscriptions[i]
		c, ok := f.server.Client(sub.ClientID)
		if !ok || !f.known.has(subscriptionKey(c, sub.Filter)) {
			continue
		}
		if widespread == 0 && !f.isDeprivedAmongFew(sub, subscribers) {
			continue
		}
		if local, ok := c.Namespace().Local(sub.Filter); ok && errors.Is(f.server.DryRun().Check(c, mqtt.ActionSubscribe, local), packets.ErrNotAuthorized) {
			clients = append(clients, sub.ClientID)
		}
	}
	if clients == nil {
		f.revoked.cursor = page.Next
	}
}

// isDeprivedAmongFew reports whether the ACL has repeatedly withheld messages from a client that is a large share of
// its filter's subscribers. subscribers caches their number by filter.
func (f *Fleet) isDeprivedAmongFew(sub *mqtt.SubscriptionInfo, subscribers map[string]int64) bool {
	if session, _ := f.server.Session(sub.ClientID); session.Lost.Withheld() < minFailures {
		return false
	}
	if subscribers[sub.Filter] == 0 {
		page, _ := f.server.Subscriptions(mqtt.SubscriptionQuery{Filter: sub.Filter, Limit: 1}) // the filter is valid
		subscribers[sub.Filter] = int64(page.Total)
	}
	return isLargeShare(1, subscribers[sub.Filter])
}

// forgetRestored forgets the refusals of subscriptions that work again.
func (f *Fleet) forgetRestored(ctx context.Context) {
	for _, s := range f.subscriptions.find(func(*streak) bool { return true }) {
		if c, ok := f.server.Client(s.subject); ok && ctx.Err() == nil && f.server.DryRun().HasWorkingSubscription(s.subject, s.detail) {
			f.subscriptions.succeed(subscriptionKey(c, s.detail))
		}
	}
}

var _ mqtt.OnSubscribed = (*Fleet)(nil)
