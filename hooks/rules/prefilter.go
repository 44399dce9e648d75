package rules

import (
	"math"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// prefilter detects most of the messages for which When is false without evaluating it, so that a hundred
// rules on one topic cost little more than one (bench/rules). It holds the leading conditions of When, as
// long as they compare a part of the message with a constant, and uses only values that another rule has
// already read. When it cannot decide, the rule is evaluated.
type prefilter struct {
	count      int
	predicates [3]predicate
}

// predicate is one condition, like payload.temp > 30.
type predicate struct {
	key    accessorKey
	orders value.Order // the comparison results for which it is true
	isText bool
	number float64
	text   string
}

// newPrefilter builds the prefilter for an expression whose identifiers have been substituted.
func (c *compiler) newPrefilter(when ast.Node) (s prefilter) {
	c.addPredicates(&s, when)
	return s
}

// addPredicates adds the leading conditions of an expression, and reports whether they cover all of it.
func (c *compiler) addPredicates(s *prefilter, node ast.Node) bool {
	n, ok := node.(*ast.BinaryNode)
	if !ok {
		return false
	}
	if n.Operator == "&&" || n.Operator == "and" {
		return c.addPredicates(s, n.Left) && c.addPredicates(s, n.Right)
	}
	name, isName := n.Left.(*ast.IdentifierNode)
	orders := map[string]value.Order{"==": value.Same, "!=": value.Less | value.More}[n.Operator] | comparisons[n.Operator]
	if !isName || c.accessors[name.Value] == nil || orders == 0 || s.count == len(s.predicates) {
		return false
	}
	pred := predicate{key: c.accessors[name.Value].key, orders: orders}
	limit, _ := constant(n.Right)
	if pred.text, pred.isText = limit.(string); !pred.isText {
		if pred.number, ok = exactly(limit); !ok {
			return false
		}
	}
	s.predicates[s.count] = pred
	s.count++
	return true
}

// exactly returns a number as a float64, if that does not round it.
func exactly(v any) (float64, bool) {
	f, ok := value.Float(v)
	return f, ok && math.Abs(f) < 1<<53
}

// drops reports whether When is certainly false for a message.
func (s *prefilter) drops(in *evalContext) bool {
	for i := range s.predicates[:s.count] {
		pred, order := &s.predicates[i], value.Order(0)
		switch k := in.find(pred.key); {
		case k == nil:
			return false
		case k.isNumber && !pred.isText:
			order = value.OrderOf(k.number, pred.number)
		default:
			text, ok := k.value.(string)
			if !ok || !pred.isText {
				return false
			}
			order = value.OrderOf(text, pred.text)
		}
		if order&pred.orders == 0 {
			return true
		}
	}
	return false
}
