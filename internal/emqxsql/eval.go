package emqxsql

import (
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// selectRow returns the fields that the query selects from a message's columns, nil if WHERE does not hold.
// As in EMQX, all fields are computed first, and a failure in any of them stops the message.
func (e *evaluation) selectRow(q *Query, columns object) object {
	row := object{}
	for _, f := range q.fields {
		if f.value == nil {
			maps.Copy(row, columns)
			continue
		}
		v := e.eval(f.value, row, columns)
		if key := f.alias[0].key; len(f.alias) > 1 && (key == "payload" || key == atomKey+"payload") && row[key] != nil {
			row[key] = e.payload(row[key])
		}
		row, _ = e.put(row, f.alias, v).(object)
	}
	if q.where == nil {
		return row
	}
	both := maps.Clone(columns)
	maps.Copy(both, row)
	if !e.isTrue(e.eval(q.where, both)) {
		return nil
	}
	return row
}

func (e *evaluation) isTrue(v any) bool {
	if v != atomTrue && v != atomFalse {
		e.fail(errType)
	}
	return v == atomTrue
}

// eval evaluates an expression. A name resolves to its value in the first row that defines it.
func (e *evaluation) eval(n *node, rows ...object) any {
	if !e.spend(0) {
		return undefined
	}
	operand := func(i int) any { return e.eval(n.operands[i], rows...) }
	switch n.op {
	case opConstant:
		return n.value
	case opName:
		for _, row := range rows {
			if v := e.read(row, n.path); v != undefined {
				return v
			}
		}
		return undefined
	case "AND", "OR":
		if left := e.isTrue(operand(0)); left == (n.op == "OR") {
			return boolAtom(left)
		}
		return operand(1)
	case opCase, opSwitch:
		i := 1 - len(n.operands)%2
		for ; i+1 < len(n.operands); i += 2 {
			if v := operand(i); n.op == opCase && v == atomTrue || n.op == opSwitch && e.order(operand(0), v, true) == 0 {
				return operand(i + 1)
			}
		}
		return operand(i)
	}
	values := make([]any, len(n.operands))
	for i := range values {
		values[i] = operand(i)
	}
	return e.apply(n, values)
}

// apply computes an operator or function from all of its operands.
func (e *evaluation) apply(n *node, v []any) any {
	switch {
	case e.err != nil:
		return undefined
	case n.op == opList:
		return v
	case n.op == opCall:
		return n.function(e, v)
	case n.op == "NOT":
		return boolAtom(v[0] == atomFalse)
	case n.op == "IN":
		return e.inList(v[0], v[1:])
	case slices.Contains(comparisons, n.op):
		return boolAtom(e.compare(n.op, v[0], v[1]))
	}
	return e.arithmetic(n.op, v[0], v[1])
}

func (e *evaluation) inList(v any, list []any) any {
	return boolAtom(slices.ContainsFunc(list, func(element any) bool { return e.order(v, element, true) == 0 }))
}

// compare is emqx_rule_runtime:compare/3. Any comparison of a value with a missing one is false, even !=.
func (e *evaluation) compare(op string, a, b any) bool {
	if (a == undefined) != (b == undefined) {
		return false
	}
	a, b = e.comparable(a, b), e.comparable(b, a)
	if op == "=~" {
		return topics.Match(e.topic(b), e.topic(a))
	}
	switch c := e.order(a, b, false); op {
	case "=":
		return c == 0
	case "<":
		return c < 0
	case "<=":
		return c <= 0
	case ">":
		return c > 0
	case ">=":
		return c >= 0
	default:
		return c != 0
	}
}

// topic reads a topic or filter, which may also be a list of its levels.
func (e *evaluation) topic(v any) string {
	list, ok := v.([]any)
	if !ok {
		return e.binary(v)
	}
	levels := make([]string, len(list))
	for i := range list {
		levels[i] = e.binary(list[i])
	}
	return strings.Join(levels, "/") //arch:ok EMQX's own form
}

// comparable converts a string that is compared with a number, and an atom that is compared with a string.
func (e *evaluation) comparable(v, other any) any {
	if text, ok := v.(string); ok && rank(other) == 0 {
		return e.number(text)
	}
	if name, ok := v.(atom); ok && is[string](other) {
		return string(name)
	}
	return v
}

func (e *evaluation) arithmetic(op string, a, b any) any {
	if op == "+" && (is[string](a) || is[string](b)) {
		return concat(e, []any{a, b})
	}
	m, ok1 := a.(*big.Int)
	n, ok2 := b.(*big.Int)
	if ok1 && ok2 && op != "/" {
		return e.integers(op, m, n)
	}
	x, ok1 := toFloat(a)
	y, ok2 := toFloat(b)
	if ok1 && ok2 {
		switch op {
		case "+":
			return e.finite(x + y)
		case "-":
			return e.finite(x - y)
		case "*":
			return e.finite(x * y)
		case "/":
			return e.finite(x / y)
		}
	}
	return e.fail(errType)
}

var integerOperators = map[string]func(z, m, n *big.Int) *big.Int{
	"+": (*big.Int).Add, "-": (*big.Int).Sub, "*": (*big.Int).Mul, "DIV": (*big.Int).Quo, "MOD": (*big.Int).Rem,
}

func (e *evaluation) integers(op string, m, n *big.Int) any {
	if (op == "DIV" || op == "MOD") && n.Sign() == 0 || m.BitLen()+n.BitLen() > 8*maxDigits {
		return e.fail(errRange)
	}
	return integerOperators[op](new(big.Int), m, n)
}
