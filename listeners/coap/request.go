package coap

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/plgd-dev/go-coap/v3/message"
	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// login holds the credentials in a request.
type login struct{ clientID, username, password string }

// request is a parsed CoAP request.
type request struct {
	*message.Message
	login          login
	topic          string // or filter
	qos            packets.QoS
	retain         bool
	expiry         *uint32 // Message Expiry Interval; nil if none
	retainHandling byte    // of an observation, as in MQTT 5.0
	accept         accept
	tags           string // the Request-Tag options, each after its length

	observes, cancels bool
	inBlocks          bool  // the payload is one block of an upload, described by block1
	block1, block2    block // block2 is the part that is asked for
}

// The values of Observe in a request (RFC 7641, 2).
const (
	register   = 0
	deregister = 1
)

// parse reads a request. Its errors are refusals.
func parse(m *message.Message) (*request, error) {
	r := &request{Message: m, qos: 1, block2: firstBlock}
	var path []string
	for _, o := range m.Options {
		if o.ID == message.URIPath {
			path = append(path, string(o.Value))
		} else if err := r.option(o); err != nil {
			return nil, err
		}
	}
	if len(path) < 2 || path[0] != "ps" {
		return nil, &refusal{codes.NotFound, "use /ps/TOPIC"}
	}
	r.topic = strings.Join(path[1:], "/")
	valid := topics.ValidName
	switch m.Code {
	case codes.PUT, codes.POST:
	case codes.GET:
		if r.observes || r.cancels || r.block2.offset() > 0 {
			valid = topics.ValidFilter
		}
	default:
		return nil, &refusal{codes.MethodNotAllowed, "use GET, PUT or POST"}
	}
	if err := valid(r.topic); err != nil {
		return nil, &refusal{codes.BadRequest, err.Error()}
	}
	return r, nil
}

func (r *request) option(o message.Option) (err error) {
	switch o.ID {
	case message.URIQuery:
		return r.parameter(string(o.Value))
	case message.Observe:
		n, _, _ := message.DecodeUint32(o.Value) // it never fails
		r.observes, r.cancels = n == register, n == deregister
	case message.Block1:
		r.inBlocks = true
		r.block1, err = parseBlock(o.Value)
	case message.Block2:
		r.block2, err = parseBlock(o.Value)
	case message.ProxyURI, message.ProxyScheme:
		return &refusal{codes.ProxyingNotSupported, "proxying is not supported"}
	case message.Accept:
		if len(o.Value) > 2 || r.accept.given { // RFC 7252, 5.4.3 and 5.4.5
			return &refusal{codes.BadOption, "invalid Accept"}
		}
		n, _, _ := message.DecodeUint32(o.Value) // it never fails
		r.accept = accept{true, message.MediaType(n)}
	case requestTag:
		r.tags += strconv.Itoa(len(o.Value)) + ":" + string(o.Value)
	case message.URIHost, message.URIPort:
	default:
		if o.ID%2 == 1 { // critical: RFC 7252, 5.4.1
			return &refusal{codes.BadOption, fmt.Sprintf("option %d is not supported", o.ID)}
		}
	}
	return err
}

func parseBlock(value []byte) (block, error) {
	n, _, _ := message.DecodeUint32(value) // it never fails
	if len(value) > 3 || n&7 == 7 {
		return 0, &refusal{codes.BadRequest, "invalid block"}
	}
	return block(n), nil
}

// parameter reads a part of the query. The long names, expiry and rh are those of EMQX's gateway.
func (r *request) parameter(text string) (err error) {
	name, value, _ := strings.Cut(text, "=")
	switch name {
	case "c", "clientid":
		r.login.clientID = value
		return validText(name, value)
	case "u", "username":
		r.login.username = value
		return validText(name, value)
	case "p", "password":
		r.login.password = value
	case "qos":
		r.qos, err = upToTwo(name, value)
		return err
	case "rh":
		r.retainHandling, err = upToTwo(name, value)
		return err
	case "expiry":
		seconds, err := strconv.ParseUint(value, 10, 32)
		if err != nil {
			return &refusal{codes.BadRequest, "expiry must be a number of seconds"}
		}
		r.expiry = new(uint32(seconds))
	case "retain":
		if r.retain, err = strconv.ParseBool(value); err != nil {
			return &refusal{codes.BadRequest, "retain must be true or false"}
		}
	default:
		return &refusal{codes.BadRequest, "valid query parameters are c, u, p, qos, retain, expiry and rh"}
	}
	return nil
}

func upToTwo(name, value string) (byte, error) {
	if len(value) != 1 || value[0] < '0' || value[0] > '2' {
		return 0, &refusal{codes.BadRequest, name + " must be 0, 1 or 2"}
	}
	return value[0] - '0', nil
}

func validText(name, value string) error {
	if !utf8.ValidString(value) || strings.Contains(value, "\x00") {
		return &refusal{codes.BadRequest, name + " is not a valid UTF-8 string"}
	}
	return nil
}
