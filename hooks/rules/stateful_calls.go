package rules

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// previous is the state of previous(): the value in the previous message.
type previous struct {
	first        any // the default for the first message; nil if not given
	Before, Last value.Small
	// NumberBefore and LastNumber skip values that are not numbers, such as "unavailable".
	NumberBefore, LastNumber value.Small `json:",omitzero"`
}

func newPrevious(constants []any) (func() callState, error) {
	if len(constants) > 1 {
		return nil, errors.New("expected a value and an optional default for the first message")
	}
	return func() callState { return &previous{first: firstOf(constants)} }, nil
}

func (p *previous) observe(s observation) (any, error) {
	if !s.again {
		now, err := value.Keep(s.values[0])
		if err != nil {
			return nil, err
		}
		if isNumber(p.Last.V) {
			p.LastNumber = p.Last
		}
		if p.Before, p.NumberBefore = p.Last, p.LastNumber; now.V != nil && !isNaN(now.V) {
			p.Last = now
		}
	}
	before := p.Before.V
	if s.numeric && isNumber(s.values[0]) {
		before = p.NumberBefore.V
	}
	switch {
	case before != nil:
		return before, nil
	case p.first != nil:
		return p.first, nil
	}
	return s.values[0], nil
}

func (p *previous) passed() {}

func isNumber(v any) bool {
	_, ok := value.Float(v)
	return ok && !isNaN(v)
}

func isNaN(v any) bool {
	f, ok := v.(float64)
	return ok && math.IsNaN(f)
}

// digest returns v itself if it is small, and otherwise a hash that can be compared for equality.
func digest(v any) (value.Small, error) {
	if f, ok := v.(float64); ok && (math.IsNaN(f) || math.IsInf(f, 0)) { // no distance can be measured from it
		v = fmt.Sprint(f)
	}
	if small, err := value.Keep(v); err == nil {
		return small, nil
	}
	text, err := value.AppendJSON(nil, v)
	if errors.Is(err, value.ErrNotUTF8) {
		text, err = fmt.Appendf(nil, "%#v", v), nil
	}
	sum := sha256.Sum256(text)
	return value.Small{V: string(sum[:])}, err
}

// changed is the state of changed(). Told is the value in the last message that passed.
type changed struct {
	by   any // a number, or seconds; 0 for any change
	now  value.Small
	Told value.Small
}

func newChanged(constants []any) (func() callState, error) {
	if len(constants) == 0 {
		return func() callState { return &changed{by: 0} }, nil
	}
	by := constants[0]
	if d, isTime := period(by); isTime {
		by = d.Seconds()
	}
	if order, _ := value.Compare(by, 0); len(constants) > 1 || order != value.More {
		return nil, errors.New(`expected a value and an optional minimum change: a number above 0, or a duration such as "10m"`)
	}
	return func() callState { return &changed{by: by} }, nil
}

func (c *changed) observe(s observation) (_ any, err error) {
	if c.now, err = digest(s.values[0]); err != nil || c.now.V == nil {
		return false, err
	}
	distance, err := difference(c.now.V, c.Told.V)
	if err != nil || isNaN(distance) { // they are not two numbers
		return c.Told != c.now, nil
	}
	if order, _ := value.Compare(distance, 0); order == value.Same {
		return false, nil
	} else if order == value.Less {
		distance, err = negate(distance)
	}
	if f, ok := distance.(float64); ok {
		distance = f + roundingError(c.now.V) + roundingError(c.Told.V) + roundingError(f)
	}
	order, _ := value.Compare(distance, c.by)
	return order&(value.Same|value.More) != 0, err
}

// roundingError bounds how far a float64 is from the decimal number that it was read from. Without
// this allowance, the step from 20.1 to 20.2 would be less than 0.1.
func roundingError(v any) float64 {
	f, _ := v.(float64)
	return math.Abs(f) * 0x1p-52
}

// difference returns a - b, in seconds for times and durations.
func difference(a, b any) (any, error) {
	x, isTime := a.(time.Time)
	if y, ok := b.(time.Time); ok && isTime {
		return x.Sub(y).Seconds(), nil
	}
	return value.Subtract(inSeconds(a), inSeconds(b))
}

// inSeconds returns a time or a duration as a number, all else as it is.
func inSeconds(v any) any {
	switch v := v.(type) {
	case time.Duration:
		return v.Seconds()
	case time.Time:
		return float64(v.UnixMicro()) / 1e6 //arch:ok it is told, and compared with others
	}
	return v
}

func (c *changed) passed() {
	if c.now.V != nil {
		c.Told = c.now
	}
}

// period parses a duration argument like "10m".
func period(argument any) (time.Duration, bool) {
	text, _ := argument.(string)
	d, err := time.ParseDuration(text)
	return d, err == nil && d > 0
}

// lasts is the state of lasts(): when its value became true.
type lasts struct {
	atLeast time.Duration
	Since   time.Time // zero while the value is not true
	Causes  []string  `json:",omitempty"` // the alternatives that keep it true; any, if none is known
}

var errLasts = errors.New(`expected a condition and a duration such as "10m"`)

func newLasts(constants []any) (func() callState, error) {
	d, ok := period(firstOf(constants))
	if !ok || len(constants) != 1 {
		return nil, errLasts
	}
	return func() callState { return &lasts{atLeast: d} }, nil
}

func (l *lasts) observe(s observation) (any, error) { return l.has(s), nil }

