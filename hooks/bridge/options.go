package bridge

// Options returns the current options with defaults applied, except for those of Queue, whose limits are in Status. The
// caller must not modify the slices.
func (b *Bridge) Options() Options { return b.current() }
