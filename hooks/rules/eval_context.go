package rules

import (
	"math"
	"sync"
	"unique"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// evalContext is a message under evaluation. Rules use it one after another, and it caches what they read, so
// that each part of the message is decoded only once.
type evalContext struct {
	message bridge.Message
	sources *Sources
	nanos   int64 // the message's time since 1970, if the context is shared
	cutOff  bool  // the message was stored without its payload

	noProperties bool // the message was stored without its properties
	parsed       int  // estimated memory of the large values in cached and more

	decoded     bool
	content     []byte // the payload, as JSON if it has a binary format
	undecodable error
	checked     bool
	document    value.Document // of the content
	noJSON      error          // why the content is not JSON

	cached []cachedValue
	more   map[accessorKey]cachedValue // the values that do not fit in cached

	pattern *pattern // the last computed pattern

	// The remaining fields belong to the rule that is being evaluated.
	stepsLeft int    // the remaining step budget
	results   []any  // the results of its stateful calls and aggregates
	lets      []any  // the values of variables
	operands  []any  // the operand stack
	element   scope  // of the innermost loop
	trace     *trace // nil unless steps are traced
}

// accessorKey identifies an accessor by its name, across all rules.
type accessorKey = unique.Handle[string]

// cachedValue is the cached result of an accessor.
type cachedValue struct {
	key      accessorKey
	number   float64 // the value, for prefilters
	isNumber bool
	value    any
	err      error
}

// maxLinearCache is the number of cached values up to which a linear search beats a map.
const maxLinearCache = 16

var contexts = sync.Pool{New: func() any { return new(evalContext) }}

// contextFor returns an evaluation context, which refers to the message's memory until Release.
func contextFor(m *bridge.Message, s *Sources) *evalContext {
	r := newContext(s)
	r.message = *m
	return r
}

// newContext returns an evaluation context whose message the caller fills in.
func newContext(s *Sources) *evalContext {
	r, _ := contexts.Get().(*evalContext) // it holds no other type
	r.sources = s
	return r
}

// Release returns the context to the pool.
func (r *evalContext) Release() {
	clear(r.cached)
	clear(r.results)
	r.message.Payload, r.message.Properties.User, r.message.Properties.CorrelationData = nil, nil, nil
	r.cached, r.more, r.content, r.document.Text = r.cached[:0], nil, nil, nil
	r.cutOff, r.decoded, r.checked, r.pattern = false, false, false, nil
	r.noProperties, r.parsed = false, 0
	contexts.Put(r)
}

// find returns a value from the linear part of the cache, or nil.
func (r *evalContext) find(key accessorKey) *cachedValue {
	for i := range r.cached {
		if k := &r.cached[i]; k.key == key {
			return k
		}
	}
	return nil
}

// at returns an accessor's value for the message, and caches it.
func (r *evalContext) at(p *accessor) (any, error) {
	if k := r.find(p.key); k != nil {
		return k.value, k.err
	}
	k, ok := r.more[p.key]
	if ok {
		return k.value, k.err
	}
	k.key = p.key
	k.value, k.err = p.read(r)
	k.number, k.isNumber = exactly(k.value)
	switch {
	case len(r.cached) < maxLinearCache:
		r.cached = append(r.cached, k)
	case r.more == nil:
		r.more = map[accessorKey]cachedValue{p.key: k}
	default:
		r.more[p.key] = k
	}
	return k.value, k.err
}

// payload returns the bytes of the message.
func (r *evalContext) payload() ([]byte, error) {
	if r.cutOff {
		return nil, errLongMessage
	}
	return r.message.Payload, nil
}

// decode computes r.content, once.
func (r *evalContext) decode() {
	if r.decoded {
		return
	}
	r.decoded = true
	r.content, r.undecodable = r.payload()
	if s := r.sources; s.decodes() && !r.cutOff {
		r.content, r.undecodable = s.decode(&r.message)
	}
}

// check validates the content as JSON, once. It returns an error only if the payload is missing or cannot be
// decoded.
func (r *evalContext) check() error {
	if r.decode(); !r.checked {
		r.checked, r.noJSON = true, r.document.Read(r.content)
	}
	return r.undecodable
}

// MaximumSteps is how many steps the expressions of a rule may take for a message, plus one for each byte of
// its payload, up to three million. A step is one operation, one element of a list that is created or
// visited, or 16 bytes of a string, so it bounds both time and memory.
const MaximumSteps = 1_000_000

const maximumExtraSteps = 3_000_000

// maximumParsed bounds the memory of the values that all rules together read from one payload.
const maximumParsed = 64 << 20

// parse returns the value of a part of the payload. It refuses a large one before building it.
func (r *evalContext) parse(text []byte) (any, error) {
	if isLarge(text) {
		size := value.ParsedSize(text)
		if size > int64(maximumParsed-r.parsed) {
			return nil, errLargeValues
		}
		r.parsed += int(size)
	}
	return value.Parse(text)
}

// parsingSteps is what it costs to parse JSON during an evaluation, which may do so many times.
func parsingSteps(text []byte) int {
	return int(min(max(int64(len(text)), value.ParsedSize(text)/value.BytesInStep), math.MaxInt32))
}

// spend deducts steps from the remaining budget.
func (r *evalContext) spend(steps int) error {
	if steps < 0 || steps > r.stepsLeft {
		r.stepsLeft = 0
		return errSteps
	}
	r.stepsLeft -= steps
	return nil
}

// spendOn deducts the cost of traversing a value.
func (r *evalContext) spendOn(v any) error { return r.spend(value.Size(v, r.stepsLeft)) }
