package rules

import (
	"time"
	"unique"

	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/types"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/topics"
)

// accessor reads one part of a message for expressions.
type accessor struct {
	name string
	is   types.Type
	read func(r *evalContext) (any, error)
	key  accessorKey
	part *part // nil unless it is the payload or a part of it
}

func newAccessor(name string, is types.Type, read func(*evalContext) (any, error)) *accessor {
	return &accessor{name: name, is: is, read: read, key: unique.Make(name)}
}

// messageAccessors returns the accessors for the top-level names.
func messageAccessors() []*accessor {
	payload := newAccessor("payload", types.Any, wholePayload)
	payload.part = &part{}
	return []*accessor{
		newAccessor("topic", types.String, func(r *evalContext) (any, error) { return r.message.Topic, nil }),
		payload,
		newAccessor("bytes", types.Any, func(r *evalContext) (any, error) { return r.payload() }),
		newAccessor("client_id", types.String, func(r *evalContext) (any, error) { return r.message.ClientID, nil }),
		newAccessor("username", types.String, func(r *evalContext) (any, error) { return r.message.Username, nil }),
		newAccessor("qos", types.Int, func(r *evalContext) (any, error) { return int(r.message.QoS), nil }),
		newAccessor("retain", types.Bool, func(r *evalContext) (any, error) { return r.message.Retain, nil }),
		newAccessor("at", types.TypeOf(time.Time{}), func(r *evalContext) (any, error) { return r.message.At.Round(0), nil }),
		newAccessor("published_at", types.TypeOf(time.Time{}), func(r *evalContext) (any, error) { return r.message.PublishedAt().Round(0), nil }),
		newAccessor("properties", types.TypeOf(map[string]string{}), userProperties),
	}
}

// levelAccessor reads a topic level, or "" if the topic has fewer levels.
func levelAccessor(name string, level int) *accessor {
	return newAccessor(name, types.String, func(r *evalContext) (any, error) {
		text, _ := topics.Level(r.message.Topic, level)
		return text, nil
	})
}

// userProperties returns the User Properties; if a name repeats, the first wins.
func userProperties(r *evalContext) (any, error) {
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

// wholePayload returns the parsed payload if it is JSON, and otherwise the payload as a string.
func wholePayload(r *evalContext) (any, error) {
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
	path    bridge.Path // the rest of the path
	lenient bool        // a payload that is not JSON has no parts, as in payload?.temp
	parent  *part       // nil for the payload itself
	key     ast.Node    // the name or index within parent
}

// isWhole reports whether it leads to the payload itself.
func (p *part) isWhole() bool { return p.member == "" && len(p.path) == 0 }

// noJSON is the error for accessing a member of a payload that is not JSON.
type noJSON struct{ why error }

func (e noJSON) Error() string { return "the payload is not valid JSON: " + e.why.Error() }

// read returns the part, nil if there is none.
func (p *part) read(r *evalContext) (any, error) {
	switch err := r.check(); {
	case err != nil:
		return nil, err
	case r.noJSON != nil && (p.lenient || len(r.content) == 0):
		return nil, nil
	case r.noJSON != nil:
		return nil, noJSON{r.noJSON}
	}
	text := p.find(r)
	if len(text) == 0 {
		return nil, nil
	}
	return r.parse(text)
}

// isNull reports whether the part, or a field that would contain it, is an explicit null. The payload has been checked.
func (p *part) isNull(r *evalContext) bool {
	for ; r.noJSON == nil && !p.isWhole(); p = p.parent {
		if text := p.find(r); len(text) > 0 {
			return string(text) == "null"
		}
	}
	return false
}

// find returns the part's text in a valid JSON payload, which is empty if there is none.
func (p *part) find(r *evalContext) []byte {
	text := r.document.Text
	if p.member != "" {
		text = r.document.Member(p.member)
	}
	if len(p.path) > 0 {
		text = p.path.Find(text)
	}
	return text
}
