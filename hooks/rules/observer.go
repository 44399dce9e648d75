package rules

import "github.com/linnetmq/linnet/hooks/bridge"

// Observer is notified whether messages meet a rule's condition, without the delay of the rule's queue. Its methods run
// concurrently on the publishers' goroutines. They must not block, call the Hook, or keep their arguments.
type Observer interface {
	// Met is called with a message that has passed, and the last of its output payloads.
	Met(m *bridge.Message, payload []byte)
	// Unmet is called for a message that has no output. It is not called if the evaluation has failed, for the deletion
	// of a retained message, or if the message would pass had its calls of lasts, held and hysteresis been true before.
	// See also Options.SkipMissingFields.
	Unmet(topic string)
}

func (w *instance) setObserver(o Observer) {
	if o == nil {
		w.observer.Store(nil)
	} else {
		w.observer.Store(&o)
	}
}

// notify reports the result of a successful evaluation. k is the message's group, or nil. The caller holds the lock of
// the rule's state, if any, so that a timer's result cannot overtake a later message.
func (r *Rule) notify(in *evalContext, k *entry, payloads [][]byte) {
	if r.observer == nil {
		return
	}
	switch o := r.observer.Load(); {
	case o == nil, deletesRetained(&in.message):
	case len(payloads) > 0:
		r.notifyMet(in, *o, payloads[len(payloads)-1])
	case k != nil && r.isSustained(in, k):
	default:
		r.notifyUnmet(in, *o)
	}
}

func deletesRetained(m *bridge.Message) bool { return m.Retain && len(m.Payload) == 0 }

// sustainer is a call that needs more to become true than to stay true.
type sustainer interface {
	// sustains reports whether the last message is enough for the call to stay true.
	sustains() bool
}

var (
	_ sustainer = (*lasts)(nil)
	_ sustainer = (*held)(nil)
	_ sustainer = (*hysteresis)(nil)
)

func (l *lasts) sustains() bool      { return !l.Since.IsZero() }
func (h *hysteresis) sustains() bool { return h.High || h.aboveLow }

// isSustained reports whether a message that has not passed still continues the condition. That happens because held()
// is true only once, and because an edit or a crash can reset the state of calls.
func (r *Rule) isSustained(in *evalContext, k *entry) bool {
	found := false
	for i, c := range r.calls {
		if s, ok := k.calls[i].(sustainer); ok && s.sustains() {
			in.results[c.slot], found = true, true
		}
	}
	if !found {
		return false
	}
	trace := in.trace
	in.trace = nil // the explanation shows only the real evaluation
	payloads, err := r.decide(in, r.when)
	in.trace = trace
	return len(payloads) > 0 || err != nil
}

// decideAndNotify evaluates the expressions for a message, and notifies the observer.
func (r *Rule) decideAndNotify(in *evalContext, k *entry) ([][]byte, error) {
	payloads, err := r.decide(in, r.when)
	if err == nil {
		r.notify(in, k, payloads)
	} else if r.fields.isConditionError(err) && r.dependsOnMissing(in) {
		r.notifyUndecided(in)
		return nil, nil
	}
	return payloads, err
}
