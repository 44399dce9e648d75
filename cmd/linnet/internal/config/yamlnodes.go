package config

import (
	"slices"

	"go.yaml.in/yaml/v4"
)

// usesAnchors reports whether there is an anchor or an alias in a node.
func usesAnchors(n *yaml.Node) bool {
	return n.Anchor != "" || n.Kind == yaml.AliasNode || slices.ContainsFunc(n.Content, usesAnchors)
}

// copyNode returns a deep copy. It does not follow aliases.
func copyNode(n *yaml.Node) *yaml.Node {
	c := *n
	c.Content = nil
	for _, child := range n.Content {
		c.Content = append(c.Content, copyNode(child))
	}
	return &c
}

// encodeNode writes a node with its comments, without folding long lines.
func encodeNode(n *yaml.Node) (string, error) {
	text, err := yaml.Dump(n, yaml.WithIndent(2), yaml.WithLineWidth(-1), yaml.WithCompactSeqIndent(false))
	return string(text), err
}
