package rules

import (
	"slices"
	"time"
)

// tick emits the results of ended windows and due held() calls once a second, and saves the rule's state
// periodically. It is started by begin, and runs until end is called or the server stops.
func (w *instance) tick(h *Hook) {
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	for ticks := 1; ; ticks++ {
		timer.Reset(time.Second - time.Duration(time.Now().Nanosecond()))
		select {
		case <-w.stop:
			return
		case <-h.server.Stopping():
			return
		case <-timer.C:
		}
		if !h.isServing() {
			continue
		}
		emitted := false
		w.rule.advance(time.Now(), 1, func(e Example) {
			for _, payload := range e.Payloads {
				m := e.Message
				m.Payload, emitted = payload, true
				h.add(&m)
			}
			if e.Note != "" {
				w.recent.add(e)
			}
		})
		timersChanged := w.silent != nil && w.silent.unsaved.Swap(false)
		if emitted || timersChanged || ticks%saveIntervalSeconds == 0 { // save at once, or the result would be emitted again after a crash
			w.persister.save()
		}
	}
}

// advance calls emit for each result that is due at now. Evaluation steps are traced for as many results as
// shown specifies.
func (r *Rule) advance(now time.Time, shown int, emit func(Example)) {
	for _, k := range r.dueAt(now) {
		for e, ok := r.evaluateDue(k, now, shown > 0); ok; e, ok = r.evaluateDue(k, now, shown > 0) {
			shown--
			emit(e)
		}
	}
}

// dueAt returns the groups that may have something to report.
func (r *Rule) dueAt(now time.Time) []*entry {
	m := r.state
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if w := r.window; w != nil {
		if w.paneAt(now) == w.open {
			return nil
		}
		w.open = w.paneAt(now)
	} else if m.due.IsZero() || now.Before(m.due) {
		return nil
	}
	m.due = time.Time{} // evaluateDue sets it again
	return slices.Collect(m.groups.all())
}

// evaluateDue evaluates the expressions on the last message of a group, if a window has ended or a held()
// call is due. It takes the lock for one group only, so that publishers wait briefly.
func (r *Rule) evaluateDue(k *entry, now time.Time, shown bool) (e Example, ok bool) {
	m, w := r.state, r.window
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.groups.has(k) { // its tenant was deleted meanwhile
		return e, false
	}
	pane, at := int64(0), now
	if w != nil {
		k.adjustForClock(w.open)
		if pane, ok = k.nextEnd(); !ok && len(k.calls) == 0 {
			m.groups.remove(k)
		}
		ok, at = ok && pane < w.open, w.startOf(pane+1)
	} else if due := k.due(); !due.IsZero() && !now.Before(due) {
		ok = true
	} else {
		m.schedule(k)
	}
	if !ok {
		return e, false
	}
	in := k.Last.newContext(r.sources)
	defer in.Release()
	in.results, k.changed = slices.Grow(in.results[:0], r.slots)[:r.slots], true
	e.Message, e.Later = r.retime(in, at), true
	e.Explanation = explain(in, shown, func() ([][]byte, error) {
		if w != nil {
			return r.endWindow(in, k, pane)
		}
		return r.endHeld(in, k)
	})
	r.count(in, e.Payloads, e.Err)
	return e, true
}

func (r *Rule) endWindow(in *evalContext, k *entry, pane int64) (payloads [][]byte, err error) {
	in.trace.note("at the end of the window")
	if err = r.window.end(in, k, pane); err == nil {
		err = r.evaluateCalls(in, k, false, true)
	}
	if err == nil {
		err = r.evaluateCalls(in, k, true, false)
	}
	if err != nil {
		return nil, err
	}
	when := r.when
	if when != nil && !when.atEnd { // When has already filtered the individual messages
		when = nil
	}
	if payloads, err = r.decide(in, when); len(payloads) > 0 {
		r.markPassed(k, true)
	}
	return payloads, err
}

func (r *Rule) endHeld(in *evalContext, k *entry) (payloads [][]byte, err error) {
	in.trace.note("when the duration of held() has elapsed")
	if err = r.evaluateCalls(in, k, false, true); err == nil {
		payloads, err = r.decideAndNotify(in, k)
	}
	if len(payloads) > 0 {
		r.markPassed(k, false)
	}
	for _, c := range k.calls {
		if h, ok := c.(*held); ok && !h.due().IsZero() && !in.message.At.Before(h.due()) { // an error prevented its evaluation
			h.Told = true
		}
	}
	return payloads, err
}

// due returns when a held() call will become true unless a message arrives, or zero for never.
func (k *entry) due() (first time.Time) {
	for _, c := range k.calls {
		if h, ok := c.(*held); ok && k.Last != nil {
			first = earlier(first, h.due())
		}
	}
	return first
}

// earlier returns the earlier of two times; a zero time is ignored.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// schedule updates m.due with a group's due time. The caller holds m.mu.
func (m *ruleState) schedule(k *entry) { m.due = earlier(m.due, k.due()) }

// next returns when the next result is due unless a message arrives, or zero for never.
func (r *Rule) next() (first time.Time) {
	m := r.state
	if m == nil {
		return first
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for k := range m.groups.all() {
		if pane, ok := k.nextEnd(); ok {
			first = earlier(first, r.window.startOf(pane+1))
		}
		first = earlier(first, k.due())
	}
	return first
}
