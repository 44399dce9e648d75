package adminauth

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Prefixes of usernames. Local usernames cannot contain a colon, so the audit log never confuses them.
const (
	oidcPrefix  = "oidc:"
	proxyPrefix = "proxy:"
)

// grantedScopes returns the scopes of a user's groups, or an error for the log if there are none.
func grantedScopes(grants *config.Grants, groups []string) (scopes []apitypes.Scope, err error) {
	for i, granted := range grants {
		if slices.ContainsFunc(groups, func(group string) bool { return slices.Contains(granted, group) }) {
			scopes = append(scopes, apitypes.Scope(config.AdminScopes[i]))
		}
	}
	if len(scopes) == 0 {
		return nil, fmt.Errorf("none of the user's groups is in grants: %q", groups)
	}
	return scopes, nil
}

// asSpelledIn adds the spellings that grants has for email addresses, which providers treat as case-insensitive.
func asSpelledIn(grants *config.Grants, addresses []string) []string {
	for _, granted := range slices.Concat(grants[:]...) {
		// The lengths differ for characters that only fold to an ASCII letter, such as the Kelvin sign.
		if slices.ContainsFunc(addresses, func(a string) bool { return len(a) == len(granted) && strings.EqualFold(a, granted) }) {
			addresses = append(addresses, granted)
		}
	}
	return addresses
}

// printable shortens a string from another system, and replaces its control characters and invalid UTF-8.
func printable(text string) string {
	const maximumBytes = 500
	return strings.Map(func(r rune) rune {
		if unicode.IsGraphic(r) {
			return r
		}
		return unicode.ReplacementChar
	}, textfile.Excerpt(text, maximumBytes))
}
