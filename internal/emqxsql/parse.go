package emqxsql

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Query is a SELECT. It is safe for concurrent use.
type Query struct {
	// From are the topic filters, events or bridges that it reads.
	From []string

	fields []field
	where  *node // nil if there is none
}

// field is an expression with its alias. The zero value is *.
type field struct {
	value *node
	alias []step
}

// node is a part of an expression.
type node struct {
	op       string // an operator in upper case, or one of the constants below
	operands []*node
	value    any      // of opConstant
	path     []step   // of opName
	function function // of opCall
}

const (
	opConstant = "constant"
	opName     = "name"
	opCall     = "call"
	opList     = "list"
	opCase     = "case"   // operands: alternating conditions and results, then the result for ELSE
	opSwitch   = "switch" // like opCase, preceded by the value to compare
)

var (
	blank  = regexp.MustCompile(`^(?:\s|--.*)*`)
	lexeme = regexp.MustCompile(`^(?:'(?:[^']|'')*'|"[^"]*"|\d+(?:\.\d+(?:[eE][+-]?\d+)?)?|[A-Za-z_][\w$@~]*|[<>!]=|<>|=~|[-+*/=<>(),.\[\]])`)
	word   = regexp.MustCompile(`^[A-Za-z_"]`)

	keywords    = []string{"SELECT", "FROM", "WHERE", "AS", "AND", "OR", "NOT", "IN", "CASE", "WHEN", "THEN", "ELSE", "END", "DIV", "MOD"}
	comparisons = []string{"=", "!=", "<>", "<", "<=", ">", ">=", "=~"}
	// operators are ordered from lowest to highest precedence.
	operators = [][]string{{"OR"}, {"AND"}, comparisons, {"+", "-"}, {"*", "/", "DIV", "MOD"}}
)

// comparisonLevel is the position of comparisons in operators.
const comparisonLevel = 2

// maxTokens bounds a query, and so how deeply it is nested.
const maxTokens = 2000

// Parse parses a query. The error names any unsupported construct.
func Parse(sql string) (*Query, error) {
	p := &parser{q: new(Query)}
	for sql = strings.TrimRight(sql, "; \t\r\n"); ; {
		if sql = sql[len(blank.FindString(sql)):]; sql == "" {
			break
		}
		token := lexeme.FindString(sql)
		if token == "" || len(p.tokens) == maxTokens {
			return nil, fmt.Errorf("SQL syntax error near %.20q", sql)
		}
		p.tokens, sql = append(p.tokens, token), sql[len(token):]
	}
	if p.query(); p.err != nil {
		return nil, p.err
	}
	return p.q, nil
}

// parser parses a query. It discards the remaining tokens at the first error.
type parser struct {
	q      *Query
	tokens []string
	err    error
}

