package rules

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// Options are the expressions of a Rule. All may be empty.
type Options struct {
	// When says which messages pass: true or false. By default all do.
	When string
	// Value computes the payload to forward: a text and bytes as they are, all else as JSON. By
	// default the payload is unchanged.
	Value string
	// Split computes a list. One message is forwarded for each element, with the element as its payload.
	Split string
	// Per computes the key, a text or number, under which windows, and calls like
	// changed(payload), keep separate state. By default that is the topic.
	Per string
	// Sources are what the expressions can query besides the message. Rules with the same
	// Sources share one reading of a message.
	Sources *Sources
	// State limits what windows and functions like changed(payload) remember.
	State StateOptions
}

// MaximumElements is how many messages one message may be split into.
const MaximumElements = 10_000

// Rule decides about messages. It is safe for concurrent use.
type Rule struct {
	when, value, split, per *expression // nil if not given
	matched                 atomic.Int64
	passed                  atomic.Int64
	sources                 *Sources
	readsPayload            bool
	memories                *memories // nil if it remembers nothing
	calls                   []*call
	sieve                   sieve
	window                  *window // nil without one
	slots                   int     // for answers
	tables                  map[string]string
	failures                failures
	quota                   quota
}

// Stats are a Rule's counters since it was created.
type Stats struct {
	Matched int64 // messages it was asked about
	Passed  int64 // of them
	Failed  int64 // those that an expression could not work with
	// Failure is an example, the first one of its kind; nil if there is none.
	Failure *Failure

	// Limited counts the messages that reached one of the rule's limits. LastLimit says which limit
	// the last of them reached, without quoting the message, and LastLimitAt when.
	Limited     int64
	LastLimit   error
	LastLimitAt time.Time
	// Keys is how many keys the rule has state for now, and StateBytes their estimated memory.
	// ExpiredKeys counts the idle keys that were deleted to make room for new ones.
	Keys, StateBytes, ExpiredKeys int64
}

// Mistake is an error in one of the options, like when or publish.
type Mistake struct {
	Option string // as users write it
	Err    error  // includes the position
}

// Error returns the name of the option and what is wrong with it.
func (m *Mistake) Error() string { return m.Option + ": " + m.Err.Error() }

// Unwrap returns Err.
func (m *Mistake) Unwrap() error { return m.Err }

// New reads the expressions of a rule. An error is a *Mistake.
func New(o Options) (*Rule, error) { return newRule(&HookOptions{Options: o}) }

func newRule(o *HookOptions) (_ *Rule, err error) {
	if o.Value != "" && o.Split != "" {
		return nil, &Mistake{"split", errors.New("there is a value already: leave one of them out")}
	}
	r := &Rule{sources: o.Sources}
	if r.window, err = newWindow(o); err != nil {
		return nil, err
	}
	limits, err := o.State.withDefaults()
	if err != nil {
		return nil, err
	}
	r.quota.options.Store(&limits)
	m := &memories{groups: shelf{quota: &r.quota}, latest: shelf{quota: &r.quota, tracks: true}}
	c := newCompiler(o, m)
	for _, x := range []struct {
		name, text string
		to         **expression
		gives      reflect.Kind // the required kind, if known
	}{
		{"per", o.Per, &r.per, reflect.Invalid},
		{"when", o.When, &r.when, reflect.Bool},
		{"value", o.Value, &r.value, reflect.Invalid},
		{"split", o.Split, &r.split, reflect.Slice},
	} {
		if x.text == "" {
			continue
		}
		if *x.to, err = c.compile(x.name, x.text, x.gives); err != nil {
			return nil, &Mistake{x.name, err}
		}
		if x.to == &r.per && len(c.answers) > 0 {
			return nil, &Mistake{"per", errors.New("it selects the key for remembered values, so it cannot use them: write something like topic[1]")}
		}
	}
	r.calls, r.slots, r.tables, r.readsPayload = c.calls, len(c.answers), c.tables, c.readsPayload
	if r.window != nil {
		r.window.aggregates = c.aggregates
	}
	m.groups.keyBytes = r.groupBytes()
	if r.hasGroups() || c.latest.isUsed() {
		r.memories = m
	} else if r.when != nil {
		r.sieve = c.newSieve(r.when.site.node)
	}
	if err := m.watch(o, &c.latest); err != nil {
		return nil, err
	}
	return r, r.check(o)
}

// check finds options that do not go together.
func (r *Rule) check(o *HookOptions) error {
	switch {
	case r.per != nil && !r.hasGroups():
		return &Mistake{"per", errors.New("the rule has no window, and no function like changed() that remembers: leave it out")}
	case o.Silence > 0 && r.window != nil:
		return &Mistake{"silence", errors.New("the rule has a window: make a rule for each")}
	case r.waits() && (o.Silence > 0 || r.window != nil):
		return &Mistake{"when", errors.New("held() does not go with window or silence: use lasts(), or make a rule for each")}
	}
	return nil
}

// hasGroups reports whether it remembers something for each topic, or each value of Per.
func (r *Rule) hasGroups() bool { return len(r.calls) > 0 || r.window != nil }

// groupBytes estimates the memory of one key's calls and panes.
func (r *Rule) groupBytes() (size int) {
	const callBytes, cellBytes = 64, 48 // including the values that they refer to
	for _, m := range r.freshCalls() {
		size += callBytes + int(reflect.TypeOf(m).Elem().Size())
		if a, ok := m.(*averageOfLast); ok {
			size += 8 * a.most
		}
	}
	if w := r.window; w != nil {
		size += int(w.panes) * (1 + len(w.aggregates)) * cellBytes
	}
	return size
}

