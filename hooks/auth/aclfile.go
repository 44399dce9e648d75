package auth

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/mqtt"
)

// ACLFile is a Source that reads ACL rules with five columns:
//
//	allow|deny  clientid|username|ip  value|*  1|2|3  topic[,topic...]
//
// Here 1 is publish, 2 subscribe and 3 both; the words publish, subscribe and all may be used instead. A
// topic that contains a space is written in double quotes. The value for ip (or ipaddr) is an address, a
// network such as 10.0.0.0/8, or localhost. A topic is a filter in which %c stands for the ClientID and %u
// for the username. The username "" (two quotes) matches clients without one. Blank lines and lines that
// begin with '#', ';', '//' or '*' are ignored.
//
// The first line that matches in type, value, direction and topic decides. If none does, the next source is
// consulted, and the request is denied if there is none.
//
// The file may also be a Mosquitto acl_file, recognized by its first non-comment line, or an EMQX acl.conf.
// The rules then have the same meaning as in that broker.
type ACLFile struct {
	// Filter, if set, decides which content is in effect whenever the file has been read. Set it before the file is
	// shared between goroutines.
	Filter filewatch.Filter

	path  string
	rules atomic.Pointer[aclRules]
	state *fileState // nil if not read from a file
}

// aclRules holds the rules of one file.
type aclRules struct {
	*rules[*aclRule]
	mosquitto bool // all are Mosquitto rules
}

func newACLRules(all []*aclRule) *aclRules {
	others := slices.ContainsFunc(all, func(a *aclRule) bool { return !a.mosquitto })
	return &aclRules{newRules(all), !others}
}

// OpenACLFile reads an ACL file. An error names the line.
func OpenACLFile(path string) (*ACLFile, error) {
	f := &ACLFile{path: path, state: newFileState(path)}
	return f, readFirst(f)
}

// ParseACL creates a Source from the text of an ACL file. name identifies it in errors and explanations.
func ParseACL(name string, text []byte) (*ACLFile, error) {
	f := &ACLFile{path: name}
	rules, err := parseACL(name, text)
	f.rules.Store(newACLRules(rules))
	return f, err
}

// Name returns the path.
func (f *ACLFile) Name() string { return f.path }

// Prepare rereads the file; see Reloader.
func (f *ACLFile) Prepare() (apply func(), err error) {
	if f.state == nil {
		return nil, nil
	}
	text, _, _, err := f.state.read()
	if err != nil {
		return nil, fmt.Errorf("read ACL file: %w", err)
	}
	text, err = f.Filter.Apply(text, func(text []byte) error { _, err := parseACL(f.path, text); return err })
	sum := sha256.Sum256(text)
	if err != nil || f.state.isApplied(sum) {
		return nil, err
	}
	rules, err := parseACL(f.path, text)
	if err != nil {
		return nil, err
	}
	return func() {
		f.rules.Store(newACLRules(rules))
		f.state.applied(sum)
	}, nil
}

// Changed reports whether the file has changed and is not being written.
func (f *ACLFile) Changed() bool { return f.state != nil && f.state.changed() }

// Authorize evaluates the lines in order.
func (f *ACLFile) Authorize(_ context.Context, r *Request) (Verdict, error) {
	rules := f.rules.Load()
	v := rules.decide(r)
	v.perMessage = rules.mosquitto
	return v, nil
}

var _ Warner = (*ACLFile)(nil)

// Warnings lists the lines that may not do what their author intended.
func (f *ACLFile) Warnings() (all []string) {
	for _, rule := range f.rules.Load().all {
		warning := rule.warning
		if warning == "" {
			warning = rule.literalWarning()
		}
		if warning != "" {
			all = append(all, fmt.Sprintf("%s: %q %s", rule.where, rule.text, warning))
		}
	}
	return all
}

// Explain shows the lines that were evaluated.
func (f *ACLFile) Explain(r *Request) []Step {
	if r.Action == Connect {
		return nil
	}
	return f.rules.Load().explain(r)
}

// The types of an ACL rule.
const (
	byClientID = "clientid"
	byUsername = "username"
	byIP       = "ip"
)

// aclRule is one rule of an ACL file.
type aclRule struct {
	where, text string
	allow       bool
	kind        string
	value       string
	anybody     bool   // matches any value
	unnamed     bool   // matches clients without a username
	mosquitto   bool   // comes from a Mosquitto acl_file
	warning     string // a warning that its position in the file is misleading; "" if none
	network     netip.Prefix
	localhost   bool
	access      Access
	topics      []pattern
	emqx        *emqxRule // if not nil, it replaces the other criteria
}

