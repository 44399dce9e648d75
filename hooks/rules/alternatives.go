package rules

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// AlternativesObserver is an Observer that follows each alternative of a When such as payload.a > 8 || payload.b > 8, for
// devices that omit some of its fields. An alternative is named after the fields that it reads, so it keeps its name when
// its threshold is edited. Open alternatives are those that a message does not decide. It requires
// Options.SkipMissingFields, and a rule without stateful calls.
type AlternativesObserver interface {
	Observer
	// MetBy replaces Met, and also reports the alternatives that are true.
	MetBy(m *bridge.Message, payload []byte, met, open []string)
	// Undecided is called for a message for which all alternatives are false, except for some open ones.
	Undecided(topic string, open []string)
	// UnmetWithout replaces Unmet for a message whose open alternatives are false if its missing fields count as nil.
	UnmetWithout(topic string, open []string)
}

// alternative is one way in which a condition can be true.
type alternative struct {
	name string
	code code
}

// maxCombinations is how many alternatives one && may have. With more, it is a single one.
const maxCombinations = 16

func (c *compiler) alternativesOf(node ast.Node) (all []alternative) {
	for _, n := range disjuncts(node) {
		all = append(all, alternative{c.alternativeName(n), (&builder{compiler: c, strict: c.option == c.fields.option}).code(n)})
	}
	return all
}

// disjuncts returns the operands of a condition's || operators, where a && (b || c) counts as a && b || a && c.
func disjuncts(node ast.Node) (all []ast.Node) {
	n, ok := node.(*ast.BinaryNode)
	if !ok || !slices.Contains([]string{"||", "or", "&&", "and"}, n.Operator) {
		return []ast.Node{node}
	}
	left, right := disjuncts(n.Left), disjuncts(n.Right)
	if n.Operator == "||" || n.Operator == "or" {
		return append(left, right...)
	}
	if len(left)*len(right) > maxCombinations {
		return []ast.Node{node}
	}
	for _, l := range left {
		for _, r := range right {
			both := *n
			both.Left, both.Right = l, r
			all = append(all, &both)
		}
	}
	return all
}

// alternativeName lists the fields that an alternative reads, or returns its text if there are none.
func (c *compiler) alternativeName(node ast.Node) string {
	var fields []string
	ast.Walk(&node, walkFunc(func(node *ast.Node) {
		if n, ok := (*node).(*ast.IdentifierNode); ok && c.accessors[n.Value] != nil {
			fields = append(fields, n.Value)
		}
	}))
	slices.Sort(fields)
	return cmp.Or(strings.Join(slices.Compact(fields), ", "), node.String())
}

// alternativesObserver returns the rule's observer if it can follow the alternatives, and otherwise nil.
func (r *Rule) alternativesObserver() AlternativesObserver {
	if r.observer == nil || r.when == nil || len(r.when.alternatives) < 2 || len(r.calls) > 0 || !r.fields.enabled.Load() {
		return nil
	}
	var found AlternativesObserver
	if o := r.observer.Load(); o != nil {
		found, _ = (*o).(AlternativesObserver)
	}
	return found
}

// weigh returns the alternatives that are true for a message, and those that it does not decide.
func weigh(alternatives []alternative, in *evalContext) (met, open []string) {
	for _, a := range alternatives {
		v, err := a.code(in)
		switch holds, _ := v.(bool); {
		case err != nil:
			open = append(open, a.name)
		case holds:
			met = append(met, a.name)
		}
	}
	return met, open
}

// notifyMet reports a message that has passed.
func (r *Rule) notifyMet(in *evalContext, o Observer, payload []byte) {
	follower := r.alternativesObserver()
	if follower == nil {
		o.Met(&in.message, payload)
		return
	}
	payload = bytes.Clone(payload) // it may be in the context's memory, which an evaluation reuses
	met, open := weigh(r.when.alternatives, in)
	follower.MetBy(&in.message, payload, met, open)
}

// notifyUndecided reports a message whose result depends on a field that it lacks.
func (r *Rule) notifyUndecided(in *evalContext) {
	if follower := r.alternativesObserver(); follower != nil {
		if met, open := weigh(r.when.alternatives, in); len(met) == 0 {
			follower.Undecided(in.message.Topic, open)
		}
	}
}

// notifyUnmet reports a message that has no output.
func (r *Rule) notifyUnmet(in *evalContext, o Observer) {
	if follower := r.alternativesObserver(); follower != nil && r.fields.lacksAny(in) {
		r.prepareContext(in) // the prefilter may have decided
		if met, open := weigh(r.when.alternatives, in); len(met) == 0 && len(open) > 0 {
			follower.UnmetWithout(in.message.Topic, open)
			return
		}
	}
	o.Unmet(in.message.Topic)
}
