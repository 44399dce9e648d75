package rabbitmq

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// encoder converts the broker's messages to AMQP messages.
type encoder struct {
	key, payload *bridge.Template // payload may be nil
	format       Format
}

// outbound is an in-flight message.
type outbound struct {
	message    *bridge.Message
	number     uint64 // sequence number, in the order of Send
	client     string // the ClientID; order is preserved per client
	key        string
	publishing amqp.Publishing
	headerSize int
	expires    time.Time // zero: never
	done       func(error)
	risky      bool // it may close the channel, so it is published while no other message is pending

	confirmation *amqp.DeferredConfirmation // of the last time it was published
}

// maxShort is the longest "short string" of AMQP 0-9-1: exchanges, routing keys, names of headers, and all
// string properties.
const maxShort = 255

// maxExpiry is the longest time to live that RabbitMQ accepts: 2^32-1 ms (?MAX_EXPIRY_TIMER in
// rabbit_common). Messages that live longer get none.
const maxExpiry = (1<<32 - 1) * time.Millisecond

func (e *encoder) encode(m *bridge.Message) (*outbound, error) {
	if err := bridge.CheckPayload(m, e.key, e.payload); err != nil {
		return nil, err
	}
	s := &outbound{message: m, client: m.ClientID, key: e.key.Text(m)}
	if len(s.key) > maxShort {
		return nil, fmt.Errorf("rabbitmq: the routing key of %d bytes exceeds the AMQP limit of %d", len(s.key), maxShort)
	}
	s.publishing = amqp.Publishing{DeliveryMode: amqp.Persistent, Timestamp: m.At}
	s.headers(m)
	if left := time.Duration(m.Properties.MessageExpiryInterval) * time.Second; left > 0 && left <= maxExpiry {
		s.expires = time.Now().Add(left)
	}
	p := &s.publishing
	p.ContentType = short(m.Properties.ContentType)
	p.CorrelationId = short(string(m.Properties.CorrelationData))
	switch {
	case e.payload != nil:
		p.Body = e.payload.Append(nil, m)
	case e.format == JSON || m.Event != bridge.Published:
		p.Body, p.ContentType = m.JSON(), "application/json"
	default:
		p.Body = m.Payload
	}
	return s, nil
}

// short returns text if it fits in a property. The headers carry it either way.
func short(text string) string {
	if len(text) > maxShort {
		return ""
	}
	return text
}

// headers sets the headers of a message. A repeated User Property becomes a list, and one whose name is
// too long for AMQP is left out.
func (s *outbound) headers(m *bridge.Message) {
	table := make(amqp.Table, 8+len(m.Properties.User))
	for name, value := range m.Headers() {
		if reserved(name) {
			name = "user." + name
		}
		if len(name) > maxShort {
			continue
		}
		s.headerSize += len(name) + len(value) + 6 // the lengths of both, and a type
		switch old := table[name].(type) {
		case nil:
			table[name] = value
		case string:
			table[name] = []any{old, value}
		case []any:
			table[name] = append(old, value)
		}
	}
	s.publishing.Headers = table
}

// reserved reports whether a header has a meaning to RabbitMQ: CC and BCC are additional routing keys
// (docs/sender-selected.md of rabbitmq-website), and x- is the prefix of its own headers.
func reserved(name string) bool {
	return name == "CC" || name == "BCC" || strings.HasPrefix(name, "x-")
}

// expire sets the remaining Message Expiry Interval, which AMQP expresses in milliseconds, as text. It
// reports whether the message has expired.
func (s *outbound) expire() bool {
	if s.expires.IsZero() {
		return false
	}
	left := time.Until(s.expires)
	s.publishing.Expiration = strconv.FormatInt(left.Milliseconds(), 10)
	return left < time.Millisecond
}
