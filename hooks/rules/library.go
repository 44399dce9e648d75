package rules

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/bits"
	"reflect"
	"slices"
	"strings"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/builtin"
	"github.com/expr-lang/expr/vm/runtime"

	"github.com/linnetmq/linnet/hooks/rules/internal/value"
)

// libraryFunc is a function that rules add to the language, or that replaces a builtin that would round
// integers.
type libraryFunc struct {
	minArgs, maxArgs int    // the number of arguments
	example          string // of a call
	run              function
	// prepare builds run for one call, if the function needs more than its argument values.
	prepare func(c *compiler, arguments []ast.Node) (function, error)
}

var library = func() map[string]*libraryFunc {
	all := map[string]*libraryFunc{
		"lookup":    {2, 2, `lookup("devices", client_id)`, nil, (*compiler).lookup},
		"latest":    {1, 2, `latest("garden/temp") or latest("garden/temp", "10m")`, nil, (*compiler).latestOf},
		"emqx":      {2, math.MaxInt, emqxExample, nil, prepareEMQX},
		"without":   {2, math.MaxInt, `without(payload, "rssi", "uptime")`, without, nil},
		"fromJSON":  {1, 1, "fromJSON(payload.text)", parseJSON, nil},
		"int":       {1, 1, "int(payload.count)", toInt, nil},
		"float":     {1, 1, "float(payload.temp)", toFloat, nil},
		"abs":       {1, 1, "abs(payload.temp)", abs, nil},
		"floor":     {1, 1, "floor(payload.temp)", rounding(math.Floor), nil},
		"ceil":      {1, 1, "ceil(payload.temp)", rounding(math.Ceil), nil},
		"round":     {1, 2, "round(payload.temp) or round(payload.temp, 2)", rounding(math.Round), nil},
		"min":       {1, math.MaxInt, "min(payload.a, payload.b) or min(payload.list)", extreme(value.Less), nil},
		"max":       {1, math.MaxInt, "max(payload.a, payload.b) or max(payload.list)", extreme(value.More), nil},
		"fromHex":   {1, 1, "fromHex(payload.data)", fromHex, nil},
		"toHex":     {1, 1, "toHex(bytes)", ofBytes(func(b []byte, _ []any) (any, error) { return hex.EncodeToString(b), nil }), nil},
		"toBase64":  {1, 1, "toBase64(bytes)", ofBytes(func(b []byte, _ []any) (any, error) { return base64.StdEncoding.EncodeToString(b), nil }), nil},
		"swapWords": {1, 1, "swapWords(bytes[0:4])", ofBytes(swapWords), nil},
		"toBytes":   {2, 2, `toBytes(payload.registers, "uint16be")`, nil, toBytes},
		"bitshl":    {2, 2, "bitshl(payload.high, 16)", shiftLeft, nil},
		"bit":       {2, 2, "bit(payload.flags, 3)", bit, nil},
		"bits":      {3, 3, "bits(payload.flags, 4, 2)", someBits, nil},
	}
	for name, format := range value.Formats() {
		all[name] = &libraryFunc{1, 2, name + "(bytes, 2)", numberIn(format), nil}
	}
	return all
}()

// called returns the code for a call of a library function, or of a method like at.Hour().
func (b *builder) called(n *ast.CallNode) code {
	if callee, ok := n.Callee.(*ast.MemberNode); ok {
		return b.apply(n, method(callee), slices.Concat([]ast.Node{callee.Node}, n.Arguments)...)
	}
	var err error
	t := library[n.Callee.String()]
	switch {
	case t == nil:
		err = errors.New("not a function")
	case len(n.Arguments) < t.minArgs || len(n.Arguments) > t.maxArgs:
		err = fmt.Errorf("wrong number of arguments; example: %s", t.example)
	case t.prepare == nil:
		return b.apply(n, t.run, n.Arguments...)
	default:
		var f function
		if f, err = t.prepare(b.compiler, n.Arguments); err == nil {
			return b.apply(n, f, n.Arguments...)
		}
	}
	b.errorAt(n, err)
	return nil
}

