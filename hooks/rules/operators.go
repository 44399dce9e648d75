package rules

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/vm/runtime"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// operator computes a value from two operands. Its error is a bare cause, which site.fail wraps.
type operator func(r *evalContext, a, b any) (any, error)

var operators = map[string]operator{
	"+":  add,
	"-":  arithmetic(value.Subtract, runtime.Subtract),
	"*":  arithmetic(value.Multiply, runtime.Multiply),
	"/":  arithmetic(value.Divide, func(a, b any) any { return runtime.Divide(a, b) }),
	"%":  arithmetic(value.Remainder, func(a, b any) any { return runtime.Modulo(a, b) }),
	"**": power,
	"^":  power,
	"==": func(r *evalContext, a, b any) (any, error) { return r.equal(a, b) },
	"!=": func(r *evalContext, a, b any) (any, error) { same, err := r.equal(a, b); return !same, err },
	"in": in,
	"..": numbersBetween,

	"contains":   ofStrings(strings.Contains),
	"startsWith": ofStrings(strings.HasPrefix),
	"endsWith":   ofStrings(strings.HasSuffix),
}

var power = arithmetic(value.Power, func(a, b any) any { return runtime.Exponent(a, b) })

// comparisons maps each operator to the orders for which it is true.
var comparisons = map[string]value.Order{
	"<": value.Less, "<=": value.Less | value.Same, ">": value.More, ">=": value.More | value.Same,
}

func (b *builder) unary(n *ast.UnaryNode) code {
	switch n.Operator {
	case "+":
		return b.code(n.Node)
	case "-":
		return b.apply(n, func(_ *evalContext, values []any) (any, error) { return negate(values[0]) }, n.Node)
	}
	test := b.condition(n, n.Node)
	return func(r *evalContext) (any, error) {
		holds, err := test(r)
		return !holds, err
	}
}

func negate(v any) (any, error) {
	if value.KindOf(v) == value.Whole {
		return value.Subtract(0, v)
	}
	return guarded(func() any { return runtime.Negate(v) })
}

// testOperators return a Boolean, which contains nothing of their operands.
var testOperators = []string{"==", "!=", "in", "contains", "startsWith", "endsWith", "matches"}

func (b *builder) binary(n *ast.BinaryNode) code {
	if slices.Contains(testOperators, n.Operator) {
		b.tested = append(b.tested, n.Left, n.Right)
	}
	switch n.Operator {
	case "&&", "and":
		return b.logical(n, false)
	case "||", "or":
		return b.logical(n, true)
	case "??":
		left, right := b.code(n.Left), b.code(n.Right)
		return func(r *evalContext) (any, error) {
			if v, err := left(r); !isNil(v) || err != nil {
				return v, err
			}
			return right(r)
		}
	case "matches":
		return b.operator(n, b.matches(n))
	case "in":
		if span, ok := n.Right.(*ast.BinaryNode); ok && span.Operator == ".." {
			return b.apply(n, isBetween, n.Left, span.Left, span.Right)
		}
	}
	if orders := comparisons[n.Operator]; orders != 0 {
		return b.operator(n, func(r *evalContext, x, y any) (any, error) {
			order, err := r.compare(x, y)
			return order&orders != 0, err
		})
	}
	return b.operator(n, operators[n.Operator])
}

// logical returns the code for an operator that short-circuits when the left side is decisive.
func (b *builder) logical(n *ast.BinaryNode, decisive bool) code {
	left, right := b.condition(n, n.Left), b.code(n.Right)
	fields, strict := b.fields, b.strict
	lacksOperand := func(r *evalContext, err error) bool {
		if strict {
			return errors.Is(err, errUnknown)
		}
		return fields.isConditionError(err) && fields.lacksAny(r)
	}
	return func(r *evalContext) (any, error) {
		holds, err := left(r)
		if err != nil && lacksOperand(r, err) { // the right side may decide alone
			if other, otherErr := right(r); otherErr == nil && other == decisive {
				return decisive, nil
			}
		}
		if holds == decisive || err != nil {
			return holds, err
		}
		return right(r)
	}
}

func (b *builder) operator(n *ast.BinaryNode, op operator) code {
	left, right, s := b.code(n.Left), b.code(n.Right), b.site(n, n.Left, n.Right)
	return func(r *evalContext) (any, error) {
		x, err := left(r)
		if err != nil {
			return nil, err
		}
		y, err := right(r)
		if err != nil {
			return nil, err
		}
		v, err := op(r, x, y)
		if err != nil {
			return nil, s.fail(err, x, y)
		}
		return v, nil
	}
}

// isForLibrary reports whether one of two values is a time, or something else that package value leaves to
// the expr library.
func isForLibrary(a, b any) bool { return max(value.KindOf(a), value.KindOf(b)) >= value.Time }

func (r *evalContext) compare(a, b any) (value.Order, error) {
	if order, ok := value.Compare(a, b); ok {
		text, _ := a.(string)
		return order, r.spend(len(text) / value.BytesInStep)
	}
	if !isForLibrary(a, b) {
		return 0, value.ErrKinds
	}
	order := value.Same
	_, err := guarded(func() any {
		if runtime.Less(a, b) {
			order = value.Less
		} else if runtime.More(a, b) {
			order = value.More
		}
		return nil
	})
	return order, err
}

// isNil is true also for a group that groupBy does not have: in the language that is both nil and a list.
func isNil(v any) bool {
	list, ok := v.([]any)
	return v == nil || ok && list == nil
}

func (r *evalContext) equal(a, b any) (bool, error) {
	if a == nil || b == nil {
		return isNil(a) && isNil(b), nil
	}
	if err := r.spendOn(a); err != nil {
		return false, err
	}
	return value.Equal(a, b), nil
}

