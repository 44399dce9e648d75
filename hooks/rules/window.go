package rules

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/types"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// window aggregates messages by wall-clock interval. Time is divided into numbered panes. A window ends with
// each pane, and covers a fixed number of panes. Only aggregates are stored, not messages.
type window struct {
	seconds    int64 // the length of a pane
	panes      int64 // the number of panes in a window
	zone       *time.Location
	aggregates []*aggregate
	open       int64 // the current pane, as of the last tick; guarded by ruleState.mu
}

// maxPanes is how many times Every may go into Window.
const maxPanes = 60

// newWindow returns nil if the rule has no window.
func newWindow(o *HookOptions) (*window, error) {
	every := o.Every
	if every == 0 {
		every = o.Window
	}
	switch {
	case o.Window == 0 && every == 0:
		return nil, nil
	case o.Window == 0:
		return nil, &Mistake{"every", errors.New("this setting requires a window, for example window: 5m")}
	case o.Window < 0 || o.Window%time.Second != 0:
		return nil, &Mistake{"window", errors.New("must be a whole number of seconds")}
	case every < 0 || every%time.Second != 0 || o.Window%every != 0 || o.Window/every > maxPanes:
		return nil, &Mistake{"every", fmt.Errorf("must be a whole number of seconds that divides the window into 1 to %d equal parts, for example 1m for a 5m window", maxPanes)}
	}
	return &window{seconds: int64(every / time.Second), panes: int64(o.Window / every), zone: time.Local}, nil
}

// sinceMonday is how many seconds of the week had passed at the Unix epoch.
const sinceMonday = 3 * 24 * 3600

// paneAt returns the number of the pane that a time is in. Panes of more than an hour follow local time, so
// that a day begins at midnight. Shorter ones ignore daylight saving time, so their length is constant.
func (w *window) paneAt(at time.Time) int64 {
	_, offset := at.In(w.zone).Zone()
	if w.seconds <= 3600 {
		offset %= 3600
	}
	return (at.Unix() + int64(offset) + sinceMonday) / w.seconds //arch:ok windows go by the wall clock
}

// startOf returns when a pane begins.
func (w *window) startOf(pane int64) time.Time {
	t := time.Unix(pane*w.seconds-sinceMonday, 0).UTC() //arch:ok windows go by the wall clock
	if w.seconds > 3600 {
		return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), 0, w.zone)
	}
	_, offset := t.In(w.zone).Zone()
	return t.Add(-time.Duration(offset%3600) * time.Second).In(w.zone)
}

// pane holds the partial aggregates of the messages that arrived during it.
type pane struct {
	Number int64
	Cells  []cell // by aggregate
}

// cell is an aggregate's partial result over a number of values.
type cell struct {
	Count int
	Value value.Small
}

// aggregate is a value of a window that expressions refer to, like window.max(payload).
type aggregate struct {
	name string
	kind string      // like max
	arg  *expression // nil for count, start and end
	slot int
	site *site
}

var aggregateKinds = []string{"count", "sum", "average", "min", "max", "first", "last"}

var (
	errNoWindow  = errors.New("the rule has no window; set its length, for example window: 5m")
	errOfWindows = errors.New("a window provides count, start and end, and the functions count(x), sum(x), average(x), min(x), max(x), first(x) and last(x)")
)

// ofWindow returns the name in window.name.
func (c *compiler) ofWindow(node ast.Node) (name string, ok bool) {
	n, ok := node.(*ast.MemberNode)
	if !ok || c.lets["window"] {
		return "", false
	}
	base, ok := n.Node.(*ast.IdentifierNode)
	property, _ := constant(n.Property)
	name, _ = property.(string)
	return name, ok && base.Value == "window"
}

// windowValue compiles window.count, window.start or window.end.
func (c *compiler) windowValue(name, kind string) error {
	is := map[string]types.Type{"count": types.Int, "start": types.TypeOf(time.Time{}), "end": types.TypeOf(time.Time{})}[kind]
	if is == nil {
		return errOfWindows
	}
	return c.addAggregate(&aggregate{name: name, kind: kind}, is)
}

// aggregate compiles a call like window.max(payload).
func (c *compiler) aggregate(n *ast.CallNode, kind string) error {
	if len(n.Arguments) == 0 {
		return c.windowValue(n.String(), kind)
	}
	if len(n.Arguments) > 1 || !slices.Contains(aggregateKinds, kind) {
		return errOfWindows
	}
	arg, err := c.argument(n.Arguments[0])
	if err != nil {
		return err
	}
	if arg.atEnd {
		return errors.New("the argument must be a per-message value, not a window value")
	}
	s := &site{option: c.option, source: c.source, node: n, operands: n.Arguments}
	return c.addAggregate(&aggregate{name: n.String(), kind: kind, arg: arg, site: s}, types.Any)
}

