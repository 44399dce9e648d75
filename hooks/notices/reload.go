package notices

// SetOptions replaces the options, which must be valid.
func (h *Hook) SetOptions(o Options) { h.options.Store(&o) }

// Track is called after the hook was added to a running server, or removed from it.
// It registers the clients that are already connected, so that their disconnects are announced.
func (h *Hook) Track(added bool) {
	if !added {
		h.mu.Lock()
		defer h.mu.Unlock()
		clear(h.current)
		return
	}
	for cl := range h.server.Clients() {
		h.mu.Lock()
		if !cl.Ending() {
			h.current[cl.ID()] = cl
		}
		h.mu.Unlock()
	}
}
