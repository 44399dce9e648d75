package rest

import (
	"errors"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

var errSharedNeedsAdmin = errors.New("a shared or exclusive subscription takes messages away from other clients: " + missingScope(apitypes.ScopeAdmin))

// tryGuard is a hook that prevents one test client from making shared or exclusive subscriptions, which
// affect other clients. It is added last, so it sees each filter as the server will: after $queue/ and topic
// rewriting.
type tryGuard struct {
	clientID string
	prefixes topics.Prefixes
	refused  atomic.Bool // set if it rejected the last SUBSCRIBE
}

// ID names the hook.
func (*tryGuard) ID() string { return "try" }

// OnSubscribe replaces a shared or exclusive filter with an invalid one.
func (g *tryGuard) OnSubscribe(c *mqtt.Client, pk *packets.Subscribe) *packets.Subscribe {
	if c.ID() != g.clientID {
		return pk
	}
	for i := range pk.Subscriptions {
		sub := &pk.Subscriptions[i]
		if filter := g.prefixes.ParseFilter(sub.Filter); filter.Shared() || filter.Kind == topics.ExclusivePrefix {
			sub.Filter = ""
			g.refused.Store(true)
		}
	}
	return pk
}

var _ mqtt.OnSubscribe = (*tryGuard)(nil)
