package auth

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/topics"
)

// A Mosquitto acl_file has these lines, as described in mosquitto.conf(5):
//
//	topic [read|write|readwrite|deny] filter
//	username
//	pattern [read|write|readwrite|deny] filter
//
// A topic line applies to the user of the preceding user line or, if there is none, to clients without a user
// name. A pattern applies to all clients; in it %c stands for the ClientID and %u for the username. If
// either contains a wildcard, no pattern allows that client anything, not even one without %c and %u.

// mosquittoAccess maps the access keywords to their meaning; readwrite is the default.
var mosquittoAccess = map[string]struct {
	allow  bool
	access Access
}{
	"read": {true, ReadOnly}, "write": {true, WriteOnly}, "readwrite": {true, ReadWrite}, "deny": {false, ReadWrite},
}

// isMosquittoACL reports whether the first line with a rule is one of Mosquitto's.
func isMosquittoACL(text []byte) bool {
	for line := range bytes.Lines(text) {
		if words := strings.Fields(string(line)); len(words) > 0 && !isComment(words[0]) {
			return slices.Contains([]string{"user", "topic", "pattern"}, words[0])
		}
	}
	return false
}

// parseMosquittoACL continues after an invalid line, like parseACL. The rules come in the order
// in which Mosquitto evaluates them: a user's own before the patterns, and deny rules first within each
// group.
func parseMosquittoACL(name string, text []byte) ([]*aclRule, error) {
	var own, patterns []*aclRule
	var wrong []error
	user, n := "", 0
	for line := range bytes.Lines(text) {
		if len(wrong) == maximumInvalidLines {
			return nil, errors.Join(append(wrong, errManyInvalidLines)...)
		}
		n++
		line := strings.TrimSpace(string(line))
		if line == "" || line[0] == '#' {
			continue
		}
		word, rest, _ := strings.Cut(line, " ")
		where := fmt.Sprintf("%s:%d", name, n)
		rule, err := mosquittoRule(word, strings.TrimSpace(rest))
		switch {
		case err != nil:
			wrong = append(wrong, &textfile.Error{File: name, Line: n, Err: err})
		case word == "user":
			user = strings.TrimSpace(rest)
		case word == "pattern":
			rule.where, rule.text, rule.warning = where, line, placementWarning(rule, user)
			patterns = append(patterns, rule)
		default:
			rule.where, rule.text = where, line
			rule.kind, rule.value, rule.anybody, rule.unnamed = byUsername, user, false, user == ""
			own = append(own, rule)
		}
	}
	for _, rules := range [][]*aclRule{own, patterns} {
		slices.SortStableFunc(rules, func(a, b *aclRule) int { return cmp.Compare(allows(a), allows(b)) })
	}
	return append(own, patterns...), errors.Join(wrong...)
}

// placementWarning warns about a pattern that appears to apply only to the user named above it.
func placementWarning(rule *aclRule, user string) string {
	if p := rule.topics[0]; user == "" || !rule.allow || p.syntax != 0 {
		return ""
	}
	return fmt.Sprintf("applies to all clients, not only to user %s; use a topic line to limit it to that user", user)
}

func allows(a *aclRule) int {
	if a.allow {
		return 1
	}
	return 0
}

// mosquittoRule parses the rest of a line after its first word. It returns a rule
// for everybody, or none if the line names a user.
func mosquittoRule(word, rest string) (*aclRule, error) {
	switch {
	case word != "user" && word != "topic" && word != "pattern":
		return nil, fmt.Errorf("unknown keyword %q; use user, topic or pattern, as in the preceding lines", word)
	case rest == "":
		return nil, fmt.Errorf("%s requires a value", word)
	case !utf8.ValidString(rest):
		return nil, fmt.Errorf("%q is not valid UTF-8 and would never match; convert the file to UTF-8", rest)
	case word == "user":
		return nil, nil //nolint:nilnil // such a line has none
	}
	access, topic, found := strings.Cut(rest, " ")
	if !found {
		access, topic = "readwrite", rest
	}
	topic = strings.TrimSpace(topic)
	meaning, known := mosquittoAccess[access]
	if !known {
		return nil, fmt.Errorf("invalid access %q; use read, write, readwrite or deny before the topic", access)
	}
	p := pattern{text: topic, policy: topictemplate.AnyLevels}
	if word == "pattern" {
		p.syntax = topictemplate.New(topic, topictemplate.Percent).Syntax
	}
	if err := topics.ValidFilter(topic); err != nil {
		return nil, fmt.Errorf("topic %q: %w", topic, err)
	}
	return &aclRule{allow: meaning.allow, access: meaning.access, kind: byClientID, anybody: true, mosquitto: true, topics: []pattern{p}}, nil
}
