package auth

import (
	"errors"

	"github.com/linnetmq/linnet/internal/retry"
)

// Prepare rereads all sources without applying anything. It returns nil if nothing has changed, and an error
// if any source is invalid. The function it returns applies all changes, disconnects clients that may no
// longer connect, and stops deliveries that are no longer allowed.
func (h *Hook) Prepare() (apply func(), err error) {
	h.reloading.Lock() // avoids reading what the watcher is reading now
	defer h.reloading.Unlock()
	return h.prepareLocked()
}

// prepareLocked is like Prepare. The caller holds h.reloading.
func (h *Hook) prepareLocked() (apply func(), err error) {
	var all []func()
	var wrong []error
	for _, s := range h.chain.sources {
		r, ok := s.(Reloader)
		if !ok {
			continue
		}
		one, err := r.Prepare()
		if err != nil {
			wrong = append(wrong, err)
		} else if one != nil {
			all = append(all, one)
		}
	}
	if len(wrong) > 0 {
		return nil, errors.Join(wrong...)
	}
	if len(all) == 0 {
		return nil, nil
	}
	return func() {
		for _, one := range all {
			one()
		}
		h.Changed()
	}, nil
}

// Reload rereads all sources. If any is invalid, nothing changes and the error names it.
func (h *Hook) Reload() error {
	h.reloading.Lock()
	defer h.reloading.Unlock()
	apply, err := h.prepareLocked()
	if err != nil {
		if text := err.Error(); text != h.lastLogged { // an unreadable file is retried repeatedly
			h.lastLogged = text
			h.log.Error("invalid access rules; keeping the previous rules", "err", err)
		}
		return err
	}
	h.lastLogged = ""
	if apply != nil {
		apply()
		h.log.Info("access rules reloaded")
		h.warnOfRules()
	}
	return nil
}

// Changed drops all cached decisions and rechecks all clients. It is called by Reload, and must be called by
// code that changes a Source that is not a Reloader.
func (h *Hook) Changed() {
	h.generation.Add(1)
	if s := h.server.Load(); s != nil {
		s.RecheckAccess()
	}
}

// watch checks the files periodically.
func (h *Hook) watch() {
	if h.options.ReloadInterval <= 0 {
		return
	}
	h.stop = make(chan struct{})
	h.watcher.Go(func() { h.poll(h.stop) })
}

func (h *Hook) stopWatching() {
	if h.stop != nil {
		close(h.stop)
		h.watcher.Wait()
		h.stop = nil
	}
}

// poll is started by watch, and returns when stop is closed.
func (h *Hook) poll(stop <-chan struct{}) {
	for retry.Tick(stop, h.options.ReloadInterval) {
		if h.anyChanged() {
			_ = h.Reload() // Reload has logged the error
		}
	}
}

func (h *Hook) anyChanged() (yes bool) {
	for _, s := range h.chain.sources {
		if r, ok := s.(Reloader); ok && r.Changed() {
			yes = true // keep going: check them all
		}
	}
	return yes
}
