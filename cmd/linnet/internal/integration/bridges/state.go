package bridges

import (
	"cmp"
	"context"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// List implements rest.Bridges.
func (set *Set) List() []apitypes.Bridge {
	list := []apitypes.Bridge{}
	ruleQueues := set.ruleQueues()
	for _, b := range set.runningQueues() {
		one, q := adapt.BridgeStatus(new(set.status(b.hook, ruleQueues))), &b.config.Queue
		one.Target = b.config.Target()
		one.WaitingMaximum, one.WaitingBytesMaximum = cmp.Or(q.MaximumMessages, one.WaitingMaximum), cmp.Or(q.MaximumBytes, one.WaitingBytesMaximum) // without a burst
		one.Addresses, one.Filters = addressesOf(&b.config), filtersOf(&b.config)
		one.BacklogProgress = set.backlogs.progressOf(&one)
		list = append(list, one)
	}
	return list
}

// Pause holds messages back until Resume, including those of rules that send to the bridge.
func (set *Set) Pause(name string) error {
	b, err := set.find(name)
	if err == nil {
		err = b.SetPaused(context.Background(), true)
		set.updateRules()
	}
	return err
}

// Resume ends Pause.
func (set *Set) Resume(name string) error {
	b, err := set.find(name)
	if err == nil {
		err = b.SetPaused(context.Background(), false)
		set.updateRules()
	}
	return err
}

// Try reconnects with the current secrets, and waits until the target has accepted a waiting message, or
// there is a reason why not.
func (set *Set) Try(ctx context.Context, name string) (apitypes.BridgeAttempt, error) {
	name = mainName(name)
	b := set.named(name)
	if b == nil {
		return apitypes.BridgeAttempt{}, rest.ErrNoBridge
	}
	ruleQueues := set.ruleQueues()
	began, before := time.Now(), set.status(b.hook, ruleQueues)
	if isIdle(&b.config, &before) {
		return apitypes.BridgeAttempt{Error: "a bridge with start: lazy connects only when it has messages to send, and its queue is empty"}, nil
	}
	if !isWorking(before) {
		if err := set.reconnect(name); err != nil {
			return apitypes.BridgeAttempt{Error: err.Error()}, nil
		}
	}
	if b.config.Target() == "http" && (before.Waiting == 0 || before.Paused) { // no request will be sent
		if err := checkPort(ctx, &b.config.HTTP); err != nil {
			return apitypes.BridgeAttempt{Error: err.Error(), Seconds: time.Since(began).Seconds()}, nil
		}
	}
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for {
		attempt, s := apitypes.BridgeAttempt{Seconds: time.Since(began).Seconds()}, set.status(b.hook, ruleQueues)
		moved := before.Waiting == 0 || s.Paused || s.Waiting < before.Waiting || s.Forwarded > before.Forwarded
		switch {
		case isWorking(s) && moved:
			attempt.Connected = true
			return attempt, nil
		case !isWorking(s) && s.LastErrorAt.After(began):
			attempt.Error = s.LastError
			return attempt, nil
		}
		select {
		case <-again.C:
		case <-ctx.Done():
			attempt.Error = errNoResponse.Error()
			return attempt, nil
		}
	}
}

// isWorking reports whether a bridge's target answers, and is not refusing queued messages now.
func isWorking(s bridge.Status) bool {
	return s.Connected && (!s.Refusing || s.Waiting == 0 || s.Paused)
}

// isIdle reports whether a bridge is disconnected because it has nothing to send.
func isIdle(b *config.Bridge, s *bridge.Status) bool {
	return b.MQTT.Start == "lazy" && !s.Connected && s.Waiting == 0 && s.LastError == ""
}

// reconnect gives a bridge a new target, built like the previous one.
func (set *Set) reconnect(name string) error {
	set.changing.Lock()
	defer set.changing.Unlock()
	b := set.named(name)
	if b == nil {
		return rest.ErrNoBridge
	}
	options, err := set.optionsOf(&b.config)
	if err != nil {
		return err
	}
	return b.hook.Change(options)
}

var _ rest.Bridges = (*Set)(nil)

// Manage adds the bridges to the management API's options.
func (set *Set) Manage(o *rest.Options) { o.Bridges = set }
