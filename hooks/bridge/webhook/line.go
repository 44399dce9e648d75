package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// line is a template for InfluxDB's line protocol: measurement,tag=value field=value time. See "Line
// protocol" in the InfluxDB 2 reference, whose rules also apply to versions 1 and 3.
type line struct {
	measurement *bridge.Template
	tags        []pair
	fields      []pair
	time        *bridge.Template // nil: the server assigns the time
	templates   []*bridge.Template
}

// pair is a tag or a field.
type pair struct {
	key   *bridge.Template // nil: the value is a JSON object that has the keys
	value *bridge.Template
	kind  kind // of a field
}

// kind is the type of a field's value.
type kind int

const (
	jsonField     kind = iota // the type that it has in JSON
	integerField              // an integer: a placeholder followed by i
	textField                 // a quoted string
	constantField             // a literal
)

const lineExample = "climate,room=${topic[1]} temp=${payload.temp} ${at.ns}"

func parseLine(text string) (l *line, err error) {
	sections := split(strings.TrimSpace(text), ' ')
	if len(sections) < 2 || len(sections) > 3 || strings.ContainsAny(strings.TrimSpace(text), "\r\n") {
		return nil, errors.New("expected one line with the measurement and tags, the fields and the timestamp, separated by spaces, for example " + lineExample)
	}
	l = new(line)
	names := split(sections[0], ',')
	l.measurement, err = l.parse(unescapeName.Replace(names[0]), bridge.Text)
	if err == nil {
		l.tags, err = parseEach(names[1:], l.parseTag)
	}
	if err == nil {
		l.fields, err = parseEach(split(sections[1], ','), l.parseField)
	}
	if err == nil && len(sections) == 3 {
		l.time, err = l.parse(sections[2], bridge.Text)
	}
	return l, err
}

// split splits a template at each occurrence of a character that is not escaped, quoted or inside a
// placeholder.
func split(text string, at byte) (all []string) {
	start, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '\\':
			i++
		case strings.HasPrefix(text[i:], "${"):
			i += max(bridge.PlaceLength(text[i:])-1, 0)
		case text[i] == '"':
			quoted = !quoted
		case text[i] == at && !quoted:
			all, start = append(all, text[start:i]), i+1
		}
	}
	return append(all, text[start:])
}

var (
	unescapeName = strings.NewReplacer(`\ `, " ", `\,`, ",", `\=`, "=")
	unescapeText = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
	constant     = regexp.MustCompile(`^(-?[0-9]+[iu]|-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?|true|false)$`)
)

func parseEach(items []string, parse func(string) (pair, error)) (all []pair, _ error) {
	for _, text := range items {
		p, err := parse(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", text, err)
		}
		all = append(all, p)
	}
	return all, nil
}

func (l *line) parse(text string, syntax bridge.Syntax) (*bridge.Template, error) {
	if text == "" {
		return nil, errors.New("a name or a value is missing; use a line such as " + lineExample)
	}
	t, err := bridge.ParseTemplate(text, syntax)
	l.templates = append(l.templates, t)
	return t, err
}

func (l *line) parseTag(text string) (p pair, err error) {
	sides := split(text, '=')
	if len(sides) != 2 {
		return p, errors.New("expected a tag such as room=${topic[1]}")
	}
	if p.key, err = l.parse(unescapeName.Replace(sides[0]), bridge.Text); err == nil {
		p.value, err = l.parse(unescapeName.Replace(sides[1]), bridge.Text)
	}
	return p, err
}

func (l *line) parseField(text string) (p pair, err error) {
	sides := split(text, '=')
	value, syntax := sides[len(sides)-1], bridge.JSON
	switch whole, isWhole := strings.CutSuffix(value, "i"); {
	case len(sides) <= 2 && isPlaceholder(value):
	case len(sides) == 2 && isWhole && isPlaceholder(whole):
		p.kind, value = integerField, whole
	case len(sides) == 2 && len(value) > 2 && value[0] == '"' && value[len(value)-1] == '"':
		p.kind, value, syntax = textField, unescapeText.Replace(value[1:len(value)-1]), bridge.Text
	case len(sides) == 2 && constant.MatchString(value):
		p.kind, syntax = constantField, bridge.Text
	default:
		return p, errors.New(`expected a field such as temp=${payload.temp}, count=${payload.count}i or unit="text", or ${payload} for all of the payload's fields`)
	}
	if p.value, err = l.parse(value, syntax); err == nil && len(sides) == 2 {
		p.key, err = l.parse(unescapeName.Replace(sides[0]), bridge.Text)
	}
	return p, err
}

// isPlaceholder reports whether text is exactly one placeholder.
func isPlaceholder(text string) bool {
	return strings.HasPrefix(text, "${") && bridge.PlaceLength(text) == len(text)
}

// of returns the line of a message.
func (l *line) of(m *bridge.Message) ([]byte, error) {
	var w lineWriter
	w.measurement(l.measurement.Text(m))
	for _, tag := range l.tags {
		w.tag(tag.key.Text(m), tag.value.Text(m))
	}
	for _, f := range l.fields {
		switch {
		case f.key == nil:
			w.object(f.value.Append(nil, m))
		case f.kind == textField:
			w.textField(f.key.Text(m), f.value.Text(m))
		case f.kind == constantField:
			w.field(f.key.Text(m), f.value.Text(m))
		case f.kind == integerField:
			w.integerField(f.key.Text(m), f.value.Append(nil, m))
		default:
			w.jsonField(f.key.Text(m), f.value.Append(nil, m))
		}
	}
	if w.fields == 0 {
		w.err = cmp.Or(w.err, errors.New("the message has none of the fields"))
	}
	if l.time != nil {
		w.time(l.time.Text(m))
	}
	return append(w.text, '\n'), w.err
}
