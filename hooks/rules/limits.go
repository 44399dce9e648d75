package rules

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/internal/value"
	"github.com/linnetmq/linnet/mqtt"
)

// standaloneMemory limits the state of a rule that does not run on a server.
const standaloneMemory = 64 << 20

// maxKeyBytes is the maximum length of a state key.
const maxKeyBytes = 1024

// StateOptions limits the state of a rule. Zero values select the defaults.
type StateOptions struct {
	// MaximumKeys is how many topics, or values of Per, a rule has state for. By default, only the
	// server's memory budget limits that, or 64 MiB without a server.
	// It applies separately to windows and functions like changed(), to latest(), and to Silence.
	// At the limit, messages with a new key fail. If one client has created more than half of the
	// keys, the others together may still create half of the limit. Likewise, tenants with few keys
	// may exceed it.
	MaximumKeys int
	// IdleTimeout is how long a key must have been unused before a new one may replace it; default
	// one hour. Keys expire only at a limit, and never while a window, held() or Silence is pending.
	IdleTimeout time.Duration
}

func (o StateOptions) withDefaults() (StateOptions, error) {
	if o.MaximumKeys < 0 || o.IdleTimeout < 0 {
		return o, &Mistake{"state", errors.New("limits must not be negative")}
	}
	return StateOptions{o.MaximumKeys, cmp.Or(o.IdleTimeout, time.Hour)}, nil
}

// keyLimit returns MaximumKeys, or a number that is never reached.
func (o *StateOptions) keyLimit() int { return cmp.Or(o.MaximumKeys, 1<<30) }

// limitError reports that a message has reached one of a rule's limits. Its text contains nothing of the message.
type limitError string

func (e limitError) Error() string { return string(e) }

const (
	errManyKeys    limitError = "the rule has reached state.maximum_keys and refuses new topics or keys; raise that limit, or narrow filters or per"
	errNoMemory    limitError = "the memory budget does not allow more rule state; raise limits.memory_budget, or narrow filters or per"
	errLongKey     limitError = "the topic or the value of per exceeds 1,024 bytes and cannot be used as a state key"
	errLostTopic   limitError = "latest() has no last message for this topic because the rule had reached a limit; raise state.maximum_keys or limits.memory_budget"
	errLongMessage limitError = "the last message was not stored in full because it exceeds 16 KiB or the memory budget was exhausted; use another rule " +
		"to extract the needed fields"
	errLongSilent limitError = "the last message before the silence was not stored in full because it exceeds 16 KiB or the memory budget was " +
		"exhausted; use value to select only what the alarm needs"
	errSteps        limitError = "evaluation exceeds 1,000,000 steps; use shorter lists and avoid nested loops"
	errLargeValues  limitError = "the JSON values that rules read from this message would exceed 64 MiB; select smaller parts of the payload, or send smaller messages"
	errManyElements limitError = "the list has more than 10000 elements"
	errLargeSplit   limitError = "the messages from split, each with the original topic and properties, would add more than 16 MiB; send shorter lists or fewer properties"
)

// limitIn returns the limit that caused an error, nil if there is none.
func limitIn(err error) error {
	if limit, ok := errors.AsType[limitError](err); ok {
		return limit
	}
	if errors.Is(err, value.ErrNotSmall) {
		return value.ErrNotSmall
	}
	return nil
}

// quota holds the limits of a rule's state, and charges that state to the server's memory budget.
type quota struct {
	options       atomic.Pointer[StateOptions] // with defaults
	keys, expired atomic.Int64
	tenants       atomic.Pointer[mqtt.Tenants] // nil unless the rule has run on a server with tenants

	mu     sync.Mutex   // a leaf lock
	server *mqtt.Server // nil unless the rule is running
	bytes  int64
	// byTenant is the part of bytes that is charged to tenants.
	byTenant map[*mqtt.Tenant]int64
}

func (q *quota) limits() *StateOptions { return q.options.Load() }

// allows reports whether the state of a tenant, or with nil of the operators, may grow.
func (q *quota) allows(t *mqtt.Tenant, bytes int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.server == nil:
		return q.bytes+int64(bytes) <= standaloneMemory
	case t != nil:
		return t.HasMemoryFor(int64(bytes))
	}
	return q.server.HasMemoryFor(int64(bytes))
}

// count records that the state has grown, or shrunk; t may be nil.
func (q *quota) count(t *mqtt.Tenant, bytes int) {
	if bytes == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.bytes += int64(bytes)
	if q.chargeLocked(t, int64(bytes)); t == nil {
		return
	}
	if q.byTenant == nil {
		q.byTenant = make(map[*mqtt.Tenant]int64)
	}
	if q.byTenant[t] += int64(bytes); q.byTenant[t] == 0 {
		delete(q.byTenant, t)
	}
}

func (q *quota) chargeLocked(t *mqtt.Tenant, bytes int64) {
	switch {
	case q.server == nil:
	case t != nil:
		t.CountMemory(bytes)
	default:
		q.server.CountMemory(bytes)
	}
}

// moveTo transfers the charge for the state to a server's budget, or with nil to none.
func (q *quota) moveTo(s *mqtt.Server) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.chargeAllLocked(-1)
	if q.server = s; s != nil {
		q.tenants.Store(s.Tenants())
	}
	q.chargeAllLocked(1)
}

func (q *quota) chargeAllLocked(sign int64) {
	rest := q.bytes
	for t, bytes := range q.byTenant {
		q.chargeLocked(t, sign*bytes)
		rest -= bytes
	}
	q.chargeLocked(nil, sign*rest)
}

func (q *quota) size() int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}

// propertiesSize is the approximate memory of a message's properties.
func propertiesSize(m *bridge.Message) int {
	p := &m.Properties
	size := len(p.ContentType) + len(p.ResponseTopic) + len(p.CorrelationData)
	for _, u := range p.User {
		size += 32 + len(u.Key) + len(u.Value)
	}
	return size
}

// maximumSplitGrowth is how many bytes the messages of a split may have beyond the original payload.
const maximumSplitGrowth = 16 << 20

// checkSplit bounds the memory of a split: each element is queued with a copy of everything else.
func checkSplit(m *bridge.Message, payloads [][]byte) error {
	size := int64(len(payloads)-1) * int64(len(m.Topic)+len(m.ClientID)+len(m.Username)+propertiesSize(m))
	for _, payload := range payloads {
		size += int64(len(payload))
	}
	if len(payloads) > 1 && size-int64(len(m.Payload)) > maximumSplitGrowth {
		return errLargeSplit
	}
	return nil
}
