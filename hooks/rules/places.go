package rules

import (
	"time"
	"unique"

	"github.com/expr-lang/expr/types"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/topics"
)

// place is a part of a message that expressions can read.
type place struct {
	name string
	is   types.Type
	read func(r *reading) (any, error)
	key  placeKey
	part *part // nil unless it is the payload or a part of it
}

func newPlace(name string, is types.Type, read func(*reading) (any, error)) *place {
	return &place{name: name, is: is, read: read, key: unique.Make(name)}
}

// messagePlaces returns those without an index.
func messagePlaces() []*place {
	payload := newPlace("payload", types.Any, wholePayload)
	payload.part = &part{}
	return []*place{
		newPlace("topic", types.String, func(r *reading) (any, error) { return r.message.Topic, nil }),
		payload,
		newPlace("bytes", types.Any, func(r *reading) (any, error) { return r.payload() }),
		newPlace("client_id", types.String, func(r *reading) (any, error) { return r.message.ClientID, nil }),
		newPlace("username", types.String, func(r *reading) (any, error) { return r.message.Username, nil }),
		newPlace("qos", types.Int, func(r *reading) (any, error) { return int(r.message.QoS), nil }),
		newPlace("retain", types.Bool, func(r *reading) (any, error) { return r.message.Retain, nil }),
		newPlace("at", types.TypeOf(time.Time{}), func(r *reading) (any, error) { return r.message.At.Round(0), nil }),
		newPlace("properties", types.TypeOf(map[string]string{}), userProperties),
	}
}

// levelPlace is a level of the topic, "" if there are not that many.
func levelPlace(name string, level int) *place {
	return newPlace(name, types.String, func(r *reading) (any, error) {
		text, _ := topics.Level(r.message.Topic, level)
		return text, nil
	})
}

// userProperties returns the User Properties; if a name repeats, the first wins.
func userProperties(r *reading) (any, error) {
	if r.noProperties {
		return nil, errLongMessage
	}
	user := r.message.Properties.User
	all := make(map[string]string, len(user))
	for _, p := range user {
		if _, known := all[p.Key]; !known {
			all[p.Key] = p.Value
		}
	}
	return all, nil
}

// wholePayload is the parsed payload if it is JSON, and otherwise the payload as text.
func wholePayload(r *reading) (any, error) {
	switch err := r.check(); {
	case err != nil:
		return nil, err
	case r.noJSON != nil:
		return string(r.content), nil
	}
	return r.parse(r.document.Text)
}

// part is the path to a part of a payload.
type part struct {
	member  string      // of the outermost object; "" if path begins at the payload
	path    bridge.Path // from there on
	lenient bool        // a payload that is not JSON has no parts, as in payload?.temp
}

// isWhole reports whether it leads to the payload itself.
func (p *part) isWhole() bool { return p.member == "" && len(p.path) == 0 }

// noJSON says why a payload has no parts.
type noJSON struct{ why error }

func (e noJSON) Error() string { return "the payload is no JSON: " + e.why.Error() }

// read returns the part, nil if there is none.
func (p *part) read(r *reading) (any, error) {
	switch err := r.check(); {
	case err != nil:
		return nil, err
	case r.noJSON != nil && (p.lenient || len(r.content) == 0):
		return nil, nil
	case r.noJSON != nil:
		return nil, noJSON{r.noJSON}
	}
	text := r.document.Text
	if p.member != "" {
		text = r.document.Member(p.member)
	}
	if len(p.path) > 0 {
		text = p.path.Find(text)
	}
	if len(text) == 0 {
		return nil, nil
	}
	return r.parse(text)
}
