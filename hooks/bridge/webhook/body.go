package webhook

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// body builds the body for a message, and joins the bodies of several.
type body struct {
	of          func(m *bridge.Message) ([]byte, error)
	templates   []*bridge.Template
	contentType string

	shared                 bool // several bodies can share one request
	before, between, after string
}

const (
	bodiesPlaceholder = "${bodies}"
	webhookBatch      = `{"events":[` + bodiesPlaceholder + `]}`
)

// parseBody parses the body and batch templates. bare is set if the method needs no body.
func parseBody(o *Options, bare bool) (*body, error) {
	format := o.Format
	switch {
	case o.Body == "" && format != "":
		return nil, errors.New("format: this setting requires body")
	case o.Body == "" && bare && o.Batch == "":
		return &body{of: func(*bridge.Message) ([]byte, error) { return nil, nil }}, nil
	case o.Body == "":
		b := &body{of: func(m *bridge.Message) ([]byte, error) { return m.JSON(), nil }, contentType: "application/json"}
		return b, b.parseBatch(cmp.Or(o.Batch, webhookBatch))
	case format == "" && (o.Batch != "" || bridge.SyntaxOf(o.Body) == bridge.JSON):
		format = JSON
	}
	b, err := parseFormat(o.Body, cmp.Or(format, Text))
	switch {
	case err != nil:
		return nil, fmt.Errorf("body: %w", err)
	case o.Batch == "":
		return b, nil
	case format != JSON:
		return nil, errors.New("batch: this setting applies only to a JSON body; line-based formats are batched automatically")
	}
	return b, b.parseBatch(o.Batch)
}

func parseFormat(text string, format Format) (*body, error) {
	switch format {
	case JSON:
		return parseSingle(text, bridge.JSON, "application/json")
	case Form:
		return parseSingle(strings.TrimSpace(text), bridge.URL, "application/x-www-form-urlencoded")
	case Text:
		return parseSingle(text, bridge.Text, plainText)
	case JSONLines:
		return parseJSONLines(text)
	case LineProtocol:
		l, err := parseLine(text)
		if err != nil {
			return nil, err
		}
		return &body{of: l.of, templates: l.templates, contentType: plainText, shared: true}, nil
	}
	return nil, fmt.Errorf("unknown format %q; use json, json_lines, line_protocol, form or text", format)
}

const plainText = "text/plain; charset=utf-8"

func parseSingle(text string, syntax bridge.Syntax, contentType string) (*body, error) {
	t, err := bridge.ParseTemplate(text, syntax)
	of := func(m *bridge.Message) ([]byte, error) { return t.Append(nil, m), nil }
	return &body{of: of, templates: []*bridge.Template{t}, contentType: contentType}, err
}

func parseJSONLines(text string) (*body, error) {
	b := &body{contentType: "application/x-ndjson", shared: true}
	for i, line := range strings.Split(strings.TrimSpace(text), "\n") {
		t, err := bridge.ParseTemplate(strings.TrimSpace(line), bridge.JSON)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		b.templates = append(b.templates, t)
	}
	b.of = func(m *bridge.Message) (lines []byte, _ error) {
		for _, t := range b.templates {
			start := len(lines)
			lines = t.Append(lines, m)
			for i := start; i < len(lines); i++ {
				if lines[i] == '\n' || lines[i] == '\r' { // it is escaped inside strings, so this one is white space
					lines[i] = ' '
				}
			}
			lines = append(lines, '\n')
		}
		return lines, nil
	}
	return b, nil
}

func (b *body) parseBatch(text string) error {
	b.shared, b.between = true, ","
	b.before, b.after, _ = strings.Cut(text, bodiesPlaceholder)
	if strings.Count(text, "${") != 1 || !strings.Contains(text, bodiesPlaceholder) || !json.Valid([]byte(b.before+`"",""`+b.after)) {
		return errors.New(`batch: expected JSON with ${bodies} inside a list and no other placeholder, for example {"rows": [${bodies}]}`)
	}
	return nil
}

// join returns the body of a request.
func (b *body) join(bodies [][]byte) []byte {
	return slices.Concat([]byte(b.before), bytes.Join(bodies, []byte(b.between)), []byte(b.after))
}
