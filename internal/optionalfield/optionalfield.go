// Package optionalfield finds the payload fields whose absence a rule's expression handles itself.
package optionalfield

import (
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"
)

// Set holds fields, such as payload.temp.
type Set []string

// Find returns the fields that an expression gives a default with ??, compares with nil, or tests with in. An invalid
// expression has none.
func Find(expression string) Set {
	var v finder
	if tree, err := parser.Parse(expression); err == nil {
		ast.Walk(&tree.Node, &v)
	}
	return v.found
}

// Covers reports whether the set has a field, or an object or list that contains the field.
func (s Set) Covers(field string) bool {
	field = normalized(field)
	return slices.ContainsFunc(s, func(optional string) bool {
		rest, ok := strings.CutPrefix(field, optional)
		return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
	})
}

func normalized(field string) string {
	return strings.NewReplacer("?.[", "[", "?.", ".").Replace(field)
}

type finder struct{ found Set }

// Visit implements ast.Visitor.
func (v *finder) Visit(node *ast.Node) {
	n, ok := (*node).(*ast.BinaryNode)
	if !ok {
		return
	}
	_, isLeftNil := n.Left.(*ast.NilNode)
	_, isRightNil := n.Right.(*ast.NilNode)
	key, isKey := n.Left.(*ast.StringNode)
	switch isEquality := n.Operator == "==" || n.Operator == "!="; {
	case n.Operator == "??", isEquality && isRightNil:
		v.add(n.Left)
	case isEquality && isLeftNil:
		v.add(n.Right)
	case n.Operator == "in" && isKey:
		v.add(&ast.MemberNode{Node: n.Right, Property: key})
	}
}

func (v *finder) add(node ast.Node) {
	if n, ok := node.(*ast.BinaryNode); ok && n.Operator == "??" { // a ?? b ?? 0
		v.add(n.Right)
		return
	}
	field := normalized(node.String())
	_, isBinary := node.(*ast.BinaryNode)
	isField := strings.HasPrefix(field, "payload.") || strings.HasPrefix(field, "payload[")
	if isField && !isBinary && !slices.Contains(v.found, field) {
		v.found = append(v.found, field)
	}
}
