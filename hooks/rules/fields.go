package rules

import (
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
	if option != f.option || p.part == nil || p.part.isWhole() || slices.Contains(f.all, p) {
		return
	}
	if f.all = append(f.all, p); !f.optional.Covers(p.name) {
		f.required = append(f.required, p)
	}
}

func lacks(in *evalContext, p *accessor) bool {
	v, err := in.at(p)
	return v == nil && err == nil
}

// lacksAny reports whether a message lacks a required field, so that it cannot show that the condition has ended.
func (f *conditionFields) lacksAny(in *evalContext) bool {
	if !f.enabled.Load() {
		return false
	}
	for _, p := range f.required {
		if lacks(in, p) {
			if in.trace != nil {
				in.trace.note(p.name + " is missing, so this message cannot end the condition")
			}
			return true
		}
	}
	return false
}

// lacksAll reports whether a message has nothing to do with the condition.
func (f *conditionFields) lacksAll(in *evalContext) bool {
	if !f.enabled.Load() || slices.ContainsFunc(f.all, func(p *accessor) bool { return !lacks(in, p) }) {
		return false
	}
	return f.lacksAny(in)
}

// excuses reports whether an error comes from the condition, for a message that lacks a required field.
func (f *conditionFields) excuses(in *evalContext, err error) bool {
	p, ok := errors.AsType[*evalError](err)
	return ok && p.option == f.option && f.lacksAny(in)
}
