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

// A rule is compiled once. The compiler (expression.go) replaces message accesses and stateful calls with
// identifiers, and the builder (code.go) turns the checked syntax tree into closures. A message is then
// evaluated on the publisher's goroutine, before it is acknowledged:
//
//   - instance.choose (hook.go) obtains the evalContext, which all rules share for this message
//     (eval_context.go).
//   - The prefilter drops most non-matching messages without running any code (prefilter.go).
//   - A stateful rule locks its state, finds the entry for the topic or Per key (state_table.go), and updates
//     its calls (stateful.go) or its window (window.go).
//   - decide evaluates When, and then Value or Split, which yield the payloads to forward.
//   - The payloads are queued in the rule's bridge, or republished inline if the target is a Publisher.
//
// Results that depend only on time come from other goroutines: windows and held() from clock.go, Silence from
// silence.go. persist.go saves the state. An evaluation error never reaches the publisher: the message does
// not pass, and is counted (failures.go). Time and memory are bounded by a step budget (MaximumSteps) and by
// the limits in limits.go.

// Options holds the expressions of a Rule. All may be empty.
type Options struct {
	// When is a Boolean condition that selects the messages that pass. By default all do.
	When string
	// Value computes the payload to forward. Strings and bytes are used as they are, and other values are
	// encoded as JSON. By default the payload is unchanged.
	Value string
	// Split computes a list. One message is forwarded for each element, with the element as its payload.
	Split string
	// Per computes the key, a string or number, under which windows, and calls like changed(payload), keep
	// separate state. By default that is the topic.
	Per string
	// Sources provides what the expressions can query besides the message. Rules with the same Sources share
	// the work of decoding a message.
	Sources *Sources
	// State limits the state of windows and of functions like changed(payload).
	State StateOptions
	// SkipMissingFields is for a condition that describes a state, on topics that also carry other messages. It concerns
	// the payload fields in When, or in Split without When, unless the expression handles their absence with ??, nil or in.
	// A message that has none of the expression's fields, and whose result depends on one, does not pass, changes no
	// state, and is not reported to Observer.Unmet. Any other is evaluated as usual, but an error that a missing field
	// causes is no failure. An explicit null is a value.
	SkipMissingFields bool
}

// MaximumElements is how many messages one message may be split into.
const MaximumElements = 10_000

// Rule filters and transforms messages. It is safe for concurrent use.
type Rule struct {
	when, value, split, per *expression // nil if not given
	matched                 atomic.Int64
	passed                  atomic.Int64
	sources                 *Sources
	readsPayload            bool
	whenReadsPayload        bool
	perTenant               bool
	state                   *ruleState // nil if the rule is stateless
	calls                   []*call
	fields                  *conditionFields
	prefilter               prefilter
	window                  *window // nil without one
	slots                   int     // the size of evalContext.results
	tables                  map[string]string
	failures                failures
	quota                   quota
	observer                *atomic.Pointer[Observer] // nil outside a Hook
}

// Stats are a Rule's counters since it was created.
type Stats struct {
	Matched int64 // messages that the rule was evaluated for
	Passed  int64 // messages that passed
	Failed  int64 // messages whose evaluation failed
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
	// UnreportedAt is when a change of a Hook last kept it from reporting a silent topic. The log names the topic.
	UnreportedAt time.Time
}

// Mistake is a validation error in one of a rule's options, such as when or publish.
type Mistake struct {
	Option string // the option's name in the configuration
	Err    error  // includes the position
}

// Error returns the name of the option and what is wrong with it.
func (m *Mistake) Error() string { return m.Option + ": " + m.Err.Error() }

// Unwrap returns Err.
func (m *Mistake) Unwrap() error { return m.Err }

// New compiles a rule. An error is a *Mistake.
func New(o Options) (*Rule, error) { return newRule(&HookOptions{Options: o}) }

func newRule(o *HookOptions) (_ *Rule, err error) {
	if o.Value != "" && o.Split != "" {
		return nil, &Mistake{"split", errors.New("set either value or split, not both")}
	}
	r := &Rule{sources: o.Sources, perTenant: o.PerTenant}
	if r.window, err = newWindow(o); err != nil {
		return nil, err
	}
	limits, err := o.State.withDefaults()
	if err != nil {
		return nil, err
	}
	r.quota.options.Store(&limits)
	m := &ruleState{groups: stateTable{quota: &r.quota}, latest: stateTable{quota: &r.quota, tracks: true}}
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
		if x.to == &r.per && len(c.precomputed) > 0 {
			return nil, &Mistake{"per", errors.New("this expression selects the state key, so it cannot use stateful functions; use an expression such as topic[1]")}
		}
	}
	r.calls, r.slots, r.tables, r.readsPayload = c.calls, len(c.precomputed), c.tables, c.readsPayload
	r.whenReadsPayload, r.fields = c.whenReadsPayload, c.fields
	if r.window != nil {
		r.window.aggregates = c.aggregates
	}
	m.groups.keyBytes = r.groupBytes()
	if r.hasGroups() || c.latest.isUsed() {
		r.state = m
	} else if r.when != nil {
		r.prefilter = c.newPrefilter(r.when.site.node)
	}
	if err := m.watch(o, &c.latest); err != nil {
		return nil, err
	}
	return r, r.check(o)
}

