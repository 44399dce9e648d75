package config

import (
	"encoding/json"
	"errors"
	"net/mail"
	"regexp"
	"strings"
)

// Mail says who gets alarms by email; without a server, nobody does.
type Mail struct {
	Server   string // host:port
	From     string
	To       []string
	Username string
	Password Secret
	TLS      ClientTLS
}

func (m *Mail) keys() Keys {
	return append(Keys{
		{
			"server", Checked(&m.Server, "", "host:port, such as smtp.example.com:587", validHostPort),
			"SMTP server. Port 465 uses implicit TLS, and all other ports use STARTTLS. Unencrypted connections are allowed only to localhost. Default: no email is sent.",
		},
		{"from", Checked(&m.From, "", "an email address such as linnet@example.com", validMail), "Sender address."},
		{"to", Words(&m.To, "email addresses such as admin@example.com", validMail), "Recipient addresses."},
		{"username", AnyText(&m.Username, "", "a string"), "SMTP username. Default: no authentication."},
		m.TLS.verifiedKey("TLS settings for the SMTP server."),
	}, secret("password", &m.Password, "SMTP password.")...)
}

// AlarmWebhook says where alarms are posted; without a URL, they are not.
type AlarmWebhook struct {
	URL, Body      string
	Secret, Header Secret
	TLS            ClientTLS
}

func (w *AlarmWebhook) keys() Keys {
	ks := Keys{{"url", Address(&w.URL, "", "an http or https URL", validHTTP), "URL to send notifications to, such as a Slack or Mattermost " +
		"incoming webhook. Default: no notifications are sent."}}
	ks = append(ks, Key{
		"body", Checked(&w.Body, "", "up to 1500 bytes of JSON or plain text with ${text}, ${title} or ${broker}; in JSON, put them inside strings", validAlarmBody),
		"Template for the request body, for services such as ntfy, Teams and Discord (see docs/guides/monitoring.md). Default: JSON with the fields text, broker and alarms.",
	})
	ks = append(ks, secret("secret", &w.Secret, "Secret used to sign each notification, so that the receiver can verify the sender.")...)
	ks = append(ks, w.TLS.verifiedKey("TLS settings for an https URL."))
	return append(ks, header(&w.Header)...)
}

// HasJSONBody reports whether requests are JSON, and not plain text.
func (w *AlarmWebhook) HasJSONBody() bool {
	body := strings.TrimSpace(w.Body)
	isList := strings.HasPrefix(body, "[") && json.Valid([]byte(body)) // "[${broker}] ${text}" is plain text
	return w.Body == "" || strings.HasPrefix(body, "{") || isList
}

var jsonObjectStart = regexp.MustCompile(`\{\s*"[^"]*"\s*:`)

// Warnings reports a body that is sent as plain text, although it looks like JSON.
func (w *AlarmWebhook) Warnings() []string {
	if w.HasJSONBody() || !jsonObjectStart.MatchString(w.Body) {
		return nil
	}
	return []string{"alarms.webhook.body is not valid JSON, so it is sent as plain text; remove quotes, comments and anything else around the JSON"}
}

// FillBody replaces the template's placeholders. The caller escapes the values.
func (w *AlarmWebhook) FillBody(text, title, broker string) string {
	return strings.NewReplacer("${text}", text, "${title}", title, "${broker}", broker).Replace(w.Body)
}

func validAlarmBody(template string) error {
	const maximumBytes = 1500 // leaves room for the text
	w := AlarmWebhook{Body: template}
	switch filled := w.FillBody("x", "x", "x"); {
	case template == "":
	case len(template) > maximumBytes:
		return errors.New("the template is too long")
	case strings.Contains(filled, "${"), !strings.Contains(template, "${"):
		return errors.New("a placeholder is unknown or missing")
	case w.HasJSONBody() && !json.Valid([]byte(filled)):
		return errors.New("invalid JSON")
	}
	return nil
}

var errMail = errors.New("invalid email address")

func validMail(text string) error {
	if a, err := mail.ParseAddress(text); err != nil || a.Address != text {
		return errMail
	}
	return nil
}

func (v *validation) alarms() {
	if w := &v.c.AlarmWebhook; w.URL == "" && (w.Secret.Given() || w.Header.Given()) {
		v.add("alarms.webhook", "url is required")
	}
	m := &v.c.Mail
	switch {
	case m.Server == "" && (m.From != "" || len(m.To) > 0 || m.Username != ""):
		v.add("alarms.mail", "server is required, for example smtp.example.com:587")
	case m.Server != "" && m.From == "":
		v.add("alarms.mail.from", "a sender address is required")
	case m.Server != "" && len(m.To) == 0:
		v.add("alarms.mail.to", "at least one recipient is required")
	}
}
