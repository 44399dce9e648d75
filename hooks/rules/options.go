package rules

// Options returns the current options. The caller must not modify their slices.
func (h *Hook) Options() HookOptions {
	o, carried := h.current.Load().options, h.Bridge.Options()
	o.Name, o.Target, o.Queue = h.name, carried.Target, carried.Queue
	o.Queue.Choose, o.Queue.Shortcut = nil, nil // set by the hook itself
	o.State = *h.current.Load().rule.quota.limits()
	return o
}