// check rejects incompatible options.
func (r *Rule) check(o *HookOptions) error {
	if err := r.checkEvents(o); err != nil {
		return &Mistake{"events", err}
	}
	switch {
	case r.per != nil && !r.hasGroups():
		return &Mistake{"per", errors.New("this setting requires a window or a stateful function such as changed(); remove it")}
	case o.Silence > 0 && r.window != nil:
		return &Mistake{"silence", errors.New("silence cannot be combined with window; use separate rules")}
	case r.usesHeld() && (o.Silence > 0 || r.window != nil):
		return &Mistake{"when", errors.New("held() cannot be combined with window or silence; use lasts() or separate rules")}
	}
	return nil
}

// hasGroups reports whether the rule keeps state for each topic, or each value of Per.
func (r *Rule) hasGroups() bool { return len(r.calls) > 0 || r.window != nil }

// groupBytes estimates the memory of one key's calls and panes.
func (r *Rule) groupBytes() (size int) {
	const callBytes, cellBytes = 64, 48 // including the values that they refer to
	for _, m := range r.freshCalls() {
		size += callBytes + int(reflect.TypeOf(m).Elem().Size())
		if a, ok := m.(*countAverage); ok {
			size += 8 * a.limit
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
	in := contextFor(m, r.sources)
	defer in.Release()
	return r.evaluate(in)
}

func (r *Rule) prepareContext(in *evalContext) {
	if r.readsPayload {
		in.decode() // always decode: one Sparkplug message determines how to read the next
	}
	in.stepsLeft = MaximumSteps + min(len(in.message.Payload), maximumExtraSteps)
}

func (r *Rule) evaluate(in *evalContext) (payloads [][]byte, err error) {
	r.prepareContext(in)
	switch {
	case r.state != nil && !r.recordLatest(in):
		return nil, nil
	case r.isUnrelated(in):
	case r.state == nil:
		payloads, err = r.decideAndNotify(in, nil)
	default:
		payloads, err = r.evaluateStateful(in)
	}
	r.matched.Add(1)
	if err != nil || payloads != nil {
		r.count(in, payloads, err)
	}
	return payloads, err
}

func (r *Rule) count(in *evalContext, payloads [][]byte, err error) {
	switch {
	case err != nil && deletesRetained(&in.message): // it is not a reading
	case err != nil:
		r.failures.record(&in.message, err)
	case len(payloads) > 0:
		r.passed.Add(1)
	}
}

// evaluateStateful updates the calls and the window with a message. Without a window, it also evaluates the
// expressions.
func (r *Rule) evaluateStateful(in *evalContext) ([][]byte, error) {
	r.state.mu.Lock()
	defer r.state.mu.Unlock()
	if !r.hasGroups() {
		return r.decideAndNotify(in, nil)
	}
	k, err := r.groupOf(in)
	if err != nil {
		return nil, err
	}
	in.results = slices.Grow(in.results[:0], r.slots)[:r.slots]
	if err := r.evaluateCalls(in, k, false, false); err != nil {
		return nil, err
	}
	if r.window != nil {
		return nil, r.countInWindow(in, k)
	}
	if r.usesHeld() {
		r.state.groups.storeLast(k, &in.message)
		r.state.schedule(k)
	}
	payloads, err := r.decideAndNotify(in, k)
	if len(payloads) > 0 {
		r.markPassed(k, false)
	}
	return payloads, err
}

// groupOf returns the state of the group that a message belongs to. The caller holds r.state.mu.
func (r *Rule) groupOf(in *evalContext) (*entry, error) {
	key, t := in.message.Topic, r.state.groups.tenantOf(in.message.Topic)
	if t.Deleted() {
		return nil, errTenantDeleted
	}
	if r.per != nil {
		v, err := r.per.value(in)
		if err != nil {
			return nil, err
		}
		var ok bool
		if key, ok = keyOf(v); !ok {
			return nil, r.per.site.fail(value.ErrKinds, v)
		}
		if r.perTenant && t != nil {
			key = r.state.groups.scope(t, key)
		}
	}
	k, err := r.state.groups.getOrCreate(t, key, in.message.ClientID)
	if err != nil {
		return nil, err
	}
	if r.perTenant && r.per != nil && t == nil { // so that no tenant takes it over after a restart
		k.Tenant, k.unattributed = severalTenants, false
	}
	if k.calls == nil {
		k.calls = r.freshCalls()
	}
	return k, nil
}

var (
	errNoBool  = errors.New("the result is not true or false; use a comparison such as payload.temp > 30")
	errNothing = errors.New("the result is nil: the message does not contain the referenced field")
	errNoList  = errors.New("the result is not a list")
)

// passes evaluates an expression like When, which may be nil.
func passes(in *evalContext, when *expression) (bool, error) {
	if when == nil {
		return true, nil
	}
	result, err := when.value(in)
	holds, ok := result.(bool)
	switch {
	case err != nil:
		return false, err
	case result == nil:
		return false, when.site.fail(errNothing)
	case !ok:
		return false, when.site.fail(errNoBool)
	}
	return holds, nil
}

// decide evaluates the expressions. The results of calls are already in the context.
func (r *Rule) decide(in *evalContext, when *expression) ([][]byte, error) {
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
	result, err := x.value(in)
	if err != nil {
		return nil, err
	}
	payloads, err := encode(in, result, x == r.split)
	return payloads, x.site.fail(err)
}

// encode converts a value to a payload or, if splits is set, each of its elements to one.
func encode(in *evalContext, result any, splits bool) (_ [][]byte, err error) {
	if result == nil {
		return nil, errNothing
	}
	if err := in.spendOn(result); err != nil {
		return nil, err
	}
	list, ok := []any{result}, true
	if splits {
		list, ok = value.Elements(result)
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
