package config

import (
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Section returns the list with its comments as a configuration file of its own, for other cluster nodes.
func (t *ListText) Section() (string, error) {
	if len(t.entries) == 0 {
		return string(t.list) + ": []\n", nil
	}
	list := t.top.Content[keyAt(t.top, string(t.list))+1]
	if usesAnchors(list) {
		key := &yaml.Node{Kind: yaml.ScalarNode, Value: string(t.list)}
		return encodeNode(&yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{key, copyNode(list, true)}})
	}
	return strings.Join(undashed(t.lines[t.key.Line-1:t.appendAt], -1, t.key), "\n") + "\n", nil
}

// ReplaceSection returns the text with the whole list replaced by a result of Section.
func (t *ListText) ReplaceSection(section *ListText) (*ListText, error) {
	lines, from := slices.Clone(section.lines), t.appendAt
	if t.key != nil {
		from = t.key.Line - 1
	}
	for i, line := range lines {
		if t.top != nil && line != "" {
			lines[i] = strings.Repeat(" ", t.top.Column-1) + line
		}
	}
	next, err := t.next(slices.Replace(slices.Clone(t.lines), from, t.appendAt, lines...), 0, len(t.entries), len(section.entries))
	if err == nil && !next.Matches(section.config) {
		return nil, errors.New("the list would have other values in this file; edit the file directly")
	}
	return next, err
}

// usesAnchors reports whether there is an anchor or an alias in a node.
func usesAnchors(n *yaml.Node) bool {
	return n.Anchor != "" || n.Kind == yaml.AliasNode || slices.ContainsFunc(n.Content, usesAnchors)
}

// copyNode returns a deep copy. With expand, aliases are replaced by their values; n must then have been decoded
// successfully, which rules out cycles.
func copyNode(n *yaml.Node, expand bool) *yaml.Node {
	for expand && n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	c := *n
	if c.Content = nil; expand {
		c.Anchor = ""
	}
	for _, child := range n.Content {
		c.Content = append(c.Content, copyNode(child, expand))
	}
	return &c
}

// encodeNode writes a node with its comments, without folding long lines.
func encodeNode(n *yaml.Node) (string, error) {
	text, err := yaml.Dump(n, yaml.WithIndent(2), yaml.WithLineWidth(-1), yaml.WithCompactSeqIndent(false))
	return string(text), err
}
