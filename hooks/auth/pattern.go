package auth

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// pattern is a Topic Filter of a rule, in which %c stands for the ClientID and
// %u for the username of the requester.
type pattern struct {
	text             string
	client, username bool // whether it contains %c, %u
	slashes          bool // an identity may contain /
}

func parsePattern(text string) (pattern, error) {
	p := pattern{text: text, client: strings.Contains(text, "%c"), username: strings.Contains(text, "%u")}
	if strings.HasPrefix(text, "$share/") {
		return p, fmt.Errorf("topic %q: remove $share and the share name; the plain filter also applies to shared subscriptions", text)
	}
	if err := topics.ValidFilter(p.substitute("c", "u")); err != nil {
		return p, fmt.Errorf("topic %q: %w", text, err)
	}
	return p, nil
}

// filter substitutes the requester's identity. An identity containing + # or / would reach beyond its level,
// one that begins with $ would reach into system topics, and an empty one identifies nobody: for these an
// allow rule matches nothing. A deny rule takes them literally, where such topics can exist.
func (p *pattern) filter(r *Request, allows bool) (filter string, ok bool) {
	if !p.client && !p.username {
		return p.text, true
	}
	if p.client && !p.accepts(r.ClientID, allows) || p.username && !p.accepts(r.Username, allows) {
		return "", false
	}
	filter = p.substitute(r.ClientID, r.Username)
	if allows && filter[0] == '$' && p.text[0] != '$' {
		return "", false
	}
	return filter, filter != ""
}

// accepts reports whether an identity may be substituted for %c or %u.
func (p *pattern) accepts(identity string, allows bool) bool {
	if strings.ContainsAny(identity, "+#") {
		return false
	}
	return !allows || identity != "" && (p.slashes || !strings.Contains(identity, "/"))
}

// substitute replaces in one pass, so that an identity such as "%u" is not expanded again.
func (p *pattern) substitute(clientID, username string) string {
	var b strings.Builder
	b.Grow(len(p.text) + len(clientID) + len(username))
	rest := p.text
	for {
		i := strings.IndexByte(rest, '%')
		if i < 0 || i+1 == len(rest) {
			b.WriteString(rest)
			return b.String()
		}
		b.WriteString(rest[:i])
		switch rest[i+1] {
		case 'c':
			b.WriteString(clientID)
		case 'u':
			b.WriteString(username)
		default:
			b.WriteByte('%')
			rest = rest[i+1:]
			continue
		}
		rest = rest[i+2:]
	}
}

// relation is how a rule's filter relates to the requested topic or filter.
type relation byte

const (
	disjoint relation = iota // nothing in common
	overlaps                 // partial overlap; filters only
	covers                   // the rule's filter matches all of it
)

// relate compares a filter of a rule with the topic or filter of a request.
func relate(filter string, r *Request) relation {
	if r.Action != Subscribe {
		if topics.Match(filter, r.Topic) {
			return covers
		}
		return disjoint
	}
	switch {
	case topics.Covers(filter, r.Topic):
		return covers
	case topics.Overlaps(filter, r.Topic):
		return overlaps
	}
	return disjoint
}
