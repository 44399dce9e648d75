package topictemplate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// quotes are what editors and people put around a value.
const quotes = "\"'`“”„‘’«»"

// IsQuoted reports whether a string begins or ends with a quotation mark.
func IsQuoted(text string) bool { return strings.Trim(text, quotes) != text }

// UsePercent is the advice for formats with the syntax Percent.
const UsePercent = "use %u for the username and %c for the client ID"

// Warning returns why an ACL rule with this topic probably never matches, or "". Such a topic is legal. placeholders
// is the advice on how to write the username and client ID in the rule's format.
func (t Template) Warning(placeholders string) string {
	var advice string
	text, _ := t.Expand(Verbatim, &Values{Username: "u", ClientID: "c", Other: func(string) (string, bool) { return "x", true }})
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
	}
	switch {
	case IsQuoted(text):
		advice = "remove the quotes"
	case has("*"):
		advice = "the wildcards are + and #, not *"
	case has("${", "{username}", "{clientid}", "%u", "%c"):
		advice = placeholders
	case topics.AllPrefixes.ParseFilter(text).Kind|topics.AllPrefixes.ParseName(text).Kind != 0:
		advice = "the ACL is checked against the topic without a prefix such as " + topics.FirstLevel(text) + ", so remove the prefix"
	default:
		return ""
	}
	return fmt.Sprintf("applies only to the literal topic %s: %s", t.Text, advice)
}