// arithmetic returns an operator that uses package value for numbers, and the expr library for times.
func arithmetic(numbers func(a, b any) (any, error), library func(a, b any) any) operator {
	return func(r *evalContext, a, b any) (any, error) {
		v, err := numbers(a, b)
		switch {
		case err != nil && isForLibrary(a, b):
			return guarded(func() any { return library(a, b) })
		case err != nil:
			return nil, err
		}
		return v, r.spend(value.Size(a, 0) + value.Size(b, 0) + value.Size(v, 0) - 3) // costs nothing except for huge numbers
	}
}

var addNumbers = arithmetic(value.Add, runtime.Add)

func add(r *evalContext, a, b any) (any, error) {
	switch x := a.(type) {
	case string:
		if y, ok := b.(string); ok {
			if err := r.spend((len(x) + len(y)) / value.BytesInStep); err != nil {
				return nil, err
			}
			return x + y, nil
		}
	case []byte:
		if y, ok := b.([]byte); ok {
			if err := r.spend((len(x) + len(y)) / value.BytesInStep); err != nil {
				return nil, err
			}
			return slices.Concat(x, y), nil
		}
	}
	return addNumbers(r, a, b)
}

func in(r *evalContext, needle, all any) (any, error) {
	if list, ok := all.([]any); ok {
		for _, element := range list {
			if err := r.spend(1); err != nil {
				return nil, err
			}
			if same, err := r.equal(element, needle); same || err != nil {
				return same, err
			}
		}
		return false, nil
	}
	if err := r.spendOn(needle); err != nil {
		return nil, err
	}
	if b, ok := all.([]byte); ok {
		if err := r.spend(len(b)); err != nil {
			return nil, err
		}
	}
	return guarded(func() any { return runtime.In(needle, all) })
}

// ends returns the bounds of a range, truncated to integers.
func ends(from, to any) (first, last int, err error) {
	_, err = guarded(func() any {
		first, last = runtime.ToInt(from), runtime.ToInt(to)
		return nil
	})
	return first, last, err
}

// isBetween evaluates `x in 1..n` without building the list.
func isBetween(_ *evalContext, values []any) (any, error) {
	first, last, err := ends(values[1], values[2])
	n, ok := value.Int(values[0])
	return ok && first <= n && n <= last, err
}

func numbersBetween(r *evalContext, from, to any) (any, error) {
	first, last, err := ends(from, to)
	if err != nil || last < first {
		return []any{}, err
	}
	if err := r.spend(last - first); err != nil {
		return nil, err
	}
	list := make([]any, last-first+1)
	for i := range list {
		list[i] = first + i
	}
	return list, nil
}

// ofStrings returns an operator for two strings. It is false if either is missing.
func ofStrings(test func(text, part string) bool) operator {
	return func(r *evalContext, a, b any) (any, error) {
		text, isText := a.(string)
		part, ok := b.(string)
		switch {
		case a == nil || b == nil:
			return false, nil
		case !isText || !ok:
			return nil, value.ErrKinds
		}
		if err := r.spendOn(a); err != nil {
			return nil, err
		}
		return test(text, part), nil
	}
}

// pattern is a compiled regular expression and its program size, which bounds the cost per input byte.
type pattern struct {
	*regexp.Regexp
	size int
}

var errPattern = errors.New("invalid regular expression")

// newPattern charges r, unless it is nil, for the program before compiling it.
func newPattern(text string, r *evalContext) (*pattern, error) {
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err == nil && r != nil {
		err = r.spend(int(min(objectSteps*unrolled(parsed), int64(r.stepsLeft)+1)))
	}
	if err != nil {
		return nil, err
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return nil, err
	}
	re, err := regexp.Compile(text)
	return &pattern{re, len(program.Inst)}, err
}

// unrolled returns the size of a pattern with its repetitions, like a{1000}, expanded.
func unrolled(re *syntax.Regexp) int64 {
	n := int64(1 + len(re.Rune))
	for _, sub := range re.Sub {
		n += unrolled(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= int64(max(1, re.Min, re.Max))
	}
	return n
}

// patternSteps is what it costs to parse a byte of a pattern taken from a message: a
// case-insensitive range is expanded letter by letter.
const patternSteps = 1000

// patternOf compiles a pattern that an expression has computed. The last one is cached, so a loop pays for it
// once.
func (r *evalContext) patternOf(source string) (*pattern, error) {
	if r.pattern != nil && r.pattern.String() == source {
		return r.pattern, r.spend(len(source) / value.BytesInStep)
	}
	if err := r.spend(min(len(source), MaximumSteps) * patternSteps); err != nil {
		return nil, err
	}
	p, err := newPattern(source, r)
	if err != nil && !errors.Is(err, errSteps) {
		err = errPattern
	}
	r.pattern = p
	return p, err
}

func (b *builder) matches(n *ast.BinaryNode) operator {
	var known *pattern
	if text, ok := n.Right.(*ast.StringNode); ok {
		var err error
		if known, err = newPattern(text.Value, nil); err != nil {
			b.errorAt(n, err)
		}
	}
	return func(r *evalContext, a, b any) (any, error) {
		if a == nil || b == nil {
			return false, nil
		}
		if raw, ok := a.([]byte); ok {
			a = string(raw)
		}
		text, isText := a.(string)
		source, ok := b.(string)
		if !isText || !ok {
			return nil, value.ErrKinds
		}
		p := known
		if p == nil {
			var err error
			if p, err = r.patternOf(source); err != nil {
				return nil, err
			}
		}
		if err := r.spend(int(min(int64(len(text)+1)*int64(p.size)/value.BytesInStep, int64(r.stepsLeft)+1))); err != nil {
			return nil, err
		}
		return p.MatchString(text), nil
	}
}
