package broker

import "slices"

// sentTopic is the stored form of an outbound mapping. The queue may have messages for one that is no longer configured.
type sentTopic struct {
	Filter string `json:"filter"`
	Local  string `json:"local,omitempty"`
	Remote string `json:"remote,omitempty"`
	QoS    byte   `json:"qos,omitempty"`
}

// maxFormerTopics is how many removed mappings are remembered, the most recent first.
const maxFormerTopics = 100

// recordSentTopics returns the outbound mappings to store: the current ones, and then the removed ones among those stored.
func (t *Target) recordSentTopics(stored []sentTopic) (all []sentTopic) {
	for _, p := range t.out {
		all = append(all, sentTopic{p.filter, p.fromPrefix, p.toPrefix, p.qos})
	}
	for _, s := range stored {
		if len(t.formerOut) < maxFormerTopics && !slices.ContainsFunc(all, func(x sentTopic) bool { return x.Filter == s.Filter }) {
			all, t.formerOut = append(all, s), append(t.formerOut, mapping{filter: s.Filter, fromPrefix: s.Local, toPrefix: s.Remote, qos: s.QoS})
		}
	}
	return all
}

// findQueued is find for a queued message, which keeps its former mapping if no current one matches.
func (t *Target) findQueued(topic string) (p *mapping, renamed string) {
	if p, renamed = find(t.out, topic); p == nil {
		return find(t.formerOut, topic)
	}
	return p, renamed
}
