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

// MaximumTopics is the default of StateOptions.MaximumKeys.
const MaximumTopics = 10_000

// maxKeyBytes is the maximum length of a state key.
const maxKeyBytes = 1024

// StateOptions limits the state of a rule. Zero values select the defaults.
type StateOptions struct {
	// MaximumKeys is how many topics, or values of Per, a rule has state for; default MaximumTopics.
	// It applies separately to windows and functions like changed(), to latest(), and to Silence.
	// At the limit, messages with a new key fail. If one client has created more than half of the
	// keys, the others together may still create half of the limit.
	MaximumKeys int
	// IdleTimeout is how long a key must have been unused before a new one may replace it; default
	// one hour. Keys expire only at a limit, and never while a window, held() or Silence is pending.
	IdleTimeout time.Duration
}

func (o StateOptions) withDefaults() (StateOptions, error) {
	if o.MaximumKeys < 0 || o.IdleTimeout < 0 {
		return o, &Mistake{"state", errors.New("its limits must not be negative")}
	}
	return StateOptions{cmp.Or(o.MaximumKeys, MaximumTopics), cmp.Or(o.IdleTimeout, time.Hour)}, nil
}

// limitError reports that a message has reached one of a rule's limits. Its text contains nothing of the message.
type limitError string

func (e limitError) Error() string { return string(e) }

const (
	errManyKeys     limitError = "the rule has reached state.maximum_keys, and refuses new topics or keys: raise that limit, or narrow filters or per"
	errNoMemory     limitError = "the memory budget has no room for more state of rules: raise limits.memory_budget, or narrow filters or per"
	errLongKey      limitError = "the topic, or what per gives, has more than 1,024 bytes: that is too long to remember anything for it"
	errLostTopic    limitError = "latest() does not know the last message of that topic, because the rule was at a limit: raise state.maximum_keys or limits.memory_budget"
	errLongMessage  limitError = "the last message was not stored in full, because it has more than 16 KiB or the memory budget had no room: have another rule take what is needed out of it"
	errLongSilent   limitError = "the last message before the silence was not stored in full, because it has more than 16 KiB or the memory budget had no room: select what the alarm needs with value"
	errSteps        limitError = "it takes more than 1,000,000 steps: go through shorter lists, and not through one for each element of another"
	errLargeValues  limitError = "the JSON values that rules read from this message would take more than 64 MiB: name smaller parts of the payload, or send smaller messages"
	errManyElements limitError = "the list has more than 10000 elements"
	errLargeSplit   limitError = "the messages of split, each with the topic and properties of the original, would add more than 16 MiB: send shorter lists or fewer properties"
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

	mu     sync.Mutex   // a leaf lock
	server *mqtt.Server // nil unless the rule is running
	bytes  int64
}

func (q *quota) limits() *StateOptions { return q.options.Load() }

// allows reports whether the state may grow.
func (q *quota) allows(bytes int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.server == nil || q.server.HasMemoryFor(int64(bytes))
}

// count records that the state has grown, or shrunk.
func (q *quota) count(bytes int) {
	if bytes == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes += int64(bytes); q.server != nil {
		q.server.CountMemory(int64(bytes))
	}
}

// moveTo transfers the charge for the state to a server's budget, or with nil to none.
func (q *quota) moveTo(s *mqtt.Server) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.server != nil {
		q.server.CountMemory(-q.bytes)
	}
	if q.server = s; s != nil {
		s.CountMemory(q.bytes)
	}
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
