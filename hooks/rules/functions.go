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

// The functions that remember. Each looks at a value of every message that the rule is
// asked about, separately for each topic, wherever it appears in an expression. A
// message without the value changes nothing.
//
//	previous(x)          x of the message before; of the first, x itself
//	previous(x, first)   the same, but first for the first message
//	changed(x)           whether x differs from that of the last message that passed
//	changed(x, by)       whether it does so by at least a number, or a time like "10m"
//	average(x, last)     the mean of the last so many numbers, or of a time like "10m"
//	lasts(x, time)       whether x has been true in all messages for as long
//	held(x, time)        true once, when x has been true for as long, also without a message then
//	hysteresis(x, a, b)  true from when x is b or more until it is a or less
var remembering = map[string]*rememberer{
	"previous":   {1, types.Any, newPrevious},
	"changed":    {1, types.Bool, newChanged},
	"average":    {1, types.Any, newAverage},
	"lasts":      {1, types.Bool, newLasts},
	"held":       {1, types.Bool, newHeld},
	"hysteresis": {3, types.Bool, newHysteresis},
}

// rememberer is one of those functions.
type rememberer struct {
	values int // how many of its arguments are evaluated for each message; the others are constants
	gives  types.Type
	new    func(constants []any) (fresh func() memory, err error)
}

// memory is what a call remembers of one topic. Its exported fields are stored, as JSON.
type memory interface {
	// see returns what the call gives for a message.
	see(s sight) (any, error)
	// passed notes that this message passed.
	passed()
}

// sight is what a call sees of a message.
type sight struct {
	values [3]any // nil for what the message does not have
	at     time.Time
	again  bool // it has seen the message before, and time has passed
	// numeric reports that the call's result is only used where a string could not stand beside a number.
	numeric bool
}

// call is a call to a function that remembers, like average(payload.temp, 10).
type call struct {
	name  string
	slot  int
	looks []*expression // the expressions it looks at
	atEnd bool          // it looks at windows, not at messages
	waits bool          // it is a call to held
	fresh func() memory
	site  *site

	uses, numericUses int // in the rule's expressions; the latter as an operand of numericOperators
}

// numericOperators fail for a number and a string.
var numericOperators = []string{"<", "<=", ">", ">=", "-", "*", "/", "%", "**", "^"}

// countUse records a use of the call with a name, if there is one.
func (c *compiler) countUse(name string, numeric bool) {
	for _, made := range c.calls {
		if made.name == name && numeric {
			made.numericUses++
		} else if made.name == name {
			made.uses++
		}
	}
}

// call reads a call and names it.
func (c *compiler) call(n *ast.CallNode, function string) (err error) {
	f, made := remembering[function], &call{name: n.String(), waits: function == "held"}
	if _, known := c.answers[made.name]; known {
		return nil
	}
	switch {
	case len(n.Arguments) == 0:
		return errors.New("say of what, like payload.temp")
	case len(n.Arguments) < f.values:
		return errHysteresis
	}
	var constants []any
	for _, argument := range n.Arguments[f.values:] {
		v, _ := constant(argument)
		if kind := value.KindOf(v); kind == value.Missing || kind > value.Text {
			return fmt.Errorf("%s must be a number, a text, true or false", argument)
		}
		constants = append(constants, v)
	}
	if made.fresh, err = f.new(constants); err != nil {
		return err
	}
	for _, argument := range n.Arguments[:f.values] {
		looks, err := c.argument(argument)
		if err != nil {
			return err
		}
		made.looks, made.atEnd = append(made.looks, looks), made.atEnd || looks.atEnd
	}
	made.site = &site{option: c.option, source: c.source, node: n, operands: n.Arguments}
	made.slot = c.name(made.name, f.gives, made.atEnd)
	c.calls = append(c.calls, made)
	return nil
}

// answer is what the call gives for a message.
func (c *call) answer(m memory, in *reading, again bool) (any, error) {
	s := sight{at: in.message.At, again: again, numeric: c.numericUses >= c.uses}
	for i, x := range c.looks {
		v, err := x.value(in)
		switch {
		case errors.Is(err, value.ErrKinds): // as of payload.temp * 2 without a temp
		case err != nil:
			return nil, err
		default:
			s.values[i] = v
		}
		if err := in.spendOn(s.values[i]); err != nil {
			return nil, c.site.fail(err)
		}
	}
	v, err := m.see(s)
	if err != nil {
		return nil, c.site.fail(err, s.values[:len(c.looks)]...)
	}
	in.trace.read(c.name, v)
	return v, nil
}

func (r *Rule) freshCalls() []memory {
	all := make([]memory, len(r.calls))
	for i, c := range r.calls {
		all[i] = c.fresh()
	}
	return all
}

// answer stores in a reading the results of the calls that look at messages, or
// of those that look at windows.
func (r *Rule) answer(in *reading, k *known, atEnd, again bool) (err error) {
	for i, c := range r.calls {
		if c.atEnd == atEnd && err == nil {
			in.answers[c.slot], err = c.answer(k.calls[i], in, again)
		}
	}
	return err
}

// tellPassed tells those calls that a message, or a window, has passed.
func (r *Rule) tellPassed(k *known, atEnd bool) {
	for i, c := range r.calls {
		if c.atEnd == atEnd {
			k.calls[i].passed()
		}
	}
}

// waits reports whether it has a call of held.
func (r *Rule) waits() bool {
	return slices.ContainsFunc(r.calls, func(c *call) bool { return c.waits })
}
