package config

import "slices"

// MaskText hides all free text in settings that were decoded from JSON, except for names. Besides the settings that
// are marked as secrets, any URL, template or query may contain one. Unknown settings are hidden too.
func MaskText(settings map[string]any) { Default().keys().mask(settings) }

func (ks Keys) mask(settings map[string]any) {
	for name, value := range settings {
		if k := ks.named(name); value != "" && value != nil && (k == nil || !k.mask(value)) {
			settings[name] = hiddenText
		}
	}
}

// mask hides the text inside a mapping or a list of mappings, and reports whether the value can then be shown.
func (k *Key) mask(value any) bool {
	list, isList := value.([]any)
	switch v := k.Value.(type) {
	case *group:
		settings, ok := value.(map[string]any)
		v.keys.mask(settings)
		return ok
	case *mappingList:
		element := Key{Value: Group(v.fresh())}
		return isList && !slices.ContainsFunc(list, func(item any) bool { return !element.mask(item) })
	case *Scalar:
		return !v.secret && (v.typeName != "text" || value == v.def || k.Name == "id" || k.Name == "name")
	}
	return isList && len(list) == 0
}