// Tables returns the names of the tables that the rule looks up, each with an option that uses it.
func (r *Rule) Tables() map[string]string { return maps.Clone(r.tables) }

// Apply returns the payloads to forward for a message: none if it does not pass, and by
// default its own. An error means that an expression cannot be evaluated for this
// message, which then does not pass. Both are counted.
func (r *Rule) Apply(m *bridge.Message) ([][]byte, error) {
	in := read(m, r.sources)
	defer in.Release()
	return r.ask(in)
}

func (r *Rule) ask(in *reading) (payloads [][]byte, err error) {
	if r.readsPayload {
		in.decode() // whatever the expressions need: one message of Sparkplug tells how to read the next
	}
	in.left = MaximumSteps + min(len(in.message.Payload), maximumExtraSteps)
	switch {
	case r.memories == nil:
		payloads, err = r.decide(in, r.when)
	case r.noteLatest(in):
		payloads, err = r.remember(in)
	default:
		return nil, nil
	}
	r.matched.Add(1)
	if err != nil || payloads != nil {
		r.count(in, payloads, err)
	}
	return payloads, err
}

func (r *Rule) count(in *reading, payloads [][]byte, err error) {
	if err != nil {
		r.failures.note(&in.message, err)
	} else if len(payloads) > 0 {
		r.passed.Add(1)
	}
}

// remember lets the calls and the window see a message, and decides unless the window does.
func (r *Rule) remember(in *reading) ([][]byte, error) {
	r.memories.mu.Lock()
	defer r.memories.mu.Unlock()
	if !r.hasGroups() {
		return r.decide(in, r.when)
	}
	k, err := r.groupOf(in)
	if err != nil {
		return nil, err
	}
	in.answers = slices.Grow(in.answers[:0], r.slots)[:r.slots]
	if err := r.answer(in, k, false, false); err != nil {
		return nil, err
	}
	if r.window != nil {
		return nil, r.countInWindow(in, k)
	}
	if r.waits() {
		r.memories.groups.keep(k, &in.message)
		r.memories.expect(k)
	}
	payloads, err := r.decide(in, r.when)
	if len(payloads) > 0 {
		r.tellPassed(k, false)
	}
	return payloads, err
}

// groupOf returns the state of the group that a message belongs to. r.memories.mu is held.
func (r *Rule) groupOf(in *reading) (*known, error) {
	key := in.message.Topic
	if r.per != nil {
		v, err := r.per.value(in)
		if err != nil {
			return nil, err
		}
		var ok bool
		if key, ok = keyOf(v); !ok {
			return nil, r.per.site.fail(value.ErrKinds, v)
		}
	}
	k, err := r.memories.groups.of(key, in.message.ClientID)
	if err != nil {
		return nil, err
	}
	if k.calls == nil {
		k.calls = r.freshCalls()
	}
	return k, nil
}

var (
	errNoBool  = errors.New("it is neither true nor false: compare it, like payload.temp > 30")
	errNothing = errors.New("it gives nil: the message lacks what it names")
	errNoList  = errors.New("what it gives is no list")
)

// passes evaluates an expression like When, which may be nil.
func passes(in *reading, when *expression) (bool, error) {
	if when == nil {
		return true, nil
	}
	answer, err := when.value(in)
	holds, ok := answer.(bool)
	switch {
	case err != nil:
		return false, err
	case answer == nil:
		return false, when.site.fail(errNothing)
	case !ok:
		return false, when.site.fail(errNoBool)
	}
	return holds, nil
}

// decide evaluates the expressions. The results of calls are already in the reading.
func (r *Rule) decide(in *reading, when *expression) ([][]byte, error) {
	if holds, err := passes(in, when); !holds {
		return nil, err
	}
	x := r.value
	if x == nil {
		x = r.split
	}
	if x == nil {
		payload, err := in.payload()
		if err != nil {
			return nil, err
		}
		return [][]byte{payload}, nil
	}
	answer, err := x.value(in)
	if err != nil {
		return nil, err
	}
	payloads, err := encode(in, answer, x == r.split)
	return payloads, x.site.fail(err)
}

// encode makes a payload of a value, or one of each of its elements.
func encode(in *reading, answer any, splits bool) (_ [][]byte, err error) {
	if answer == nil {
		return nil, errNothing
	}
	if err := in.spendOn(answer); err != nil {
		return nil, err
	}
	list, ok := []any{answer}, true
	if splits {
		list, ok = value.Elements(answer)
	}
	switch {
	case !ok:
		return nil, errNoList
	case len(list) > MaximumElements:
		return nil, errManyElements
	}
	payloads := make([][]byte, len(list))
	for i := range list {
		if payloads[i], err = value.Payload(list[i]); err != nil {
			return nil, err
		}
	}
	if err := checkSplit(&in.message, payloads); err != nil {
		return nil, err
	}
	return payloads, nil
}

// Stats returns the counters.
func (r *Rule) Stats() Stats {
	stats := r.failures.stats()
	stats.Matched, stats.Passed = r.matched.Load(), r.passed.Load()
	stats.Keys, stats.StateBytes, stats.ExpiredKeys = r.quota.keys.Load(), r.quota.size(), r.quota.expired.Load()
	return stats
}
