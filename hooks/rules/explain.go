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

// Explanation is a rule's result for a message, with a trace of the evaluation.
type Explanation struct {
	// Payloads are the payloads to forward; none if the message does not pass.
	Payloads [][]byte
	// Err is why the rule could not be evaluated for the message.
	Err error
	// Values holds the values that the expressions have read, by name: payload.temp, topic[1],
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
	Value      string // as JSON, truncated to 200 bytes; "" on error
	Err        error
}

const maxTraceSteps = 100

// Explain is like Apply, but also traces the evaluation.
func (r *Rule) Explain(m *bridge.Message) Explanation {
	in := contextFor(m, r.sources)
	defer in.Release()
	return explain(in, true, func() ([][]byte, error) { return r.evaluate(in) })
}

// explain runs evaluate and returns its result, with a trace if shown is set.
func explain(in *evalContext, shown bool, evaluate func() ([][]byte, error)) Explanation {
	t := &trace{}
	if shown {
		t.Values, in.trace = make(map[string]any), t
		defer func() { in.trace = nil }()
	}
	t.Payloads, t.Err = evaluate()
	return t.Explanation
}

// trace is an explanation under construction. A nil trace records nothing.
type trace struct {
	Explanation
	failed bool // a step of this expression already shows the error
}

// begin records the parts of a message that an expression refers to.
func (t *trace) begin(x *expression, r *evalContext) {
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

// traced wraps code so that it records a Step.
func traced(c code, option string, node ast.Node, depth int) code {
	return func(r *evalContext) (any, error) {
		v, err := c(r)
		t := r.trace
		if err != nil && t.failed || len(t.Steps) >= maxTraceSteps && depth > 0 && err == nil {
			return v, err
		}
		step := Step{Option: option, Expression: display(node), Depth: depth, Err: err}
		if t.failed = err != nil; err == nil {
			step.Value = ShowValue(v)
		}
		if !slices.ContainsFunc(t.Steps, func(s Step) bool { s.Depth = depth; return s == step }) {
			t.Steps = append(t.Steps, step)
		}
		return v, err
	}
}

// ShowValue formats the value of an expression for display: as JSON, but bytes in hexadecimal, and truncated
// to 200 bytes.
func ShowValue(v any) string {
	switch x := v.(type) {
	case []byte:
		return shortened(fmt.Sprintf("0x%x", x[:min(len(x), maxDisplayBytes)]))
	case string:
		if !utf8.ValidString(x) {
			return ShowValue([]byte(x[:min(len(x), maxDisplayBytes)]))
		}
		v = strings.ToValidUTF8(x[:min(len(x), maxDisplayBytes)], "") // the cut may split a character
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

// Trial is a dry run of a rule. It evaluates the messages it is given, and advances time by their timestamps.
// Nothing is forwarded or stored.
type Trial struct{ rule *Rule }

// NewTrial compiles a rule; its Name, Target and Queue are ignored. An error is a *Mistake.
func NewTrial(o HookOptions) (*Trial, error) {
	rule, err := newRule(&o)
	return &Trial{rule}, err
}

// Watches returns the filters of the topics whose last messages the rule reads with latest().
func (t *Trial) Watches() []string {
	if t.rule.state == nil {
		return nil
	}
	return slices.Clone(t.rule.state.watched)
}

// Know makes a message available to latest() without evaluating the rule for it, unless latest() already has
// a message for that topic.
func (t *Trial) Know(m *bridge.Message) {
	if known := t.rule.state; known != nil && matchesAny(known.watched, m.Topic) {
		t.rule.learn(m)
	}
}

// Ask evaluates the rule for a message. It returns the results that fall due before the message's time,
// followed by the result for the message itself. The caller must have checked that the topic matches the
// rule's filters or Watches.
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
		t.rule.advance(next, maximumTrialResults, func(e Example) { all = append(all, e) })
		last = next
	}
}

// maximumTrialResults is how many results of timers a trial takes at a time.
const maximumTrialResults = 10_000
