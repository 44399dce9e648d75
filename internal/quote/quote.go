// Package quote marks the part of an error's text that comes from another system. That part may repeat a
// payload, so it is omitted for users who may not see payloads.
package quote

import "strings"

const opening, closing = "«", "»"

// Mark returns words as a quotation.
func Mark(words string) string { return opening + words + closing }

// Omit returns text without its quotations and without anything between two of them.
func Omit(text string) string {
	before, quoted, found := strings.Cut(text, opening)
	if !found {
		return text
	}
	after := ""
	if _, rest, ok := strings.CutLast(quoted, closing); ok {
		after = rest
	}
	return before + Mark("...") + after
}
