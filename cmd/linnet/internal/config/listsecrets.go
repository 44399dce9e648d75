package config

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// secretValue is a value in an entry that is, or contains, a secret.
type secretValue struct {
	path   string // within the entry, without list indexes
	node   *yaml.Node
	parent *yaml.Node
	masked string // what is shown instead
	// isAddress means that the value names the target too, so its secret cannot be sent anywhere else.
	isAddress bool
}

// publicHeader matches the HTTP headers whose values are shown: well-known ones, and those that consist of a placeholder.
var publicHeader = regexp.MustCompile(`(?i)^((content-|accept)[a-z-]*|user-agent):|^[^:]*: *\$\{[^}]*\}$`)

// unquotedMask matches a setting whose value is hiddenText without quotes, which YAML reads as an alias.
var unquotedMask = regexp.MustCompile(`(?m)(^|[{,]) *\w+: +\*\*\* *($|[,}#])`)

// secretsIn returns the secrets in a mapping, including masked ones. It does not follow aliases.
func secretsIn(mapping *yaml.Node, path string, ks Keys) (all []secretValue) {
	for i := 0; i+1 < len(mapping.Content) && mapping.Kind == yaml.MappingNode; i += 2 {
		k, value := ks.named(mapping.Content[i].Value), mapping.Content[i+1]
		if k == nil {
			continue
		}
		parent, nodes := mapping, []*yaml.Node{value}
		switch v := k.Value.(type) {
		case *group:
			all = append(all, secretsIn(value, join(path, k.Name), v.keys)...)
		case *stringList:
			parent, nodes = value, value.Content
		}
		for _, n := range nodes {
			if masked := mask(k, n.Value); n.Kind == yaml.ScalarNode && n.Value != "" && strings.Contains(masked, hiddenText) {
				all = append(all, secretValue{join(path, k.Name), n, parent, masked, strings.HasSuffix(k.Name, "url") || k.Name == "addresses"})
			}
		}
	}
	return all
}

// mask returns a value with hiddenText in place of its secrets. If it has none, the result lacks hiddenText.
func mask(k *Key, value string) string {
	s, _ := k.Value.(*Scalar)
	switch {
	case s != nil && s.typeName == "secret":
		return hiddenText
	case s != nil && s.secret, k.Name == "addresses" && strings.Contains(value, "://"):
		if strings.Contains(value, hiddenText) && !strings.Contains(redactURL(value), hiddenText) {
			return value
		}
		return redactURL(value)
	case k.Name == "headers" && !publicHeader.MatchString(value):
		if name, _, ok := strings.Cut(value, ":"); ok {
			return name + ": " + hiddenText
		}
		return hiddenText
	}
	return ""
}

func setString(n *yaml.Node, value string) {
	n.Value, n.Tag, n.Style = value, "!!str", yaml.DoubleQuotedStyle
}

// parseEntry parses the text of an entry on its own, and finds its secrets.
func (t *ListText) parseEntry(text string) (root *yaml.Node, secrets []secretValue, err error) {
	root = new(yaml.Node)
	if err := yaml.Load([]byte(text), root); err != nil || len(root.Content) != 1 {
		return nil, nil, errAnchors // nothing else ties an entry to the rest of the file
	}
	return root, secretsIn(root.Content[0], "", t.list.in(t.config).fresh()), nil
}

// Masked returns the text of entry i without its secrets.
func (t *ListText) Masked(i int) (string, error) {
	e := &t.entries[i]
	root, secrets, err := t.parseEntry(e.Text)
	if err != nil {
		root = copyNode(e.node)
		secrets = secretsIn(root, "", t.list.in(t.config).fresh())
	}
	if len(secrets) == 0 {
		return e.Text, nil
	}
	for _, s := range secrets {
		setString(s.node, s.masked)
	}
	return encodeNode(root)
}

// Put returns the text with an entry from the management API at position i, which is new if there is none. Secrets
// that are still masked keep their values, unless the target's address has changed; discarded names those. Put refuses
// the settings that the API must not make.
func (t *ListText) Put(i int, text string) (next *ListText, discarded []string, err error) {
	var stored []secretValue
	if i < len(t.entries) {
		if usesEnvTag(t.entries[i].node) { // a masked secret would be saved without its tag
			return nil, nil, errEnvTag
		}
		stored = secretsIn(t.entries[i].node, "", t.list.in(t.config).fresh())
		next, err = t.Replace(i, text)
	} else {
		next, err = t.Add(text)
	}
	if err != nil || t.list == RuleList { // a rule has no secrets, and names no files
		return next, nil, err
	}
	if err := next.CheckEditable(i); err != nil || t.list != BridgeList {
		return next, nil, err
	}
	if err := checkDatabaseURL(next.config.Bridges[i].SQL.URL.text); err != nil {
		return nil, nil, err
	}
	draft := next
	next, _, err = draft.unmask(i, stored, true)
	if err != nil || len(stored) == 0 || next.config.Bridges[i].destination() == t.config.Bridges[i].destination() {
		return next, nil, err
	}
	return draft.unmask(i, stored, false)
}

// unmask replaces the masks in entry i with the stored secrets, or discards them if they are meant for another target.
func (t *ListText) unmask(i int, stored []secretValue, sameTarget bool) (next *ListText, discarded []string, err error) {
	root, secrets, err := t.parseEntry(t.entries[i].Text)
	if err != nil {
		return nil, nil, err
	}
	secrets = slices.DeleteFunc(secrets, func(s secretValue) bool { return !strings.Contains(s.node.Value, hiddenText) })
	if len(secrets) == 0 {
		return t, nil, nil
	}
	stored = slices.Clone(stored)
	for _, s := range secrets {
		j := slices.IndexFunc(stored, func(old secretValue) bool { return old.path == s.path && old.masked == s.node.Value })
		switch {
		case j < 0:
			return nil, nil, Problems{{Key: s.path, Text: hiddenText + " stands for a saved secret only if the rest of the value is unchanged; enter the complete value"}}
		case sameTarget || s.isAddress:
			setString(s.node, stored[j].node.Value)
		case s.parent.Kind == yaml.SequenceNode:
			s.parent.Content = slices.DeleteFunc(s.parent.Content, func(n *yaml.Node) bool { return n == s.node })
			discarded = append(discarded, s.path)
		default:
			setString(s.node, "")
			discarded = append(discarded, s.path)
		}
		stored = slices.Delete(stored, j, j+1)
	}
	text, err := encodeNode(root)
	if err == nil {
		next, err = t.Replace(i, text)
	}
	return next, slices.Compact(discarded), err
}

// destinationKeys are the settings that determine who can read the secrets that a bridge or a notification sends.
var destinationKeys = []string{"server", "addresses", "brokers", "endpoint", "endpoints", "url", "url_file", "url_env", "token_url", "encrypted", "verify", "ca_file", "ca_directory", "mechanism"}

// destination returns a string that differs when one of destinationKeys does.
func (b *Bridge) destination() string {
	return valuesUnder(b.keys(), func(path string) bool { return slices.Contains(destinationKeys, lastName(path)) })
}
