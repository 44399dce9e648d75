package bridges

import (
	"reflect"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
)

// A rule has its own connection to a bridge's target, so each queue that sends there is paused with the bridge. Only
// the bridge's pause is stored.

// pausable is a hook with such a queue.
type pausable interface {
	Pause()
	Resume()
}

var _, _ pausable = (*rules.Hook)(nil), (*bridge.Bridge)(nil)

// PauseWith makes the rules pause and resume with the bridges that they send to. Call it before either set starts.
func (rs *Rules) PauseWith(set *Set) {
	set.rules = rs
	rs.queues.isPaused = set.isPaused
	rs.isPaused = func(r config.Rule) bool { return !r.SeparateQueues && rs.sendsToPaused(&r) }
}

func (rs *Rules) sendsToPaused(r *config.Rule) bool {
	return rs.queues.isPaused != nil && slices.ContainsFunc(r.To, func(t config.RuleTarget) bool { return rs.queues.isPaused(t.Bridge) })
}

func (set *Set) isPaused(name string) bool {
	b := set.named(name)
	return b != nil && b.hook.Status().Paused
}

// updateRules applies the bridges' pauses to the rules.
func (set *Set) updateRules() {
	if set.rules != nil {
		set.rules.updatePauses()
		set.rules.queues.updatePauses()
	}
}

// updateUnchangedRules is updateRules for when bridges were added or removed. Rules that are about to change are left
// alone, because they could resume sending to the target of a removed bridge.
func (set *Set) updateUnchangedRules(next *config.Config) {
	if set.rules == nil {
		return
	}
	if current := set.rules.config.Load(); current != nil && reflect.DeepEqual(current.Rules, next.Rules) {
		set.updateRules()
	}
}

// updatePauses pauses or resumes each hook according to isPaused.
func (nh *namedHooks[C, O, H]) updatePauses() {
	if nh.isPaused == nil {
		return
	}
	nh.changing.Lock()
	defer nh.changing.Unlock()
	for _, h := range nh.running() {
		if p, ok := any(h.hook).(pausable); ok && !nh.pauseIfNeeded(h.hook, h.config) {
			p.Resume()
		}
	}
}

// pauseIfNeeded must be called before a hook gets a target, which would otherwise receive the queued messages.
func (nh *namedHooks[C, O, H]) pauseIfNeeded(hook H, settings C) (paused bool) {
	p, ok := any(hook).(pausable)
	if paused = ok && nh.isPaused != nil && nh.isPaused(settings); paused {
		p.Pause()
	}
	return paused
}
