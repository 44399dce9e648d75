package serve

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/configapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// editAsking is like edit, but fails if confirm refuses the effects. confirm may be nil.
func (r *reloader) editAsking(confirm configapi.Confirmer, derive func(*config.Config) ([]config.StoredChange, error)) (apitypes.Reloaded, error) {
	return r.edit(func(cfg *config.Config) ([]config.StoredChange, error) {
		edits, err := derive(cfg)
		r.asking.confirm = confirm // edit holds mu
		r.asking.mayDisconnect = slices.ContainsFunc(edits, func(s config.StoredChange) bool { return config.CanDisconnect(s.ID()) })
		return edits, err
	})
}

// asking is how the change in progress is confirmed.
type asking struct {
	confirm configapi.Confirmer // nil if it need not be
	// mayDisconnect is false if the components' predictions about clients are due to something else, such as an edited file.
	mayDisconnect bool
	// ofMessages, if not nil, returns the effects on stored messages. A run-time change has counted those beforehand.
	ofMessages func(next *config.Config) ([]apitypes.Effect, error)
}

// askingAboutFiles is for the reload of a single broker.
func (r *reloader) askingAboutFiles(ctx context.Context) asking {
	if !rest.Asks(ctx) {
		return asking{}
	}
	return asking{
		confirm:    func(effects []apitypes.Effect) error { return rest.Confirm(ctx, effects...) },
		ofMessages: func(next *config.Config) ([]apitypes.Effect, error) { return r.stored.effects(ctx, r.current, next) },
	}
}

// confirmProposal asks about the reload of a cluster's node. That must precede the commit, so no component has prepared
// the change, and the clients that it disconnects are not counted. The caller holds mu.
func (r *reloader) confirmProposal(ctx context.Context, cfg *config.Config, p replica.Proposal) error {
	if !rest.Asks(ctx) {
		return nil
	}
	next, err := r.process.committed().PreviewCommit(cfg, p)
	if err != nil {
		return nil //nolint:nilerr // the reload reports it
	}
	next.Keep(r.current)
	effects, err := r.stored.effects(ctx, r.current, next)
	if err != nil {
		return err
	}
	return rest.Confirm(ctx, append(settingEffects(r.current, next), effects...)...)
}

// confirmRelayed asks about the reload of a follower, since only the leader can count the messages.
func (r *reloader) confirmRelayed(ctx context.Context) error {
	if !rest.Asks(ctx) {
		return nil
	}
	p, err := replica.RelayedProposal(ctx)
	if p == nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.confirmProposal(ctx, r.current, *p)
}

// lossCountTimeout limits how long counting a history delays a reload that nobody has been asked about.
const lossCountTimeout = 2 * time.Second

// lossesOfFiles describes, for the log, the messages that a reload deletes or strands. The caller holds mu.
func (r *reloader) lossesOfFiles(next *config.Config) (losses []string) {
	if r.trigger == byChange || len(r.changed) == 0 || r.stored.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), lossCountTimeout)
	defer cancel()
	effects, err := r.stored.effects(ctx, r.current, next)
	for _, e := range effects {
		if e.Kind == apitypes.KindDelete || e.Kind == apitypes.KindStrand {
			losses = append(losses, e.Text)
		}
	}
	if err != nil {
		r.logs.Warn("cannot count the messages that a history's limits delete", "err", err)
	}
	return losses
}

// confirmEffects returns an error if prepared changes have an effect that is not confirmed. The caller holds mu.
func (r *reloader) confirmEffects(next *config.Config, changes []change) error {
	if r.asking.confirm == nil {
		return nil
	}
	effects := settingEffects(r.current, next)
	for _, c := range changes {
		effects = append(effects, c.effects...)
	}
	if r.asking.ofMessages != nil {
		ofMessages, err := r.asking.ofMessages(next)
		if err != nil {
			return err
		}
		effects = append(effects, ofMessages...)
	}
	if !r.asking.mayDisconnect && (r.trigger == byChange || !slices.ContainsFunc(r.changed, config.CanDisconnect)) {
		return r.asking.confirm(effects)
	}
	for _, c := range changes {
		for _, why := range c.lockouts {
			effects = append(effects, apitypes.ClientsLockedOut.Of(why))
		}
	}
	return r.asking.confirm(append(effects, rest.Disconnections(r.server, func(cl *mqtt.Client) bool {
		return slices.ContainsFunc(changes, func(c change) bool { return c.disconnects != nil && c.disconnects(cl) })
	})))
}

