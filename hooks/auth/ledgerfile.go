package auth

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/internal/textfile"
)

// parseLedger parses JSON, which begins with '{', or YAML. name identifies the file in errors.
func parseLedger(name string, data []byte) (*Ledger, error) {
	data, err := textfile.Decode(name, data)
	if err != nil {
		return nil, err
	}
	l := new(Ledger)
	if trimmed := bytes.TrimSpace(data); len(trimmed) > 0 && trimmed[0] == '{' {
		err = decodeJSON(data, l)
	} else {
		err = decodeYAML(data, l)
	}
	if err == nil {
		err = l.validate()
	}
	if err != nil {
		return nil, textfile.About(fmt.Errorf("%s: %w", name, err), name)
	}
	return l, nil
}

func decodeJSON(data []byte, l *Ledger) error {
	d := json.NewDecoder(bytes.NewReader(replaceAccessWordsInJSON(data)))
	d.DisallowUnknownFields()
	err := d.Decode(l)
	at := d.InputOffset()
	if s, ok := errors.AsType[*json.SyntaxError](err); ok {
		at = s.Offset
	}
	if u, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		at = u.Offset
	}
	if err == nil {
		if _, more := d.Token(); !errors.Is(more, io.EOF) {
			err = errors.New("unexpected data after the ledger's closing brace")
		}
	}
	if err == nil {
		at, err = nullInJSON(data)
	}
	if err != nil {
		line := 1 + bytes.Count(data[:min(int(at), len(data))], []byte("\n"))
		return fmt.Errorf("line %d: %w", line, err)
	}
	return nil
}

// nullInJSON rejects null, and returns its position. Omitted criteria match everybody, so a lost value would
// let in the clients it was meant to keep out.
func nullInJSON(data []byte) (at int64, err error) {
	d := json.NewDecoder(bytes.NewReader(data))
	for {
		token, err := d.Token()
		if err != nil {
			return 0, nil //nolint:nilerr // end of input: the text was already parsed
		}
		if token == nil {
			return d.InputOffset(), errors.New("null is not allowed; set a value, or remove the setting")
		}
	}
}

func decodeYAML(data []byte, l *Ledger) error {
	if len(bytes.TrimSpace(data)) == 0 {
		return errors.New("the ledger is empty; add a users, auth or acl section")
	}
	n := 0
	for line := range bytes.Lines(data) {
		n++
		if bytes.HasPrefix(bytes.TrimSpace(line), []byte("#:")) {
			return fmt.Errorf(`line %d: an unquoted # starts a comment; put the filter in quotes, as in "#": 1`, n)
		}
	}
	var root yaml.Node
	if err := yaml.Load(data, &root); err != nil {
		if one, ok := errors.AsType[*yaml.LoadError](err); ok && one.Mark.Line > 0 {
			return fmt.Errorf("line %d: invalid YAML: %s", one.Mark.Line, textfile.WhyNotYAML(data, one.Mark.Line, one.Message))
		}
		return err
	}
	if err := nullInYAML(&root, "the ledger"); err != nil {
		return err
	}
	for _, top := range root.Content {
		replaceAccessWords(top, "users", "*", "acl", "*")
		replaceAccessWords(top, "acl", "*", "filters", "*")
	}
	twice := duplicateKeysInYAML(&root)
	err := root.Load(l, yaml.WithKnownFields(), yaml.WithUniqueKeys(false))
	if others, ok := errors.AsType[*yaml.LoadErrors](err); ok {
		twice = append(twice, others.Errors...)
	} else if err != nil {
		return err
	}
	if len(twice) > 0 {
		return &yaml.LoadErrors{Errors: twice}
	}
	return nil
}

// accessWords are the words of an ACL file, with the numbers that they stand for in a ledger.
var accessWords = map[string]string{"deny": "0", "subscribe": "1", "publish": "2", "all": "3"}

// replaceAccessWords applies accessWords to the values at a path, in which * matches any key or item.
func replaceAccessWords(n *yaml.Node, path ...string) {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 || path[0] != "*" && (i == 0 || n.Content[i-1].Value != path[0]) { //nolint:gosec // path is never empty
			continue
		}
		if len(path) > 1 {
			replaceAccessWords(child, path[1:]...)
		} else if number := accessWords[child.Value]; number != "" && child.Kind == yaml.ScalarNode {
			n.Content[i] = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!int", Value: number, Line: child.Line, Column: child.Column}
		}
	}
}

// replaceAccessWordsInJSON applies accessWords to the values of filters. It pads the numbers, so that errors keep
// their positions.
func replaceAccessWordsInJSON(data []byte) []byte {
	const filterDepth = 4 // users.NAME.acl and acl[i].filters are the only objects at this depth
	out, d := bytes.Clone(data), json.NewDecoder(bytes.NewReader(data))
	for depth := 0; ; {
		from := d.InputOffset()
		token, err := d.Token()
		if err != nil {
			return out // the caller reports syntax errors
		}
		switch token {
		case json.Delim('{'), json.Delim('['):
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		}
		if word, _ := token.(string); depth == filterDepth && accessWords[word] != "" {
			if value, ok := bytes.CutPrefix(bytes.TrimSpace(out[from:d.InputOffset()]), []byte(":")); ok { // otherwise it is a key
				value = bytes.TrimSpace(value)
				copy(value, fmt.Sprintf("%*s", len(value), accessWords[word]))
			}
		}
	}
}

// duplicateKeysInYAML finds duplicate keys in mappings. The parser's own check compares each key with all
// others, which takes minutes for 100,000 users.
func duplicateKeysInYAML(n *yaml.Node) (errs []*yaml.LoadError) {
	type key struct {
		kind yaml.Kind
		text string
	}
	var known map[key]int // the line
	if n.Kind == yaml.MappingNode {
		known = make(map[key]int, len(n.Content)/2)
	}
	for i, child := range n.Content {
		errs = append(errs, duplicateKeysInYAML(child)...)
		if known == nil || i%2 == 1 {
			continue
		}
		k := key{child.Kind, child.Value}
		if line, twice := known[k]; twice {
			e := &yaml.LoadError{Message: fmt.Sprintf("mapping key %q already defined at line %d", k.text, line)}
			e.Mark.Line, e.Mark.Column = child.Line, child.Column
			errs = append(errs, e)
		} else {
			known[k] = child.Line
		}
	}
	return errs
}

// nullInYAML is like nullInJSON for YAML, where an unquoted '#' turns the value or filter after it into a
// comment.
func nullInYAML(n *yaml.Node, name string) error {
	if n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" {
		return fmt.Errorf("line %d: %s has no value; set one, or remove it (an unquoted # starts a comment, so quote values that start with #)", n.Line, name)
	}
	for i, child := range n.Content {
		what := "an entry of " + name
		switch {
		case n.Kind == yaml.DocumentNode:
			what = name
		case n.Kind == yaml.MappingNode && i%2 == 1:
			what = n.Content[i-1].Value
		}
		if err := nullInYAML(child, what); err != nil {
			return err
		}
	}
	return nil
}

func marshalYAML(l *Ledger) ([]byte, error) { return yaml.Dump(l) }
