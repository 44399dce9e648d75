package auth

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/erlang"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// The rules of EMQX's acl.conf are Erlang terms:
//
//	{allow|deny, who, action, [topic, ...]|all}.
//	{allow|deny, all}.
//
// An unsupported condition, such as one on the QoS or a client attribute, fails closed: it is true in a deny
// rule and false in an allow rule. https://docs.emqx.com/en/emqx/latest/access-control/authz/file.html

// emqxRule holds the parts of an aclRule that are specific to EMQX.
type emqxRule struct {
	allow     bool
	access    Access
	who       func(r *Request) bool
	whoTerm   any // the source of who
	topics    []emqxTopic
	all       bool     // it applies to every topic, including those that begin with $
	addressed bool     // the who condition depends on the address
	unknown   []string // its unsupported conditions
}

// emqxTopic is a filter with placeholders, or one that applies to exactly this text.
type emqxTopic struct {
	filter string
	exact  bool
}

// isEMQXACL reports whether a file begins with an Erlang comment or tuple.
func isEMQXACL(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) > 0 && (text[0] == '%' || text[0] == '{')
}

// parseEMQXACL parses all rules, so that the error lists every invalid one.
func parseEMQXACL(name string, text []byte) (all []*aclRule, err error) {
	forms, err := erlang.Consult(name, string(text))
	wrong := []error{err}
	for _, form := range forms {
		rule := &aclRule{where: fmt.Sprintf("%s:%d", name, form.Line), text: erlang.Format(form.Term), emqx: new(emqxRule)}
		if err := rule.parseTerm(form.Term); err != nil {
			wrong = append(wrong, &textfile.Error{File: name, Line: form.Line, Err: err})
			continue
		}
		all = append(all, rule)
	}
	return all, errors.Join(wrong...)
}

// Stricter lists the rules of an EMQX acl.conf that allow less here than in EMQX, and explains why.
func (f *ACLFile) Stricter() (all []string) {
	for _, rule := range f.rules.Load().all {
		if e := rule.emqx; e != nil && len(e.unknown) > 0 {
			effect := map[bool]string{true: "allows nothing", false: "denies regardless of that condition"}[e.allow]
			all = append(all, fmt.Sprintf("%s: %s: ACL rules cannot test %s, so this rule %s", rule.where, rule.text, strings.Join(e.unknown, " or "), effect))
		}
	}
	return all
}

func (a *aclRule) parseTerm(term any) (err error) {
	e := a.emqx
	permission, rest := erlang.Tagged(term)
	e.allow = permission == "allow"
	if len(rest) == 1 && rest[0] == erlang.Atom("all") {
		rest, e.all = []any{rest[0], rest[0], erlang.List{"#"}}, !e.allow
	}
	if !e.allow && permission != "deny" || len(rest) != 3 {
		return errors.New(`expected a rule such as {allow, {username, "ann"}, publish, ["a/#"]} or {deny, all}`)
	}
	if e.who, err = e.parseWho(rest[0]); err != nil {
		return err
	}
	e.whoTerm = rest[0]
	a.indexBy(rest[0])
	return errors.Join(e.parseAction(rest[1]), e.parseTopics(rest[2]))
}

// emqxNames maps EMQX's keywords for the username and the client ID to rule types.
var emqxNames = map[erlang.Atom]string{"user": byUsername, "username": byUsername, "client": byClientID, "clientid": byClientID}

// indexBy records which client the rule applies to, for subject and byAddress.
func (a *aclRule) indexBy(who any) {
	name, rest := erlang.Tagged(who)
	if a.emqx.addressed {
		a.kind = byIP
	} else if kind := emqxNames[name]; kind != "" {
		a.kind = kind
		a.value, _ = erlang.Text(rest[0]) // empty for a regular expression
	}
}

// unsupported records an unsupported condition, and returns a replacement that fails closed.
func (e *emqxRule) unsupported(what string) func(*Request) bool {
	e.unknown = append(e.unknown, what)
	return func(*Request) bool { return !e.allow }
}