func (a *aclRule) location() (where, text string) { return a.where, a.text }

func (a *aclRule) subject() (clientID, username string) {
	switch {
	case a.anybody, a.unnamed:
	case a.kind == byClientID:
		return a.value, ""
	case a.kind == byUsername:
		return "", a.value
	}
	return "", ""
}

func (a *aclRule) byAddress() bool { return a.kind == byIP && !a.anybody }

func (a *aclRule) patterns() []pattern {
	if a.mosquitto && a.anybody {
		return nil // it denies some clients regardless of the topic
	}
	return a.topics
}

// evaluate returns the rule's result for r.
func (a *aclRule) evaluate(r *Request) ruleResult {
	if a.emqx != nil {
		return a.emqx.evaluate(r)
	}
	if a.mosquitto && a.anybody && strings.ContainsAny(r.ClientID+r.Username, "+#") {
		return ruleResult{mqtt.Deny, false, "patterns do not apply to a client whose client ID or username contains + or #"}
	}
	if why := a.mismatch(r); why != "" {
		return ruleResult{mqtt.Pass, false, why}
	}
	return evaluateTopics(a.topics, a.allow, r)
}

// evaluateTopics returns the result of a rule with the given topics, for a request that the rule applies to.
func evaluateTopics(topics []pattern, allow bool, r *Request) ruleResult {
	decision := mqtt.Deny
	if allow {
		decision = mqtt.Allow
	}
	narrower, why := false, "none of its topics covers the requested topic"
	for i := range topics {
		filter, ok := topics[i].filter(r, allow)
		if !ok {
			why = "%c or %u cannot be replaced by a value that is empty, contains + # or /, or would start the topic with $"
			continue
		}
		switch relate(filter, r) {
		case covers:
			return ruleResult{decision, false, "first matching rule"}
		case overlaps:
			if narrower = narrower || !allow; narrower {
				why = "denies part of the filter; those messages will not be delivered"
			} else {
				why = "allows only part of the filter"
			}
		case disjoint:
		}
	}
	return ruleResult{mqtt.Pass, narrower, why}
}

// mismatch returns why the rule does not apply to the client or the action, or "" if it does.
func (a *aclRule) mismatch(r *Request) string {
	switch {
	case a.access&r.Action.access() == 0:
		return "applies to a different action"
	case a.anybody:
		return ""
	case a.kind == byClientID && a.value != r.ClientID:
		return "applies to a different client ID"
	case a.unnamed && r.Username != "":
		return "applies only to clients without a username"
	case a.kind == byUsername && !a.unnamed && a.value != r.Username:
		return "applies to a different username"
	case a.kind == byIP && !a.isAt(r):
		return "applies to a different address"
	}
	return ""
}

func (a *aclRule) isAt(r *Request) bool {
	if a.localhost {
		return r.Remote.Local
	}
	return r.in(a.network)
}

// maximumInvalidLines ends the parsing of a file that is probably no ACL.
const maximumInvalidLines = 100

var errManyInvalidLines = fmt.Errorf("stopped after %d invalid lines; check that this is the right file", maximumInvalidLines)

// parseACL continues after an invalid line, so that the error lists them all.
func parseACL(name string, text []byte) ([]*aclRule, error) {
	rules := []*aclRule{}
	var wrong []error
	if theirs := textfile.Lines(text); isMosquittoACL(theirs) {
		return parseMosquittoACL(name, theirs)
	}
	text, err := textfile.Decode(name, text)
	if err != nil {
		return nil, err
	}
	if isEMQXACL(text) {
		return parseEMQXACL(name, text)
	}
	scanner := bufio.NewScanner(bytes.NewReader(text))
	scanner.Buffer(nil, maximumLine)
	n := 0
	for scanner.Scan() {
		if len(wrong) == maximumInvalidLines {
			return nil, errors.Join(append(wrong, errManyInvalidLines)...)
		}
		n++
		line := strings.TrimSpace(scanner.Text())
		if isComment(line) {
			continue
		}
		where := fmt.Sprintf("%s:%d", name, n)
		rule, err := parseACLLine(line)
		if err != nil {
			wrong = append(wrong, &textfile.Error{File: name, Line: n, Err: err})
			continue
		}
		rule.where, rule.text = where, line
		rules = append(rules, rule)
	}
	if err := scanner.Err(); err != nil {
		wrong = append(wrong, &textfile.Error{File: name, Line: n + 1, Err: err})
	}
	return rules, errors.Join(wrong...)
}

