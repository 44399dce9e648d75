package rules

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/types"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// statefulFuncs lists the functions that keep state. Each call observes a value of every message that the
// rule is evaluated for, separately for each topic, wherever the call appears in an expression. A message
// without the value changes nothing.
//
//	previous(x)          x of the previous message; for the first message, x itself
//	previous(x, first)   the same, but first for the first message
//	changed(x)           whether x differs from its value in the last message that passed
//	changed(x, by)       whether it differs by at least a number, or a duration like "10m"
//	average(x, last)     the mean of the last so many numbers, or over a duration like "10m"
//	lasts(x, time)       whether x has been true in all messages for that long
//	held(x, time)        true once, when x has been true for that long, even if no message arrives then
//	hysteresis(x, a, b)  true from when x is b or more until it is a or less
var statefulFuncs = map[string]*statefulFunc{
	"previous":   {1, types.Any, newPrevious},
	"changed":    {1, types.Bool, newChanged},
	"average":    {1, types.Any, newAverage},
	"lasts":      {1, types.Bool, newLasts},
	"held":       {1, types.Bool, newHeld},
	"hysteresis": {3, types.Bool, newHysteresis},
}

// statefulFunc describes a function that keeps state.
type statefulFunc struct {
	values int // how many of its arguments are evaluated for each message; the others are constants
	gives  types.Type
	new    func(constants []any) (fresh func() callState, err error)
}

// callState is the state of one call for one key. Its exported fields are stored as JSON, so their names must
// not change.
type callState interface {
	// observe updates the state with a message, and returns the call's result.
	observe(s observation) (any, error)
	// passed records that the observed message has passed the rule.
	passed()
}

// observation holds a call's argument values for one message.
type observation struct {
	values [3]any // nil for missing values
	at     time.Time
	again  bool // the message was observed before, and only time has passed
	// numeric reports that the call's result is used only with operators that reject a mix of strings and
	// numbers.
	numeric bool
	// met and open are the alternatives that are true, and those that the message does not decide.
	met, open []string
}

// call is a call of a stateful function, like average(payload.temp, 10).
type call struct {
	name   string
	slot   int
	args   []*expression // the arguments that are evaluated for each message
	atEnd  bool          // it observes window results rather than messages
	isHeld bool          // it is a call to held
	fresh  func() callState
	site   *site

	alternatives []alternative // of the condition of lasts or held, if it has several

	uses, numericUses int // how often the expressions use it: in total, and as an operand of numericOperators
}

// numericOperators fail for a number and a string.
var numericOperators = []string{"<", "<=", ">", ">=", "-", "*", "/", "%", "**", "^"}

// countUse records a use of the named call, if there is one.
func (c *compiler) countUse(name string, numeric bool) {
	for _, cl := range c.calls {
		if cl.name == name && numeric {
			cl.numericUses++
		} else if cl.name == name {
			cl.uses++
		}
	}
}

// call compiles a stateful call and declares its identifier.
func (c *compiler) call(n *ast.CallNode, function string) (err error) {
	f, cl := statefulFuncs[function], &call{name: n.String(), isHeld: function == "held"}
	if _, known := c.precomputed[cl.name]; known {
		return nil
	}
	switch {
	case len(n.Arguments) == 0:
		return errors.New("an argument is required, for example payload.temp")
	case len(n.Arguments) < f.values:
		return errHysteresis
	}
	var constants []any
	for _, argument := range n.Arguments[f.values:] {
		v, _ := constant(argument)
		if kind := value.KindOf(v); kind == value.Missing || kind > value.Text {
			return fmt.Errorf("%s must be a number, a string, true or false", argument)
		}
		constants = append(constants, v)
	}
	if cl.fresh, err = f.new(constants); err != nil {
		return err
	}
	for _, argument := range n.Arguments[:f.values] {
		arg, err := c.argument(argument)
		if err != nil {
			return err
		}
		cl.args, cl.atEnd = append(cl.args, arg), cl.atEnd || arg.atEnd
	}
	if (function == "lasts" || cl.isHeld) && len(disjuncts(n.Arguments[0])) > 1 {
		cl.alternatives = c.alternativesOf(n.Arguments[0])
	}
	cl.site = &site{option: c.option, source: c.source, node: n, operands: n.Arguments, fields: c.fields}
	cl.slot = c.name(cl.name, f.gives, cl.atEnd)
	c.calls = append(c.calls, cl)
	return nil
}

// evaluate returns the call's result for a message.
func (c *call) evaluate(m callState, in *evalContext, again bool) (any, error) {
	s := observation{at: in.message.At, again: again, numeric: c.numericUses >= c.uses}
	for i, x := range c.args {
		v, err := x.value(in)
		switch {
		case errors.Is(err, value.ErrKinds): // such as payload.temp * 2 when temp is missing
		case err != nil:
			return nil, err
		default:
			s.values[i] = v
		}
		if err := in.spendOn(s.values[i]); err != nil {
			return nil, c.site.fail(err)
		}
	}
	if s.values[0] != false { // a false condition has no causes
		s.met, s.open = weigh(c.alternatives, in)
	}
	v, err := m.observe(s)
	if err != nil {
		return nil, c.site.fail(err, s.values[:len(c.args)]...)
	}
	in.trace.read(c.name, v)
	return v, nil
}

func (r *Rule) freshCalls() []callState {
	all := make([]callState, len(r.calls))
	for i, c := range r.calls {
		all[i] = c.fresh()
	}
	return all
}

// evaluateCalls stores in the context the results of the calls that observe messages or, with atEnd, of those
// that observe windows.
func (r *Rule) evaluateCalls(in *evalContext, k *entry, atEnd, again bool) (err error) {
	for i, c := range r.calls {
		if c.atEnd == atEnd && err == nil {
			in.results[c.slot], err = c.evaluate(k.calls[i], in, again)
		}
	}
	return err
}

// markPassed notifies the same calls that a message, or a window, has passed.
func (r *Rule) markPassed(k *entry, atEnd bool) {
	for i, c := range r.calls {
		if c.atEnd == atEnd {
			k.calls[i].passed()
		}
	}
}

// usesHeld reports whether the rule calls held().
func (r *Rule) usesHeld() bool {
	return slices.ContainsFunc(r.calls, func(c *call) bool { return c.isHeld })
}
