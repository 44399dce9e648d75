package rules

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/checker"
	"github.com/expr-lang/expr/conf"
	"github.com/expr-lang/expr/file"
	"github.com/expr-lang/expr/parser"
	"github.com/expr-lang/expr/types"
)

// expression is a compiled expression that can be evaluated on messages.
type expression struct {
	plain, traced code
	strict        code          // see errUnknown; nil outside the rule's condition
	alternatives  []alternative // likewise
	site          *site         // the whole expression
	reads         []*accessor   // the parts of a message it refers to
	atEnd         bool          // it refers to a window, so it is evaluated when the window ends
}

// value evaluates the expression for a message.
func (x *expression) value(r *evalContext) (any, error) {
	if r.trace != nil {
		r.trace.begin(x, r)
		return x.traced(r)
	}
	return x.plain(r)
}

// compiler compiles the expressions of a rule. It replaces each message access, like payload.a[0] or
// topic[1], and each call of a stateful function with an identifier that stands for its value. The expr type
// checker therefore sees only identifiers.
type compiler struct {
	sources          *Sources
	state            *ruleState
	hasWindow        bool
	accessors        map[string]*accessor
	precomputed      map[string]precomputed
	calls            []*call
	aggregates       []*aggregate
	tables           map[string]string // the tables that are looked up, each with the option that uses it
	latest           latestUse
	fields           *conditionFields
	readsPayload     bool
	whenReadsPayload bool

	// State for the expression being compiled.
	option string
	source file.Source
	lets   map[string]bool // its variables, which may shadow most built-in names
	err    error           // its first error
}

// precomputed describes an identifier whose value is computed before the expressions are evaluated: a
// stateful call or a window aggregate.
type precomputed struct {
	slot  int // index into evalContext.results
	is    types.Type
	atEnd bool
}

func newCompiler(o *HookOptions, m *ruleState) *compiler {
	c := &compiler{
		sources: o.Sources, state: m, hasWindow: o.Window > 0, fields: newConditionFields(&o.Options),
		accessors: make(map[string]*accessor), precomputed: make(map[string]precomputed), tables: make(map[string]string),
	}
	for _, p := range messageAccessors() {
		c.accessors[p.name] = p
	}
	if o.outcomes() != 0 {
		c.useOutcomeNames()
	}
	return c
}

// name declares a precomputed identifier, and returns its slot.
func (c *compiler) name(name string, is types.Type, atEnd bool) int {
	c.precomputed[name] = precomputed{len(c.precomputed), is, atEnd}
	return len(c.precomputed) - 1
}

// walkFunc adapts a function to ast.Visitor. It is called for a node's children first.
type walkFunc func(*ast.Node)

// Visit implements ast.Visitor.
func (v walkFunc) Visit(node *ast.Node) { v(node) }

// compile compiles an expression whose result must be of the given kind; reflect.Invalid allows any. Errors
// include the position.
func (c *compiler) compile(option, text string, kind reflect.Kind) (*expression, error) {
	tree, err := parser.Parse(text)
	if err != nil {
		return nil, c.explained(text, err)
	}
	c.option, c.source, c.lets = option, tree.Source, make(map[string]bool)
	ast.Walk(&tree.Node, walkFunc(func(node *ast.Node) {
		if n, ok := (*node).(*ast.VariableDeclaratorNode); ok {
			c.lets[n.Name] = true
			if n.Name == "payload" || n.Name == "topic" { // their parts are read from the message, see member
				c.errorAt(n, fmt.Errorf("%s is reserved for the message; rename the variable", n.Name))
			}
		}
	}))
	if ast.Walk(&tree.Node, walkFunc(c.replace)); c.err != nil {
		return nil, c.err
	}
	x, gives, err := c.build(tree.Node)
	if err == nil && kind != reflect.Invalid && gives.Kind() != kind && gives.Kind() != reflect.Interface {
		return nil, fmt.Errorf("the expression returns a %s, but must return %s", inUsersWords(gives.String()), kindNames[kind])
	}
	return x, err
}

// kindNames holds the user-facing names of the kinds of values.
var kindNames = map[reflect.Kind]string{reflect.Bool: "true or false", reflect.Slice: "a list"}

// build type-checks an expression or subexpression whose identifiers have been substituted, and generates its
// code.
func (c *compiler) build(node ast.Node) (*expression, reflect.Type, error) {
	x := &expression{site: &site{option: c.option, source: c.source, node: node, operands: []ast.Node{node}}}
	env, config := types.Map{}, conf.CreateNew()
	ast.Walk(&node, walkFunc(func(node *ast.Node) {
		n, ok := (*node).(*ast.IdentifierNode)
		if !ok || c.lets[n.Value] {
			return
		}
		if p := c.accessors[n.Value]; p != nil && env[n.Value] == nil {
			env[n.Value], x.reads = p.is, append(x.reads, p)
			c.fields.add(c.option, p)
			c.readsPayload = c.readsPayload || p.part != nil
			if c.option == "when" {
				c.whenReadsPayload = c.whenReadsPayload || p.part != nil || p.name == "bytes"
			}
		} else if a, ok := c.precomputed[n.Value]; ok {
			env[n.Value], x.atEnd = a.is, x.atEnd || a.atEnd
		} else if library[n.Value] != nil {
			expr.Function(n.Value, func(...any) (any, error) { return nil, nil })(config) // for the checker alone
		}
	}))
	config.WithEnv(env)
	gives, err := checker.Check(&parser.Tree{Node: node, Source: c.source}, config)
	if err != nil {
		return nil, nil, c.explained(c.source.String(), err)
	}
	x.plain, x.traced = (&builder{compiler: c}).code(node), (&builder{compiler: c, traced: true}).code(node)
	if c.option == c.fields.option {
		x.strict = (&builder{compiler: c, strict: true}).code(node)
		x.alternatives = c.alternativesOf(node)
	}
	return x, gives, c.err
}

