package webhook

import (
	"strings"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/eventpost"
)

var _ bridge.Previewer = (*Target)(nil)

// Preview implements bridge.Previewer.
func (t *Target) Preview(m *bridge.Message) ([]bridge.PreviewPart, error) {
	event := eventpost.Event{Notice: m.Notice()}
	if t.form != nil {
		p, err := t.form.partOf(m)
		if err != nil {
			return nil, err
		}
		event.Notice = p
	}
	r, err := t.sender.Preview(event)
	if err != nil {
		return nil, err
	}
	var headers strings.Builder
	err = r.Header.Write(&headers)
	return []bridge.PreviewPart{
		{Name: "Request", Value: r.Method + " " + r.URL},
		{Name: "Headers", Value: strings.TrimSpace(strings.ReplaceAll(headers.String(), "\r", ""))},
		{Name: "Body", Value: string(r.Body)},
	}, err
}
