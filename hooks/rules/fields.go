package rules

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/optionalfield"
)

// conditionFields are the payload fields that a rule's condition reads. They implement Options.SkipMissingFields.
type conditionFields struct {
	enabled  atomic.Bool // Hook.Change sets it without discarding the rule's state
	option   string      // when, or split in a rule without when
	optional optionalfield.Set

	all, required []*accessor
	others        []*accessor // what it reads besides the payload
}

func newConditionFields(o *Options) *conditionFields {
	f := &conditionFields{option: "when", optional: optionalfield.Find(o.When)}
	if o.When == "" {
		f.option, f.optional = "split", optionalfield.Find(o.Split)
	}
	f.enabled.Store(o.SkipMissingFields)
	return f
}

// add records that an option reads a part of the message.
func (f *conditionFields) add(option string, p *accessor) {
	if option == f.option && p.part == nil {
		f.others = append(f.others, p)
	}
	if option != f.option || p.part == nil || p.part.isWhole() || slices.Contains(f.all, p) {
		return
	}
	if f.all = append(f.all, p); !f.optional.Covers(p.name) {
		f.required = append(f.required, p)
	}
}

// lacks reports whether a message lacks a field. An explicit null is a value.
func lacks(in *evalContext, p *accessor) bool {
	v, err := in.at(p)
	return v == nil && err == nil && !p.part.isNull(in)
}

// lacksAny reports whether a message lacks a required field.
func (f *conditionFields) lacksAny(in *evalContext) bool {
	return f.enabled.Load() && slices.ContainsFunc(f.required, func(p *accessor) bool { return lacks(in, p) })
}

// requires reports whether an operand in an option is a required field; f may be nil.
func (f *conditionFields) requires(option, operand string) bool {
	return f != nil && f.enabled.Load() && option == f.option && slices.ContainsFunc(f.required, func(p *accessor) bool { return p.name == operand })
}

// isConditionError reports whether an error comes from the condition.
func (f *conditionFields) isConditionError(err error) bool {
	p, ok := errors.AsType[*evalError](err)
	return ok && p.option == f.option
}

// errUnknown is the third truth value: the result depends on a field that the message lacks. Only an expression's
// strict code returns it. There, false && unknown is false and true || unknown is true, in either order.
var errUnknown = errors.New("the result depends on a missing field")

func unknownError(option, reason string) error {
	return &evalError{text: option + ": " + reason, option: option, reason: reason, cause: errUnknown}
}

// unknownVariable is the value of a variable whose definition is unknown.
type unknownVariable struct{ err error }

// strictIdentifier wraps the code of an identifier, so that it fails with errUnknown if its value is unknown.
func (b *builder) strictIdentifier(name string, read code) code {
	if slices.Contains(b.variables, name) {
		return func(r *evalContext) (any, error) {
			v, err := read(r)
			if u, ok := v.(unknownVariable); ok {
				return nil, u.err
			}
			return v, err
		}
	}
	if a, ok := b.precomputed[name]; ok {
		return b.strictResult(name, a.slot)
	}
	p, unknown := b.accessors[name], unknownError(b.option, name+" is missing")
	if !slices.Contains(b.fields.required, p) {
		return read
	}
	return func(r *evalContext) (any, error) {
		if lacks(r, p) {
			return nil, unknown
		}
		return read(r)
	}
}

// strictResult returns the code for a stateful call, which is unknown if an argument is, or if it has not been evaluated.
func (b *builder) strictResult(name string, slot int) code {
	var args []*expression
	if i := slices.IndexFunc(b.calls, func(c *call) bool { return c.name == name }); i >= 0 {
		args = b.calls[i].args
	}
	unknown := unknownError(b.option, name+" has no input")
	return func(r *evalContext) (any, error) {
		outer := r.lets
		r.lets = nil // an argument has its own variables
		defer func() { r.lets = outer }()
		for _, x := range args {
			if _, err := x.strict(r); errors.Is(err, errUnknown) {
				return nil, err
			}
		}
		if slot >= len(r.results) {
			return nil, unknown
		}
		return r.results[slot], nil
	}
}

// dependsOnMissing reports whether the condition's result depends on a field that the message lacks. The caller holds the
// lock of the rule's state, if any.
func (r *Rule) dependsOnMissing(in *evalContext) bool {
	if !r.fields.lacksAny(in) {
		return false
	}
	r.prepareContext(in)
	_, err := cmp.Or(r.when, r.split).strict(in)
	p, ok := errors.AsType[*evalError](err)
	if !ok || !errors.Is(p, errUnknown) {
		return false
	}
	if in.trace != nil {
		in.trace.note(p.reason + ", so this message cannot end the condition")
	}
	return true
}

// isUnrelated reports whether a message has none of the condition's fields, and the condition needs one.
func (r *Rule) isUnrelated(in *evalContext) bool {
	if !r.fields.enabled.Load() || slices.ContainsFunc(r.fields.all, func(p *accessor) bool { return !lacks(in, p) }) {
		return false
	}
	if r.state != nil {
		r.state.mu.Lock()
		defer r.state.mu.Unlock()
	}
	clear(in.results)
	in.results = in.results[:0] // no call has observed the message
	return r.dependsOnMissing(in)
}
