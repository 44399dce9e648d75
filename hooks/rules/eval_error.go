package rules

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/file"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
	"github.com/linnetmq/linnet/internal/errinfo"
)

// site is a part of an expression that can fail.
type site struct {
	option   string // like when
	source   file.Source
	node     ast.Node
	operands []ast.Node
	fields   *conditionFields          // may be nil
	last     atomic.Pointer[evalError] // most messages fail like the previous one, so the error is reused
}

// evalError is the reason why an expression cannot be evaluated for a message. Its text contains none of the
// message's values, so that messages that fail alike are counted together.
type evalError struct {
	text           string // option, a colon and reason
	option, reason string
	cause          error
	kinds          kinds
	skips          bool // the advice is for Options.SkipMissingFields
}

// kinds holds the kinds of the first operands.
type kinds [3]value.Kind

func (p *evalError) Error() string { return p.text }

func (p *evalError) Unwrap() error { return p.cause }

// Setting implements errinfo.Setting.
func (p *evalError) Setting() (path, reason string) { return p.option, p.reason }

var _ errinfo.Setting = (*evalError)(nil)

// isMissing reports whether an expression has failed because a value is missing.
func isMissing(err error) bool {
	p, ok := errors.AsType[*evalError](err)
	return ok && errors.Is(p.cause, value.ErrKinds) && slices.Contains(p.kinds[:], value.Missing)
}

// fail wraps a cause in an evalError, or returns nil for nil. values are the operands' values.
func (s *site) fail(cause error, values ...any) error {
	if cause == nil {
		return nil
	}
	if _, isWrapped := cause.(*evalError); isWrapped { //nolint:errorlint // of a part of this one, which nobody wraps
		return cause
	}
	k := kinds{value.Other, value.Other, value.Other}
	for i, v := range values[:min(len(values), len(k))] {
		k[i] = value.KindOf(v)
	}
	skips := s.fields != nil && s.fields.enabled.Load()
	if p := s.last.Load(); p != nil && p.kinds == k && p.skips == skips && errors.Is(cause, p.cause) {
		return p
	}
	where := &file.Error{Location: s.node.Location(), Message: s.explain(cause, k)}
	reason := located(where.Bind(s.source)).Error()
	p := &evalError{text: s.option + ": " + reason, option: s.option, reason: reason, cause: cause, kinds: k, skips: skips}
	s.last.Store(p)
	return p
}

// explain describes the error and how to fix it.
func (s *site) explain(cause error, k kinds) string {
	if !errors.Is(cause, value.ErrKinds) {
		return display(s.node) + ": " + cause.Error()
	}
	var facts []string
	hint := ""
	for i, operand := range s.operands[:min(len(s.operands), len(k))] {
		name := display(operand)
		if _, isConstant := constant(operand); isConstant {
			continue
		}
		switch k[i] {
		case value.Missing:
			if better := quotedName(s.source.String(), name); better != "" {
				return name + " is missing: " + better
			}
			if s.fields.requires(s.option, operand.String()) { // had the message lacked it, this would be no failure
				return name + " is null: send a value or omit the field; with a default or a nil check, a message without it could end the condition"
			}
			return fmt.Sprintf("%[1]s is missing: check %[1]s != nil first, or provide a default, for example (%[1]s ?? 0)", name)
		case value.Text, value.Object, value.Fraction:
			if hint == "" {
				hint = s.hint(name, k, i)
			}
		default:
		}
		facts = append(facts, name+" is "+k[i].String())
	}
	if len(facts) == 0 {
		return "cannot evaluate " + display(s.node) + " with these values"
	}
	return "cannot evaluate " + display(s.node) + " when " + strings.Join(facts, " and ") + hint
}

// hint suggests how to convert an operator's operand, or returns "".
func (s *site) hint(name string, k kinds, i int) string {
	n, ok := s.node.(*ast.BinaryNode)
	if !ok {
		return ""
	}
	switch other := k[1-i]; {
	case k[i] == value.Object:
		return "; select one of its fields, for example " + name + ".temp"
	case k[i] == value.Fraction && n.Operator == "%":
		return "; convert it to an integer with int(" + name + ")"
	case k[i] == value.Fraction && other == value.Text && n.Operator == "+":
		return "; convert it to a string with string(" + name + ")"
	case k[i] == value.Text && (other == value.Whole || other == value.Fraction):
		return `; if it is a quoted number such as "21.5", use float(` + name + ")"
	}
	return ""
}

// maxDisplayBytes is how much of an expression or a value is shown.
const maxDisplayBytes = 200

// display formats a part of an expression for an error or a trace.
func display(n ast.Node) string { return shortened(n.String()) }

func shortened(text string) string {
	if len(text) > maxDisplayBytes {
		text = text[:maxDisplayBytes] + "..."
	}
	return strings.ToValidUTF8(text, "")
}

// located formats an expr error as one line with its position.
func located(err error) error {
	e, ok := errors.AsType[*file.Error](err)
	switch {
	case !ok:
		return err
	case e.Line > 1:
		return fmt.Errorf("line %d, column %d: %s", e.Line, e.Column+1, e.Message)
	}
	return fmt.Errorf("column %d: %s", e.Column+1, e.Message)
}
