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

// window aggregates messages by clock interval. Time is cut into numbered panes, a window ends
// with each of them, and covers a fixed number of them. Only sums are remembered, not messages.
type window struct {
	seconds    int64 // of a pane
	panes      int64 // in a window
	zone       *time.Location
	aggregates []*aggregate
	open       int64 // the pane in which the clock was last seen; memories.mu guards it
}

// mostPanes is how many times Every may go into Window.
const mostPanes = 60

// newWindow returns nil if there is none.
func newWindow(o *HookOptions) (*window, error) {
	every := o.Every
	if every == 0 {
		every = o.Window
	}
	switch {
	case o.Window == 0 && every == 0:
		return nil, nil
	case o.Window == 0:
		return nil, &Mistake{"every", errors.New("there is no window: say how long it is, like window: 5m")}
	case o.Window < 0 || o.Window%time.Second != 0:
		return nil, &Mistake{"window", errors.New("it must be a whole number of seconds")}
	case every < 0 || every%time.Second != 0 || o.Window%every != 0 || o.Window/every > mostPanes:
		return nil, &Mistake{"every", fmt.Errorf("it must be a whole number of seconds that divides the window into 1 to %d equal parts, like 1m for 5m", mostPanes)}
	}
	return &window{seconds: int64(every / time.Second), panes: int64(o.Window / every), zone: time.Local}, nil
}

// sinceMonday is how many seconds of the week had passed at the Unix epoch.
const sinceMonday = 3 * 24 * 3600

// paneAt returns the number of the pane that a time is in. Panes of more than an hour go by the local
// time, so that a day begins at midnight. Shorter ones ignore daylight saving time, so their length
// is constant.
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

// pane has the sums of the messages that came in it.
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
	name  string
	kind  string      // like max
	looks *expression // nil for count, start and end
	slot  int
	site  *site
}

var aggregateKinds = []string{"count", "sum", "average", "min", "max", "first", "last"}

var (
	errNoWindow  = errors.New("the rule has no window: say how long it is, like window: 5m")
	errOfWindows = errors.New("a window has count, start and end, and count(x), sum(x), average(x), min(x), max(x), first(x) and last(x)")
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

// windowValue reads window.count, window.start or window.end.
func (c *compiler) windowValue(name, kind string) error {
	is := map[string]types.Type{"count": types.Int, "start": types.TypeOf(time.Time{}), "end": types.TypeOf(time.Time{})}[kind]
	if is == nil {
		return errOfWindows
	}
	return c.addAggregate(&aggregate{name: name, kind: kind}, is)
}

// aggregate reads a call like window.max(payload).
func (c *compiler) aggregate(n *ast.CallNode, kind string) error {
	if len(n.Arguments) == 0 {
		return c.windowValue(n.String(), kind)
	}
	if len(n.Arguments) > 1 || !slices.Contains(aggregateKinds, kind) {
		return errOfWindows
	}
	looks, err := c.argument(n.Arguments[0])
	if err != nil {
		return err
	}
	if looks.atEnd {
		return errors.New("it takes a value of each message, not one of the window")
	}
	s := &site{option: c.option, source: c.source, node: n, operands: n.Arguments}
	return c.addAggregate(&aggregate{name: n.String(), kind: kind, looks: looks, site: s}, types.Any)
}

func (c *compiler) addAggregate(a *aggregate, is types.Type) error {
	if !c.hasWindow {
		return errNoWindow
	}
	if _, known := c.answers[a.name]; !known {
		a.slot = c.name(a.name, is, true)
		c.aggregates = append(c.aggregates, a)
	}
	return nil
}

// cellOf returns what one message adds.
func (a *aggregate) cellOf(in *reading) (cell, error) {
	if a.looks == nil {
		return cell{Count: 1}, nil
	}
	v, err := a.looks.value(in)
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
	kept, err := value.Keep(v)
	return cell{1, kept}, a.site.fail(err)
}

// join returns one cell for an earlier and a later one.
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

// countInWindow adds a message to its pane, whole or not at all. r.memories.mu is held.
func (r *Rule) countInWindow(in *reading, k *known) error {
	if r.when != nil && !r.when.atEnd {
		if holds, err := passes(in, r.when); !holds {
			return err
		}
	}
	w := r.window
	number := max(w.paneAt(in.message.At), w.open, k.Reported+1) // a late one counts for the next window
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
	r.memories.groups.keep(k, &in.message)
	r.tellPassed(k, false)
	in.trace.note("it counts for the window")
	return nil
}

// nextEnd returns the pane that ends the next non-empty window.
func (k *known) nextEnd() (pane int64, ok bool) {
	if len(k.Panes) == 0 {
		return 0, false
	}
	return max(k.Reported+1, k.Panes[0].Number), true
}

// follow moves the panes when the clock was set back, so that no window waits for it to catch
// up. A difference of one pane does not prove that: a message may be newer than the time that
// the caller has.
func (k *known) follow(now int64) {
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

// end puts into a reading the sums of the window that ends with a pane, and forgets the panes that
// no later one covers.
func (w *window) end(in *reading, k *known, last int64) (err error) {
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
		in.answers[a.slot] = v
		in.trace.read(a.name, v)
	}
	k.Panes = slices.DeleteFunc(k.Panes, func(p pane) bool { return p.Number <= first })
	k.Reported = last
	return err
}