func (p *parser) fail(format string, args ...any) {
	if p.tokens = nil; p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

func (p *parser) peek() string {
	if len(p.tokens) == 0 {
		return " "
	}
	return p.tokens[0]
}

func (p *parser) next() string {
	token := p.peek()
	if len(p.tokens) == 0 {
		p.fail("unexpected end of SQL")
	} else {
		p.tokens = p.tokens[1:]
	}
	return token
}

func (p *parser) accept(token string) bool {
	found := strings.EqualFold(p.peek(), token)
	if found {
		p.next()
	}
	return found
}

func (p *parser) expect(token string) {
	if !p.accept(token) {
		p.fail("unexpected %s; expected %s", p.next(), token)
	}
}

// atName reports whether a name comes next.
func (p *parser) atName() bool {
	return word.MatchString(p.peek()) && !slices.Contains(keywords, strings.ToUpper(p.peek()))
}

func (p *parser) query() {
	if p.accept("FOREACH") {
		p.fail("FOREACH is not supported; use a rule with split")
	}
	p.expect("SELECT")
	for more := true; more; more = p.accept(",") {
		p.q.fields = append(p.q.fields, p.field())
	}
	p.expect("FROM")
	for more := true; more; more = p.accept(",") {
		p.q.From = append(p.q.From, strings.Trim(p.next(), `"'`))
	}
	if p.accept("WHERE") {
		p.q.where = p.condition(p.binary(0))
	}
	if len(p.tokens) > 0 {
		p.fail("%s is not supported here", p.next())
	}
}

func (p *parser) field() (f field) {
	if p.accept("*") {
		return f
	}
	switch f.value = p.scalar(); {
	case p.accept("AS") || p.atName():
		f.alias = p.path()
	case f.value.op != opName:
		p.fail("a computed field has no name; name it with AS")
	default:
		if f.alias = slices.Clone(f.value.path); len(f.alias) > 1 && f.alias[0].key == "payload" {
			f.alias[0].key = atomKey + "payload"
		}
	}
	return f
}

func (n *node) isLogical() bool {
	return n.op == "AND" || n.op == "OR" || n.op == "NOT" || n.op == "IN"
}

// condition checks that an expression can be used as a condition. EMQX accepts other expressions too, but
// then fails on every message.
func (p *parser) condition(n *node) *node {
	if !n.isLogical() && !slices.Contains(comparisons, n.op) && n.op != opCall && n.value != atomTrue && n.value != atomFalse {
		p.fail("EMQX cannot evaluate a bare value as a condition; use a comparison such as payload.on = true")
	}
	return n
}

// value checks that an expression can be used as an operand.
func (p *parser) value(n *node) *node {
	if n.isLogical() {
		p.fail("EMQX cannot evaluate %s after NOT or as a value; rewrite the condition with = and !=", n.op)
	}
	return n
}

func (p *parser) scalar() *node { return p.value(p.binary(comparisonLevel)) }

func (p *parser) binary(level int) *node {
	if level == len(operators) {
		return p.operand()
	}
	if level == comparisonLevel && p.accept("NOT") {
		return &node{op: "NOT", operands: []*node{p.scalar()}}
	}
	left, check := p.binary(level+1), p.value
	if level < comparisonLevel {
		check = p.condition
	}
	if level == comparisonLevel && p.accept("NOT") {
		p.fail("EMQX cannot evaluate NOT IN; rewrite the condition with != and AND")
	}
	if level == comparisonLevel && p.accept("IN") {
		p.expect("(")
		return &node{op: "IN", operands: append([]*node{p.value(left)}, p.list(")")...)}
	}
	for slices.Contains(operators[level], strings.ToUpper(p.peek())) {
		op := strings.ToUpper(p.next())
		left = &node{op: op, operands: []*node{check(left), check(p.binary(level + 1))}}
	}
	return left
}

// list reads values up to a closing bracket.
func (p *parser) list(end string) (all []*node) {
	if p.accept(end) {
		return nil
	}
	for more := true; more; more = p.accept(",") {
		all = append(all, p.scalar())
	}
	p.expect(end)
	return all
}

func constant(v any) *node { return &node{op: opConstant, value: v} }

func (p *parser) operand() *node {
	switch token := p.peek(); {
	case p.accept("("):
		defer p.expect(")")
		return p.binary(0)
	case p.accept("["):
		return &node{op: opList, operands: p.list("]")}
	case p.accept("+"):
		return p.value(p.operand())
	case p.accept("-"):
		return &node{op: "*", operands: []*node{constant(integer(-1)), p.value(p.operand())}}
	case p.accept("CASE"):
		return p.cases()
	case token[0] == '\'':
		return constant(p.quoted())
	case token[0] >= '0' && token[0] <= '9':
		e := evaluation{}
		n := e.number(p.next())
		if e.err != nil {
			p.fail("%w", e.err)
		}
		return constant(n)
	case token == "true" || token == "false":
		return constant(atom(p.next()))
	}
	path := p.path()
	if len(path) == 1 && p.accept("(") {
		return p.call(path[0].key, p.list(")"))
	}
	if err := p.q.checkName(path[0].key); err != nil {
		p.fail("%w", err)
	}
	return &node{op: opName, path: path}
}

// quoted reads a string. EMQX's parser strips quotes from its ends, and does not unescape doubled ones.
func (p *parser) quoted() string {
	token := p.next()
	text := token[1 : len(token)-1]
	if strings.Contains(text, "'") || strings.Trim(text, `"`) != text {
		p.fail("the quotes in the string %s are not supported", token)
	}
	return text
}

func (p *parser) cases() *node {
	n := &node{op: opCase}
	if !strings.EqualFold(p.peek(), "WHEN") {
		n.op, n.operands = opSwitch, []*node{p.scalar()}
	}
	p.expect("WHEN")
	for more := true; more; more = p.accept("WHEN") {
		if n.op == opCase {
			n.operands = append(n.operands, p.condition(p.binary(0)))
		} else {
			n.operands = append(n.operands, p.scalar())
		}
		p.expect("THEN")
		n.operands = append(n.operands, p.scalar())
	}
	otherwise := constant(undefined)
	if p.accept("ELSE") {
		otherwise = p.scalar()
	}
	p.expect("END")
	n.operands = append(n.operands, otherwise)
	return n
}

// path reads a name like payload.list[1].
func (p *parser) path() []step {
	if !p.atName() {
		p.fail("unexpected %s; expected a name", p.next())
	}
	path := []step{{key: strings.Trim(p.next(), `"`), isKey: true}}
	for {
		switch {
		case p.accept("."):
			if token := p.peek(); !word.MatchString(token) && token[0] != '\'' && !integerText.MatchString(token) {
				p.fail("unexpected %s after a dot", token)
			}
			path = append(path, step{key: strings.Trim(p.next(), `"'`), isKey: true})
		case p.accept("["):
			sign := 1
			if p.accept("-") {
				sign = -1
			}
			index, err := strconv.Atoi(p.next())
			if err != nil || index == 0 || !p.accept("]") {
				p.fail("an index must be a nonzero number, such as [1] or [-1]")
			}
			path = append(path, step{index: sign * index})
		default:
			return path
		}
	}
}
