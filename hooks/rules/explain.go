package rules

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// Explanation is what a rule made of a message, and why.
type Explanation struct {
	// Payloads are the payloads to forward; none if the message does not pass.
	Payloads [][]byte
	// Err is why the rule could not be evaluated for the message.
	Err error
	// Values are those that the expressions have read, by name: payload.temp, topic[1],
	// average(payload.temp, 10).
	Values map[string]any
	// Steps are the parts of the expressions, in evaluation order: at most 100, plus the whole
	// expressions. Those inside loops are left out.
	Steps []Step
	// Note gives extra context, like "at the end of the window".
	Note string
}

// Step is a part of an expression, and its result.
type Step struct {
	Option     string // like when
	Expression string
	Depth      int    // 0 for a whole expression
	Value      string // as JSON, cut after 200 bytes; "" with an error
	Err        error
}

const mostSteps = 100

// Explain is Apply with reasons.
func (r *Rule) Explain(m *bridge.Message) Explanation {
	in := read(m, r.sources)
	defer in.Release()
	return explain(in, true, func() ([][]byte, error) { return r.ask(in) })
}

// explain returns what ask makes of a reading, with reasons if they are shown.
func explain(in *reading, shown bool, ask func() ([][]byte, error)) Explanation {
	t := &trace{}
	if shown {
		t.Values, in.trace = make(map[string]any), t
		defer func() { in.trace = nil }()
	}
	t.Payloads, t.Err = ask()
	return t.Explanation
}

// trace is an explanation under construction. A nil trace records nothing.
type trace struct {
	Explanation
	failed bool // a step of this expression shows the error
}

// begin records the parts of a message that an expression refers to.
func (t *trace) begin(x *expression, r *reading) {
	t.failed = false
	for _, p := range x.reads {
		if v, err := r.at(p); err == nil {
			t.Values[p.name] = v
		}
	}
}

func (t *trace) read(name string, v any) {
	if t != nil {
		t.Values[name] = v
	}
}

func (t *trace) note(text string) {
	if t != nil {
		t.Note = text
	}
}

// traced returns code that notes its step.
func traced(c code, option string, node ast.Node, depth int) code {
	return func(r *reading) (any, error) {
		v, err := c(r)
		t := r.trace
		if err != nil && t.failed || len(t.Steps) >= mostSteps && depth > 0 && err == nil {
			return v, err
		}
		step := Step{Option: option, Expression: written(node), Depth: depth, Err: err}
		if t.failed = err != nil; err == nil {
			step.Value = ShowValue(v)
		}
		if !slices.ContainsFunc(t.Steps, func(s Step) bool { s.Depth = depth; return s == step }) {
			t.Steps = append(t.Steps, step)
		}
		return v, err
	}
}

// ShowValue formats the value of an expression for display: as JSON, but bytes in hexadecimal, and
// cut after 200 bytes.
func ShowValue(v any) string {
	switch x := v.(type) {
	case []byte:
		return shortened(fmt.Sprintf("0x%x", x[:min(len(x), longestWritten)]))
	case string:
		if !utf8.ValidString(x) {
			return ShowValue([]byte(x[:min(len(x), longestWritten)]))
		}
		v = strings.ToValidUTF8(x[:min(len(x), longestWritten)], "") // the cut may split a character
	case time.Duration:
		v = x.String()
	}
	if value.Size(v, 10_000) > 10_000 {
		return "(" + value.KindOf(v).String() + ", too large to show)"
	}
	text, err := value.AppendJSON(nil, v)
	if err != nil {
		text = fmt.Append(nil, v)
	}
	return shortened(string(text))
}

// Trial runs a rule against the messages it is given, and advances time by their timestamps.
// Nothing is forwarded or stored.
type Trial struct{ rule *Rule }

// NewTrial reads a rule; its Name, Target and Queue are ignored. An error is a *Mistake.
func NewTrial(o HookOptions) (*Trial, error) {
	rule, err := newRule(&o)
	return &Trial{rule}, err
}

// Watches returns the filters of the topics whose last messages the rule reads by latest().
func (t *Trial) Watches() []string {
	if t.rule.memories == nil {
		return nil
	}
	return slices.Clone(t.rule.memories.watched)
}

// Know gives latest() a message that the rule is not asked about, unless it
// already has one for that topic.
func (t *Trial) Know(m *bridge.Message) {
	if known := t.rule.memories; known != nil && matchesAny(known.watched, m.Topic) {
		t.rule.learn(m)
	}
}

// Ask returns the results that fall due before a message arrives, followed by the rule's
// result for that message. The caller has checked that the rule's filters, or those that it
// watches, match.
func (t *Trial) Ask(m *bridge.Message) []Example {
	return append(t.until(m.At), Example{Message: *m, Explanation: t.rule.Explain(m)})
}

// Finish returns the results that would fall due if no further message arrived;
// for overlapping windows, only the next one.
func (t *Trial) Finish() []Example {
	if t.rule.window != nil {
		return t.until(t.rule.next())
	}
	return t.until(time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC))
}

func (t *Trial) until(end time.Time) (all []Example) {
	for last := (time.Time{}); ; {
		next := t.rule.next()
		if !next.After(last) || next.After(end) {
			return all
		}
		t.rule.advance(next, MaximumTopics, func(e Example) { all = append(all, e) })
		last = next
	}
}
