package bridges

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/rest/adapt/ruleview"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Previewer shows what a bridge would send. It never connects to the target.
type Previewer struct {
	// Filters select the messages that the bridge forwards. There are none if only rules or events feed it.
	Filters []string

	target       bridge.Previewer
	placeholders []previewPlaceholder
	formats      bridge.Formats
}

type previewPlaceholder struct {
	text  string
	value bridge.Value
}

// newPreviewer returns a Previewer for a bridge that need not be running.
func (set *Set) newPreviewer(b *config.Bridge) (*Previewer, error) {
	target, err := newTarget(b, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	previewer, ok := target.(bridge.Previewer)
	if !ok {
		return nil, fmt.Errorf("the %s target has no preview", b.Target())
	}
	p := &Previewer{Filters: b.Filters, target: previewer, formats: &set.formats}
	if t, ok := target.(bridge.BrokerTarget); ok {
		p.Filters = t.Filters()
	}
	for _, template := range b.Templates() {
		p.addPlaceholders(template)
	}
	return p, nil
}

const maxPreviewPlaceholders = 200

func (p *Previewer) addPlaceholders(template string) {
	for _, after := range strings.Split(strings.ReplaceAll(template, "$${", ""), "${")[1:] {
		text := "${" + after
		text = text[:bridge.PlaceLength(text)]
		t, err := bridge.ParseTemplate(text, bridge.Text)
		if err != nil || slices.ContainsFunc(p.placeholders, func(known previewPlaceholder) bool { return known.text == text }) {
			continue // ${bodies}, for example, is not a part of a message
		}
		if _, values := t.Values(); len(values) == 1 && len(p.placeholders) < maxPreviewPlaceholders {
			p.placeholders = append(p.placeholders, previewPlaceholder{text, values[0]})
		}
	}
}

// Output returns what the bridge would send for a message.
func (p *Previewer) Output(written *apitypes.RuleMessage) apitypes.BridgeOutput {
	out := apitypes.BridgeOutput{Parts: []apitypes.NamedValue{}, Placeholders: []apitypes.NamedValue{}}
	m, err := ruleview.Message(written, time.Now())
	switch {
	case err != nil:
		out.Error = err.Error()
		return out
	case len(p.Filters) > 0 && !matchesAny(p.Filters, m.Topic):
		out.Error = "the topic does not match the bridge's filters: " + strings.Join(p.Filters, ", ")
		return out
	}
	var decoded lastMessage
	bridge.Decoding(&decoded, p.formats).Send(m, nil)
	parts, err := p.target.Preview(decoded.message)
	if err != nil {
		out.Error = err.Error()
		return out
	}
	for _, part := range parts {
		out.Parts = append(out.Parts, namedValue(part.Name, []byte(part.Value)))
	}
	for i := range p.placeholders {
		value := &p.placeholders[i].value
		v := namedValue(p.placeholders[i].text, value.JSON(decoded.message))
		v.Missing = value.Of(decoded.message) == nil
		out.Placeholders = append(out.Placeholders, v)
	}
	return out
}

func namedValue(name string, value []byte) apitypes.NamedValue {
	text := ruleview.Readable(value)
	if len(text) > maxSampleSize {
		text = strings.ToValidUTF8(text[:maxSampleSize], "") + "…"
	}
	return apitypes.NamedValue{Name: name, Value: text}
}

// lastMessage captures the message that a wrapper passes to its target.
type lastMessage struct {
	bridge.Target
	message *bridge.Message
}

// Send stores the message.
func (l *lastMessage) Send(m *bridge.Message, _ func(error)) { l.message = m }

// Samples returns recent messages that match the filters, oldest first, as for the dry run of a rule.
func (rs *Rules) Samples(ctx context.Context, filters []string, listenSeconds int) (all []apitypes.RuleMessage) {
	outcomes := rs.Trial(ctx, apitypes.RuleTrial{Rule: map[string]any{"filters": filters}, Listen: listenSeconds}).Outcomes
	for i := range outcomes {
		all = append(all, outcomes[i].Message)
	}
	return all
}