// errorAt records a compile error at a node, unless there already is one.
func (c *compiler) errorAt(n ast.Node, err error) {
	if c.err == nil {
		e := &file.Error{Location: n.Location(), Message: fmt.Sprintf("%s: %v", display(n), err)}
		c.err = located(e.Bind(c.source))
	}
}

// replace replaces a node with the identifier for its value, if it has one.
func (c *compiler) replace(node *ast.Node) {
	var err error
	named := false
	switch n := (*node).(type) {
	case *ast.BuiltinNode:
		if library[n.Name] != nil {
			ast.Patch(node, &ast.CallNode{Callee: &ast.IdentifierNode{Value: n.Name}, Arguments: n.Arguments})
		}
	case *ast.MemberNode:
		if name, ok := c.ofWindow(n); ok && !n.Method {
			named, err = true, c.windowValue(n.String(), name)
		} else if !n.Method {
			named = c.member(n)
		}
	case *ast.CallNode:
		if name, ok := c.ofWindow(n.Callee); ok {
			named, err = true, c.aggregate(n, name)
		} else if callee, ok := n.Callee.(*ast.IdentifierNode); ok && statefulFuncs[callee.Value] != nil {
			named, err = true, c.call(n, callee.Value)
			c.countUse(n.String(), false)
		}
	case *ast.BinaryNode:
		for _, operand := range []ast.Node{n.Left, n.Right} {
			if name, ok := operand.(*ast.IdentifierNode); ok && slices.Contains(numericOperators, n.Operator) {
				c.countUse(name.Value, true)
			}
		}
	}
	if err != nil {
		c.errorAt(*node, err)
	} else if named {
		ast.Patch(node, &ast.IdentifierNode{Value: (*node).String()})
	}
}

// member declares an accessor for a part of the payload or a topic level, and reports whether n is one.
func (c *compiler) member(n *ast.MemberNode) bool {
	base, ok := n.Node.(*ast.IdentifierNode)
	if !ok || c.accessors[base.Value] == nil {
		return false
	}
	name := n.String()
	index, isIndex := n.Property.(*ast.IntegerNode)
	if isIndex && base.Value == "topic" {
		c.accessors[name] = levelAccessor(name, index.Value)
		return true
	}
	from := c.accessors[base.Value].part
	if from == nil {
		return false
	}
	p := *from
	p.parent, p.key = from, n.Property
	p.lenient = p.lenient || p.isWhole() && n.Optional
	switch member, isMember := n.Property.(*ast.StringNode); {
	case isIndex:
		p.path = p.path.Element(index.Value)
	case !isMember || member.Value == "":
		return false
	case p.isWhole():
		p.member = member.Value
	default:
		p.path = p.path.Member(member.Value)
	}
	c.accessors[name] = newAccessor(name, types.Any, p.read)
	c.accessors[name].part = &p
	return true
}

// argument compiles an argument as a separate expression, which is evaluated before the rest.
func (c *compiler) argument(n ast.Node) (*expression, error) {
	borrows := false
	ast.Walk(&n, walkFunc(func(node *ast.Node) {
		switch n := (*node).(type) {
		case *ast.PointerNode:
			borrows = true
		case *ast.IdentifierNode:
			borrows = borrows || c.lets[n.Value]
		}
	}))
	x, _, err := c.build(n)
	if err != nil && borrows {
		return nil, errors.New("the argument must be self-contained: it cannot use a variable or the element of an enclosing loop")
	}
	if err != nil && c.err == nil {
		c.err = err
	}
	return x, err
}

// constant returns the value of a node that is the same for all messages.
func constant(node ast.Node) (v any, ok bool) {
	switch n := node.(type) {
	case *ast.NilNode:
		return nil, true
	case *ast.StringNode:
		return n.Value, true
	case *ast.BytesNode:
		return slices.Clip(n.Value), true
	case *ast.IntegerNode:
		return n.Value, true
	case *ast.FloatNode:
		return n.Value, true
	case *ast.BoolNode:
		return n.Value, true
	case *ast.ConstantNode:
		return n.Value, true
	case *ast.UnaryNode:
		if v, ok := constant(n.Node); ok && n.Operator == "-" {
			v, err := negate(v)
			return v, err == nil
		}
	case *ast.ArrayNode:
		list := make([]any, len(n.Nodes))
		for i := range list {
			if list[i], ok = constant(n.Nodes[i]); !ok {
				return nil, false
			}
		}
		return list, true
	}
	return nil, false
}