// method calls a method of its first value, with the others as arguments.
func method(callee *ast.MemberNode) function {
	name, _ := constant(callee.Property)
	return func(r *evalContext, values []any) (any, error) {
		if values[0] == nil && callee.Optional {
			return nil, nil
		}
		if err := r.spend(libraryStep + value.Size(values[1:], r.stepsLeft)); err != nil {
			return nil, err
		}
		return guarded(func() any {
			f := reflect.ValueOf(runtime.Fetch(values[0], name))
			in := make([]reflect.Value, len(values)-1)
			for i, v := range values[1:] {
				if in[i] = reflect.ValueOf(v); value.KindOf(v) == value.Whole && f.Type().In(i).Kind() != reflect.String {
					in[i] = in[i].Convert(f.Type().In(i))
				}
			}
			return f.Call(in)[0].Interface()
		})
	}
}

// libraryStep is the cost of a call that uses reflection.
const libraryStep = 8

// builtinSteps returns the cost of calling an expr builtin.
func builtinSteps(name string, values []any, limit int) int {
	switch name {
	case "len", "type", "first", "last", "take", "now":
		if _, isText := firstOf(values).(string); !isText {
			return 1
		}
	case "get":
		return libraryStep + value.Size(values[min(1, len(values)):], limit)
	case "timezone", "date":
		if name == "timezone" || len(values) > 2 { // it reads a file
			return 1000 + value.Size(values, limit)
		}
	}
	n := int64(value.Size(values, limit)) + int64(bytesAmong(values))
	switch list, _ := firstOf(values).([]any); {
	case name == "sort" || name == "median":
		n *= int64(bits.Len64(uint64(n)))
	case name == "uniq" && int64(len(list))+2 < n: // lists and objects are compared with each other
		n += n * int64(len(list)) / 16
	case (name == "split" || name == "splitAfter") && len(values) > 1: // it builds all parts before it counts them
		text, _ := values[0].(string)
		separator, _ := values[1].(string)
		parts := strings.Count(text, separator)
		if limit, ok := value.Int(values[len(values)-1]); ok && limit >= 0 {
			parts = min(parts, limit)
		}
		n += 2 * int64(parts)
	case name == "trim" && len(values) == 2:
		n *= int64(value.Size(values[1], limit))
	}
	return int(min(libraryStep+n, int64(limit)+1))
}

// bytesAmong returns the total length of the byte slices among values. List functions treat each byte as an
// element.
func bytesAmong(values []any) (n int) {
	for _, v := range values {
		b, _ := v.([]byte)
		n += len(b)
	}
	return n
}

func firstOf(values []any) any {
	if len(values) == 0 {
		return nil
	}
	return values[0]
}

// builtinNamed returns the expr builtin with the given name.
func builtinNamed(name string) function {
	f := builtin.Builtins[builtin.Index[name]]
	return func(r *evalContext, values []any) (any, error) {
		if err := r.spend(builtinSteps(name, values, r.stepsLeft)); err != nil {
			return nil, err
		}
		if name == "toJSON" || name == "upper" || name == "lower" { // they would replace bytes with U+FFFD
			if _, err := value.AppendJSON(nil, values[0]); errors.Is(err, value.ErrNotUTF8) {
				return nil, err
			}
		}
		var made uint // bytes or elements
		var failure error
		v, err := guarded(func() (v any) {
			switch {
			case f.Fast != nil:
				v = f.Fast(values[0])
			case f.Safe != nil:
				v, made, failure = f.Safe(uint(r.stepsLeft), values...)
			default:
				v, failure = f.Func(values...)
			}
			return v
		})
		switch {
		case failure != nil && strings.Contains(failure.Error(), "memory budget"):
			return nil, errSteps
		case failure != nil || err != nil: // its text is Go's, and contains the message's values
			return nil, value.ErrKinds
		}
		return v, r.spend(int(made))
	}
}

