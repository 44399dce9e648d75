package rules

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Probe is what a rule's condition does with a message that lacks some of its fields.
type Probe struct {
	Payload string
	Missing []string // the condition's fields that it lacks, as far as they can be listed
	// Met and Unmet report which method of an Observer is called, if any. If the condition reads something else than
	// the payload, such as the topic or a table, they are set only if that does not matter.
	Met, Unmet bool
}

// Probes evaluates the condition of a rule, which is When or Split, for an empty object and for messages with only one
// of its fields. The messages depend only on the condition. There are none if it takes the payload as plain text.
func Probes(o Options) (all []Probe) {
	p := prober{unknown: unknownError("when", "the probe has only a payload")}
	sources := &Sources{Lookup: func(string, string) ([]byte, error) { return nil, p.unknown }}
	r, err := New(Options{When: o.When, Split: o.Split, SkipMissingFields: o.SkipMissingFields, Sources: sources})
	if err != nil {
		return nil
	}
	r.observer = new(atomic.Pointer[Observer])
	r.observer.Store(new(Observer(&p)))
	for _, other := range r.fields.others {
		other.read = func(*evalContext) (any, error) { return nil, p.unknown }
	}
	if text := p.run(r, "text"); len(r.fields.all) == 0 && (text.Met || text.Unmet) {
		return nil
	}
	all = append(all, p.run(r, "{}"))
	values := sampleValues(cmp.Or(o.When, o.Split))
	for _, field := range r.fields.all {
		for _, v := range values {
			if payload, ok := field.part.payloadWith(v); ok {
				if probe := p.run(r, payload); len(probe.Missing) > 0 {
					all = append(all, probe)
				}
			}
		}
	}
	return all
}

// prober is the Observer of a rule that is only probed.
type prober struct {
	current Probe
	count   int
	unknown error
}

// Met implements Observer.
func (p *prober) Met(*bridge.Message, []byte) { p.current.Met = true }

// Unmet implements Observer.
func (p *prober) Unmet(string) { p.current.Unmet = true }

// run reports only a result that does not depend on earlier messages, since a call without a value keeps its state.
func (p *prober) run(r *Rule, payload string) Probe {
	off, on := p.runFrom(r, payload, false), p.runFrom(r, payload, true)
	on.Met = on.Met && off.Met
	on.Unmet = on.Unmet && off.Unmet
	return on
}

// runFrom evaluates a payload after the calls of lasts, held and hysteresis have been true, or false.
func (p *prober) runFrom(r *Rule, payload string, wereTrue bool) Probe {
	p.current = Probe{Payload: payload}
	p.count++ // a new topic has no state
	in := contextFor(&bridge.Message{Topic: strconv.Itoa(p.count), Payload: []byte(payload), At: time.Now()}, r.sources)
	defer in.Release()
	if wereTrue && r.hasGroups() {
		r.state.mu.Lock()
		k, err := r.groupOf(in)
		for i := 0; err == nil && i < len(k.calls); i++ {
			switch c := k.calls[i].(type) {
			case *lasts:
				c.Since = time.Unix(1, 0)
			case *held:
				c.Since = time.Unix(1, 0)
			case *hysteresis:
				c.High = true
			}
		}
		r.state.mu.Unlock()
	}
	_, _ = r.evaluate(in) // a failure is neither met nor unmet
	for _, field := range r.fields.all {
		if lacks(in, field) {
			p.current.Missing = append(p.current.Missing, field.name)
		}
	}
	return p.current
}

// sampleValues returns values of each kind, and the constants of an expression.
func sampleValues(expression string) []any {
	values := []any{"", 0, false, true, math.MaxInt32, math.MinInt32, []any{}}
	if tree, err := parser.Parse(expression); err == nil {
		ast.Walk(&tree.Node, walkFunc(func(node *ast.Node) {
			switch (*node).(type) {
			case *ast.StringNode, *ast.IntegerNode, *ast.FloatNode:
				if v, _ := constant(*node); !slices.Contains(values, v) {
					values = append(values, v)
				}
			}
		}))
	}
	return values
}

// maxProbedIndex bounds the size of a probe.
const maxProbedIndex = 1000

// payloadWith returns a JSON payload that has only this part.
func (p *part) payloadWith(v any) (payload string, ok bool) {
	for ; !p.isWhole(); p = p.parent {
		switch key := p.key.(type) {
		case *ast.StringNode:
			v = map[string]any{key.Value: v}
		case *ast.IntegerNode:
			if key.Value < 0 || key.Value > maxProbedIndex {
				return "", false
			}
			v = append(make([]any, key.Value, key.Value+1), v)
		}
	}
	text, err := json.Marshal(v)
	return string(text), err == nil
}
