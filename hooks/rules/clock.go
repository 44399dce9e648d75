package rules

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// tick ends windows and calls of held within a second, and saves the rule's state. begin starts
// it, and it runs until end, or until the server stops.
func (w *work) tick(h *Hook) {
	timer := time.NewTimer(0)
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
		if _, ok := h.server.Session(bridge.SessionPrefix + NamePrefix + h.name); !ok { // it does not serve yet
			continue
		}
		told := false
		w.rule.advance(time.Now(), 1, func(e Example) {
			for _, payload := range e.Payloads {
				m := e.Message
				m.Payload, told = payload, true
				h.add(&m)
			}
			if e.Note != "" {
				w.recent.keep(e)
			}
		})
		if told || ticks%savingSeconds == 0 { // otherwise it would be reported again after a crash
			w.notes.save()
		}
	}
}

// advance passes to tell the results that have fallen due by now. The first
// shown of them include their steps.
func (r *Rule) advance(now time.Time, shown int, tell func(Example)) {
	for _, k := range r.dueAt(now) {
		for e, ok := r.wake(k, now, shown > 0); ok; e, ok = r.wake(k, now, shown > 0) {
			shown--
			tell(e)
		}
	}
}

// dueAt returns the groups that may have something to report.
func (r *Rule) dueAt(now time.Time) []*known {
	m := r.memories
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
	m.due = time.Time{} // wake finds the next
	return slices.Collect(m.groups.all())
}

// wake evaluates the expressions on the last message of a group, if a window has ended or a call
// of held is due. Publishers wait for one group at a time.
func (r *Rule) wake(k *known, now time.Time, shown bool) (e Example, ok bool) {
	m, w := r.memories, r.window
	m.mu.Lock()
	defer m.mu.Unlock()
	pane, at := int64(0), now
	if w != nil {
		k.follow(w.open)
		if pane, ok = k.nextEnd(); !ok && len(k.calls) == 0 {
			m.groups.forget(k)
		}
		ok, at = ok && pane < w.open, w.startOf(pane+1)
	} else if due := k.due(); !due.IsZero() && !now.Before(due) {
		ok = true
	} else {
		m.expect(k)
	}
	if !ok {
		return e, false
	}
	in := k.Last.read(r.sources)
	defer in.Release()
	in.answers, k.changed = slices.Grow(in.answers[:0], r.slots)[:r.slots], true
	e.Message, e.Later = r.redate(in, at), true
	e.Explanation = explain(in, shown, func() ([][]byte, error) {
		if w != nil {
			return r.endWindow(in, k, pane)
		}
		return r.endWaiting(in, k)
	})
	r.count(in, e.Payloads, e.Err)
	return e, true
}

func (r *Rule) endWindow(in *reading, k *known, pane int64) (payloads [][]byte, err error) {
	in.trace.note("at the end of the window")
	if err = r.window.end(in, k, pane); err == nil {
		err = r.answer(in, k, false, true)
	}
	if err == nil {
		err = r.answer(in, k, true, false)
	}
	if err != nil {
		return nil, err
	}
	when := r.when
	if when != nil && !when.atEnd { // it has chosen the messages
		when = nil
	}
	if payloads, err = r.decide(in, when); len(payloads) > 0 {
		r.tellPassed(k, true)
	}
	return payloads, err
}

func (r *Rule) endWaiting(in *reading, k *known) (payloads [][]byte, err error) {
	in.trace.note("when the time of held() is over")
	if err = r.answer(in, k, false, true); err == nil {
		payloads, err = r.decide(in, r.when)
	}
	if len(payloads) > 0 {
		r.tellPassed(k, false)
	}
	for _, c := range k.calls {
		if h, ok := c.(*held); ok && !h.due().IsZero() && !in.message.At.Before(h.due()) { // an error came before it
			h.Told = true
		}
	}
	return payloads, err
}

// due is when a call of held will be true unless a message comes; zero for never.
func (k *known) due() (first time.Time) {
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

// expect notes when a group is due. m.mu is held.
func (m *memories) expect(k *known) { m.due = earlier(m.due, k.due()) }

// next returns when there will next be something to report, unless a message comes; zero for never.
func (r *Rule) next() (first time.Time) {
	m := r.memories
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
