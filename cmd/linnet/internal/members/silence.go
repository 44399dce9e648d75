package members

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
)

// silenceLimit is how old the last report of a member without a link may be for anybody to wait for it.
const silenceLimit = 3 * time.Second

// isSilent reports whether nothing comes from a member: no reports, and nothing on a link.
func (s *Set) isSilent(o *other) bool {
	return time.Since(o.known().heard) > silenceLimit && !s.links()[o.name].Linked
}

// untilSilent returns a context that ends when the member is next found silent, or ends.
func (o *other) untilSilent() context.Context {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.speaking == nil {
		o.speaking, o.giveUp = context.WithCancel(o.ctx)
	}
	return o.speaking
}

// mindSilence ends those contexts, until the member ends. It leaves the links alone while there is none.
func (s *Set) mindSilence(o *other) {
	for retry.Wait(o.ctx.Done(), redialPause) {
		o.mu.Lock()
		awaited := o.speaking != nil
		o.mu.Unlock()
		if awaited && s.isSilent(o) {
			o.mu.Lock()
			o.giveUp()
			o.speaking = nil
			o.mu.Unlock()
		}
	}
}
