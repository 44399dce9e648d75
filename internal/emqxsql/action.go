package emqxsql

import (
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/packets"
)

// The kinds of actions, which differ in how they fill in templates.
const (
	Republish = "republish"
	MQTT      = "mqtt"
	HTTP      = "http"
	Kafka     = "kafka"
	SQL       = "sql" // the payload lists placeholders, and becomes a JSON array of their values
)

// HeaderPrefix starts an argument that becomes a User Property, like properties.key.
const HeaderPrefix = "properties."

// originalUserProperties are the placeholders by which republish refers to the message's own User Properties,
// whether or not they are selected.
var originalUserProperties = []string{"${pub_props.'User-Property'}", "${.pub_props.'User-Property'}"}

// Action builds a message from the row that a query has selected. It is safe for concurrent use.
type Action struct {
	// Incomplete reports that the action sends the whole result of SELECT * as JSON, which lacks the
	// MissingColumns.
	Incomplete bool

	kind                string
	templates           map[string]*template // by argument
	keepsUserProperties bool
}

// NewAction reads the arguments of an action. "action" is its kind. All others are templates: topic, payload,
// qos, retain, user_properties, MQTT properties by EMQX's names like Content-Type, and properties.NAME.
// Omitted arguments default to the values of the input message, except for properties.
func NewAction(q *Query, arguments map[string]string) (*Action, error) {
	a := &Action{kind: arguments["action"], templates: map[string]*template{}}
	if !slices.Contains([]string{Republish, MQTT, HTTP, Kafka, SQL}, a.kind) {
		return nil, fmt.Errorf("unknown action %q; use republish, mqtt, http, kafka or sql", a.kind)
	}
	for _, name := range slices.Sorted(maps.Keys(arguments)) {
		text := arguments[name]
		t := parseTemplate(a.kind, text)
		switch {
		case name == "action":
			continue
		case name == "user_properties" && slices.Contains(originalUserProperties, text):
			a.keepsUserProperties = true
			continue
		case name == "qos" && slices.Contains([]string{"0", "1", "2"}, text), name == "retain" && (text == "true" || text == "false"):
		case name == "qos" || name == "retain" || name == "user_properties":
			if !t.isPlaceholder() {
				return nil, fmt.Errorf("%s cannot be %q; use a constant or a single placeholder", name, text)
			}
		case name != "topic" && name != "payload" && !slices.Contains(propertyNames, name) && !strings.HasPrefix(name, HeaderPrefix):
			return nil, fmt.Errorf("unknown action argument %s; use topic, payload, qos, retain, user_properties, %s or properties.NAME", name, strings.Join(propertyNames, ", "))
		}
		for _, path := range t.paths {
			if len(path) == 0 {
				a.Incomplete = a.Incomplete || q.selectsAll()
			} else if err := q.checkName(path[0]); err != nil && q.selectsAll() {
				return nil, err
			}
		}
		a.templates[name] = t
	}
	return a, nil
}

// Run returns the message that each action builds, or nothing if the query does not select m. steps is the
// evaluation budget, in which a step is one operation or 16 bytes. Run also returns the steps used.
func (q *Query) Run(m *Message, actions []*Action, steps int) (results []Message, used int, err error) {
	e := &evaluation{steps: steps}
	if row := e.selectRow(q, columns(m)); row != nil {
		for _, a := range actions {
			results = append(results, e.act(a, m, row))
		}
	}
	if e.err != nil {
		results = nil
	}
	return results, steps - max(e.steps, 0), e.err
}

func (e *evaluation) act(a *Action, m *Message, row object) Message {
	out := Message{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain}
	e.inheritProperties(a, m, row, &out.Properties)
	for _, name := range slices.Sorted(maps.Keys(a.templates)) {
		t := a.templates[name]
		switch header, isHeader := strings.CutPrefix(name, HeaderPrefix); {
		case name == "topic":
			out.Topic = e.unicode(e.render(t, row))
		case name == "payload" && a.kind == SQL:
			out.Payload = e.parameters(t, row)
		case name == "payload":
			out.Payload = []byte(e.render(t, row))
		case name == "qos":
			out.QoS = e.qos(e.setting(t, row, integer(0)))
		case name == "retain":
			out.Retain = e.isTrue(e.setting(t, row, atomFalse))
		case name == "user_properties":
			out.Properties.User = append(out.Properties.User, e.userProperties(e.lookUp(t, 0, row))...)
		case isHeader && a.kind == Kafka && t.isPlaceholder() && e.lookUp(t, 0, row) == undefined: // EMQX leaves it out
		case isHeader:
			out.Properties.User = append(out.Properties.User, packets.UserProperty{Key: header, Value: e.unicode(e.render(t, row))})
		default:
			setProperty(&out.Properties, name, e.render(t, row))
		}
	}
	return out
}

// inheritProperties copies the properties that an action forwards. An MQTT action sends pub_props if that is
// selected.
func (e *evaluation) inheritProperties(a *Action, m *Message, row object, to *packets.Properties) {
	from, _ := row[atomKey+"pub_props"].(object)
	if a.keepsUserProperties {
		from = propertiesTerm(&m.Properties)
	} else if a.kind != MQTT {
		return
	}
	to.User = e.userProperties(from[atomKey+userProperty])
	for _, name := range propertyNames {
		if v := from[atomKey+name]; v != nil && a.kind == MQTT {
			setProperty(to, name, e.text(v))
		}
	}
}

// setting returns the value of qos or retain, which is a constant or a placeholder.
func (e *evaluation) setting(t *template, row object, missing any) any {
	if !t.isPlaceholder() {
		return e.mustDecode(t.literals[0])
	}
	if v := e.lookUp(t, 0, row); v != undefined {
		return v
	}
	return missing
}

var errQoS = errors.New("qos must be 0, 1 or 2")

func (e *evaluation) qos(v any) byte {
	if n, ok := v.(*big.Int); ok {
		if qos, err := strconv.ParseUint(n.String(), 10, 8); err == nil && qos <= 2 {
			return byte(qos)
		}
	}
	e.fail(errQoS)
	return 0
}

// parameters returns the values of a statement as a JSON array, after emqx_placeholder:sql_data: a missing one
// is NULL, and JSON's null is the string "null".
func (e *evaluation) parameters(t *template, row object) []byte {
	values := make([]any, len(t.paths))
	for i := range values {
		switch values[i] = e.lookUp(t, i, row); values[i] {
		case undefined:
			values[i] = null
		case null:
			values[i] = string(null)
		}
	}
	return e.encode(nil, values)
}