func (e *emqxRule) parseWho(term any) (func(*Request) bool, error) {
	name, rest := erlang.Tagged(term)
	switch {
	case name == "all" && len(rest) == 0:
		return func(*Request) bool { return true }, nil
	case name == "client_attr" || name == "zone":
		return e.unsupported(string(name)), nil
	case len(rest) != 1:
	case emqxNames[name] == byUsername:
		return e.parseName(rest[0], func(r *Request) string { return r.Username })
	case emqxNames[name] == byClientID:
		return e.parseName(rest[0], func(r *Request) string { return r.ClientID })
	case name == "listener":
		return e.parseName(rest[0], func(r *Request) string { return r.Listener })
	case name == "ipaddr":
		return e.parseAddress(rest[0])
	case name == "ipaddrs":
		return parseSeveral(rest[0], false, e.parseAddress)
	case name == "and" || name == "or":
		return parseSeveral(rest[0], name == "and", e.parseWho)
	}
	return nil, fmt.Errorf("expected all, or a tuple with username, clientid, ipaddr, ipaddrs, listener, 'and' or 'or', got %s", erlang.Format(term))
}

// parseSeveral parses a list of conditions. If every is set, all must hold; otherwise one is enough.
func parseSeveral(term any, every bool, parse func(any) (func(*Request) bool, error)) (func(*Request) bool, error) {
	list, ok := term.(erlang.List)
	if !ok {
		return nil, fmt.Errorf("expected a list, got %s", erlang.Format(term))
	}
	all := make([]func(*Request) bool, len(list))
	for i := range list {
		var err error
		if all[i], err = parse(list[i]); err != nil {
			return nil, err
		}
	}
	return func(r *Request) bool {
		return slices.ContainsFunc(all, func(holds func(*Request) bool) bool { return holds(r) != every }) != every
	}, nil
}

func (e *emqxRule) parseName(term any, of func(*Request) string) (func(*Request) bool, error) {
	if text, ok := erlang.Text(term); ok {
		return func(r *Request) bool { return of(r) == text && (text != "" || !e.allow) }, nil
	}
	if name, rest := erlang.Tagged(term); name == "re" && len(rest) == 1 {
		if text, ok := erlang.Text(rest[0]); ok {
			re, err := regexp.Compile(text)
			if err != nil {
				return e.unsupported("a PCRE-only regular expression"), nil
			}
			return func(r *Request) bool { return re.MatchString(of(r)) && (of(r) != "" || !e.allow) }, nil
		}
	}
	return nil, fmt.Errorf(`expected "a name" or {re, "a regular expression"}, got %s`, erlang.Format(term))
}

func (e *emqxRule) parseAddress(term any) (func(*Request) bool, error) {
	e.addressed = true
	at := &aclRule{kind: byIP}
	at.value, _ = erlang.Text(term)
	return at.isAt, at.parseValue()
}

func (e *emqxRule) parseAction(term any) error {
	name, rest := erlang.Tagged(term)
	e.access = map[erlang.Atom]Access{"publish": WriteOnly, "subscribe": ReadOnly, "all": ReadWrite}[name]
	if e.access == Deny {
		return fmt.Errorf("expected publish, subscribe or all, got %s", erlang.Format(term))
	}
	if len(rest) > 0 && isLimited(rest[0], e.access) {
		if e.unsupported("qos or retain"); e.allow {
			e.access = Deny
		}
	}
	return nil
}

// isLimited reports whether an action's options exclude some QoS or some value of retain.
func isLimited(term any, access Access) bool {
	options, ok := term.(erlang.List)
	levels, named := map[int64]bool{}, false
	for _, option := range options {
		switch name, rest := erlang.Tagged(option); {
		case name == "qos" && len(rest) == 1:
			list, _ := rest[0].(erlang.List)
			for _, level := range slices.Concat(rest, list) {
				if n, ok := level.(int64); ok {
					levels[n] = true
				}
			}
			named = true
		case name != "retain" || len(rest) != 1 || rest[0] != erlang.Atom("all") && access != ReadOnly:
			return true
		}
	}
	return !ok || named && (!levels[0] || !levels[1] || !levels[2])
}

