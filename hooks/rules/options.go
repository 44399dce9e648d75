package rules

// Options returns the options in force. The caller must not change their slices.
func (h *Hook) Options() HookOptions {
	o, carried := h.now.Load().asked, h.Bridge.Options()
	o.Name, o.Target, o.Queue = h.name, carried.Target, carried.Queue
	o.Queue.Choose, o.Queue.Shortcut = nil, nil // the hook's own
	o.State = *h.now.Load().rule.quota.limits()
	return o
}
