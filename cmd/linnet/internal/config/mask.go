package config

import "strings"

// MaskText hides all free text in the result of Values, except for names and paths. Besides the settings that are
// marked as secrets, any URL, template or query may contain one. Unknown settings are hidden too.
func MaskText(values map[string]string) {
	keys := Default().keys()
	for path, value := range values {
		if value != "" && !keys.isShareable(path, value) {
			values[path] = hiddenText
		}
	}
}

func (ks Keys) isShareable(path, value string) bool {
	name, rest, _ := strings.Cut(path, ".")
	name, _, _ = strings.Cut(name, "[")
	k := ks.named(name)
	if k == nil {
		return false
	}
	switch v := k.Value.(type) {
	case *group:
		return v.keys.isShareable(rest, value)
	case *mappingList:
		return v.fresh().isShareable(rest, value)
	case *Scalar:
		return !v.secret && (v.typeName != "text" || value == v.def || name == "id" || name == "name")
	}
	return false
}
