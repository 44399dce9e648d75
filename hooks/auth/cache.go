package auth

import (
	"sync"
	"sync/atomic"
	"time"
)

// Limits of a client's cache: the number of decisions and the total bytes of topics.
const (
	maximumDecisions    = 256
	maximumDecisionText = 16 << 10
)

// cacheKey is the key of a cached decision.
type cacheKey struct {
	topic  string
	action Action
}

// subscribeShared is the action of a cacheKey whose topic has a $share prefix.
const subscribeShared = Receive + 1

// identity is the hook's state for a client: who it is, which source authenticated it, and the decisions
// cached since the last reload.
type identity struct {
	request Request // without Action and Topic
	dryRun  *dryRun // nil for a real client

	last atomic.Pointer[cachedDecision] // the most recent decision, which is often needed again

	mu         sync.Mutex
	generation uint64
	decisions  map[cacheKey]*cachedDecision
	text       int // bytes of topics
}

// cachedDecision is a decision made under one generation of the rules.
type cachedDecision struct {
	cacheKey
	verdict    Verdict
	generation uint64
}

// find returns a cached decision from this generation of the rules.
func (id *identity) find(q cacheKey, generation uint64) (v Verdict, ok bool) {
	d := id.last.Load()
	if d == nil || d.cacheKey != q {
		id.mu.Lock()
		d = id.decisions[q]
		id.mu.Unlock()
		if d == nil {
			return v, false
		}
		id.last.Store(d)
	}
	if d.generation != generation || !d.verdict.Until.IsZero() && !time.Now().Before(d.verdict.Until) {
		return v, false
	}
	return d.verdict, true
}

// store caches a decision. When the cache is full it is cleared, so a client that keeps using new topics
// neither gains nor loses anything.
func (id *identity) store(q cacheKey, v Verdict, generation uint64) {
	if len(q.topic) > maximumDecisionText {
		return
	}
	id.mu.Lock()
	defer id.mu.Unlock()
	if id.generation > generation {
		return
	}
	if id.generation != generation || len(id.decisions) >= maximumDecisions || id.text+len(q.topic) > maximumDecisionText {
		id.decisions, id.text, id.generation = nil, 0, generation
	}
	if id.decisions == nil {
		id.decisions = make(map[cacheKey]*cachedDecision)
	}
	if id.decisions[q] == nil {
		id.text += len(q.topic)
	}
	d := &cachedDecision{q, v, generation}
	id.decisions[q] = d
	id.last.Store(d)
}
