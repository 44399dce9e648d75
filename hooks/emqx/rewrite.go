package emqx

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Rewrite is a topic rewrite rule. https://docs.emqx.com/en/emqx/latest/messaging/mqtt-topic-rewrite.html
type Rewrite struct {
	// Publish and Subscribe select the packets that the rule applies to. Subscribe includes UNSUBSCRIBE.
	Publish, Subscribe bool
	// Filter selects the topics. Only the first rule whose Filter matches is tried.
	Filter string
	// Match is a regular expression. A topic that it does not match stays as it is.
	Match string
	// To is the new topic, in which $1 to $9 stand for the groups of Match, and ${clientid}
	// and ${username} for the client's. A request is refused if such a name contains /, + or #.
	To string
}

// Rewriter rewrites the topics and filters of clients. ACL rules see a topic that is published before it is
// rewritten, and a filter afterwards. Add it after a Hook.
type Rewriter struct {
	publish, subscribe []rewrite
	prefixes           func() topics.Prefixes
}

type rewrite struct {
	Rewrite
	match *regexp.Regexp
}

// NewRewriter creates a hook for mqtt.Options.Hooks or AddHook. An error names the invalid rule.
func NewRewriter(rules []Rewrite) (*Rewriter, error) {
	w := &Rewriter{prefixes: func() topics.Prefixes { return topics.AllPrefixes &^ topics.QueuePrefix }}
	for _, rule := range rules {
		match, err := regexp.Compile(rule.Match)
		if err == nil {
			err = topics.ValidFilter(rule.Filter)
		}
		if err != nil {
			return nil, fmt.Errorf("emqx: rewrite %q: %w", rule.Filter, err)
		}
		if rule.Publish {
			w.publish = append(w.publish, rewrite{rule, match})
		}
		if rule.Subscribe {
			w.subscribe = append(w.subscribe, rewrite{rule, match})
		}
	}
	return w, nil
}

// ID returns the hook's ID.
func (*Rewriter) ID() string { return "emqx-rewrite" }

var _ mqtt.Attacher = (*Rewriter)(nil)

// Attach receives the server, which knows the topic prefixes that are enabled.
func (w *Rewriter) Attach(s *mqtt.Server) { w.prefixes = s.Prefixes }

// apply returns the new topic. It returns "", which is neither a valid topic nor a valid filter, if the
// client identifier or username would reach other clients' topics.
func apply(rules []rewrite, c *mqtt.Client, topic string) string {
	if c.Inline() {
		return topic
	}
	for i := range rules {
		if !topics.Match(rules[i].Filter, topic) {
			continue
		}
		groups := rules[i].match.FindStringSubmatch(topic)
		if groups == nil {
			break
		}
		var pairs []string
		for n, group := range groups[1:] {
			pairs = append(pairs, "$"+strconv.Itoa(n+1), group)
		}
		to, _ := topictemplate.Template{Text: rules[i].To, Syntax: topictemplate.Braces}.Expand(topictemplate.OneLevel, &topictemplate.Values{
			Username: cmp.Or(c.Username(), "${username}"), // without a username, EMQX leaves the placeholder
			ClientID: c.LocalID(), Text: strings.NewReplacer(pairs...).Replace,
		})
		return to
	}
	return topic
}

// OnPublish rewrites the topic. It rejects a message whose new topic is reserved or invalid.
func (w *Rewriter) OnPublish(c *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	topic := apply(w.publish, c, pk.Topic)
	if topic == pk.Topic {
		return pk, nil
	}
	if topic == "" {
		return nil, fmt.Errorf("%w: the rewritten topic is empty, or the client ID or username in it contains /, + or #", packets.ErrTopicNameInvalid)
	}
	if first := topics.FirstLevel(topic); first == "$SYS" || first == "$share" || topics.ValidName(topic) != nil {
		return nil, fmt.Errorf("%w: the topic was rewritten to %q", packets.ErrTopicNameInvalid, topic)
	}
	pk.Topic = topic
	return pk, nil
}

// filter rewrites the real filter and keeps its prefix.
func (w *Rewriter) filter(c *mqtt.Client, filter string) string {
	parsed := w.prefixes().ParseFilter(filter)
	if parsed.Topic == "" {
		return filter
	}
	rewritten := apply(w.subscribe, c, parsed.Topic)
	if rewritten == "" {
		return ""
	}
	return parsed.Prefix + rewritten
}

// OnSubscribe rewrites the filters.
func (w *Rewriter) OnSubscribe(c *mqtt.Client, pk *packets.Subscribe) *packets.Subscribe {
	for i := range pk.Subscriptions {
		pk.Subscriptions[i].Filter = w.filter(c, pk.Subscriptions[i].Filter)
	}
	return pk
}

// OnUnsubscribe rewrites the filters.
func (w *Rewriter) OnUnsubscribe(c *mqtt.Client, pk *packets.Unsubscribe) *packets.Unsubscribe {
	for i, filter := range pk.Filters {
		pk.Filters[i] = w.filter(c, filter)
	}
	return pk
}

var (
	_ mqtt.OnPublish     = (*Rewriter)(nil)
	_ mqtt.OnSubscribe   = (*Rewriter)(nil)
	_ mqtt.OnUnsubscribe = (*Rewriter)(nil)
)
