package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// importLine is a line of an export, or of "mosquitto_sub -F %j" (json_print in Mosquitto's client/sub_client_output.c).
type importLine struct {
	apitypes.MessageView
	Retain json.RawMessage `json:"retain"` // ignored; Mosquitto writes 0 or 1

	PayloadLength *int                `json:"payloadlen"`
	Properties    mosquittoProperties `json:"properties"`

	// Other programs mark an encoded payload with these.
	Encoding        string `json:"encoding"`
	PayloadEncoding string `json:"payload_encoding"`
}

type mosquittoProperties struct {
	PayloadFormatIndicator byte            `json:"payload-format-indicator"`
	MessageExpiryInterval  *uint32         `json:"message-expiry-interval"`
	ContentType            string          `json:"content-type"`
	ResponseTopic          string          `json:"response-topic"`
	CorrelationData        *string         `json:"correlation-data"`
	User                   json.RawMessage `json:"user-properties"` // an object whose keys can repeat, or a list of objects
}

func (p *mosquittoProperties) addTo(m *apitypes.MessageView) {
	m.PayloadFormatIndicator = cmp.Or(m.PayloadFormatIndicator, p.PayloadFormatIndicator)
	m.MessageExpiryInterval = cmp.Or(m.MessageExpiryInterval, p.MessageExpiryInterval)
	m.ContentType, m.ResponseTopic = cmp.Or(m.ContentType, p.ContentType), cmp.Or(m.ResponseTopic, p.ResponseTopic)
	if p.CorrelationData != nil {
		m.CorrelationData = []byte(*p.CorrelationData)
	}
	if p.User == nil {
		return
	}
	var words []string
	tokens := json.NewDecoder(bytes.NewReader(p.User))
	for token, err := tokens.Token(); err == nil; token, err = tokens.Token() {
		if _, isBracket := token.(json.Delim); !isBracket && token != nil {
			words = append(words, fmt.Sprint(token))
		}
	}
	for ; len(words) >= 2; words = words[2:] {
		m.UserProperties = append(m.UserProperties, apitypes.UserProperty{Key: words[0], Value: words[1]})
	}
}

// parseImport returns the retained message on a line.
func parseImport(line []byte) (*packets.Publish, error) {
	if err := textfile.Check(line); err != nil {
		return nil, err
	}
	var m importLine
	if err := json.Unmarshal(line, &m); err != nil {
		return nil, explainType(err)
	}
	if encoding := cmp.Or(m.Encoding, m.PayloadEncoding); !slices.Contains([]string{"", "plain", "text", "utf8", "utf-8"}, strings.ToLower(encoding)) {
		return nil, fmt.Errorf("the encoding %.40q is not supported; put text in payload, or Base64 in payload_base64, and remove the encoding", encoding)
	}
	m.Properties.addTo(&m.MessageView)
	pk, err := packetOf(&m.MessageView)
	switch {
	case err != nil:
		return nil, err
	case pk.QoS > 2:
		return nil, fmt.Errorf("invalid QoS %d; use 0, 1 or 2", pk.QoS)
	case m.PayloadLength != nil && *m.PayloadLength != len(pk.Payload):
		return nil, fmt.Errorf("payloadlen is %d, but the payload has %d bytes; use the format %%j, and put a binary payload in payload_base64", *m.PayloadLength, len(pk.Payload))
	case len(pk.Payload) == 0:
		return nil, errors.New("the payload is empty, which would clear the retained message")
	}
	pk.Retain = true
	return pk, nil
}

// explainType names the field and its form in the error for a value of the wrong type.
func explainType(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	field := cmp.Or(strings.TrimPrefix(wrong.Field, "MessageView."), "the line")
	forms := map[reflect.Kind]string{reflect.String: "a string", reflect.Struct: "an object", reflect.Slice: "a list, or a string in Base64"}
	return fmt.Errorf("%s must be %s; found: %s", field, cmp.Or(forms[wrong.Type.Kind()], "a whole number in its range"), wrong.Value)
}
