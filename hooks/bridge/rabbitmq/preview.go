package rabbitmq

import "github.com/linnetmq/linnet/hooks/bridge"

var _ bridge.Previewer = (*Target)(nil)

// Preview implements bridge.Previewer.
func (t *Target) Preview(m *bridge.Message) ([]bridge.PreviewPart, error) {
	s, err := t.encoder.encode(m)
	if err != nil {
		return nil, err
	}
	return []bridge.PreviewPart{{Name: "Exchange", Value: t.options.Exchange}, {Name: "Routing key", Value: s.key}, {Name: "Body", Value: string(s.publishing.Body)}}, nil
}
