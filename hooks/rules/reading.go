package rules

import (
	"math"
	"sync"
	"unique"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// reading is a message while rules look at it, one after the other. What one has read of it,
// the others need not read again.
type reading struct {
	message bridge.Message
	sources *Sources
	nanos   int64 // its time since 1970, if it is shared
	cutOff  bool  // it was remembered without its payload

	noProperties bool // it was remembered without its properties
	parsed       int  // estimated memory of the large values in known and more

	decoded     bool
	content     []byte // the payload, as JSON if it has a binary format
	undecodable error
	checked     bool
	document    value.Document // of the content
	noJSON      error          // or else why not

	known []knownPlace
	more  map[placeKey]knownPlace // those that do not fit in known

	pattern *pattern // the last one computed

	// What follows belongs to the rule whose turn it is.
	left     int    // steps
	answers  []any  // of its calls and aggregates
	lets     []any  // the values of variables
	operands []any  // those that wait for their function
	element  scope  // of the innermost loop
	trace    *trace // nil unless steps are shown
}

// placeKey tells places apart by their names, for all rules alike.
type placeKey = unique.Handle[string]

// knownPlace is what was read at a place.
type knownPlace struct {
	key      placeKey
	number   float64 // the value, for sieves
	isNumber bool
	value    any
	err      error
}

// mostKnown is the number of places up to which a linear search beats a map.
const mostKnown = 16

var readings = sync.Pool{New: func() any { return new(reading) }}

// read begins a reading, which refers to the message's memory until Release.
func read(m *bridge.Message, s *Sources) *reading {
	r := newReading(s)
	r.message = *m
	return r
}

// newReading returns a reading whose message the caller fills in.
func newReading(s *Sources) *reading {
	r, _ := readings.Get().(*reading) // it holds no other type
	r.sources = s
	return r
}

// Release ends the reading.
func (r *reading) Release() {
	clear(r.known)
	clear(r.answers)
	r.message.Payload, r.message.Properties.User, r.message.Properties.CorrelationData = nil, nil, nil
	r.known, r.more, r.content, r.document.Text = r.known[:0], nil, nil, nil
	r.cutOff, r.decoded, r.checked, r.pattern = false, false, false, nil
	r.noProperties, r.parsed = false, 0
	readings.Put(r)
}

// find returns what is among the first places that were read, else nil.
func (r *reading) find(key placeKey) *knownPlace {
	for i := range r.known {
		if k := &r.known[i]; k.key == key {
			return k
		}
	}
	return nil
}

// at returns what the message has at a place.
func (r *reading) at(p *place) (any, error) {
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
	case len(r.known) < mostKnown:
		r.known = append(r.known, k)
	case r.more == nil:
		r.more = map[placeKey]knownPlace{p.key: k}
	default:
		r.more[p.key] = k
	}
	return k.value, k.err
}

// payload returns the bytes of the message.
func (r *reading) payload() ([]byte, error) {
	if r.cutOff {
		return nil, errLongMessage
	}
	return r.message.Payload, nil
}

// decode finds the content, once.
func (r *reading) decode() {
	if r.decoded {
		return
	}
	r.decoded = true
	r.content, r.undecodable = r.payload()
	if s := r.sources; s.decodes() && !r.cutOff {
		r.content, r.undecodable = s.decode(&r.message)
	}
}

// check reads the content as JSON, once. The error reports a payload without content.
func (r *reading) check() error {
	if r.decode(); !r.checked {
		r.checked, r.noJSON = true, r.document.Read(r.content)
	}
	return r.undecodable
}

// MaximumSteps is how many steps the expressions of a rule may take for a message, plus one for
// each byte of its payload, up to three million. A step is one operation, one element of a list
// that is created or visited, or 16 bytes of a text, so it bounds both time and memory.
const MaximumSteps = 1_000_000

const maximumExtraSteps = 3_000_000

// maximumParsed bounds the memory of the values that all rules together read from one payload.
const maximumParsed = 64 << 20

// parse returns the value of a part of the payload. It refuses a large one before building it.
func (r *reading) parse(text []byte) (any, error) {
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
func (r *reading) spend(steps int) error {
	if steps < 0 || steps > r.left {
		r.left = 0
		return errSteps
	}
	r.left -= steps
	return nil
}

// spendOn deducts the cost of traversing a value.
func (r *reading) spendOn(v any) error { return r.spend(value.Size(v, r.left)) }
