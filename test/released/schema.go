package released

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// schema is the subset of a JSON Schema, and of its enclosing document, that is compared.
type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any    `json:"type"` // a name or a list of them
	Format               string
	Pattern              string
	Const                any
	Enum                 []any
	Default              any
	Required             []string
	Properties           map[string]*schema
	Items                *schema
	AdditionalProperties json.RawMessage `json:"additionalProperties"` // a bool or a schema
	AnyOf                []*schema       `json:"anyOf"`
	OneOf                []*schema       `json:"oneOf"`
}

// Config describes the configuration keys that a linnet binary reports. The names of the environment
// variables are derived from them.
func Config(linnet string) ([]string, error) {
	schema, err := exec.CommandContext(context.Background(), linnet, "config", "schema").Output()
	if err != nil {
		return nil, fmt.Errorf("%s config schema: %w", linnet, err)
	}
	return describeConfig(string(schema))
}

func describeConfig(text string) ([]string, error) {
	var root schema
	if err := json.Unmarshal([]byte(text), &root); err != nil {
		return nil, fmt.Errorf("schema of the configuration: %w", err)
	}
	d := describer{facts: facts{}}
	err := d.value("config ", &root, nil)
	return d.facts.sorted(), err
}

// describer writes facts about values that schemas describe.
type describer struct {
	facts   facts
	schemas map[string]*schema // by reference
	demands bool               // required fields are those that a client must send
}

// value describes a value and its contents. name ends with the current path. within lists the references that
// were followed, to stop at recursive types.
func (d *describer) value(name string, s *schema, within []string) error {
	if s.Ref != "" {
		if slices.Contains(within, s.Ref) {
			return nil
		}
		target := d.schemas[s.Ref]
		if target == nil {
			return fmt.Errorf("%s: %s leads nowhere", name, s.Ref)
		}
		return d.value(name, target, append(slices.Clip(within), s.Ref))
	}
	d.itself(name, s)
	for key, property := range s.Properties {
		if err := d.value(field(name, key), property, within); err != nil {
			return err
		}
	}
	if d.demands {
		for _, key := range s.Required {
			d.facts.add(strings.TrimSpace(name) + asks + key)
		}
	}
	if s.Items != nil {
		if err := d.value(name+"[]", s.Items, within); err != nil {
			return err
		}
	}
	if strings.HasPrefix(string(s.AdditionalProperties), "{") {
		var each schema
		if err := json.Unmarshal(s.AdditionalProperties, &each); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := d.value(field(name, "*"), &each, within); err != nil {
			return err
		}
	}
	for _, choice := range slices.Concat(s.AnyOf, s.OneOf) {
		if err := d.value(name, choice, within); err != nil {
			return err
		}
	}
	return nil
}

// itself describes a value without its contents.
func (d *describer) itself(name string, s *schema) {
	name = strings.TrimSpace(name)
	kinds, several := s.Type.([]any)
	if !several && s.Type != nil {
		kinds = []any{s.Type}
	}
	for _, kind := range kinds {
		fact, form := fmt.Sprint(name, " ", kind), s.Format+s.Pattern
		if kind != "string" || form == "" {
			d.facts.add(fact)
			continue
		}
		// Each anchored alternative of a pattern is a separate fact, so that adding one is not a change.
		for alternative := range strings.SplitSeq(strings.ReplaceAll(form, "$|^", "$\n^"), "\n") {
			d.facts.add(fact + " " + alternative)
		}
	}
	if s.Const != nil {
		d.facts.add(name + " may be " + text(s.Const))
	}
	for _, one := range s.Enum {
		d.facts.add(name + " may be " + text(one))
	}
	if s.Default != nil {
		d.facts.add(name + " = " + text(s.Default))
	}
}

// field is the name of a field below name.
func field(name, key string) string {
	if strings.HasSuffix(name, " ") {
		return name + key
	}
	return name + "." + key
}

// text is a JSON value in one line.
func text(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return err.Error() // it came from JSON
	}
	return string(b)
}
