package browse

import (
	"bytes"
	"context"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/traffic"
	"github.com/linnetmq/linnet/topics"
)

const (
	// searchedBytes is how much of a retained payload is searched.
	searchedBytes = 64 << 10
	// searchTimeout bounds the scan of retained messages. It is below scan.Timeout, for which other listings wait.
	searchTimeout = 4 * time.Second
)

// Matcher finds a string in topics and payloads, ignoring case. It is not safe for concurrent use.
type Matcher struct{ text, buf []byte }

// NewMatcher returns a Matcher for a string.
func NewMatcher(text string) *Matcher { return &Matcher{text: []byte(strings.ToLower(text))} }

// Match reports whether the topic or the start of the payload contains the string.
func (m *Matcher) Match(topic string, payload []byte) bool {
	return contains(m, topic) || contains(m, payload[:min(len(payload), searchedBytes)])
}

func (m *Matcher) matchPreview(topic string, v *TopicPreview) bool {
	return m.Match(topic, v.PayloadBase64) || v.Payload != nil && contains(m, *v.Payload)
}

// contains allocates only for text that is not ASCII.
func contains[T string | []byte](m *Matcher, s T) bool {
	m.buf = append(m.buf[:0], s...)
	lower, bits := m.buf, byte(0)
	for i, c := range lower {
		if bits |= c; 'A' <= c && c <= 'Z' {
			lower[i] = c + 'a' - 'A'
		}
	}
	if bits >= utf8.RuneSelf {
		lower = bytes.ToLower(lower)
	}
	return bytes.Contains(lower, m.text)
}

// TopicMatches is the result of a search.
type TopicMatches struct {
	Topics    []TopicNode `json:"topics" nullable:"false" doc:"In alphabetical order."`
	Truncated bool        `json:"truncated" doc:"Whether more topics match than limit allows."`
	Warnings  []string    `json:"warnings,omitempty" nullable:"false" doc:"Reasons why topics may be missing."`
}

// Search returns up to limit topics that match a filter, and whose name or last message contains text. The prefix root
// of the names is not searched, nor are the topics that mayRead refuses.
func (b *Browser) Search(ctx context.Context, root, filter, text string, limit int, mayRead func(topic string) bool) (TopicMatches, error) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	live, full, err := b.traffic.LastValues()
	if err != nil {
		return TopicMatches{}, err
	}
	nodes, matcher, history := nodeSet{}, NewMatcher(text), b.history.get(ctx)
	out := TopicMatches{Warnings: warnings(history, full)}
	err = b.server.EachRetained(filter, func(m mqtt.RetainedMessage) bool {
		if mayRead(m.Topic) && matcher.Match(strings.TrimPrefix(m.Topic, root), m.Payload) {
			nodes.at(m.Topic).offer(preview("retained", traffic.ValueOf(m.Message, m.PublishedAt)))
		}
		return len(nodes) <= limit && ctx.Err() == nil
	})
	if err != nil {
		return TopicMatches{}, err
	}
	if ctx.Err() != nil {
		out.Warnings = append(out.Warnings, "The search timed out before it had read all retained messages. Narrow it with a topic filter.")
	}
	consider := func(topic string, v *TopicPreview) {
		if topics.Match(filter, topic) && mayRead(topic) && matcher.matchPreview(strings.TrimPrefix(topic, root), v) {
			nodes.at(topic).offer(v)
		}
	}
	for topic, v := range live {
		consider(topic, preview("live", v))
	}
	for topic, v := range history.last {
		consider(topic, v)
	}
	out.Topics, out.Truncated = nodes.first(limit), len(nodes) > limit
	for i := range out.Topics {
		_, out.Topics[i].Retained = b.server.RetainedMessage(out.Topics[i].Path)
	}
	return out, nil
}
