package rules

import (
	"cmp"
	"errors"
	"math/bits"
	"reflect"
	"slices"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// scope holds the values of #, #index and #acc in a loop body.
type scope struct {
	element, acc any
	index        int
}

var pointers = map[string]code{
	"":      func(r *evalContext) (any, error) { return r.element.element, nil },
	"index": func(r *evalContext) (any, error) { return r.element.index, nil },
	"acc":   func(r *evalContext) (any, error) { return r.element.acc, nil },
}

// loop is a loop over a list, like map(list, # * 2).
type loop struct {
	*evalContext
	list   []any
	body   code
	steps  int   // per iteration
	site   *site // of the body
	option []any // the third argument, if there is one
}

// loops holds the builtins that take a body.
var loops = map[string]func(*loop) (any, error){
	"all":           func(l *loop) (any, error) { i, err := l.search(false, 1); return i < 0, err },
	"none":          func(l *loop) (any, error) { i, err := l.search(true, 1); return i < 0, err },
	"any":           func(l *loop) (any, error) { i, err := l.search(true, 1); return i >= 0, err },
	"find":          func(l *loop) (any, error) { return l.elementAt(l.search(true, 1)) },
	"findLast":      func(l *loop) (any, error) { return l.elementAt(l.search(true, -1)) },
	"findIndex":     func(l *loop) (any, error) { return indexOrNil(l.search(true, 1)) },
	"findLastIndex": func(l *loop) (any, error) { return indexOrNil(l.search(true, -1)) },
	"filter":        func(l *loop) (any, error) { return l.filter() },
	"count":         func(l *loop) (any, error) { chosen, err := l.filter(); return len(chosen), err },
	"one":           func(l *loop) (any, error) { chosen, err := l.filter(); return len(chosen) == 1, err },
	"map":           func(l *loop) (any, error) { return l.values() },
	"sum":           (*loop).sum,
	"reduce":        (*loop).reduce,
	"groupBy":       (*loop).groupBy,
	"sortBy":        (*loop).sortBy,
}

func (b *builder) loop(n *ast.BuiltinNode) code {
	var body ast.Node = &ast.PointerNode{}
	operands := []ast.Node{n.Arguments[0]}
	if len(n.Arguments) > 1 {
		body, operands = n.Arguments[1], append(operands, n.Arguments[2:]...)
	}
	if predicate, ok := body.(*ast.PredicateNode); ok {
		body = predicate.Node
	}
	inner := builder{compiler: b.compiler, variables: b.variables} // its steps are too many to show
	compiled, s, run := inner.code(body), b.site(n, body), loops[n.Name]
	return b.apply(n, func(r *evalContext, values []any) (any, error) {
		if raw, ok := values[0].([]byte); ok {
			if err := r.spend(len(raw)); err != nil {
				return nil, err
			}
		}
		list, ok := value.Elements(values[0])
		if !ok {
			return nil, value.ErrKinds
		}
		outer := r.element
		v, err := run(&loop{r, list, compiled, inner.nodes, s, values[1:]})
		r.element = outer
		return v, err
	}, operands...)
}

// eval evaluates the body for element i.
func (l *loop) eval(i int) (any, error) {
	if err := l.spend(l.steps); err != nil {
		return nil, err
	}
	l.element.element, l.element.index = l.list[i], i
	return l.body(l.evalContext)
}

func (l *loop) test(i int) (bool, error) {
	v, err := l.eval(i)
	holds, ok := v.(bool)
	if err == nil && !ok {
		err = l.site.fail(value.ErrKinds, v)
	}
	return holds, err
}

// search returns the index of the first element for which the body gives wanted, -1 if there is
// none. With a direction of -1 it begins at the end.
func (l *loop) search(wanted bool, direction int) (int, error) {
	i := 0
	if direction < 0 {
		i = len(l.list) - 1
	}
	for ; i >= 0 && i < len(l.list); i += direction {
		if holds, err := l.test(i); holds == wanted || err != nil {
			return i, err
		}
	}
	return -1, nil
}

func (l *loop) elementAt(i int, err error) (any, error) {
	if i < 0 {
		return nil, err
	}
	return l.list[i], err
}

func indexOrNil(i int, err error) (any, error) {
	if i < 0 {
		return nil, err
	}
	return i, err
}

func (l *loop) filter() ([]any, error) {
	chosen := []any{}
	for i := range l.list {
		holds, err := l.test(i)
		if err != nil {
			return nil, err
		}
		if holds {
			chosen = append(chosen, l.list[i])
		}
	}
	return chosen, nil
}

func (l *loop) values() (_ []any, err error) {
	values := make([]any, len(l.list))
	for i := 0; i < len(values) && err == nil; i++ {
		values[i], err = l.eval(i)
	}
	return values, err
}

func (l *loop) sum() (any, error) {
	var sum any = 0
	for i := range l.list {
		v, err := l.eval(i)
		if err != nil {
			return nil, err
		}
		if sum, err = addNumbers(l.evalContext, v, sum); err != nil {
			return nil, l.site.fail(err, v)
		}
	}
	return sum, nil
}

var errEmpty = errors.New("the list is empty; pass an initial value to reduce")

func (l *loop) reduce() (acc any, err error) {
	i := 0
	switch {
	case len(l.option) > 0:
		acc = l.option[0]
	case len(l.list) == 0:
		return nil, errEmpty
	default:
		acc, i = l.list[0], 1
	}
	for ; i < len(l.list) && err == nil; i++ {
		l.element.acc = acc
		acc, err = l.eval(i)
	}
	return acc, err
}

func (l *loop) groupBy() (any, error) {
	groups := make(map[any][]any) // see isNil
	for i := range l.list {
		key, err := l.eval(i)
		if err == nil {
			err = l.spend(objectSteps + value.Size(key, l.stepsLeft))
		}
		if err != nil {
			return nil, err
		}
		if key != nil && !reflect.TypeOf(key).Comparable() {
			return nil, l.site.fail(value.ErrKinds, key)
		}
		groups[key] = append(groups[key], l.list[i])
	}
	return groups, nil
}

var errOrder = errors.New(`the order must be "asc" or "desc"`)

func (l *loop) sortBy() (any, error) {
	first := value.Less
	if len(l.option) > 0 && l.option[0] == "desc" {
		first = value.More
	} else if len(l.option) > 0 && l.option[0] != "asc" {
		return nil, errOrder
	}
	keys, err := l.values()
	if err == nil {
		err = l.spend(len(keys) * bits.Len(uint(len(keys))) / 4)
	}
	if err != nil {
		return nil, err
	}
	indexes := make([]int, len(keys))
	for i := range indexes {
		indexes[i] = i
	}
	slices.SortFunc(indexes, func(i, j int) int {
		if err != nil {
			return 0
		}
		order, failure := l.compare(keys[i], keys[j])
		switch err = failure; order {
		case first:
			return -1
		case value.Same:
			return cmp.Compare(i, j)
		default:
			return 1
		}
	})
	sorted := make([]any, len(indexes))
	for i, index := range indexes {
		sorted[i] = l.list[index]
	}
	return sorted, err
}
