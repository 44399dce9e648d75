// Package webhook is a bridge target that sends messages and events to an HTTP address: in JSON
// batches of bridge.Notice, or in the receiver's own format, using templates.
package webhook

import (
	"crypto/tls"
	"net/http"
	"time"
)

// Options configures a Target. Zero values mean the defaults. Templates are those of bridge.Template.
type Options struct {
	// URL is where requests go; http or https. Its path and query are a template.
	URL string
	// Method is a template that produces POST, PUT, PATCH, DELETE or GET; "" means POST.
	Method string
	// Headers are lines like "X-Device: ${client_id}", with a template after the colon. One whose
	// value is empty is left out.
	Headers []string
	// Body is the template for one message's body, in Format. If it is "", the body is the JSON that webhooks
	// send, or nothing with GET and DELETE.
	Body string
	// Format is the format of Body; if "", JSON for a Body that begins with '{' or '[', else Text.
	Format Format
	// Batch is the JSON around the bodies of several messages, which are inserted at ${bodies} with
	// commas between them, like {"rows": [${bodies}]}. Without it a Body in JSON gets one request
	// per message. Messages share a request only if their URL, method and headers are the same.
	Batch string
	// Answer specifies what to read from a response besides its status.
	Answer Answer

	// Secret, if not empty, signs each request: the header X-Linnet-Signature is "sha256=" and the
	// HMAC-SHA256, in hex, of the header X-Linnet-Timestamp, a dot and the body.
	Secret string
	// Header is sent unchanged with each request. It never appears in errors.
	Header http.Header
	// OAuth, if not nil, obtains an access token for the requests.
	OAuth *OAuth
	// TLS, if not nil, is for an https URL. It has no effect with Client.
	TLS *tls.Config

	// BatchSize is how many messages and events go in one request; 0 means 100.
	// BatchDelay is how long the first of a batch waits for others; 0 means 100 ms.
	BatchSize  int
	BatchDelay time.Duration
	// Timeout bounds one request; 0 means 10 s. For a single event it grows up to two minutes.
	Timeout time.Duration
	// Attempts is how many times a failing event is sent before it is dead-lettered. With 0, the bridge's
	// poison message detection decides; see bridge.Suspect. Events always stay queued while the receiver is
	// unreachable, or rejects everything because the address or the credentials are wrong. Attempts applies
	// only to requests in the webhook format.
	Attempts int
	// Client sends the requests. The default is a client that follows no redirects.
	Client *http.Client
}

// Format is the format of a body. It determines how values are escaped, and the Content-Type unless
// Options.Headers sets one.
type Format string

// The formats.
const (
	// JSON is one JSON document.
	JSON Format = "json"
	// JSONLines is one JSON document per line. The lines of several messages share a request.
	JSONLines Format = "json_lines"
	// LineProtocol is InfluxDB's line protocol. Tags and fields that a message does not have are left out; a
	// placeholder used as a whole field produces a field for each value of a JSON object. The lines of
	// several messages share a request.
	LineProtocol Format = "line_protocol"
	// Form is name=value&name=value.
	Form Format = "form"
	// Text inserts values unchanged.
	Text Format = "text"
)

// Answer holds paths, like index.error.reason, into JSON responses; see bridge.ParsePath.
type Answer struct {
	// List is the path to a list with a result for each message of the request. Without it the
	// whole response is the result for all of them.
	List string
	// Status is the path, within a result of a 2xx response, to an HTTP status or to true or false.
	Status string
	// Reason is the path, within a result, to the receiver's description of a failure.
	Reason string
	// RetryAfter is the path to the number of seconds that the receiver asks the sender to wait.
	RetryAfter string
}

// OAuth configures the OAuth 2 client credentials grant (RFC 6749, section 4.4).
type OAuth struct {
	TokenURL, ClientID, ClientSecret string
	Scopes                           []string
	// Audience is the parameter of that name, which some providers ask for.
	Audience string
	// TLS, if not nil, is for an https TokenURL.
	TLS *tls.Config
}
