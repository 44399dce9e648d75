package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Fields describes the entries and settings that the management API can change, for building forms.
func Fields() []apitypes.ConfigField { return fieldsOf(editableKeys(Default().keys(), "")) }

// editableKeys selects the lists that have forms, and the editable settings with their sections. path is that of ks.
func editableKeys(ks Keys, path string) (all Keys) {
	for _, k := range ks {
		at := join(path, k.Name)
		hasForm := List(at) != RuleList && slices.Contains(Lists, List(at)) || List(at) == ListenerList
		if g, ok := k.Value.(*group); ok {
			all = append(all, Key{k.Name, Group(editableKeys(g.keys, at)), k.doc})
		} else if hasForm || isEditable(at, &k) {
			all = append(all, k)
		}
	}
	return all
}

func fieldsOf(ks Keys) (all []apitypes.ConfigField) {
	for i := range ks {
		k := &ks[i]
		if readsHost(k) {
			continue
		}
		f := apitypes.ConfigField{Name: k.Name, Description: k.doc}
		switch v := k.Value.(type) {
		case *Scalar:
			f.Kind, f.Allowed, f.Default = "scalar", v.want, v.def
			f.Choices, _ = v.schema()["enum"].([]string)
			switch v.typeName {
			case "secret":
				f.Kind, f.Allowed = "secret", ""
			case "boolean":
				f.Choices = []string{"true", "false"}
			}
		case *stringList:
			f.Kind, f.Allowed = "strings", v.want
		case *group:
			f.Kind, f.Fields = "section", fieldsOf(v.keys)
		case *mappingList:
			f.Kind, f.Fields = "sections", fieldsOf(v.fresh())
		}
		if f.Kind != "section" || len(f.Fields) > 0 { // some sections only name files
			all = append(all, f)
		}
	}
	return all
}

// EditText converts between the YAML of an entry and the values of a form, in which all scalars are strings. If values
// is not nil, it first changes the text to match them, preserving comments, order and style. It does not validate the entry.
func EditText(text string, values map[string]any) (edited string, result any, err error) {
	var root yaml.Node
	if strings.TrimSpace(text) == "" {
		root = yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{{Kind: yaml.MappingNode}}}
	} else if err := yaml.Load([]byte(text), &root); err != nil {
		return "", nil, err
	}
	entry := &root
	for entry.Kind != yaml.MappingNode { // the document, and the optional dash
		if len(entry.Content) != 1 {
			return "", nil, errors.New("expected the settings of one entry, such as name: sensors")
		}
		entry = entry.Content[0]
	}
	if usesAnchors(&root) {
		return "", nil, errAnchors
	}
	if values != nil {
		if err := setNode(entry, values, 0); err != nil {
			return "", nil, err
		}
		text, err = encodeNode(&root)
	}
	return text, formValue(entry), err
}

func formValue(n *yaml.Node) any {
	switch {
	case n.Kind == yaml.MappingNode:
		values := map[string]any{}
		for pair := range slices.Chunk(n.Content, 2) {
			values[pair[0].Value] = formValue(pair[1])
		}
		return values
	case n.Kind == yaml.SequenceNode:
		values := []any{}
		for _, item := range n.Content {
			values = append(values, formValue(item))
		}
		return values
	case n.ShortTag() == "!!null":
		return nil
	}
	return n.Value
}

// maxFormDepth is deeper than any setting. Indentation would make the YAML of deeply nested values huge.
const maxFormDepth = 8

// setNode changes a node to hold a value, and leaves the parts alone that already do.
func setNode(n *yaml.Node, value any, depth int) (err error) {
	if depth > maxFormDepth {
		return errors.New("the values are nested too deeply")
	}
	switch v := value.(type) {
	case map[string]any:
		return setMapping(n, v, depth)
	case []any:
		if n.Kind != yaml.SequenceNode {
			resetNode(n, yaml.SequenceNode)
		}
		for len(n.Content) < len(v) {
			n.Content = append(n.Content, new(yaml.Node))
		}
		n.Content = n.Content[:len(v)]
		for i := 0; i < len(v) && err == nil; i++ {
			err = setNode(n.Content[i], v[i], depth+1)
		}
	case string:
		if n.Kind != yaml.ScalarNode || formValue(n) != value {
			resetNode(n, yaml.ScalarNode)
			// Without quotes, these would be null, or would lose the blank lines at the end of an entry.
			if n.Value = v; v == "" || v == "~" || strings.EqualFold(v, "null") || strings.HasSuffix(v, "\n\n") {
				setString(n, v)
			}
		}
	case nil:
		resetNode(n, yaml.ScalarNode)
		n.Value = "null"
	default:
		err = fmt.Errorf("send the value %v as a string", v)
	}
	return err
}

func setMapping(n *yaml.Node, values map[string]any, depth int) error {
	if n.Kind != yaml.MappingNode {
		resetNode(n, yaml.MappingNode)
	}
	var content []*yaml.Node
	added := maps.Clone(values)
	for pair := range slices.Chunk(n.Content, 2) {
		if _, ok := added[pair[0].Value]; ok {
			content = append(content, pair...)
			delete(added, pair[0].Value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		content = append(content, &yaml.Node{Kind: yaml.ScalarNode, Value: name}, new(yaml.Node))
	}
	n.Content = content
	for pair := range slices.Chunk(content, 2) {
		if err := setNode(pair[1], values[pair[0].Value], depth+1); err != nil {
			return err
		}
	}
	return nil
}

// resetNode empties a node, except for its comments.
func resetNode(n *yaml.Node, kind yaml.Kind) {
	*n = yaml.Node{Kind: kind, HeadComment: n.HeadComment, LineComment: n.LineComment, FootComment: n.FootComment}
}
