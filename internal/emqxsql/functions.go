package emqxsql

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
)

type function func(e *evaluation, arguments []any) any

// functions lists the supported SQL functions, by name and number of arguments. parser.call handles
// regex_match.
var functions = map[string]function{
	"is_null/1":         func(_ *evaluation, v []any) any { return boolAtom(v[0] == undefined) },
	"is_not_null/1":     func(_ *evaluation, v []any) any { return boolAtom(v[0] != undefined) },
	"is_null_var/1":     func(_ *evaluation, v []any) any { return boolAtom(v[0] == undefined || v[0] == null) },
	"is_not_null_var/1": func(_ *evaluation, v []any) any { return boolAtom(v[0] != undefined && v[0] != null) },
	"is_str/1":          func(_ *evaluation, v []any) any { return boolAtom(is[string](v[0])) },
	"is_num/1":          func(_ *evaluation, v []any) any { return boolAtom(rank(v[0]) == 0) },
	"coalesce/2":        coalesce,

	"abs/1":   abs,
	"ceil/1":  func(e *evaluation, v []any) any { return e.rounded(v[0], math.Ceil) },
	"floor/1": func(e *evaluation, v []any) any { return e.rounded(v[0], math.Floor) },
	"round/1": func(e *evaluation, v []any) any { return e.rounded(v[0], math.Round) },
	"int/1":   convertToInt,
	"float/1": convertToFloat,

	"str/1":   func(e *evaluation, v []any) any { return e.text(v[0]) },
	"lower/1": func(e *evaluation, v []any) any { return e.mapCase(e.unicode(v[0]), strings.ToLower) },
	"upper/1": func(e *evaluation, v []any) any {
		return e.mapCase(strings.ReplaceAll(e.unicode(v[0]), "ß", "SS"), strings.ToUpper)
	},
	"trim/1":   func(e *evaluation, v []any) any { return strings.Trim(e.unicode(v[0]), whiteSpace) },
	"concat/2": concat,
	"split/2":  split,
	"tokens/2": tokens,
	"nth/2":    nth,

	"json_decode/1":   func(e *evaluation, v []any) any { return e.mustDecode(v[0]) },
	"json_encode/1":   func(e *evaluation, v []any) any { return string(e.encode(nil, v[0])) },
	"base64_encode/1": func(e *evaluation, v []any) any { return base64.StdEncoding.EncodeToString([]byte(e.binary(v[0]))) },
	"bin2hexstr/1":    func(e *evaluation, v []any) any { return fmt.Sprintf("%X", e.binary(v[0])) },
}

// whiteSpace is Unicode's Pattern_White_Space, which Erlang's string:trim removes.
const whiteSpace = "\t\n\v\f\r \u0085\u200e\u200f\u2028\u2029"

func (p *parser) call(name string, arguments []*node) *node {
	n := &node{op: opCall, operands: arguments, function: functions[name+"/"+strconv.Itoa(len(arguments))]}
	if name == "regex_match" && len(arguments) == 2 {
		var err error
		if n.function, err = matcher(arguments[1].value); err != nil {
			p.fail("regex_match: %w", err)
		}
	} else if n.function == nil {
		p.fail("the function %s is not supported, or not with this number of arguments (%d); see rule-reference.md for Linnet's functions", name, len(arguments))
	}
	return n
}

// matcher builds the regex_match function for a pattern. EMQX's PCRE matches bytes, and its $ also matches
// before a final line feed.
func matcher(pattern any) (function, error) {
	text, ok := pattern.(string)
	if !ok {
		return nil, errors.New("the pattern must be a string literal")
	}
	tree, err := syntax.Parse(latin1(text), syntax.Perl)
	if err != nil {
		return nil, err
	}
	allowFinalLineFeed(tree)
	re, err := regexp.Compile(tree.String())
	if err != nil {
		return nil, err
	}
	program, err := syntax.Compile(tree.Simplify())
	return func(e *evaluation, v []any) any {
		text := e.flatten(v[0])
		return boolAtom(e.spend(min(len(text), 1<<15)*min(len(program.Inst), 1<<15)+len(text)) && re.MatchString(latin1(text)))
	}, err
}

// flatten reads a string, or a nested list of strings and bytes, which Erlang calls iodata.
func (e *evaluation) flatten(v any) string {
	list, ok := v.([]any)
	if !ok {
		return e.binary(v)
	}
	var all []byte
	for i := 0; i < len(list) && e.spend(0); i++ {
		if n, ok := list[i].(*big.Int); ok && n.Sign() >= 0 && n.BitLen() <= 8 {
			all = append(all, n.FillBytes([]byte{0})...)
		} else {
			all = append(all, e.flatten(list[i])...)
		}
	}
	return string(all)
}