func (l *lasts) has(s observation) bool {
	v := s.values[0]
	if len(s.met)+len(s.open) > 0 {
		isNoCause := func(name string) bool {
			return l.Since.IsZero() || len(l.Causes) > 0 && !slices.Contains(l.Causes, name)
		}
		if l.Causes = append(slices.DeleteFunc(s.open, isNoCause), s.met...); v == nil {
			v = len(l.Causes) > 0
		}
	}
	switch {
	case v == nil:
	case v != true:
		l.Since, l.Causes = time.Time{}, nil
	case l.Since.IsZero():
		l.Since = s.at
	}
	return !l.Since.IsZero() && s.at.Sub(l.Since) >= l.atLeast
}

func (l *lasts) passed() {}

// held is like lasts, but is true only once. Told records that it has been.
type held struct {
	lasts
	Told bool
}

func newHeld(constants []any) (func() callState, error) {
	d, ok := period(firstOf(constants))
	if !ok || len(constants) != 1 {
		return nil, errLasts
	}
	return func() callState { return &held{atLeast: d} }, nil
}

func (h *held) observe(s observation) (any, error) {
	fires := h.has(s) && !h.Told
	h.Told = !h.Since.IsZero() && (h.Told || fires)
	return fires, nil
}

// due returns when the call will become true unless a message arrives, or zero for never.
func (h *held) due() time.Time {
	if h.Since.IsZero() || h.Told {
		return time.Time{}
	}
	return h.Since.Add(h.atLeast)
}

// hysteresis is the state of hysteresis(): which threshold was reached last.
type hysteresis struct {
	High     bool
	aboveLow bool // the last value was above the lower limit
}

var errHysteresis = errors.New("expected a number, a lower limit and an upper limit, for example hysteresis(payload.temp, 19, 21)")

func newHysteresis(constants []any) (func() callState, error) {
	if len(constants) > 0 {
		return nil, errHysteresis
	}
	return func() callState { return new(hysteresis) }, nil
}

func (h *hysteresis) observe(s observation) (any, error) {
	x, low, high := s.values[0], s.values[1], s.values[2]
	if x == nil {
		return h.High, nil
	}
	toLow, isNumber := value.Compare(x, low)
	toHigh, ok := value.Compare(x, high)
	switch limits, _ := value.Compare(low, high); {
	case !isNumber || !ok:
		return nil, value.ErrKinds
	case limits == value.More:
		return nil, errHysteresis
	case toHigh&(value.Same|value.More) != 0:
		h.High = true
	case toLow&(value.Same|value.Less) != 0:
		h.High = false
	}
	h.aboveLow = toLow == value.More
	return h.High, nil
}

func (h *hysteresis) passed() {}

// maxAverageCount is how many numbers an average may cover.
const maxAverageCount = 100

func newAverage(constants []any) (func() callState, error) {
	if len(constants) == 1 {
		if d, ok := period(constants[0]); ok {
			return func() callState { return &timeAverage{slot: max(1, d/slots)} }, nil
		}
		if n, ok := constants[0].(int); ok && n > 0 && n <= maxAverageCount {
			return func() callState { return &countAverage{limit: n} }, nil
		}
	}
	return nil, fmt.Errorf(`expected a number and the span to average over: 1 to %d values, or a duration such as "10m"`, maxAverageCount)
}

// number returns the value that a message contributes to an average. Sums of such numbers stay finite.
func (s *observation) number() (n float64, ok bool) {
	n, ok = value.Float(inSeconds(s.values[0]))
	return n, ok && !s.again && math.Abs(n) < 1e290
}

// countAverage is the state of a moving average over a number of values.
type countAverage struct {
	limit   int
	Next    uint // index of the oldest number, once the ring is full
	Numbers []float64
}

func (a *countAverage) observe(s observation) (any, error) {
	if n, ok := s.number(); ok && len(a.Numbers) < a.limit {
		a.Numbers = append(a.Numbers, n)
	} else if ok {
		a.Next %= uint(a.limit)
		a.Numbers[a.Next] = n
		a.Next++
	}
	if len(a.Numbers) == 0 {
		return nil, nil
	}
	sum := 0.0
	for _, n := range a.Numbers {
		sum += n
	}
	return sum / float64(len(a.Numbers)), nil
}

func (a *countAverage) passed() {}

// slots is how many parts a period is divided into; the oldest part is dropped as a whole.
const slots = 30

// timeAverage is the state of a moving average over a duration, which it divides into slots.
type timeAverage struct {
	slot  time.Duration
	Parts [slots]struct {
		Number int64   `json:"n,omitzero"` // of the slot, since 1970
		Sum    float64 `json:"s,omitzero"`
		Count  int     `json:"c,omitzero"`
	}
}

func (a *timeAverage) observe(s observation) (any, error) {
	now := s.at.UnixNano() / int64(a.slot) //arch:ok the time of a message, as it was told
	if n, ok := s.number(); ok {
		part := &a.Parts[uint64(now)%slots]
		if part.Number != now {
			part.Number, part.Sum, part.Count = now, 0, 0
		}
		part.Sum += n
		part.Count++
	}
	sum, count := 0.0, 0
	for _, part := range a.Parts {
		if part.Number > now-slots && part.Number <= now {
			sum, count = sum+part.Sum, count+part.Count
		}
	}
	if count == 0 {
		return nil, nil
	}
	return sum / float64(count), nil
}

func (a *timeAverage) passed() {}
