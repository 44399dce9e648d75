// Package tenantfield reads the name of a tenant from JSON.
package tenantfield

import (
	"encoding/json"
	"strings"
)

// Name is a string or the digits of a whole number, and empty for null. Any other value becomes an invalid tenant
// name instead of an error, because the field is ignored unless tenants are enabled.
type Name string

// UnmarshalJSON implements json.Unmarshaler.
func (n *Name) UnmarshalJSON(b []byte) error {
	switch text := string(b); {
	case strings.Trim(text, "0123456789") == "":
		*n = Name(text)
	case json.Unmarshal(b, (*string)(n)) != nil:
		*n = Name("JSON value " + text)
	}
	return nil
}