// maximumLine bounds a line in bytes.
const maximumLine = 1 << 20

func isComment(line string) bool {
	return line == "" || strings.HasPrefix(line, "//") || line[0] == '#' || line[0] == ';' || line[0] == '*'
}

func parseACLLine(line string) (*aclRule, error) {
	if line[0] == '{' || line[0] == '%' {
		return nil, errors.New("this looks like a line of an EMQX acl.conf; in that format, all comments must start with %, and the file cannot contain five-column rules")
	}
	fields := strings.Fields(line)
	filters := topicColumn(line, fields)
	if filters == nil {
		return nil, fmt.Errorf("expected 5 columns, got %d; the columns are allow|deny, clientid|username|ip, a value or *, 1|2|3, and comma-separated topics; put a topic that contains a space in double quotes", len(fields))
	}
	rule := &aclRule{kind: strings.ToLower(fields[1]), value: fields[2]}
	switch strings.ToLower(fields[0]) {
	case "allow":
		rule.allow = true
	case "deny":
	default:
		return nil, fmt.Errorf("invalid permission %q; use allow or deny", fields[0])
	}
	if err := rule.parseValue(); err != nil {
		return nil, err
	}
	switch strings.ToLower(fields[3]) {
	case "1", "publish":
		rule.access = WriteOnly
	case "2", "subscribe":
		rule.access = ReadOnly
	case "3", "all", "publish,subscribe", "subscribe,publish":
		rule.access = ReadWrite
	default:
		return nil, fmt.Errorf("invalid access %q; use 1 (publish), 2 (subscribe) or 3 (both), or the word publish, subscribe or all", fields[3])
	}
	for _, topic := range filters {
		if !rule.allow { // an allow rule in an existing file must not become wider, so it gets a warning instead
			topic = topictemplate.ToPercent(topic)
		}
		p, err := parsePattern(topic)
		if err != nil {
			return nil, err
		}
		rule.topics = append(rule.topics, p)
	}
	return rule, nil
}

// listedTopic is an element of the last column, with or without quotes.
const listedTopic = `"[^"]+"|[^",\s]+`

var (
	topicElement = regexp.MustCompile(listedTopic)
	quotedTopics = regexp.MustCompile(`^(?:\S+\s+){4}((?:` + listedTopic + `)(?:,(?:` + listedTopic + `))*)$`)
)

// topicColumn returns the topics of a line that has the given fields, or nil if it does not have five columns.
// Quotes are syntax only in a column that contains a space. Otherwise they are part of the topic, as in hmq.
func topicColumn(line string, fields []string) []string {
	if len(fields) == 5 {
		return strings.Split(fields[4], ",")
	}
	column := quotedTopics.FindStringSubmatch(line)
	if column == nil {
		return nil
	}
	filters := topicElement.FindAllString(column[1], -1)
	for i := range filters {
		filters[i] = strings.Trim(filters[i], `"`)
	}
	return filters
}

func (a *aclRule) parseValue() error {
	a.anybody = a.value == "*"
	switch a.kind {
	case byClientID:
		return nil
	case byUsername:
		a.unnamed = a.value == `""`
		return nil
	case byIP, "ipaddr":
		a.kind = byIP
	default:
		return fmt.Errorf("invalid selector %q; use clientid, username or ip", a.kind)
	}
	if a.anybody {
		return nil
	}
	if a.localhost = a.value == "localhost"; a.localhost {
		return nil
	}
	if p, err := netip.ParsePrefix(a.value); err == nil {
		a.network = unmapPrefix(p)
		return nil
	}
	addr, err := netip.ParseAddr(strings.Trim(a.value, "[]"))
	if err != nil {
		return fmt.Errorf("invalid address %q; use an IP address such as 10.1.2.3 or ::1, a network such as 10.0.0.0/8, localhost, or *", a.value)
	}
	a.network = wholeAddr(addr)
	return nil
}

var (
	_ Authorizer = (*ACLFile)(nil)
	_ Reloader   = (*ACLFile)(nil)
	_ Explainer  = (*ACLFile)(nil)
)
