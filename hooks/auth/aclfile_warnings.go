package auth

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// quotes are what editors and people put around a value.
const quotes = "\"'`“”„‘’«»"

func isQuoted(text string) bool { return strings.Trim(text, quotes) != text }

// literalName returns a warning for a client ID or username that looks like unsupported syntax, or "". Such
// a name is legal, so the line is not rejected.
func literalName(name string) string {
	var advice string
	switch {
	case name == "*" || name == `""`:
		return ""
	case isQuoted(name):
		advice = "remove the quotes"
	case strings.Contains(name, "*"):
		advice = "* is a wildcard only on its own; use one line per name"
	case strings.Contains(name, ",") && !strings.Contains(name, "="): // a certificate's subject has commas
		advice = "use one line per name"
	default:
		return ""
	}
	return fmt.Sprintf("applies only to the literal name %s: %s", name, advice)
}

// literalTopic is like literalName, for a topic. placeholders is the advice on how to write the username and
// client ID.
func literalTopic(topic, placeholders string) string {
	var advice string
	switch prefix := topics.AllPrefixes.ParseFilter(topic).Kind | topics.AllPrefixes.ParseName(topic).Kind; {
	case isQuoted(topic):
		advice = "remove the quotes"
	case strings.Contains(topic, "*"):
		advice = "the wildcards are + and #, not *"
	case strings.Contains(topic, "${"), strings.Contains(topic, "{username}"), strings.Contains(topic, "{clientid}"):
		advice = placeholders
	case prefix != 0:
		advice = "the ACL is checked against the topic without a prefix such as " + topics.FirstLevel(topic) + ", so remove the prefix"
	default:
		return ""
	}
	return fmt.Sprintf("applies only to the literal topic %s: %s", topic, advice)
}

// literalWarning returns the first warning about a rule's name or topics, "" if there is none.
func (a *aclRule) literalWarning() string {
	if warning := literalName(a.value); warning != "" && a.kind != byIP {
		return warning
	}
	placeholders := "use %u for the username and %c for the client ID"
	if a.mosquitto {
		placeholders += ", in a pattern line"
	}
	for _, p := range a.topics {
		if warning := literalTopic(p.text, placeholders); warning != "" {
			return warning
		}
		if a.mosquitto && !p.client && !p.username && (strings.Contains(p.text, "%u") || strings.Contains(p.text, "%c")) {
			return fmt.Sprintf("applies only to the literal topic %s: %s", p.text, placeholders)
		}
	}
	return ""
}
