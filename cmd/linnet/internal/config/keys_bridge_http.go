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
	TLS    ClientTLS

	BatchSize  int
	BatchDelay time.Duration
	Timeout    time.Duration
	Attempts   int // 0: the bridge decides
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
		{"url", Address(&h.URL, "", "an http or https URL without placeholders in the host", validHTTP), "Request URL. The path and query can contain placeholders " +
			"such as ${topic[1]}. See docs/reference/templates.md."},
		{"url_file", File(&h.SecretURL.file, ""), "File that contains the value of url on a single line. Use it if the URL includes a secret."},
		{"method", AnyText(&h.Method, "POST", "POST, PUT, PATCH, DELETE, GET or a placeholder"), "HTTP method."},
		{"headers", Words(&h.Headers, `quoted strings such as "X-Device: ${client_id}"`, nil), "Request headers. Values can contain placeholders. Put " +
			"headers that contain secrets in header_file."},
		{"body", AnyText(&h.Body, "", `a string such as {"text": ${payload}}`), "Template for the request body, with placeholders. Default: the webhook JSON format."},
		{
			"format", Choice(&h.Format, "auto", "auto", "json", "json_lines", "line_protocol", "form", "text"),
			"Format of body, which determines how values are escaped. With auto, a body that starts with a brace or bracket is json, and any other body is text.",
		},
		{"batch", AnyText(&h.Batch, "", `a string such as {"rows": [${bodies}]}`), "JSON template that wraps the bodies of several messages in one " +
			"request. Default: each JSON body is sent in a separate request."},
		{"answer", Group(h.Answer.keys()), "Fields to read from JSON responses, for services that report failures with status 200."},
	}, secret("secret", &h.Secret, "Secret used to sign each batch, so that the receiver can verify the sender."), header(&h.Header), Keys{
		{"oauth", Group(h.OAuth.keys()), "Authentication with the OAuth 2 client credentials flow."},
		{"tls", Group(h.TLS.keys()), "TLS settings for an https URL."},
		{"batch_size", Number(&h.BatchSize, 100, 1, 10_000), "Maximum number of messages and events per request."},
		{"batch_delay", Duration(&h.BatchDelay, 100*time.Millisecond, time.Millisecond, time.Minute, 1), "Maximum time to wait for a batch to fill."},
		{"timeout", Duration(&h.Timeout, 10*time.Second, 100*time.Millisecond, time.Hour, 1), "Request timeout. If requests time out for all messages, the " +
			"timeout doubles, up to two minutes."},
		{
			"attempts", or(Number(&h.Attempts, 0, 1, 1000), &h.Attempts, "unlimited").defaulting("unlimited"),
			"Number of times a failing event in the webhook JSON format is sent before it is dead-lettered. With unlimited, it is dead-lettered only if the " +
				"service accepts other events. Events stay queued while the service is unreachable or the URL or credentials are wrong.",
		},
	})
}

func (a *BridgeAnswer) keys() Keys {
	const path = "a path such as index.status"
	return Keys{
		{"list", AnyText(&a.List, "", path), "Path of the list that contains one result per message. Default: the entire response is the result."},
		{"status", AnyText(&a.Status, "", path), "Path of the status within a result: an HTTP status code, or true or false."},
		{"reason", AnyText(&a.Reason, "", path), "Path of the error message within a result."},
		{"retry_after", AnyText(&a.RetryAfter, "", path), "Path of the number of seconds to wait before retrying."},
	}
}

func (o *BridgeOAuth) keys() Keys {
	return slices.Concat(Keys{
		{"token_url", Address(&o.TokenURL, "", "an http or https URL", validHTTP), "Token endpoint of the OAuth provider."},
		{"client_id", AnyText(&o.ClientID, "", "a string"), "OAuth client ID."},
	}, secret("client_secret", &o.ClientSecret, "OAuth client secret."), Keys{
		{"scopes", Words(&o.Scopes, "", nil), "Scopes to request."},
		{"audience", AnyText(&o.Audience, "", "a string"), "Audience to request, if the provider requires one."},
		{"ca_file", File(&o.CAFile, ""), "PEM file of CA certificates used to verify the provider. Default: the system's CAs."},
	})
}

// Given reports whether any key is set.
func (o *BridgeOAuth) Given() bool { return !isDefault(Group(o.keys())) }

// HasTLS reports whether any key of tls is given.
func (h *BridgeHTTP) HasTLS() bool { return !isDefault(Group(h.TLS.keys())) }

func (h *BridgeHTTP) validate(v *validation, path string) {
	switch {
	case h.URL == "" && !h.SecretURL.Given():
		v.add(path+".url", "url is required, for example https://example.com/mqtt")
	case h.URL != "" && h.SecretURL.Given():
		v.add(path+".url_file", "set either url or url_file, not both")
	case hasLogin(h.URL):
		v.add(path+".url", "a password in the URL would be visible when the configuration is displayed; put the line Authorization: Basic ... in a file and set header_file")
	}
}

func (*BridgeHTTP) forRule(t *RuleTarget, _ string) (topic string) { return t.Topic }
