package rules

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// previous remembers the value before.
type previous struct {
	first        any // nil: there is none
	Before, Last value.Small
	// NumberBefore and LastNumber skip values that are not numbers, such as "unavailable".
	NumberBefore, LastNumber value.Small `json:",omitzero"`
}

func newPrevious(constants []any) (func() memory, error) {
	if len(constants) > 1 {
		return nil, errors.New("it takes a value, and a default to use for the first message")
	}
	return func() memory { return &previous{first: firstOf(constants)} }, nil
}

func (p *previous) see(s sight) (any, error) {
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

// digest is the value if it is small, or else a hash, which shows whether two are the same.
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

// changed remembers the value of the last message that passed.
type changed struct {
	by   any // a number, or seconds; 0 for any change
	now  value.Small
	Told value.Small
}

func newChanged(constants []any) (func() memory, error) {
	if len(constants) == 0 {
		return func() memory { return &changed{by: 0} }, nil
	}
	by := constants[0]
	if d, isTime := period(by); isTime {
		by = d.Seconds()
	}
	if order, _ := value.Compare(by, 0); len(constants) > 1 || order != value.More {
		return nil, errors.New(`it takes a value, and by how much it changes at least: a number above 0, or a time like "10m"`)
	}
	return func() memory { return &changed{by: by} }, nil
}

func (c *changed) see(s sight) (_ any, err error) {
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

// difference is a - b, of times in seconds.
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

// period is the time that an argument like "10m" means.
func period(argument any) (time.Duration, bool) {
	text, _ := argument.(string)
	d, err := time.ParseDuration(text)
	return d, err == nil && d > 0
}

// lasts remembers when its value became true.
type lasts struct {
	atLeast time.Duration
	Since   time.Time // zero: it is not
}

var errLasts = errors.New(`it takes what is to be true, and a time like "10m"`)

func newLasts(constants []any) (func() memory, error) {
	d, ok := period(firstOf(constants))
	if !ok || len(constants) != 1 {
		return nil, errLasts
	}
	return func() memory { return &lasts{atLeast: d} }, nil
}

func (l *lasts) see(s sight) (any, error) { return l.has(s), nil }

func (l *lasts) has(s sight) bool {
	switch v := s.values[0]; {
	case v == nil:
	case v != true:
		l.Since = time.Time{}
	case l.Since.IsZero():
		l.Since = s.at
	}
	return !l.Since.IsZero() && s.at.Sub(l.Since) >= l.atLeast
}

func (l *lasts) passed() {}

// held is like lasts, but is true only once.
type held struct {
	lasts
	Told bool
}

func newHeld(constants []any) (func() memory, error) {
	d, ok := period(firstOf(constants))
	if !ok || len(constants) != 1 {
		return nil, errLasts
	}
	return func() memory { return &held{lasts: lasts{atLeast: d}} }, nil
}

func (h *held) see(s sight) (any, error) {
	isNews := h.has(s) && !h.Told
	h.Told = !h.Since.IsZero() && (h.Told || isNews)
	return isNews, nil
}

// due is when it will be true unless a message comes; zero for never.
func (h *held) due() time.Time {
	if h.Since.IsZero() || h.Told {
		return time.Time{}
	}
	return h.Since.Add(h.atLeast)
}

// hysteresis remembers which of its limits was reached last.
type hysteresis struct{ High bool }

var errHysteresis = errors.New("it takes a number, a lower limit and an upper one, like hysteresis(payload.temp, 19, 21)")

func newHysteresis(constants []any) (func() memory, error) {
	if len(constants) > 0 {
		return nil, errHysteresis
	}
	return func() memory { return new(hysteresis) }, nil
}

func (h *hysteresis) see(s sight) (any, error) {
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
	return h.High, nil
}

func (h *hysteresis) passed() {}

// mostNumbers is how many numbers an average may cover.
const mostNumbers = 100

func newAverage(constants []any) (func() memory, error) {
	if len(constants) == 1 {
		if d, ok := period(constants[0]); ok {
			return func() memory { return &averageInTime{slot: max(1, d/slots)} }, nil
		}
		if n, ok := constants[0].(int); ok && n > 0 && n <= mostNumbers {
			return func() memory { return &averageOfLast{most: n} }, nil
		}
	}
	return nil, fmt.Errorf(`it takes a number, and of how many it is the average: 1 to %d, or a time like "10m"`, mostNumbers)
}

// number returns what an average takes of a message. Sums of such numbers stay finite.
func (s *sight) number() (n float64, ok bool) {
	n, ok = value.Float(inSeconds(s.values[0]))
	return n, ok && !s.again && math.Abs(n) < 1e290
}

// averageOfLast remembers the last numbers.
type averageOfLast struct {
	most    int
	Next    uint // place of the oldest, when there are enough
	Numbers []float64
}

func (a *averageOfLast) see(s sight) (any, error) {
	if n, ok := s.number(); ok && len(a.Numbers) < a.most {
		a.Numbers = append(a.Numbers, n)
	} else if ok {
		a.Next %= uint(a.most)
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

func (a *averageOfLast) passed() {}

// slots is how many parts a period is divided into; the oldest part is dropped as a whole.
const slots = 30

// averageInTime remembers the sums of parts of its time.
type averageInTime struct {
	slot  time.Duration
	Parts [slots]struct {
		Number int64   `json:"n,omitzero"` // of the slot, since 1970
		Sum    float64 `json:"s,omitzero"`
		Count  int     `json:"c,omitzero"`
	}
}

func (a *averageInTime) see(s sight) (any, error) {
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

func (a *averageInTime) passed() {}
