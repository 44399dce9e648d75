package file

import "github.com/linnetmq/linnet/hooks/bridge"

var _ bridge.Previewer = (*Target)(nil)

// Preview implements bridge.Previewer.
func (t *Target) Preview(m *bridge.Message) ([]bridge.PreviewPart, error) {
	if err := bridge.CheckPayload(m, t.name, t.line); err != nil {
		return nil, err
	}
	return []bridge.PreviewPart{{Name: "File name", Value: t.name.Text(m)}, {Name: "Line", Value: string(t.lineOf(m))}}, nil
}
