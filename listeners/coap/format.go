package coap

import (
	"mime"
	"strings"
	"unicode/utf8"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/packets"
)

// contentType returns the Content Type of MQTT for the request's Content-Format, "" if there is none.
func (r *request) contentType() string {
	format, err := r.Options.ContentFormat()
	if err != nil {
		return ""
	}
	if _, err := message.ToMediaType(format.String()); err != nil { // a number without a name
		return ""
	}
	return format.String()
}

// contentFormat returns the Content-Format of a message, if CoAP has one for its Content Type.
// Case and a UTF-8 charset make no difference.
func contentFormat(pk *packets.Publish) (_ message.MediaType, ok bool) {
	if format, err := message.ToMediaType(pk.Properties.ContentType); err == nil {
		return format, true
	}
	name, parameters, err := mime.ParseMediaType(pk.Properties.ContentType)
	if err != nil {
		return 0, false
	}
	if charset := strings.ToLower(parameters["charset"]); charset == "utf-8" || charset == "us-ascii" {
		delete(parameters, "charset")
	}
	if len(parameters) > 0 {
		return 0, false
	}
	if name == "text/plain" {
		return message.TextPlain, utf8.Valid(pk.Payload)
	}
	format, err := message.ToMediaType(name)
	return format, err == nil
}

// accept is the Accept option of a request. The zero value accepts everything.
type accept struct {
	given  bool
	format message.MediaType
}

var errNotAcceptable = &refusal{codes.NotAcceptable, "the message has a different Content-Format"}

// check refuses a message in another format (RFC 7252, 5.10.4). One without a Content Type, like all of
// MQTT 3, may be in any format.
func (a accept) check(pk *packets.Publish) error {
	if !a.given || pk.Properties.ContentType == "" {
		return nil
	}
	if format, ok := contentFormat(pk); !ok || format != a.format {
		return errNotAcceptable
	}
	return nil
}