// toString is the language's string(), except that 1234567.5 does not become "1.2345675e+06", and that a
// missing value is an error instead of "<nil>". A result that is only tested, as in string(payload.code) != "0",
// cannot reach a message, so there a value may be missing.
func toString(onlyTested bool) function {
	general := builtinNamed("string")
	return func(r *evalContext, values []any) (any, error) {
		switch kind := value.KindOf(values[0]); {
		case kind == value.Missing && !onlyTested:
			return nil, value.ErrKinds
		case kind == value.Fraction:
			if text, err := value.AppendJSON(nil, values[0]); err == nil { // not NaN or infinity
				return string(text), r.spend(libraryStep)
			}
		}
		return general(r, values)
	}
}

func without(r *evalContext, values []any) (any, error) {
	object, ok := values[0].(map[string]any)
	if !ok {
		return nil, value.ErrKinds
	}
	if err := r.spend(objectSteps*len(object) + value.Size(values[1:], r.stepsLeft)); err != nil {
		return nil, err
	}
	object = maps.Clone(object)
	for _, v := range values[1:] {
		name, ok := v.(string)
		if !ok {
			return nil, errName
		}
		delete(object, name)
	}
	return object, nil
}

func parseJSON(r *evalContext, values []any) (any, error) {
	return ofBytes(func(text []byte, _ []any) (any, error) {
		if err := r.spend(parsingSteps(text)); err != nil {
			return nil, err
		}
		return fromJSON(text)
	})(r, values)
}

func toInt(r *evalContext, values []any) (any, error) {
	if isForLibrary(values[0], nil) { // like at.Month()
		return guarded(func() any { return builtin.Int(values[0]) })
	}
	if err := r.spendOn(values[0]); err != nil {
		return nil, err
	}
	return value.Truncate(values[0])
}

func toFloat(r *evalContext, values []any) (any, error) {
	if err := r.spendOn(values[0]); err != nil {
		return nil, err
	}
	if f, ok := value.Float(values[0]); ok {
		return f, nil
	}
	return guarded(func() any { return builtin.Float(values[0]) })
}

func abs(_ *evalContext, values []any) (any, error) {
	switch order, ok := value.Compare(values[0], 0); {
	case !ok:
		return guarded(func() any { return builtin.Abs(values[0]) })
	case order == value.Less:
		return negate(values[0])
	}
	return values[0], nil
}

var errDigits = errors.New("the number of digits must be an integer from 0 to 15")

// rounding returns a function that rounds, to a number of digits if it has a second argument.
func rounding(round func(float64) float64) function {
	return func(_ *evalContext, values []any) (any, error) {
		f, ok := value.Float(values[0])
		if !ok {
			return nil, value.ErrKinds
		}
		digits := 0
		if len(values) > 1 {
			if digits, ok = value.Int(values[1]); !ok || digits < 0 || digits > 15 {
				return nil, errDigits
			}
		}
		scale := math.Pow10(digits)
		if math.Abs(f*scale) >= 1<<53 { // it has no more digits
			return values[0], nil
		}
		return round(f*scale)/scale + 0, nil // not -0
	}
}

// extreme returns a function that finds the least or greatest number or duration, also within lists.
func extreme(order value.Order) function {
	var among func(r *evalContext, best any, values []any) (any, error)
	among = func(r *evalContext, best any, values []any) (any, error) {
		err := r.spend(bytesAmong(values))
		for i := 0; i < len(values) && err == nil; i++ {
			v, is := values[i], order
			if list, ok := value.Elements(v); ok {
				best, err = among(r, best, list)
				continue
			}
			if _, ok := value.Float(v); !ok && value.KindOf(v) != value.Duration {
				err = value.ErrKinds
			} else if best != nil {
				is, err = r.compare(v, best)
			}
			if is == order {
				best = v
			}
		}
		return best, err
	}
	return func(r *evalContext, values []any) (any, error) {
		if err := r.spendOn(values); err != nil {
			return nil, err
		}
		return among(r, nil, values)
	}
}
