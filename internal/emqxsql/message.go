package emqxsql

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Message is the input of a rule, or the output of an action.
type Message struct {
	Topic      string
	Payload    []byte
	QoS        byte
	Retain     bool
	Properties packets.Properties

	// Set only for input.
	ClientID, Username string
	At                 time.Time
}

// MissingColumns are the fields of EMQX's messages that Linnet's rules do not have.
const MissingColumns = "id, peerhost, peername, node, metadata and client_attrs"

var missingColumns = []string{"id", "peerhost", "peername", "node", "metadata", "client_attrs"}

// checkName returns an error if name refers to one of the missing columns.
func (q *Query) checkName(name string) error {
	if slices.Contains(missingColumns, name) && !q.defines(name) {
		return fmt.Errorf("the field %s is not available to rules in Linnet", name)
	}
	return nil
}

func (q *Query) defines(name string) bool {
	return slices.ContainsFunc(q.fields, func(f field) bool { return f.value != nil && f.alias[0].key == name })
}

func (q *Query) selectsAll() bool {
	return slices.ContainsFunc(q.fields, func(f field) bool { return f.value == nil })
}

// Plain reports whether the query passes on every message as it is.
func (q *Query) Plain() bool { return len(q.fields) == 1 && q.selectsAll() && q.where == nil }

// SelectsField reports whether the query selects a field of the message, like clientid, under its own name.
func (q *Query) SelectsField(name string) bool {
	kept := false
	for _, f := range q.fields {
		switch {
		case f.value == nil:
			kept = kept || !q.defines(name)
		case f.alias[0].key != name:
		case len(f.alias) > 1 || f.value.op != opName || !slices.Equal(f.value.path, f.alias):
			return false
		default:
			kept = true
		}
	}
	return kept
}

// columns returns the columns of a message, as emqx_rule_events:eventmsg_publish does.
func columns(m *Message) object {
	var username any = undefined
	if m.Username != "" {
		username = m.Username
	}
	at := integer(m.At.UnixMilli())
	return withAtomKeys(object{
		"clientid": m.ClientID, "username": username, "topic": m.Topic, "payload": string(m.Payload), "qos": integer(m.QoS),
		"flags": withAtomKeys(object{"dup": atomFalse, "retain": boolAtom(m.Retain)}), "pub_props": propertiesTerm(&m.Properties),
		"event": atom("message.publish"), "timestamp": at, "publish_received_at": at,
	})
}

func withAtomKeys(fields object) object {
	all := make(object, len(fields))
	for name, v := range fields {
		all[atomKey+name] = v
	}
	return all
}

// The names of MQTT's properties in EMQX.
const (
	payloadFormat   = "Payload-Format-Indicator"
	messageExpiry   = "Message-Expiry-Interval"
	contentType     = "Content-Type"
	responseTopic   = "Response-Topic"
	correlationData = "Correlation-Data"
	userProperty    = "User-Property"
)

var propertyNames = []string{payloadFormat, messageExpiry, contentType, responseTopic, correlationData}

func propertiesTerm(p *packets.Properties) object {
	user, pairs := object{}, []any{}
	for _, u := range p.User {
		user[u.Key], pairs = u.Value, append(pairs, withAtomKeys(object{"key": u.Key, "value": u.Value}))
	}
	all := object{userProperty: user}
	add := func(given bool, name string, v any) {
		if given {
			all[name] = v
		}
	}
	add(len(pairs) > 0, userProperty+"-Pairs", pairs)
	add(p.Has(packets.PropPayloadFormatIndicator), payloadFormat, integer(p.PayloadFormatIndicator))
	add(p.Has(packets.PropMessageExpiryInterval), messageExpiry, integer(p.MessageExpiryInterval))
	add(p.Has(packets.PropContentType), contentType, p.ContentType)
	add(p.Has(packets.PropResponseTopic), responseTopic, p.ResponseTopic)
	add(p.Has(packets.PropCorrelationData), correlationData, string(p.CorrelationData))
	return withAtomKeys(all)
}

// setProperty sets one of propertyNames. As in EMQX, an invalid number is ignored.
func setProperty(p *packets.Properties, name, text string) {
	switch name {
	case payloadFormat:
		if text == "1" {
			p.PayloadFormatIndicator = 1
		}
	case messageExpiry:
		if n, err := strconv.ParseUint(text, 10, 32); err == nil {
			p.MessageExpiryInterval = uint32(n)
		}
	case contentType:
		p.ContentType = text
	case responseTopic:
		p.ResponseTopic = text
	case correlationData:
		p.CorrelationData = []byte(text)
	}
}

// userProperties converts the fields of an object to User Properties.
func (e *evaluation) userProperties(v any) (all []packets.UserProperty) {
	fields, _ := v.(object)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		all = append(all, packets.UserProperty{Key: e.unicode(name), Value: e.unicode(fields[name])})
	}
	return all
}
