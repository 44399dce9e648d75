package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// envTag marks a value in which environment variables and ~ are expanded. Other values are literal, because an
// existing password may contain anything.
const envTag = "!env"

// expandable matches ${NAME} and ${NAME:-default}. Lowercase names are left for Linnet's own placeholders.
var expandable = regexp.MustCompile(`\$\{([A-Z_][A-Z0-9_]*)(:-([^}]*))?\}`)

var errEnvTag = errors.New("the API does not accept or change entries and settings with !env; edit the configuration file instead")

// resolve follows aliases, and expands a value that has envTag. It returns nil after recording an error.
func (d *decoder) resolve(n *yaml.Node, path string) *yaml.Node {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if !d.lax && d.hasUnknownTag(n) { // the error omits it, since it may be a password
		d.fail(n, path, "YAML reads a leading ! as a tag, and only !env is supported; put the whole value in quotes")
		return nil
	}
	if n.Tag != envTag || d.lax {
		return n
	}
	text, err := "", errEnvTag
	if d.expands {
		text, err = expandValue(n.Value)
	}
	if err != nil {
		d.fail(n, path, "%v", err)
		return nil
	}
	d.expanded = append(d.expanded, path)
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text, Line: n.Line, Column: n.Column}
}

var knownTags = []string{envTag, "!!str", "!!int", "!!float", "!!bool", "!!null", "!!seq", "!!map"}

// hasUnknownTag also finds a bare !, which the parser drops.
func (d *decoder) hasUnknownTag(n *yaml.Node) bool {
	if n.Style&yaml.TaggedStyle != 0 {
		return !slices.Contains(knownTags, n.ShortTag())
	}
	if n.Kind != yaml.ScalarNode || n.Line < 1 || n.Line > len(d.lines) {
		return false
	}
	_, source := cutAt(d.lines[n.Line-1], n.Column)
	return strings.HasPrefix(strings.TrimLeft(strings.TrimPrefix(source, "&"+n.Anchor), " "), "!")
}

// expandValue expands text in one pass, so the value of a variable is never interpreted.
func expandValue(text string) (_ string, err error) {
	home := ""
	if hasTilde(text) {
		home, err = os.UserHomeDir()
		text = text[1:]
	} else if !expandable.MatchString(text) {
		return "", errors.New(`!env needs a single value that starts with ~/ or contains an uppercase variable, as in !env "${NAME}"`)
	}
	text = expandable.ReplaceAllStringFunc(text, func(reference string) string {
		match := expandable.FindStringSubmatch(reference)
		value := os.Getenv(match[1])
		if value == "" && match[2] == "" {
			err = fmt.Errorf("the environment variable %s is empty or not set; set it, or write ${%[1]s:-DEFAULT}", match[1])
		}
		return cmp.Or(value, match[3])
	})
	return home + text, err
}

func usesEnvTag(n *yaml.Node) bool {
	return n.Tag == envTag || slices.ContainsFunc(n.Content, usesEnvTag)
}

// checkNoEnvTag keeps text from the management API from reading the environment, even through an error message.
func checkNoEnvTag(text string) error {
	var root yaml.Node
	if err := yaml.Load([]byte(text), &root); err != nil {
		return Problems{{Text: "invalid YAML: " + err.Error()}}
	}
	if usesEnvTag(&root) {
		return errEnvTag
	}
	return nil
}

// ownersOf returns the IDs of the entries or settings that paths belong to.
func (c *Config) ownersOf(paths []string) (ids []string) {
	for _, path := range paths {
		var owner StoredChange
		owner.Key, _, _ = strings.Cut(path, "[")
		if l := List(owner.Key); slices.Contains(storedLists, l) {
			for i, name := range l.Names(c) {
				if inSection(path, Element(owner.Key, i)) {
					owner.Name = name
				}
			}
		}
		ids = append(ids, owner.ID())
	}
	return ids
}

// CheckEnvTags returns an error if edits would replace a setting or an entry that uses !env. That would save the current
// value of the variable, which may be a secret, in its place. Such an entry can still be deleted.
func (c *Config) CheckEnvTags(edits []StoredChange) error {
	for _, s := range edits {
		old := StoredChange{Key: s.Key, Name: cmp.Or(s.Replaces, s.Name)}
		overridden := slices.ContainsFunc(c.Stored(), func(other StoredChange) bool {
			return !other.Superseded && other.Fields == nil && other.ID() == old.ID()
		})
		if !s.Deleted && !overridden && slices.Contains(c.tagged, old.ID()) {
			return fmt.Errorf("%s: %w", old.ID(), errEnvTag)
		}
	}
	return nil
}
