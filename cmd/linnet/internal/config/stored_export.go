package config

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// node parses the text of a change. It returns nil if there is none, or if it cannot tell which parts are secret.
func (s *StoredChange) node(secrets bool) *yaml.Node {
	var root yaml.Node
	if yaml.Load([]byte(s.Text), &root) != nil || len(root.Content) != 1 {
		return nil
	}
	n, c := root.Content[0], Default()
	switch k := c.keys().find(s.Key); {
	case secrets:
	case s.isEntry():
		for _, secret := range secretsIn(n, "", List(s.Key).in(c).fresh()) {
			setString(secret.node, secret.masked)
		}
	case isWholeList(s.Key, k):
		maskEntries(n, k)
	case !isSetting(k):
		return nil
	case isSecret(k) && n.Value != "":
		setString(n, mask(k, n.Value))
	}
	return n
}

// Masked returns the text of the change without its secrets.
func (s *StoredChange) Masked() string {
	n := s.node(false)
	if n == nil {
		return ""
	}
	text, _ := encodeNode(n) // it was just parsed
	return strings.TrimSuffix(text, "\n")
}

// View describes the change without its secrets.
func (s *StoredStatus) View() apitypes.StoredChange {
	view := apitypes.StoredChange{ID: s.ID(), State: s.State, Deleted: s.Deleted, Text: s.Masked(), Time: s.Time}
	if s.Err != nil {
		view.Error = s.Err.Error()
	}
	return view
}

// Export returns the changes as YAML to merge into a configuration file. Comments list what YAML cannot express.
func (all StoredChanges) Export(secrets bool) (string, error) {
	w, top := new(writer), &yaml.Node{Kind: yaml.MappingNode}
	w.comment(0, "Stored changes. Merge them into the configuration file, replacing entries with the same name.")
	for _, s := range all {
		switch n := s.node(secrets); {
		case s.Superseded && s.Deleted: // see isTombstone
		case s.Superseded:
			w.comment(0, "Omitted because the file was edited later: "+s.ID())
		case s.Deleted:
			w.comment(0, "Delete from the file: "+s.ID())
		case n == nil:
			w.comment(0, "Omitted because it is not valid: "+s.ID())
		case s.Base == partialBase:
			w.comment(0, "Replace only these fields of "+s.ID()+", and keep its others: "+strings.Join(slices.Sorted(maps.Keys(s.Fields)), ", "))
			fallthrough
		default:
			s.putNode(top, strings.Split(s.Key, "."), n)
		}
	}
	if len(top.Content) == 0 {
		return w.b.String(), nil
	}
	text, err := encodeNode(top)
	if !secrets && strings.Contains(text, hiddenText) {
		w.comment(0, "Replace each "+hiddenText+" with the secret, or use: linnet config export --secrets")
	}
	return w.b.String() + text, err
}

// EntriesNotIn returns the IDs of the entries that another configuration lacks.
func (c *Config) EntriesNotIn(other *Config) (ids []string) {
	for _, l := range storedLists {
		kept := l.Names(other)
		for _, name := range l.Names(c) {
			if !slices.Contains(kept, name) {
				ids = append(ids, (&StoredChange{Key: string(l), Name: name}).ID())
			}
		}
	}
	return ids
}

// Definitions returns the YAML of each entry and the value of each setting by its ID, without secrets. It includes the stored
// changes that are not valid, and so not in effect.
func (c *Config) Definitions() map[string]string {
	all := c.Values()
	for _, s := range c.Stored() {
		if !s.Deleted && !s.Superseded {
			all[s.ID()] = s.Masked()
		}
	}
	for _, l := range storedLists {
		for _, e := range l.Effective(c) {
			s := StoredChange{Key: string(l), Name: e.Name, Text: e.Text}
			all[s.ID()] = s.Masked()
		}
	}
	return all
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
