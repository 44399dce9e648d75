package rules

import (
	"bytes"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// decodes reports whether there is a function for binary payloads. s may be nil.
func (s *Sources) decodes() bool { return s != nil && (s.Decode != nil || s.DecodeAt != nil) }

// decode returns a payload in a binary format as JSON, and any other as it is.
func (s *Sources) decode(m *bridge.Message) ([]byte, error) {
	if s.DecodeAt != nil {
		return s.DecodeAt(m.At, m.Topic, m.Properties.ContentType, m.Payload)
	}
	return s.Decode(m.Topic, m.Properties.ContentType, m.Payload)
}

// retime sets the time of a stored message to the end of a window or of held(), and returns the message to
// forward. If the rule forwards the payload unchanged and a target would decode it differently at the new
// time, as after a Sparkplug rebirth, the returned message keeps its original time.
func (r *Rule) retime(in *evalContext, to time.Time) bridge.Message {
	timed := r.sources != nil && r.sources.DecodeAt != nil
	if timed {
		in.decode()
	}
	received := in.message
	in.message.At = to
	if timed && r.value == nil && r.split == nil && !in.cutOff {
		if later, _ := r.sources.decode(&in.message); !bytes.Equal(later, in.content) { // both are nil after errors
			return received
		}
	}
	return in.message
}
