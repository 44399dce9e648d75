package auth

import (
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/topics"
)

// pattern is a Topic Filter of a rule, in which %c stands for the ClientID and
// %u for the username of the requester.
type pattern struct {
	text   string
	syntax topictemplate.Syntax // zero without placeholders
	policy topictemplate.Policy // of an allow rule
}

func parsePattern(text string) (pattern, error) {
	p := pattern{text: text, syntax: topictemplate.New(text, topictemplate.Percent).Syntax}
	if strings.HasPrefix(text, "$share/") {
		return p, fmt.Errorf("topic %q: remove $share and the share name; the plain filter also applies to shared subscriptions", text)
	}
	if err := topics.ValidFilter(text); err != nil {
		return p, fmt.Errorf("topic %q: %w", text, err)
	}
	return p, nil
}

func (p *pattern) template() topictemplate.Template {
	return topictemplate.Template{Text: p.text, Syntax: p.syntax}
}

// filter substitutes the requester's identity; ok is false if the rule then matches nothing.
func (p *pattern) filter(r *Request, allows bool) (filter string, ok bool) {
	if p.syntax == 0 {
		return p.text, true
	}
	policy := topictemplate.Verbatim
	if allows {
		policy = p.policy
	}
	filter, _ = p.template().Expand(policy, &topictemplate.Values{Username: r.Username, ClientID: r.ClientID})
	return filter, filter != ""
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