func (c *compiler) addAggregate(a *aggregate, is types.Type) error {
	if !c.hasWindow {
		return errNoWindow
	}
	if _, known := c.precomputed[a.name]; !known {
		a.slot = c.name(a.name, is, true)
		c.aggregates = append(c.aggregates, a)
	}
	return nil
}

// cellOf returns one message's contribution to the aggregate.
func (a *aggregate) cellOf(in *evalContext) (cell, error) {
	if a.arg == nil {
		return cell{Count: 1}, nil
	}
	v, err := a.arg.value(in)
	switch {
	case err != nil && !isMissing(err):
		return cell{}, err
	case err != nil || v == nil || a.kind == "count" && v == false:
		return cell{}, nil
	case a.kind == "count":
		return cell{Count: 1}, nil
	}
	if f, ok := value.Float(v); a.kind != "first" && a.kind != "last" && (!ok || math.IsNaN(f) || math.IsInf(f, 0)) {
		return cell{}, a.site.fail(value.ErrKinds, v)
	}
	small, err := value.Keep(v)
	return cell{1, small}, a.site.fail(err)
}

// join merges an earlier and a later cell.
func (a *aggregate) join(earlier, later cell) (_ cell, err error) {
	switch {
	case earlier.Count == 0:
		return later, nil
	case later.Count == 0:
		return earlier, nil
	}
	both := cell{earlier.Count + later.Count, earlier.Value}
	switch order, _ := value.Compare(later.Value.V, earlier.Value.V); {
	case a.kind == "sum" || a.kind == "average":
		both.Value.V, err = value.Add(earlier.Value.V, later.Value.V)
		err = a.site.fail(err)
	case a.kind == "last" || a.kind == "min" && order == value.Less || a.kind == "max" && order == value.More:
		both.Value = later.Value
	}
	return both, err
}

// countInWindow adds a message to all aggregates of its pane, or on error to none. The caller holds
// r.state.mu.
func (r *Rule) countInWindow(in *evalContext, k *entry) error {
	if r.when != nil && !r.when.atEnd {
		if holds, err := passes(in, r.when); !holds {
			return err
		}
	}
	w := r.window
	number := max(w.paneAt(in.message.At), w.open, k.Reported+1) // a late message counts toward the next window
	last := len(k.Panes) - 1
	isNew := last < 0 || k.Panes[last].Number < number
	cells := make([]cell, 0, 8)
	for i, a := range w.aggregates {
		c, err := a.cellOf(in)
		if err == nil && !isNew {
			c, err = a.join(k.Panes[last].Cells[i], c)
		}
		if err != nil {
			return err
		}
		cells = append(cells, c)
	}
	if isNew {
		k.Panes = append(k.Panes, pane{number, slices.Clone(cells)})
	} else {
		copy(k.Panes[last].Cells, cells)
	}
	r.state.groups.storeLast(k, &in.message)
	r.markPassed(k, false)
	in.trace.note("added to the window")
	return nil
}

// nextEnd returns the pane that ends the next non-empty window.
func (k *entry) nextEnd() (pane int64, ok bool) {
	if len(k.Panes) == 0 {
		return 0, false
	}
	return max(k.Reported+1, k.Panes[0].Number), true
}

// adjustForClock shifts the panes if the clock was set back, so that no window waits for it to catch up. A
// difference of one pane does not prove that: a message may be newer than the caller's time.
func (k *entry) adjustForClock(now int64) {
	newest := k.Reported + 1
	if len(k.Panes) > 0 {
		newest = max(newest, k.Panes[len(k.Panes)-1].Number)
	}
	if ahead := newest - now; ahead > 1 {
		k.Reported, k.changed = k.Reported-ahead, true
		for i := range k.Panes {
			k.Panes[i].Number -= ahead
		}
	}
}

// end stores in the context the aggregates of the window that ends with pane last, and drops the panes that
// no later window covers.
func (w *window) end(in *evalContext, k *entry, last int64) (err error) {
	first := last - w.panes + 1
	for i, a := range w.aggregates {
		var all cell
		for _, p := range k.Panes {
			if p.Number <= last && err == nil {
				all, err = a.join(all, p.Cells[i])
			}
		}
		v := all.Value.V
		switch {
		case a.kind == "count":
			v = all.Count
		case a.kind == "start":
			v = w.startOf(first)
		case a.kind == "end":
			v = w.startOf(last + 1)
		case a.kind == "sum" && all.Count == 0:
			v = 0
		case a.kind == "average" && all.Count > 0 && err == nil:
			v, err = value.Divide(v, all.Count)
		}
		in.results[a.slot] = v
		in.trace.read(a.name, v)
	}
	k.Panes = slices.DeleteFunc(k.Panes, func(p pane) bool { return p.Number <= first })
	k.Reported = last
	return err
}
