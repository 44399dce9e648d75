package rest

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// Payloads decodes binary payloads for display. It is safe for concurrent use.
type Payloads interface {
	// Preview returns a payload as JSON, and the format in which it was decoded. If format is empty, it is
	// derived from the topic and the Content Type. If they imply no format, Preview returns nothing.
	Preview(format, topic, contentType string, payload []byte) (used string, json []byte, err error)
	// Witness is called with every message of a stream, because some messages are needed to decode later
	// ones. It runs on the publisher's goroutine, and must not retain the payload.
	Witness(topic string, payload []byte)
}

// preview decodes a payload as of its time, if that is known.
func preview(by Payloads, p *encodedPayload) (used string, json []byte, err error) {
	if timed, ok := by.(TimedPayloads); ok && !p.At.IsZero() {
		return timed.PreviewAt(p.At, p.FromHistory, p.Format, p.Topic, p.ContentType, p.PayloadBase64)
	}
	return by.Preview(p.Format, p.Topic, p.ContentType, p.PayloadBase64)
}

// encodedPayload is a payload to decode.
type encodedPayload struct {
	Topic         string `json:"topic,omitempty" maxLength:"65535"`
	ContentType   string `json:"content_type,omitempty" maxLength:"65535"`
	PayloadBase64 []byte `json:"payload_base64" nullable:"false"`
	Format        string `json:"format,omitempty" enum:"cbor,msgpack,protobuf,sparkplug" doc:"Default: determined from the payloads section of the configuration, the topic or the Content Type."`

	At          time.Time `json:"at,omitzero" doc:"Selects the Sparkplug birth certificate. Use at from a dead-lettered or history message, or decode_at from a stream. Default: the latest birth certificate."`
	FromHistory bool      `json:"from_history,omitempty" doc:"Whether at is the timestamp of a history message."`
}

// decodedPayload is the result of decoding one payload.
type decodedPayload struct {
	Format string `json:"format,omitempty" doc:"Omitted if the message's format is unknown."`
	JSON   string `json:"json,omitempty" doc:"The decoded payload. It is returned as a string so that JSON parsers do not round large numbers."`
	Error  string `json:"error,omitempty" doc:"Why the payload cannot be decoded in this format."`
}

type decodeInput struct {
	Body struct {
		Payloads []encodedPayload `json:"payloads" minItems:"1" maxItems:"100" nullable:"false"`
	}
}

type decodedPayloads struct {
	Payloads []decodedPayload `json:"payloads" nullable:"false" doc:"One result per payload, in request order."`
}

// maximumDecoded limits the JSON in one response, in bytes. The JSON can be many times larger than its
// payload.
const maximumDecoded = 8 << 20

// payloadAPI implements the operations for binary payloads.
type payloadAPI struct {
	payloads Payloads
}

func (api *payloadAPI) register(a huma.API) {
	slot := make(chan struct{}, 1) // decoding uses a lot of memory, so only one request decodes at a time
	register(a, operation{
		id: "decodePayloads", method: http.MethodPost, path: "/payloads/decode", scope: apitypes.ScopeRead, tag: "topics", readOnly: true,
		summary: "Decode CBOR, MessagePack, Protobuf or Sparkplug B to JSON", maxBody: 2 << 20, errors: []int{http.StatusNotImplemented},
	}, func(ctx context.Context, in *decodeInput) (*body[decodedPayloads], error) {
		if api.payloads == nil {
			return nil, huma.Error501NotImplemented("this server does not support payload decoding")
		}
		for i := range in.Body.Payloads { // the topic selects the schema and the birth certificate
			in.Body.Payloads[i].Topic = viewOf(ctx).root() + in.Body.Payloads[i].Topic
		}
		select {
		case slot <- struct{}{}:
			defer func() { <-slot }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		return respond(decodedPayloads{decode(api.payloads, in.Body.Payloads)}), nil
	})
}

func decode(by Payloads, list []encodedPayload) []decodedPayload {
	all, size := make([]decodedPayload, len(list)), 0
	for i, p := range list {
		used, json, err := preview(by, &p)
		all[i].Format = used
		switch {
		case err != nil:
			all[i].Error = format.Truncate(err.Error())
		case size+len(json) > maximumDecoded:
			all[i].Error = "the response would exceed 8 MiB"
		default:
			all[i].JSON = string(json)
			size += len(json)
		}
	}
	return all
}

// TimedPayloads are Payloads that know which Sparkplug birth certificate preceded a message.
type TimedPayloads interface {
	// PreviewAt is like Preview, for a message that the broker received at the given time, or that has this
	// timestamp in a history.
	PreviewAt(at time.Time, inHistory bool, format, topic, contentType string, payload []byte) (used string, json []byte, err error)
	// DecodeTime returns the time to give to PreviewAt for a message that is published now, zero if it makes no difference.
	DecodeTime(topic string) time.Time
}
