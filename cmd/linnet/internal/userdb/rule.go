package userdb

import (
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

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
	actions      actions
	where        string // such as `role "sensors", rule 2`
	placeholders []int  // the offsets of %u and %c in Topic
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
		one := rule{Rule: r, actions: r.Action.covers(), where: fmt.Sprintf("%s, rule %d", describe(key), i+1), placeholders: r.placeholders()}
		l.all = append(l.all, one)
		switch {
		case l.index == nil:
		case len(one.placeholders) > 0 || strings.HasPrefix(r.Topic, sharePrefix):
			l.others = append(l.others, i)
		default:
			l.index.Put(r.Topic, i, i)
		}
	}
	return l
}

func (r *Rule) placeholders() (offsets []int) {
	t := r.Topic
	for i := 0; i+1 < len(t) && r.Match != Literal; i++ {
		wholeLevel := (i == 0 || t[i-1] == '/') && (i+2 == len(t) || t[i+2] == '/')
		if t[i] == '%' && (t[i+1] == 'u' || t[i+1] == 'c') && (wholeLevel || r.Match == Pattern) {
			offsets = append(offsets, i)
		}
	}
	return offsets
}

// HasPartialPlaceholder reports whether %u or %c stands for a part of a level, which Mosquitto does not support.
func (r Rule) HasPartialPlaceholder() bool {
	return len(r.placeholders()) > len((&Rule{Topic: r.Topic, Match: Mosquitto}).placeholders())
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
	if len(r.placeholders) == 0 {
		return r.Topic, true
	}
	strict := r.Allow || r.Match == Mosquitto
	var b strings.Builder
	b.Grow(len(r.Topic) + len(q.Username) + len(q.ClientID))
	rest := 0
	for _, at := range r.placeholders {
		name := q.Username
		if r.Topic[at+1] == 'c' {
			name = q.ClientID
		}
		if strings.ContainsAny(name, "+#") || strict && (name == "" || strings.Contains(name, "/") || at == 0 && name[0] == '$') {
			return "", false
		}
		b.WriteString(r.Topic[rest:at])
		b.WriteString(name)
		rest = at + 2
	}
	b.WriteString(r.Topic[rest:])
	return b.String(), b.Len() > 0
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
