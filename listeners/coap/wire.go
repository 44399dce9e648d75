package coap

import (
	"errors"
	"fmt"
	"hash/fnv"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"
	"github.com/plgd-dev/go-coap/v3/udp/coder"

	"github.com/linnetmq/linnet/packets"
)

const (
	headerBytes = 4
	// maxDatagram is what devices may send. RFC 7252, 4.6 advises them to stay below 1,152 bytes.
	// Package dtls can read no more than this.
	maxDatagram = 8 << 10
	// maxPayload bounds a message in blocks, in both directions.
	maxPayload = 1 << 20
	// maxOptions bounds the options of a message, and so the levels of its topic.
	maxOptions = 64
)

// decode returns a message whose slices are parts of b. After an error it has the type and the
// Message ID if they could be read, and the type Unset otherwise.
func decode(b []byte) (*message.Message, error) {
	m := &message.Message{Type: message.Unset, Options: make(message.Options, 0, maxOptions)}
	_, err := coder.DefaultCoder.Decode(b, m)
	return m, err
}

// encode returns nil for a message that cannot be encoded.
func encode(m *message.Message) []byte {
	size, err := coder.DefaultCoder.Size(*m)
	if err != nil {
		return nil
	}
	b := make([]byte, size)
	if _, err := coder.DefaultCoder.Encode(*m, b); err != nil {
		return nil
	}
	return b
}

// isRequest reports whether a datagram begins as a confirmable or non-confirmable message of version 1.
func isRequest(b []byte) bool { return b[0]>>5 == 0b010 }

func number(id message.OptionID, n uint32) message.Option {
	var b [4]byte
	size, _ := message.EncodeUint32(b[:], n) // there is room for any
	return message.Option{ID: id, Value: b[:size]}
}

// block is the value of a Block1 or Block2 option (RFC 7959, 2.2).
type block uint32

// firstBlock is the beginning of a payload in the largest size, 1,024 bytes.
const firstBlock block = 6

func (b block) size() int   { return 16 << (b & 7) }
func (b block) offset() int { return int(b>>4) * b.size() }
func (b block) more() bool  { return b&8 != 0 }

// content returns the answer with a block of a message, which must have that block, and whether more follow.
func content(pk *packets.Publish, b block) (m *message.Message, more bool) {
	m = &message.Message{Code: codes.Content, Payload: pk.Payload}
	if format, ok := contentFormat(pk); ok {
		m.Options = m.Options.Add(number(message.ContentFormat, uint32(format)))
	}
	if b.offset() == 0 && len(pk.Payload) <= b.size() {
		return m, false
	}
	end := min(b.offset()+b.size(), len(pk.Payload))
	m.Payload, more = pk.Payload[b.offset():end], end < len(pk.Payload)
	if b &^= 8; more {
		b |= 8
	}
	m.Options = m.Options.Add(number(message.Block2, uint32(b)))
	return m, more
}

// etag returns an ETag option, which lets a device check that its blocks belong to one payload.
func etag(payload []byte) message.Option {
	h := fnv.New64a()
	_, _ = h.Write(payload) // it never fails
	return message.Option{ID: message.ETag, Value: h.Sum(nil)}
}

// refusal is an error that has its Response Code.
type refusal struct {
	code codes.Code
	why  string
}

// Error returns the diagnostic payload for the device.
func (r *refusal) Error() string { return r.why }

// tooLarge is the error for a request that is answered with 4.13.
type tooLarge struct {
	limit     int  // bytes of a payload that are accepted
	useBlocks bool // only the datagram is too large
}

// Error returns the diagnostic payload for the device.
func (e *tooLarge) Error() string {
	if e.useBlocks {
		return fmt.Sprintf("use block-wise transfer; a datagram is limited to %d bytes", maxDatagram)
	}
	return fmt.Sprintf("the limit is %d bytes", e.limit)
}

// answer has the limit in Size1 (RFC 7252, 5.9.2.9), and suggests a block size in Block1 (RFC 7959, 2.9.3).
func (e *tooLarge) answer() *message.Message {
	m := &message.Message{Code: codes.RequestEntityTooLarge, Payload: []byte(e.Error())}
	if m.Options = m.Options.Add(number(message.Size1, uint32(e.limit))); e.useBlocks {
		m.Options = m.Options.Add(number(message.Block1, uint32(firstBlock)))
	}
	return m
}

// errorResponse converts a request, login or MQTT error to a response. It reveals no more than an MQTT client
// would learn.
func errorResponse(err error) *message.Message {
	if large, ok := errors.AsType[*tooLarge](err); ok {
		return large.answer()
	}
	r, ok := errors.AsType[*refusal](err)
	if code, has := errors.AsType[packets.Code](err); !ok && has {
		r = &refusal{responseCode(code), code.String()}
	} else if !ok {
		r = &refusal{codes.ServiceUnavailable, "the broker is not responding"}
	}
	return &message.Message{Code: r.code, Payload: []byte(r.why)}
}

func responseCode(code packets.Code) codes.Code {
	switch code {
	case packets.ErrBadUsernameOrPassword:
		return codes.Unauthorized
	case packets.ErrNotAuthorized, packets.ErrBanned, packets.ErrAdministrativeAction:
		return codes.Forbidden
	case packets.ErrPacketTooLarge:
		return codes.RequestEntityTooLarge
	case packets.ErrQuotaExceeded, packets.ErrMessageRateTooHigh, packets.ErrConnectionRateExceeded:
		return codes.TooManyRequests
	case packets.ErrMalformedPacket, packets.ErrProtocolError, packets.ErrClientIdentifierNotValid,
		packets.ErrTopicFilterInvalid, packets.ErrTopicNameInvalid, packets.ErrPayloadFormatInvalid,
		packets.ErrRetainNotSupported, packets.ErrQoSNotSupported,
		packets.ErrSharedSubscriptionsNotSupported, packets.ErrWildcardSubscriptionsNotSupported:
		return codes.BadRequest
	default:
		return codes.ServiceUnavailable
	}
}
