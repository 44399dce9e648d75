package auth

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/internal/erlang"
	"github.com/linnetmq/linnet/internal/topictemplate"
)

// ACLEntry is a rule of an ACL file for one topic, independent of the file's format.
type ACLEntry struct {
	// Right has an empty Filter if the rule applies to all topics, including those that begin with $.
	Right
	// Username and ClientID, if not empty, limit the rule to the clients that have them.
	Username, ClientID string
	// Anonymous limits the rule to clients without a username.
	Anonymous bool
	// Location is the file and line.
	Location string
}

// Entries returns the rules in the order of evaluation, for moving them to another backend. The error names each
// rule that an ACLEntry cannot express, such as one for an address.
//
// Entries do not express how Mosquitto and EMQX treat names that contain /, +, # or $, or that EMQX's deny rule for
// a/+ refuses a subscription to a/#.
func (f *ACLFile) Entries() ([]ACLEntry, error) {
	var all []ACLEntry
	var wrong []error
	for _, rule := range f.rules.Load().all {
		list := rule.entries
		if rule.emqx != nil {
			list = rule.emqx.entries
		}
		entries, err := list()
		if err != nil {
			wrong = append(wrong, fmt.Errorf("%s: %.200q %w", rule.where, rule.text, err))
		}
		for _, e := range entries {
			e.Location = rule.where
			all = append(all, e)
		}
	}
	if len(wrong) > 0 {
		return nil, errors.Join(wrong...)
	}
	return all, nil
}

var errLiteralPlaceholder = errors.New("has %u or %c as ordinary text")

func hasPlaceholder(filter string) bool {
	return strings.Contains(filter, "%u") || strings.Contains(filter, "%c")
}

func (a *aclRule) entries() (all []ACLEntry, err error) {
	if a.byAddress() {
		return nil, errors.New("depends on the client's address")
	}
	e := ACLEntry{Access: a.access, Deny: !a.allow, Anonymous: a.unnamed}
	e.ClientID, e.Username = a.subject()
	for _, p := range a.topics {
		if p.syntax == 0 && hasPlaceholder(p.text) {
			return nil, errLiteralPlaceholder
		}
		e.Filter = p.text
		all = append(all, e)
	}
	return all, nil
}

func (e *emqxRule) entries() (all []ACLEntry, err error) {
	if len(e.unknown) > 0 {
		return nil, errors.New("depends on " + strings.Join(e.unknown, " and "))
	}
	subjects, err := emqxSubjects(e.whoTerm, ACLEntry{Access: e.access, Deny: !e.allow})
	if err != nil || e.all {
		return subjects, err
	}
	for _, t := range e.topics {
		if hasPlaceholder(t.filter) {
			return nil, errLiteralPlaceholder
		}
		if !t.exact {
			t.filter = topictemplate.ToPercent(t.filter)
			if name := emqxPlaceholder.FindString(t.filter); name != "" {
				return nil, errors.New("depends on " + name)
			}
		}
		for _, s := range subjects {
			s.Filter, s.Exact = t.filter, t.exact
			all = append(all, s)
		}
	}
	return all, nil
}

// emqxSubjects returns a copy of base for each alternative of a condition that parseWho has accepted.
func emqxSubjects(term any, base ACLEntry) (all []ACLEntry, err error) {
	alternatives := erlang.List{term}
	if name, rest := erlang.Tagged(term); name == "or" {
		alternatives, _ = rest[0].(erlang.List)
	}
	for _, one := range alternatives {
		e := base
		if !e.restrict(one) {
			return nil, errors.New("depends on more than a fixed username and client ID")
		}
		all = append(all, e)
	}
	return all, nil
}

// restrict limits e to the clients of an EMQX condition, and reports whether that is possible.
func (e *ACLEntry) restrict(term any) bool {
	name, rest := erlang.Tagged(term)
	if name == "and" {
		conditions, _ := rest[0].(erlang.List)
		for _, one := range conditions {
			if !e.restrict(one) {
				return false
			}
		}
		return true
	}
	field := map[string]*string{byUsername: &e.Username, byClientID: &e.ClientID}[emqxNames[name]]
	if field == nil {
		return name == "all"
	}
	text, _ := erlang.Text(rest[0]) // empty for a regular expression
	*field = cmp.Or(*field, text)
	return text != "" && *field == text
}
