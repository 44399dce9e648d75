package rocketmq

import "github.com/linnetmq/linnet/hooks/bridge"

var _ bridge.Previewer = (*Target)(nil)

// Preview implements bridge.Previewer.
func (t *Target) Preview(m *bridge.Message) ([]bridge.PreviewPart, error) {
	e := t.encoder
	if err := bridge.CheckPayload(m, e.topic, e.group, e.tag, e.keys, e.payload); err != nil {
		return nil, err
	}
	s := t.encode(m)
	return []bridge.PreviewPart{{Name: "Topic", Value: s.topic}, {Name: "Message group", Value: s.group}, {Name: "Body", Value: string(s.body)}}, nil
}
