package config

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/internal/textfile"
)

var errLayout = errors.New("the layout of the configuration file cannot be edited automatically")

// SetInFile returns the content of a YAML file with changes applied. It rewrites only the lines of the affected settings,
// and fails if the result would differ in any other way, as it could through an anchor.
func SetInFile(name string, raw []byte, changes []StoredChange) ([]byte, error) {
	old, err := Parse(name, raw)
	if err != nil {
		return nil, err
	}
	want, err := old.merge(changes, nil)
	if err != nil {
		return nil, err
	}
	text := textfile.Lines(raw)
	if bytes.ContainsAny(text, oddLineEnds) {
		return nil, errLayout
	}
	t := ListText{lineEnd: lineEndOf(raw), lines: linesOf(string(text))}
	for _, s := range changes {
		if t.lines, err = s.putLines(t.lines); err != nil {
			return nil, errLayout
		}
	}
	if got, err := Parse(name, t.Bytes()); err != nil || len(Changes(want, got)) > 0 {
		return nil, errLayout
	}
	return t.Bytes(), nil
}

// FileDetermines reports whether the settings and entries that changes affect have their values from the file,
// and not from a variable, a flag or a stored change.
func (c *Config) FileDetermines(changes []StoredChange) bool {
	file, err := Parse(c.FileName, c.Text())
	return err == nil && !slices.ContainsFunc(changes, func(s StoredChange) bool {
		return s.isAlwaysStored() || c.HasStored(s.Key) || c.HasVariables(s.Key) || file.digest(&s) != c.digest(&s)
	})
}

// putLines applies the change to the lines of a file. It follows the path through block mappings, and replaces the last
// key that it finds there, or adds the first that it does not find.
func (s *StoredChange) putLines(lines []string) ([]string, error) {
	path, from, to, indent := strings.Split(s.Key, "."), len(lines), len(lines), 0
	for mapping := parseMapping(lines); len(mapping.Content) > 0; path = path[1:] {
		if mapping.Style&yaml.FlowStyle != 0 {
			return nil, errLayout
		}
		indent = mapping.Content[0].Column - 1
		at := keyAt(mapping, path[0])
		if at < 0 {
			from = to
			break
		}
		from = mapping.Content[at].Line - 1
		to = endOfValue(lines, from, indent)
		if mapping = mapping.Content[at+1]; len(path) == 1 || mapping.Kind != yaml.MappingNode || mapping.Style&yaml.FlowStyle != 0 {
			break
		}
	}
	part := parseMapping(lines[from:to])
	s.putNode(part, path, s.node(true))
	text, err := encodeNode(part)
	replacement := linesOf(text)
	for i, line := range replacement {
		if line != "" {
			replacement[i] = strings.Repeat(" ", indent) + line
		}
	}
	return slices.Replace(lines, from, to, replacement...), err
}

// parseMapping returns an empty mapping unless the lines contain one.
func parseMapping(lines []string) *yaml.Node {
	var root yaml.Node
	if yaml.Load([]byte(strings.Join(lines, "\n")+"\n"), &root) == nil && len(root.Content) == 1 && root.Content[0].Kind == yaml.MappingNode {
		return root.Content[0]
	}
	return &yaml.Node{Kind: yaml.MappingNode}
}

// endOfValue returns the index after the last line that belongs to a key, not counting trailing comments.
func endOfValue(lines []string, key, indent int) int {
	end := key + 1
	for i := end; i < len(lines); i++ {
		switch line := strings.TrimSpace(lines[i]); {
		case line == "", line[0] == '#':
		case indentOf(lines[i]) > indent, indentOf(lines[i]) == indent && isDash(line):
			end = i + 1
		default:
			return end
		}
	}
	return end
}

// putNode applies the change, whose parsed text is value, at a path under n. It creates the missing mappings.
func (s *StoredChange) putNode(n *yaml.Node, path []string, value *yaml.Node) {
	for _, name := range path {
		if n.Kind != yaml.MappingNode {
			*n = yaml.Node{Kind: yaml.MappingNode, LineComment: n.LineComment}
		}
		if keyAt(n, name) < 0 {
			n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name}, &yaml.Node{Kind: yaml.SequenceNode})
		}
		n = n.Content[keyAt(n, name)+1]
	}
	i := slices.IndexFunc(n.Content, func(entry *yaml.Node) bool {
		at := max(keyAt(entry, "name"), keyAt(entry, "id"))
		return at >= 0 && entry.Content[at+1].Value == s.Name
	})
	switch {
	case s.Deleted && i >= 0:
		n.Content = slices.Delete(n.Content, i, i+1)
	case value == nil:
	case !s.isEntry():
		value.LineComment = n.LineComment
		*n = *value
	case i >= 0:
		value.HeadComment = n.Content[i].HeadComment
		n.Content[i] = value
	case len(n.Content) == 0:
		n.Style, n.Content = 0, []*yaml.Node{value}
	default:
		n.Content = append(n.Content, value)
	}
}
