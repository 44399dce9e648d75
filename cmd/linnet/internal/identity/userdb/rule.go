package userdb

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/topics"
)

// actions is a set of the actions that a client can request.
type actions byte

const (
	publishing actions = 1 << iota
	subscribing
	receiving
	unsubscribing
)

// covers returns the requests that a rule with this action applies to.
func (a Action) covers() actions {
	switch a {
	case Publish:
		return publishing
	case Subscribe:
		return subscribing | receiving
	case All:
		return publishing | subscribing | receiving
	case Receive:
		return receiving
	case SubscribeOnly:
		return subscribing
	case Unsubscribe:
		return unsubscribing
	}
	return 0
}

// String returns a rule as people read it, such as "allow publish sensors/%u/#".
func (r Rule) String() string {
	text := "deny "
	if r.Allow {
		text = "allow "
	}
	text += string(r.Action) + " "
	if r.Match == Literal {
		text += "exactly "
	}
	if text += r.Topic; r.ClientID != "" {
		text += " for client " + strconv.Quote(r.ClientID)
	}
	return text
}

// rule is a Rule that is prepared for evaluation.
type rule struct {
	*Rule
	actions actions
	where   string // such as `role "sensors", rule 2`
	topic   topictemplate.Template
}

// ruleList holds the rules of a user or role, in order.
type ruleList struct {
	all []rule
	// A long list has an index of the rules without placeholders or $share, by position. others has the remaining positions.
	index  *topics.Index[int, int]
	others []int
}

// manyRules is the length from which a list has an index.
const manyRules = 32

func compile(key string, rules []Rule) (l ruleList) {
	if len(rules) >= manyRules {
		l.index = new(topics.Index[int, int])
	}
	for i := range rules {
		r := &rules[i]
		one := rule{Rule: r, actions: r.Action.covers(), where: fmt.Sprintf("%s, rule %d", describe(key), i+1), topic: r.template()}
		l.all = append(l.all, one)
		switch {
		case l.index == nil:
		case one.topic.Syntax != 0 || strings.HasPrefix(r.Topic, sharePrefix):
			l.others = append(l.others, i)
		default:
			l.index.Put(r.Topic, i, i)
		}
	}
	return l
}

// template returns the topic with its placeholders. In a stored allow rule, ${username} is plain text, as it was in
// earlier releases; see Tx.normalizeRules.
func (r *Rule) template() topictemplate.Template {
	switch {
	case r.Match == Literal:
		return topictemplate.Template{Text: r.Topic}
	case r.Match == Mosquitto:
		return topictemplate.New(r.Topic, topictemplate.PercentLevels)
	case r.Allow:
		return topictemplate.New(r.Topic, topictemplate.Percent)
	}
	return topictemplate.New(topictemplate.ToPercent(r.Topic), topictemplate.Percent)
}

// warning returns why the rule probably never matches, or "".
func (r *Rule) warning() string {
	t, advice := r.template(), topictemplate.UsePercent
	switch r.Match {
	case Literal:
		advice = "a literal rule has no placeholders"
	case Mosquitto:
		advice += ", as whole levels"
	case Pattern:
	}
	if r.seesShare() {
		t.Text = strings.TrimPrefix(t.Text, sharePrefix)
	}
	return t.Warning(advice)
}

// isShadowedBy reports whether an allow rule matches every request that r does.
func (r *Rule) isShadowedBy(allow Rule) bool {
	isGeneral := allow.Allow && allow.Match == Pattern && allow.template().Count() == 0 && (allow.ClientID == "" || allow.ClientID == r.ClientID)
	return isGeneral && r.Match == Pattern && r.Action.covers()&^allow.Action.covers() == 0 && topics.Covers(allow.Topic, r.Topic)
}

// HasPartialPlaceholder reports whether %u or %c stands for a part of a level, which Mosquitto does not support.
func (r Rule) HasPartialPlaceholder() bool {
	return r.template().Count() > topictemplate.New(r.Topic, topictemplate.PercentLevels).Count()
}

const sharePrefix = "$share/"

// seesShare reports whether the rule is compared with the whole filter of a shared subscription, as Mosquitto's are.
func (r *Rule) seesShare() bool {
	return r.Match != Pattern && (r.Action == SubscribeOnly || r.Action == Unsubscribe)
}

// matchesShared reports whether a filter covers a shared subscription to a topic, with some share name.
func matchesShared(filter, topic string) bool {
	_, rest, shared := topics.SplitShare(filter)
	return filter == sharePrefix+"#" || shared && topics.Match("name/"+rest, "name/"+topic) // wildcards match $ after the first level
}

// candidates returns the rules that may match a topic name, in order. If that is empty, it returns all.
func (l *ruleList) candidates(topic string) iter.Seq[*rule] {
	return func(yield func(*rule) bool) {
		if l.index == nil || topic == "" {
			for i := range l.all {
				if !yield(&l.all[i]) {
					return
				}
			}
			return
		}
		positions := l.index.Match(topic, slices.Clone(l.others))
		slices.Sort(positions)
		for _, i := range positions {
			if !yield(&l.all[i]) {
				return
			}
		}
	}
}

// filter returns the rule's topic for a client; ok is false if the rule does not apply to it. A name never
// widens an allow rule: the rule does not apply if the name is empty, contains + # or /, or would begin the
// topic with $. As in an ACL file, a deny rule takes a name literally where such topics can exist.
func (r *rule) filter(q *Request) (filter string, ok bool) {
	if r.ClientID != "" && r.ClientID != q.ClientID {
		return "", false
	}
	if r.topic.Syntax == 0 {
		return r.Topic, true
	}
	policy := topictemplate.Verbatim
	if r.Allow || r.Match == Mosquitto {
		policy = topictemplate.OneLevel
	}
	filter, _ = r.topic.Expand(policy, &topictemplate.Values{Username: q.Username, ClientID: q.ClientID})
	return filter, filter != ""
}

// matches reports whether a rule for the requested action decides the request, and why.
func (r *rule) matches(q *Request, action actions) (yes bool, why string) {
	filter, ok := r.filter(q)
	topic := q.Topic
	if r.seesShare() {
		topic = q.share + topic
	}
	switch {
	case !ok && r.ClientID != "" && r.ClientID != q.ClientID:
		return false, "applies to a different client"
	case !ok:
		return false, "%c or %u cannot be replaced by a value that is empty, contains + # or /, or would start the topic with $"
	case r.Match == Literal && (action != receiving || !r.Allow):
		yes = filter == topic
	case action == publishing || action == receiving:
		yes = topics.Match(filter, topic)
	default: // Mosquitto compares level by level, so that +/# does not cover #
		yes = topics.Covers(filter, topic) && (r.Match != Mosquitto || filter != strings.TrimSuffix(topic, "#")+"+/#")
	}
	if yes {
		return true, "first matching rule"
	}
	return false, "does not cover the requested topic"
}
