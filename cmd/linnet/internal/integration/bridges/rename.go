package bridges

import (
	"context"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// CarryPause makes a paused bridge start paused under its new name. Call finish when the renaming has succeeded or failed.
func (set *Set) CarryPause(from, to string) (finish func(renamed bool)) {
	if !set.isPaused(from) {
		return func(bool) {}
	}
	was, err := bridge.StorePause(context.Background(), set.server, to, true)
	return func(renamed bool) {
		if renamed {
			err = set.Pause(to) // without a store, it has not started paused
		} else if err == nil {
			_, err = bridge.StorePause(context.Background(), set.server, to, was)
		}
		if err != nil {
			set.log.Warn("cannot store the pause of a renamed bridge", "name", to, "err", err)
		}
	}
}
