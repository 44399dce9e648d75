package broker

// This file keeps a retained message that is resent from replacing a newer one on the remote broker.

// trackRetained appends a retained message to the list of its topic. A parked one is already there.
func (b *outbox) trackRetained(f *outbound) {
	if !f.message.Retain || f.later != nil || b.retained[f.topic] == f {
		return
	}
	if f.earlier = b.retained[f.topic]; f.earlier != nil {
		f.earlier.later = f
	}
	b.retained[f.topic] = f
}

func (b *outbox) untrackRetained(f *outbound) {
	switch {
	case !f.message.Retain:
		return
	case f.later != nil:
		f.later.earlier = f.earlier
	case f.earlier != nil:
		b.retained[f.topic] = f.earlier
	default:
		delete(b.retained, f.topic)
	}
	if f.earlier != nil {
		f.earlier.later = f.later
	}
	f.earlier, f.later = nil, nil
}

// outdateEarlier records that the remote broker has retained f, or may have.
func (f *outbound) outdateEarlier() {
	for x := f.earlier; x != nil && !x.outdated; x = x.earlier {
		x.outdated = true
	}
}

// finishAfterEarlier keeps an accepted message in the bridge's queue until the earlier one is finished. A
// restart forgets that the earlier one is outdated, so it must then resend both.
func (f *outbound) finishAfterEarlier() {
	if f.earlier == nil || f.earlier.parked {
		return
	}
	first, second := f.earlier.done, f.done
	f.earlier.done, f.done = func(err error) { first(err); second(nil) }, func(error) {}
}
