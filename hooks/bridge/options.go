package bridge

// Options returns the current options with defaults applied. The defaults of Queue appear only once the
// bridge has started. The caller must not modify the slices.
func (b *Bridge) Options() Options {
	o := b.current()
	if b.collector == nil {
		return o
	}
	if info, ok := b.collector.Session(); ok {
		o.Queue.MaximumMessages, o.Queue.MaximumBytes = info.QueuedMaximum, info.QueuedBytesMaximum
	}
	return o
}