// settingEffects returns the effects that follow from two configurations alone.
func settingEffects(current, next *config.Config) (effects []apitypes.Effect) {
	if how := current.AuthenticationLostIn(next); how != "" {
		effects = append(effects, apitypes.AuthenticationOff.Of(how))
	}
	for i := range next.Listeners {
		if l := &next.Listeners[i]; current.Listener(l.ID) == nil && l.ForClients() && next.AnonymousAt(l) == config.Everybody {
			effects = append(effects, apitypes.OpenListenerAdded.Of(l.ID))
		}
	}
	if ids := current.EntriesNotIn(next); ids != nil {
		effects = append(effects, apitypes.EntriesDeleted.Of(strings.Join(ids, ", ")))
	}
	was, will := &current.Capabilities, &next.Capabilities
	if isLower(will.MaximumSessionExpiryInterval, was.MaximumSessionExpiryInterval) {
		effects = append(effects, apitypes.RetentionLowered.Of("capabilities.maximum_session_expiry_interval"))
	}
	if isLower(will.MaximumMessageExpiryInterval, was.MaximumMessageExpiryInterval) {
		effects = append(effects, apitypes.RetentionLowered.Of("capabilities.maximum_message_expiry_interval"))
	}
	return effects
}

// resetEffects describes a reset to the deployed files. Only the node that has them knows their limits, so for a
// follower's files it cannot count what lower limits delete.
func (r *reloader) resetEffects(ctx context.Context, d config.Drift) (effects []apitypes.Effect, err error) {
	ids := config.DifferenceIDs(slices.Concat(d.Differences, d.Overridden))
	effects = append(effects, apitypes.ChangesDiscarded.Counting(int64(len(ids)), strings.Join(ids, ", ")))
	var limits []config.Difference
	for _, diff := range d.Differences {
		if admitsAnonymousClients(diff) {
			effects = append(effects, apitypes.AuthenticationOff.Of("in "+diff.ID+", the files may allow clients to connect without a password"))
		}
		if strings.HasPrefix(diff.ID, "capabilities.") && strings.Contains(diff.ID, "expiry") {
			limits = append(limits, diff)
		}
	}
	current := r.config()
	if deployed, err := loadDeployed(r.load, current); err == nil && !replica.RelayedByFollower(ctx) {
		ofEntries, err := r.stored.effects(ctx, current, deployed)
		return slices.Concat(effects, ofEntries, lowerLimits(limits)), err
	}
	for _, diff := range d.Differences {
		list, name, _ := strings.Cut(diff.ID, "/") //arch:ok not a topic
		if diff.Field == "" && diff.File == config.ValueAbsent {
			effects = append(effects, r.stored.stranded(config.List(list), name)...)
		} else if config.List(list) == config.HistoryList || config.List(list) == config.ConsumerList {
			limits = append(limits, diff)
		}
	}
	return append(effects, lowerLimits(limits)...), nil
}

func lowerLimits(limits []config.Difference) []apitypes.Effect {
	if len(limits) == 0 {
		return nil
	}
	return []apitypes.Effect{apitypes.RetentionLowered.Of(strings.Join(config.DifferenceIDs(limits), ", "))}
}

// admitsAnonymousClients reports whether the files may allow anonymous clients that are refused now. A rule that they omit
// depends on other settings.
func admitsAnonymousClients(d config.Difference) bool {
	isRule := d.ID == "access.anonymous" || d.Field == "anonymous"
	return isRule && d.File != config.Nobody && d.RunTime != config.Everybody
}
