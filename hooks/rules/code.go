package rules

import (
	"errors"
	"slices"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/vm/runtime"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// code is a compiled part of an expression, which is evaluated for a message. Its errors are of type
// *evalError.
//
// The expr library's virtual machine is not used: it lets integers overflow, does not count loop iterations,
// fails by panicking with Go's own messages, and cannot trace steps.
type code func(*evalContext) (any, error)

// function computes a value from its operands, which it must not retain. Its error is a bare cause, which
// site.fail wraps.
type function func(r *evalContext, values []any) (any, error)

// builder generates the code for a type-checked expression.
type builder struct {
	*compiler
	traced    bool
	strict    bool // see errUnknown
	depth     int
	nodes     int        // built so far
	variables []string   // indexed like evalContext.lets
	tested    []ast.Node // operands of testOperators
}

func (b *builder) site(n ast.Node, operands ...ast.Node) *site {
	return &site{option: b.option, source: b.source, node: n, operands: operands, fields: b.fields}
}

func (b *builder) code(node ast.Node) code {
	b.nodes++
	if v, ok := constant(node); ok {
		return func(*evalContext) (any, error) { return v, nil }
	}
	if chain, ok := node.(*ast.ChainNode); ok { // members of nil are nil anyway
		return b.code(chain.Node)
	}
	b.depth++
	c := b.step(node)
	if b.depth--; b.traced {
		return traced(c, b.option, node, b.depth)
	}
	return c
}

func (b *builder) step(node ast.Node) code {
	switch n := node.(type) {
	case *ast.IdentifierNode:
		if b.strict {
			return b.strictIdentifier(n.Value, b.identifier(n))
		}
		return b.identifier(n)
	case *ast.UnaryNode:
		return b.unary(n)
	case *ast.BinaryNode:
		return b.binary(n)
	case *ast.MemberNode:
		return b.apply(n, member, n.Node, n.Property)
	case *ast.SliceNode:
		return b.slice(n)
	case *ast.CallNode:
		return b.called(n)
	case *ast.BuiltinNode:
		if loops[n.Name] != nil {
			return b.loop(n)
		}
		if n.Name == "string" {
			return b.apply(n, toString(slices.Contains(b.tested, node)), n.Arguments...)
		}
		return b.apply(n, builtinNamed(n.Name), n.Arguments...)
	case *ast.PointerNode:
		return pointers[n.Name]
	case *ast.ConditionalNode:
		return b.conditional(n)
	case *ast.VariableDeclaratorNode:
		return b.let(n)
	case *ast.SequenceNode:
		return b.apply(n, func(_ *evalContext, values []any) (any, error) { return values[len(values)-1], nil }, n.Nodes...)
	case *ast.ArrayNode:
		return b.apply(n, func(_ *evalContext, values []any) (any, error) { return slices.Clone(values), nil }, n.Nodes...)
	case *ast.MapNode:
		return b.object(n)
	}
	b.errorAt(node, errors.New("this expression is not allowed here"))
	return nil
}

// apply returns code that evaluates the operands and passes their values to f.
func (b *builder) apply(n ast.Node, f function, operands ...ast.Node) code {
	s, codes := b.site(n, operands...), make([]code, len(operands))
	for i, operand := range operands {
		codes[i] = b.code(operand)
	}
	return func(r *evalContext) (v any, err error) {
		from := len(r.operands)
		for i := 0; i < len(codes) && err == nil; i++ {
			v, err = codes[i](r)
			r.operands = append(r.operands, v)
		}
		values := r.operands[from:]
		if err == nil {
			v, err = f(r, values)
			err = s.fail(err, values...)
		}
		clear(values)
		r.operands = r.operands[:from]
		return v, err
	}
}

func (b *builder) identifier(n *ast.IdentifierNode) code {
	for i, name := range slices.Backward(b.variables) {
		if name == n.Value {
			return func(r *evalContext) (any, error) { return r.lets[i], nil }
		}
	}
	if a, ok := b.precomputed[n.Value]; ok {
		return func(r *evalContext) (any, error) { return r.results[a.slot], nil }
	}
	p, s := b.accessors[n.Value], b.site(n)
	if p == nil {
		b.errorAt(n, errors.New("unknown message variable"))
	}
	return func(r *evalContext) (any, error) {
		v, err := r.at(p)
		if err != nil {
			return nil, s.fail(err)
		}
		return v, nil
	}
}

func (b *builder) let(n *ast.VariableDeclaratorNode) code {
	first := b.code(n.Value)
	b.variables = append(b.variables, n.Name)
	then, slot := b.code(n.Expr), len(b.variables)-1
	b.variables = b.variables[:slot]
	return func(r *evalContext) (any, error) {
		v, err := first(r)
		if errors.Is(err, errUnknown) { // the result may not need the variable
			v = unknownVariable{err}
		} else if err != nil {
			return nil, err
		}
		r.lets = append(r.lets, v)
		v, err = then(r)
		r.lets = slices.Delete(r.lets, slot, slot+1)
		return v, err
	}
}

// condition returns the code for an operand of n that must be a Boolean.
func (b *builder) condition(n, operand ast.Node) func(*evalContext) (bool, error) {
	c, s := b.code(operand), b.site(n, operand)
	return func(r *evalContext) (bool, error) {
		v, err := c(r)
		holds, ok := v.(bool)
		if err == nil && !ok {
			err = s.fail(value.ErrKinds, v)
		}
		return holds, err
	}
}

func (b *builder) conditional(n *ast.ConditionalNode) code {
	test, then, otherwise := b.condition(n, n.Cond), b.code(n.Exp1), b.code(n.Exp2)
	return func(r *evalContext) (any, error) {
		switch holds, err := test(r); {
		case err != nil:
			return nil, err
		case holds:
			return then(r)
		}
		return otherwise(r)
	}
}

var errName = errors.New("a field name must be a string")

func (b *builder) object(n *ast.MapNode) code {
	var operands []ast.Node
	for _, node := range n.Pairs {
		if pair, ok := node.(*ast.PairNode); ok {
			operands = append(operands, pair.Key, pair.Value)
		}
	}
	return b.apply(n, func(r *evalContext, values []any) (any, error) {
		if err := r.spend(emptyObjectSteps); err != nil {
			return nil, err
		}
		object := make(map[string]any, len(values)/2)
		for i := len(values) - 2; i >= 0; i -= 2 { // if two have the same name, the first wins
			name, ok := values[i].(string)
			if !ok {
				return nil, errName
			}
			if err := r.spend(objectSteps + len(name)/value.BytesInStep); err != nil {
				return nil, err
			}
			object[name] = values[i+1]
		}
		return object, nil
	}, operands...)
}

// objectSteps is what a field of a new object costs: a map takes more memory than a list.
const objectSteps = 4

// emptyObjectSteps is what a new object costs besides its fields: a map has room for eight from the start.
const emptyObjectSteps = 6

// member returns a field of an object, or an element of a list; nil if there is none.
func member(r *evalContext, values []any) (any, error) {
	if err := r.spendOn(values[1]); err != nil {
		return nil, err
	}
	switch from := values[0].(type) {
	case nil:
		return nil, nil
	case map[string]any:
		if name, ok := keyOf(values[1]); ok {
			return from[name], nil
		}
	case []any:
		i, ok := value.Int(values[1])
		if i < 0 {
			i += len(from)
		}
		if ok && (i < 0 || i >= len(from)) {
			return nil, nil
		} else if ok {
			return from[i], nil
		}
	}
	return guarded(func() any { return runtime.Fetch(values[0], values[1]) })
}

func (b *builder) slice(n *ast.SliceNode) code {
	operands := []ast.Node{n.Node, n.From, n.To}
	if n.From == nil {
		operands[1] = &ast.IntegerNode{}
	}
	if n.To == nil {
		operands = operands[:2]
	}
	return b.apply(n, func(_ *evalContext, values []any) (any, error) {
		if values[0] == nil && n.Optional {
			return nil, nil
		}
		return guarded(func() any {
			if len(values) == 2 {
				return runtime.Slice(values[0], values[1], runtime.Len(values[0]))
			}
			return runtime.Slice(values[0], values[1], values[2])
		})
	}, operands...)
}

// guarded calls a function of the expr library, and converts its panic on failure to an error.
func guarded(f func() any) (v any, err error) {
	defer func() {
		if recover() != nil {
			v, err = nil, value.ErrKinds
		}
	}()
	return value.Plain(f()), nil
}