// emqxPlaceholder matches the placeholders of a topic.
var emqxPlaceholder = regexp.MustCompile(`\$\{[^}]*\}`)

// emqxValues maps the placeholders to their values.
var emqxValues = map[string]func(r *Request) string{
	"${username}": func(r *Request) string { return r.Username },
	"${clientid}": func(r *Request) string { return r.ClientID },
	"${cert_common_name}": func(r *Request) string {
		if r.Certificate == nil {
			return ""
		}
		return r.Certificate.Subject.CommonName
	},
}

func (e *emqxRule) parseTopics(term any) error {
	if term == erlang.Atom("all") {
		e.all = true
		return nil
	}
	list, ok := term.(erlang.List)
	if !ok {
		return fmt.Errorf(`expected all, or a list of topics such as ["a/#"], got %s`, erlang.Format(term))
	}
	for _, one := range list {
		if name, rest := erlang.Tagged(one); name == "eq" && len(rest) == 1 {
			if text, ok := erlang.Text(rest[0]); ok {
				one = "eq " + text
			}
		}
		text, ok := erlang.Text(one)
		if !ok {
			return fmt.Errorf(`expected a topic such as "a/#" or {eq, "a/#"}, got %s`, erlang.Format(one))
		}
		e.addTopic(text)
	}
	return nil
}

// addTopic adds a topic. It skips an invalid filter, which EMQX accepts but never matches.
func (e *emqxRule) addTopic(text string) {
	filter, exact := strings.CutPrefix(text, "eq ")
	for _, name := range emqxPlaceholder.FindAllString(filter, -1) {
		if !exact && emqxValues[name] == nil {
			e.unsupported(name)
			e.all = e.all || !e.allow
			return
		}
	}
	_, filter, shared := topics.SplitShare(filter)
	if topics.ValidFilter(filter) == nil && (!shared || !e.allow) {
		e.topics = append(e.topics, emqxTopic{filter, exact})
	}
}

func (e *emqxRule) evaluate(r *Request) ruleResult {
	switch {
	case e.access&r.Action.access() == 0:
		return ruleResult{mqtt.Pass, false, "applies to a different action"}
	case !e.who(r):
		return ruleResult{mqtt.Pass, false, "applies to other clients"}
	}
	a, matches := ruleResult{mqtt.Pass, false, "none of its topics covers the requested topic"}, e.all
	for _, t := range e.topics {
		switch e.relate(t, r) {
		case covers:
			matches = true
		case overlaps:
			a.narrower = !e.allow
		case disjoint:
		}
	}
	switch {
	case matches && e.allow:
		return ruleResult{mqtt.Allow, false, "first matching rule"}
	case matches:
		return ruleResult{mqtt.Deny, false, "first matching rule"}
	}
	return a
}

// relate compares a topic of the rule with a request. EMQX matches a filter as if it were a topic, so that
// a/+ matches a/#. That behavior is kept for deny rules.
func (e *emqxRule) relate(t emqxTopic, r *Request) relation {
	if t.exact {
		if r.Topic == t.filter && r.Action != Receive || r.Action == Receive && e.allow && topics.Match(t.filter, r.Topic) {
			return covers
		}
		return disjoint
	}
	policy := topictemplate.Verbatim
	if e.allow {
		policy = topictemplate.OneLevelNoDollar
	}
	filter, ok := t.filter, true
	if strings.Contains(filter, "${") {
		filter, ok = topictemplate.Template{Text: filter, Syntax: topictemplate.Braces}.Expand(policy, &topictemplate.Values{
			Username: r.Username, ClientID: r.ClientID, Other: func(name string) (string, bool) { return emqxValues[name](r), true },
		})
	}
	switch {
	case e.allow && !ok:
		return disjoint
	case !e.allow && (!ok || topics.Match(filter, r.Topic)):
		return covers
	}
	return relate(filter, r)
}
