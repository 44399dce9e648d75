package config

import (
	"slices"
	"time"
)

// BridgeHTTP is an HTTP address that a bridge sends requests to.
type BridgeHTTP struct {
	URL       string // template, as are the next five
	SecretURL Secret // replaces URL
	Method    string
	Headers   []string // "Name: value"
	Body      string
	Batch     string
	Format    string // of the body; "auto" decides by its first character
	Answer    BridgeAnswer

	Secret Secret // signs batches
	Header Secret // "Name: value"
	OAuth  BridgeOAuth
	TLS    BridgeTLS

	BatchSize  int
	BatchDelay time.Duration
	Timeout    time.Duration
	Attempts   int // 0: the bridge decides

	Member string // the name of this member, if it is one
}

// BridgeAnswer holds paths into the responses of an HTTP address.
type BridgeAnswer struct{ List, Status, Reason, RetryAfter string }

// BridgeOAuth is a login with OAuth 2 client credentials.
type BridgeOAuth struct {
	TokenURL, ClientID string
	ClientSecret       Secret
	Scopes             []string
	Audience, CAFile   string
}

func (h *BridgeHTTP) keys() Keys {
	return slices.Concat(Keys{
		{"url", reload, Address(&h.URL, "", "an http or https URL without places in its host", validHTTP), "Where requests go. Path and query may have places like ${topic[1]}, see docs/templates.md."},
		{"url_file", reload, File(&h.SecretURL.file, ""), "File with one line, the value of url, for an address that has a secret in it."},
		{"method", reload, AnyText(&h.Method, "POST", "POST, PUT, PATCH, DELETE, GET or a place"), "Method of the requests."},
		{"headers", reload, Words(&h.Headers, `lines in quotes like "X-Device: ${client_id}"`, nil), "Headers of the requests; their values may have places. Secrets belong into header_file."},
		{"body", reload, AnyText(&h.Body, "", `a text like {"text": ${payload}}`), "What is sent of a message, with places. Not given: the JSON of webhooks."},
		{
			"format", reload, Choice(&h.Format, "auto", "auto", "json", "json_lines", "line_protocol", "form", "text"),
			"Format of body, which says how values are escaped. With auto a body that begins with a brace or bracket is json, any other text.",
		},
		{"batch", reload, AnyText(&h.Batch, "", `a text like {"rows": [${bodies}]}`), "JSON around the bodies of several messages. Not given: a body in JSON has a request of its own."},
		{"answer", reload, Group(h.Answer.keys()), "What is read of answers that are JSON, for receivers that tell of failures with a status of 200."},
	}, secret("secret", &h.Secret, "Signs each batch, so that the receiver knows whom it is from."), header(&h.Header), Keys{
		{"oauth", reload, Group(h.OAuth.keys()), "Login by the client credentials of OAuth 2."},
		{"tls", reload, Group(h.TLS.keys()), "Certificates, for an https address."},
		{"batch_size", reload, Number(&h.BatchSize, 100, 1, 10_000), "Messages and events in one request at most."},
		{"batch_delay", reload, Duration(&h.BatchDelay, 100*time.Millisecond, time.Millisecond, time.Minute, 1), "How long the first of a batch waits for others."},
		{"timeout", reload, Duration(&h.Timeout, 10*time.Second, 100*time.Millisecond, time.Hour, 1), "How long the receiver has for a request. While it is slow with all messages, that doubles, up to two minutes."},
		{
			"attempts", reload, or(Number(&h.Attempts, 0, 1, 1000), &h.Attempts, "unlimited").defaulting("unlimited"),
			"How often an event in the JSON of webhooks is sent that causes an error, before it is put aside. With unlimited that happens only if the receiver takes others. While it is away, or its address or the login is wrong, events wait.",
		},
	})
}

func (a *BridgeAnswer) keys() Keys {
	const path = "a path like index.status"
	return Keys{
		{"list", reload, AnyText(&a.List, "", path), "Where the answer has a list with a result for each message. Not given: the whole answer is the result."},
		{"status", reload, AnyText(&a.Status, "", path), "Where a result has its status: one of HTTP, or true or false."},
		{"reason", reload, AnyText(&a.Reason, "", path), "Where a result says what is wrong."},
		{"retry_after", reload, AnyText(&a.RetryAfter, "", path), "Where the answer says how many seconds to wait."},
	}
}

func (o *BridgeOAuth) keys() Keys {
	return slices.Concat(Keys{
		{"token_url", reload, Address(&o.TokenURL, "", "an http or https URL", validHTTP), "Where the provider gives tokens."},
		{"client_id", reload, AnyText(&o.ClientID, "", "a text"), "What the provider calls the broker."},
	}, secret("client_secret", &o.ClientSecret, "Its secret."), Keys{
		{"scopes", reload, Words(&o.Scopes, "", nil), "Scopes to ask for."},
		{"audience", reload, AnyText(&o.Audience, "", "a text"), "Audience to ask for, if the provider needs one."},
		{"ca_file", reload, File(&o.CAFile, ""), "File of authorities in PEM that the provider's certificate is verified by. Not given: the system's."},
	})
}

// Given reports whether any key is set.
func (o *BridgeOAuth) Given() bool { return !isDefault(Group(o.keys())) }

// HasTLS reports whether any key of tls is given.
func (h *BridgeHTTP) HasTLS() bool { return !isDefault(Group(h.TLS.keys())) }

func (h *BridgeHTTP) validate(v *validation, path string) {
	switch {
	case h.URL == "" && !h.SecretURL.Given():
		v.add(path+".url", "there is none: write an address like https://example.com/mqtt")
	case h.URL != "" && h.SecretURL.Given():
		v.add(path+".url_file", "it takes the place of url: set one of them")
	case hasLogin(h.URL):
		v.add(path+".url", "a password here would be shown with the configuration: write a line Authorization: Basic ... into a file and name it in header_file")
	}
}

func (*BridgeHTTP) forRule(t *RuleTarget, _ string) (topic string) { return t.Topic }
