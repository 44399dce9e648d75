package broker

import "github.com/linnetmq/linnet/hooks/bridge"

var _ bridge.Previewer = (*Target)(nil)

// Preview implements bridge.Previewer.
func (t *Target) Preview(m *bridge.Message) ([]bridge.PreviewPart, error) {
	p, topic := find(t.out, m.Topic)
	if p == nil {
		return nil, errNoMapping
	}
	return []bridge.PreviewPart{{Name: "Topic", Value: topic}, {Name: "Payload", Value: string(m.Payload)}}, nil
}
