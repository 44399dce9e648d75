package rules

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Example is a sampled message and the rule's result for it, with at most 10 of the forwarded payloads. None
// of these, nor the message's own payload, exceeds 16 KiB.
type Example struct {
	Message bridge.Message
	Explanation
	// Later reports that the result was triggered by the end of a window or of held() rather than by a
	// message. Message is then the last one that arrived, with the time of that end.
	Later bool
}

// maxExamples is how many examples are kept, and sampleInterval the minimum time between two, since tracing
// costs more than the rule itself. All are shown at once, so none is larger than maxSampleBytes.
const (
	maxExamples    = 10
	sampleInterval = 100 * time.Millisecond
	maxSampleBytes = 16 << 10
)

// recent holds examples of the latest messages.
type recent struct {
	mu  sync.Mutex
	all []Example // the newest last
}

// evaluate evaluates the rule and keeps the result as an example.
func (r *recent) evaluate(rule *Rule, m *bridge.Message) [][]byte {
	e := Example{Message: cloned(m)} // copy first, since the traced values refer to the message
	e.Explanation = rule.Explain(&e.Message)
	r.add(e)
	return e.Payloads
}

func (r *recent) add(e Example) {
	e.Payloads = slices.Clone(e.Payloads[:min(len(e.Payloads), maxExamples)])
	if slices.ContainsFunc(e.Payloads, isLarge) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.all) == maxExamples {
		r.all = slices.Delete(r.all, 0, 1)
	}
	r.all = append(r.all, e)
}

func (r *recent) deleteTenant(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = slices.DeleteFunc(r.all, func(e Example) bool { return isUnder(e.Message.Topic, name) })
}

// cloned returns a deep copy of a message.
func cloned(m *bridge.Message) bridge.Message {
	c := *m
	c.Topic, c.ClientID, c.Username = strings.Clone(m.Topic), strings.Clone(m.ClientID), strings.Clone(m.Username)
	c.Payload, c.Properties = slices.Clone(m.Payload), m.Properties.Clone()
	return c
}

func isLarge(payload []byte) bool { return len(payload) > maxSampleBytes }

// Recent returns samples of the latest messages that the rule was evaluated for, newest last.
func (h *Hook) Recent() []Example {
	r := &h.current.Load().recent
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.all)
}
