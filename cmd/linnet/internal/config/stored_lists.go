package config

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// A list that has no commands of its own, such as webhooks, is changed like a setting: as a whole, with all its secrets.

// isWholeList reports whether a key is such a list. k may be nil.
func isWholeList(path string, k *Key) bool {
	if k == nil {
		return false
	}
	_, isList := k.Value.(*mappingList)
	return isList && editable.of(path) && !slices.Contains(storedLists, List(path))
}

// wholeList decodes a list of c from the management API's text, and refuses what that must not set.
func (d *decoder) wholeList(c *Config, path string, list *mappingList, text string) {
	var root yaml.Node
	switch err := checkNoEnvTag(text); {
	case strings.Contains(text, hiddenText):
		d.problems.Add(Place{}, path, "%s stands for a hidden secret; enter the complete value", hiddenText)
	case err != nil:
		d.problems.Add(Place{}, path, "%v", err)
	case yaml.Load([]byte(text), &root) == nil && usesAnchors(&root):
		d.problems.Add(Place{}, path, "%v", errAnchors)
	default:
		d.document([]byte(text), path, list)
	}
	for i := range list.length() {
		list.at(i).walk(Element(path, i), func(at string, k *Key) {
			if _, given := c.positions[at]; given && readsHost(k) {
				d.problems.Add(Place{}, at, noFileSettings)
			}
		})
	}
	for i := 0; path == "tables" && i < len(c.Tables); i++ {
		if err := checkDatabaseURL(c.Tables[i].URL.text); err != nil {
			d.problems.Add(Place{}, Element(path, i), "%v", err)
		}
	}
}

// maskEntries hides the secrets in the parsed text of a whole list.
func maskEntries(n *yaml.Node, k *Key) {
	list, _ := k.Value.(*mappingList)
	for _, entry := range n.Content {
		for _, secret := range secretsIn(entry, "", list.fresh()) {
			setString(secret.node, secret.masked)
		}
	}
}
