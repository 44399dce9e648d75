package alarms

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/eventpost"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// webhook sends notifications by HTTP POST.
type webhook struct {
	sender *eventpost.Sender
	broker string
	config *config.AlarmWebhook
}

// The smallest limits of common receivers. The alarms in the default body are not truncated.
const (
	maxBodyBytes    = 4096 // of a message in ntfy: https://docs.ntfy.sh/publish/
	maxMessageBytes = 2000 // Discord allows as many characters in "content"
)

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
	return &webhook{sender, broker, cfg}, nil
}

// notification is what is posted. Chat programs show text, and ignore the rest
// (https://docs.mattermost.com/developers/integrate/webhooks/incoming).
type notification struct {
	Text   string           `json:"text"`
	Broker string           `json:"broker"`
	Alarms []apitypes.Alarm `json:"alarms"`
}

// chatMarkup escapes what Slack takes for links and mentions (https://api.slack.com/docs/formatting). A zero-width space
// breaks up plain mentions such as @channel, and Markdown's links and images (https://spec.commonmark.org/0.31.2/#links),
// which a device could put into the text of a rule's alarm.
var chatMarkup = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;", "@", "@\u200b", "](", "]\u200b(")

// mentions does the same for a template, whose receiver may show HTML entities literally.
var mentions = strings.NewReplacer("<", "<\u200b", "@", "@\u200b", "](", "]\u200b(")

// withoutEndReasons returns a copy with only the fields that existing receivers know. The text has the reasons.
func withoutEndReasons(changes []apitypes.Alarm) []apitypes.Alarm {
	sent := slices.Clone(changes)
	for i := range sent {
		sent[i].EndReason = ""
	}
	return sent
}

// render returns a request's body. Its text is the most detailed one that is within the limits.
func (w *webhook) render(changes []apitypes.Alarm) []byte {
	const maxTitleBytes, digestWidth = 200, 500
	title := shorten(mentions.Replace(headline(w.broker, changes)), maxTitleBytes)
	fits := func(report string) bool {
		text := w.message(report)
		return len(text) <= maxMessageBytes && len(w.fill(text, title)) < maxBodyBytes
	}
	text := report(changes)
	if !fits(text) {
		all := lastChanges(byPriority(changes))
		if text = digest(all, digestWidth); !fits(text) {
			const maxNamed = maxMessageBytes / 4 // more cannot fit
			text = summary(all, sort.Search(min(len(all), maxNamed), func(n int) bool { return !fits(summary(all, n+1)) }))
		}
	}
	if w.config.Body != "" {
		return w.fill(w.message(text), title)
	}
	body, _ := json.Marshal(notification{w.message(text), w.broker, withoutEndReasons(changes)}) // strings and recent times cannot fail
	return body
}

// message returns the text for a chat, in which nothing that a client or a tenant has chosen is a mention or markup.
func (w *webhook) message(report string) string {
	if w.config.Body == "" {
		return chatMarkup.Replace("Linnet " + w.broker + "\n" + report)
	}
	return mentions.Replace("Linnet " + w.broker + "\n" + report)
}

// fill returns the body for the template, which is empty if there is none.
func (w *webhook) fill(text, title string) []byte {
	return []byte(w.config.FillBody(w.escape(text), w.escape(title), w.escape(w.broker)))
}

func (w *webhook) escape(value string) string {
	if !w.config.HasJSONBody() {
		return value
	}
	quoted, _ := json.Marshal(value) // a string cannot fail
	return string(quoted[1 : len(quoted)-1])
}

func (w *webhook) send(ctx context.Context, changes []apitypes.Alarm) error {
	contentType := "text/plain; charset=utf-8"
	if w.config.HasJSONBody() {
		contentType = "application/json"
	}
	refused, err := w.sender.Post(ctx, contentType, w.render(changes))
	if refused {
		return fmt.Errorf("%w: %w", errContentRefused, err)
	}
	return err
}