func allowFinalLineFeed(re *syntax.Regexp) {
	for _, sub := range re.Sub {
		allowFinalLineFeed(sub)
	}
	if re.Op == syntax.OpEndText && re.Flags&syntax.WasDollar != 0 {
		lineFeed := &syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune{'\n'}}
		*re = syntax.Regexp{Op: syntax.OpConcat, Sub: []*syntax.Regexp{{Op: syntax.OpQuest, Sub: []*syntax.Regexp{lineFeed}}, {Op: syntax.OpEndText}}}
	}
}

// latin1 converts each byte to a character.
func latin1(text string) string {
	var b strings.Builder
	for i := range len(text) {
		b.WriteRune(rune(text[i]))
	}
	return b.String()
}

func coalesce(_ *evaluation, v []any) any {
	if v[0] == undefined {
		return v[1]
	}
	return v[0]
}

// abs accepts only integers, as in EMQX.
func abs(e *evaluation, v []any) any {
	if n, ok := v[0].(*big.Int); ok {
		return new(big.Int).Abs(n)
	}
	return e.fail(errType)
}

func (e *evaluation) rounded(v any, round func(float64) float64) any {
	if f, ok := v.(float64); ok {
		v, _ = big.NewFloat(round(f)).Int(nil)
	}
	if !is[*big.Int](v) {
		return e.fail(errType)
	}
	return v
}

// numeric reads a string as a number, and returns any other term as it is.
func (e *evaluation) numeric(v any) any {
	switch v.(type) {
	case string, []any:
		return e.number(e.text(v))
	}
	return v
}

func convertToInt(e *evaluation, v []any) any {
	switch v[0] {
	case atomTrue:
		return integer(1)
	case atomFalse:
		return integer(0)
	}
	return e.rounded(e.numeric(v[0]), math.Floor)
}

func convertToFloat(e *evaluation, v []any) any {
	if f, ok := toFloat(e.numeric(v[0])); ok {
		return e.finite(f)
	}
	return e.fail(errType)
}

var (
	// specialCasing covers the characters of Unicode's SpecialCasing.txt, other than ß, whose case mapping
	// has several characters.
	specialCasing    = regexp.MustCompile(`[\x{130}\x{149}\x{1F0}\x{390}\x{3B0}\x{587}\x{1E96}-\x{1E9A}\x{1F50}-\x{1FFC}\x{FB00}-\x{FB17}]`)
	errSpecialCasing = errors.New("upper and lower do not support ligatures and other characters that expand to several characters")
)

func (e *evaluation) mapCase(text string, to func(string) string) any {
	if specialCasing.MatchString(text) {
		return e.fail(errSpecialCasing)
	}
	return to(text)
}

func concat(e *evaluation, v []any) any { return e.unicode(e.text(v[0]) + e.text(v[1])) }

func split(e *evaluation, v []any) any {
	parts, separator := []string{e.binary(v[0])}, e.binary(v[1])
	if separator != "" {
		parts = strings.Split(parts[0], separator)
	}
	return e.nonEmpty(parts)
}

// tokens splits at each byte of the second argument. For Erlang, CR LF is one character, which neither byte matches.
func tokens(e *evaluation, v []any) any {
	text, separators := e.binary(v[0]), e.binary(v[1])
	var splits [256]bool
	for _, b := range []byte(separators) {
		splits[b] = true
	}
	var parts []string
	start := 0
	for i := 0; i < len(text); i++ {
		if strings.HasPrefix(text[i:], "\r\n") {
			i++
		} else if splits[text[i]] {
			parts, start = append(parts, text[start:i]), i+1
		}
	}
	return e.nonEmpty(append(parts, text[start:]))
}

func (e *evaluation) nonEmpty(parts []string) []any {
	e.spend(16 * len(parts))
	list := []any{}
	for _, part := range slices.DeleteFunc(parts, func(part string) bool { return part == "" }) {
		list = append(list, part)
	}
	return list
}

var errNth = errors.New("the position passed to nth is out of range")

func nth(e *evaluation, v []any) any {
	n, ok := v[0].(*big.Int)
	list, _ := v[1].([]any)
	if !ok || n.Sign() <= 0 || n.Cmp(integer(len(list))) > 0 {
		return e.fail(errNth)
	}
	return list[n.Int64()-1]
}
