package auth

import (
	"iter"
	"net/netip"

	"github.com/linnetmq/linnet/mqtt"
)

// rule is one entry of an ordered rule list, in any format.
type rule interface {
	// evaluate returns the rule's result for r.
	evaluate(r *Request) ruleResult
	// location returns where the rule is, and its text.
	location() (where, text string)
	// subject returns the one ClientID, or else the one username, that the rule applies to. Both are empty
	// if it may apply to several.
	subject() (clientID, username string)
	// byAddress reports whether the rule applies to some addresses only.
	byAddress() bool
	// patterns returns the rule's topics; it passes on requests outside them. None means
	// that it may answer any request.
	patterns() []pattern
}

// ruleResult is a rule's result for a request.
type ruleResult struct {
	decision mqtt.Decision
	narrower bool   // the rule denies a part of the requested filter
	why      string // a constant, so it costs nothing if unused
}

const ofOtherUser = "applies to a different user with the same name"

// evaluateRule returns a rule's result. A rule for the address that relays the client applies its denials to
// the client, but grants it nothing.
func evaluateRule(rule rule, r *Request) ruleResult {
	a := rule.evaluate(r)
	if r.OtherUser && a.decision == mqtt.Allow {
		if _, username := rule.subject(); username != "" {
			return ruleResult{mqtt.Pass, a.narrower, ofOtherUser}
		}
	}
	if a.decision != mqtt.Pass || !r.Via.IsValid() || !rule.byAddress() {
		return a
	}
	there := *r
	there.Remote = mqtt.Remote{AddrPort: netip.AddrPortFrom(r.Via, 0), Local: true}
	b := rule.evaluate(&there)
	if b.decision == mqtt.Deny {
		return b
	}
	a.narrower = a.narrower || b.narrower
	return a
}

// rules is an immutable, ordered list of rules. It is indexed by client ID and username, so that thousands
// of rules for others cost a client nothing, and by topic where one client has many.
type rules[R rule] struct {
	all        []R
	byClientID map[string]*ruleList
	byUsername map[string]*ruleList
	others     ruleList
}

// ruleList holds the indexes of the rules for one client or user, in order.
type ruleList struct {
	all     []int
	byTopic *topicTree // nil if only a few rules have topics
}

func newRules[R rule](all []R) *rules[R] {
	rs := &rules[R]{all: all, byClientID: make(map[string]*ruleList), byUsername: make(map[string]*ruleList)}
	for i, rule := range all {
		list := &rs.others
		switch clientID, username := rule.subject(); {
		case clientID != "":
			list = listOf(rs.byClientID, clientID)
		case username != "":
			list = listOf(rs.byUsername, username)
		}
		list.all = append(list.all, i)
	}
	rs.sortByTopic(&rs.others)
	for _, lists := range []map[string]*ruleList{rs.byClientID, rs.byUsername} {
		for _, list := range lists {
			rs.sortByTopic(list)
		}
	}
	return rs
}

func listOf(lists map[string]*ruleList, name string) *ruleList {
	list := lists[name]
	if list == nil {
		list = new(ruleList)
		lists[name] = list
	}
	return list
}

// sortByTopic builds the topic tree for a long list.
func (rs *rules[R]) sortByTopic(list *ruleList) {
	if len(list.all) < manyTopics {
		return
	}
	tree, found := new(topicTree), 0
	for _, i := range list.all {
		patterns := rs.all[i].patterns()
		if len(patterns) == 0 {
			tree.put(&pattern{text: "#"}, 0, i)
			continue
		}
		found++
		for j := range patterns {
			tree.put(&patterns[j], 0, i)
		}
	}
	if found >= manyTopics {
		list.byTopic = tree
	}
}

// of returns the indexes of the rules that may apply to r, in order.
func (l *ruleList) of(r *Request) []int {
	switch {
	case l == nil:
		return nil
	case l.byTopic == nil:
		return l.all
	}
	return l.byTopic.find(r.Topic)
}

// of returns the rules that may apply to r, in order.
func (rs *rules[R]) of(r *Request) iter.Seq[R] {
	return func(yield func(R) bool) {
		lists := [][]int{rs.byClientID[r.ClientID].of(r), rs.byUsername[r.Username].of(r), rs.others.of(r)}
		for {
			var next *[]int
			for i := range lists {
				if list := &lists[i]; len(*list) > 0 && (next == nil || (*list)[0] < (*next)[0]) {
					next = list
				}
			}
			if next == nil || !yield(rs.all[(*next)[0]]) {
				return
			}
			*next = (*next)[1:]
		}
	}
}

// decide evaluates the rules in order; the first Allow or Deny wins.
func (rs *rules[R]) decide(r *Request) Verdict {
	var v Verdict
	for rule := range rs.of(r) {
		a := evaluateRule(rule, r)
		v.Narrower = v.Narrower || a.narrower
		if a.decision != mqtt.Pass {
			v.Decision, v.whole = a.decision, a.decision == mqtt.Allow
			v.Rule, _ = rule.location()
			break
		}
	}
	return v
}

// explain returns a step for each rule up to and including the one that decides.
func (rs *rules[R]) explain(r *Request) (steps []Step) {
	for _, rule := range rs.all {
		a := evaluateRule(rule, r)
		where, text := rule.location()
		steps = append(steps, Step{Rule: where, Text: text, Decision: a.decision, Why: a.why})
		if a.decision != mqtt.Pass {
			break
		}
	}
	return steps
}
