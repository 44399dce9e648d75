package alarms

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/eventpost"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/rest"
)

// webhook sends notifications by HTTP POST.
type webhook struct {
	sender *eventpost.Sender
	broker string
}

func newWebhook(cfg *config.AlarmWebhook, broker string) (*webhook, error) {
	secret, err := cfg.Secret.Reveal()
	if err != nil {
		return nil, fmt.Errorf("alarms.webhook.secret: %w", err)
	}
	header, err := config.HeaderOf(cfg.Header)
	if err != nil {
		return nil, fmt.Errorf("alarms.webhook.header: %w", err)
	}
	client, err := cfg.TLS.Client(outbound.NoRedirects)
	if err != nil {
		return nil, fmt.Errorf("alarms.webhook.%w", err)
	}
	sender, err := eventpost.New(eventpost.Options{URL: cfg.URL, Secret: secret, Header: header, Timeout: sendTimeout, Client: client})
	if err != nil {
		return nil, fmt.Errorf("alarms.webhook: %w", err)
	}
	return &webhook{sender, broker}, nil
}

// notification is what is posted. Chat programs show text, and ignore the rest
// (https://docs.mattermost.com/developers/integrate/webhooks/incoming).
type notification struct {
	Text   string       `json:"text"`
	Broker string       `json:"broker"`
	Alarms []rest.Alarm `json:"alarms"`
}

// chatMarkup escapes what Slack takes for links and mentions (https://api.slack.com/docs/formatting). A zero-width space
// breaks up plain mentions such as @channel, which a device could put into the text of a rule's alarm.
var chatMarkup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b")

func (w *webhook) send(ctx context.Context, changes []rest.Alarm) error {
	text := "Linnet " + w.broker + "\n" + report(WithoutClients(slices.Clone(changes))) // a client could call itself @channel
	body, err := json.Marshal(notification{chatMarkup.Replace(text), w.broker, changes})
	if err != nil {
		return err
	}
	return w.sender.Post(ctx, body)
}
