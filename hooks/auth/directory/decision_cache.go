package directory

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// cacheKey is the key of a cached decision.
type cacheKey struct {
	topic  string
	action auth.Action // Publish or Subscribe
}

type decision struct {
	verdict         auth.Verdict
	fetchedAt, used time.Time
}

// decisionCache holds a Decider's decisions for one client.
type decisionCache struct {
	mu    sync.Mutex
	all   map[cacheKey]*decision
	loose map[auth.Action]int // the number of entries that are not for one of the client's subscriptions
}

// Cache limits per client: entries per action, not counting those for its subscriptions, and the length of a
// topic. Anything beyond them is queried every time.
const (
	maxDecisions   = 1024
	maxCachedTopic = 1 << 10
)

// use returns a cached decision, and whether it was fetched after the given time.
func (c *decisionCache) use(q cacheKey, since time.Time) (v auth.Verdict, known, fresh bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.all[q]
	if a == nil {
		return v, false, false
	}
	a.used = time.Now()
	return a.verdict, true, !a.fetchedAt.Before(since)
}

// put caches a decision, and reports whether the hook may have cached a different one. A new entry needs free
// space unless the client holds the subscription.
func (c *decisionCache) put(q cacheKey, v auth.Verdict, fetchedAt time.Time, held bool) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a := c.all[q]; a != nil {
		changed = a.verdict.Decision != v.Decision
		a.verdict, a.fetchedAt = v, fetchedAt
		return changed
	}
	if !held && (c.loose[q.action] >= maxDecisions || len(q.topic) > maxCachedTopic) {
		return false
	}
	if c.all == nil {
		c.all, c.loose = map[cacheKey]*decision{}, map[auth.Action]int{}
	}
	if !held {
		c.loose[q.action]++
	}
	c.all[q] = &decision{v, fetchedAt, time.Now()}
	return held
}

// differs reports whether these decisions differ from older ones, which the hook may have cached.
func (c *decisionCache) differs(older *decisionCache) bool {
	if c == older {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	older.mu.Lock()
	defer older.mu.Unlock()
	for q, a := range c.all {
		if old := older.all[q]; old == nil || old.verdict.Decision != a.verdict.Decision {
			return true
		}
	}
	return false
}

// unusedTTL is how long an unused decision stays cached.
const unusedTTL = time.Hour

// due evicts unused entries, and returns the keys to refresh: those fetched before fetchedAt that are for a
// held subscription, or have been used since the time used.
func (c *decisionCache) due(held map[cacheKey]bool, fetchedAt, used time.Time) (again []cacheKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for q := range held {
		if a := c.all[q]; a == nil || a.fetchedAt.Before(fetchedAt) {
			again = append(again, q)
		}
	}
	clear(c.loose)
	for q, a := range c.all {
		if held[q] {
			continue
		}
		if time.Since(a.used) > unusedTTL {
			delete(c.all, q)
			continue
		}
		c.loose[q.action]++
		if a.fetchedAt.Before(fetchedAt) && !a.used.Before(used) {
			again = append(again, q)
		}
	}
	return again
}

// receive decides on a delivery from the subscriptions that match the topic. Any allowed one suffices;
// otherwise a denied one decides. known is false if none is cached.
func (c *decisionCache) receive(topic string) (v auth.Verdict, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for q, a := range c.all {
		if q.action != auth.Subscribe || !topics.Match(q.topic, topic) {
			continue
		}
		if !known || a.verdict.Decision == mqtt.Allow || v.Decision == mqtt.Pass {
			v, known = a.verdict, true
		}
		if v.Decision == mqtt.Allow {
			break
		}
	}
	return v, known
}

// explain shows the decision that applies, if it is cached.
func (c *decisionCache) explain(r *auth.Request) []auth.Step {
	v, known, _ := c.use(cacheKey{r.Topic, r.Action}, time.Time{})
	if r.Action == auth.Receive {
		v, known = c.receive(r.Topic)
	}
	if !known {
		return nil
	}
	why := "not allowed by the backend"
	if v.Decision == mqtt.Allow {
		why = "allowed by the backend"
	}
	return []auth.Step{{Rule: v.Rule, Text: r.Action.String() + " " + r.Topic, Decision: v.Decision, Why: why}}
}
