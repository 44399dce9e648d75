package kafka

import "github.com/linnetmq/linnet/hooks/bridge"

var _ bridge.Previewer = (*Target)(nil)

// Preview implements bridge.Previewer.
func (t *Target) Preview(m *bridge.Message) ([]bridge.PreviewPart, error) {
	r, err := t.record(m)
	if err != nil {
		return nil, err
	}
	return []bridge.PreviewPart{{Name: "Topic", Value: r.Topic}, {Name: "Key", Value: string(r.Key)}, {Name: "Value", Value: string(r.Value)}}, nil
}
