package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/configapi"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var errChangesOff = errors.New("run-time changes are turned off (runtime_changes: false); edit the configuration file and reload it")

// changeSettings validates, saves and applies settings, whether or not the API accepts them. See config.SettingChanges
// for the values.
func (r *reloader) changeSettings(values map[string]string) (apitypes.Reloaded, error) {
	return r.edit(func(*config.Config) ([]config.StoredChange, error) {
		edits, err := config.SettingChanges(values)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", rest.ErrBadEntry, err)
		}
		return edits, nil
	})
}

// edit is change for the settings or accounts that derive returns for the configuration in effect.
func (r *reloader) edit(derive func(*config.Config) ([]config.StoredChange, error)) (done apitypes.Reloaded, err error) {
	return r.change(func() (*draft, error) {
		edits, err := derive(r.current)
		if err != nil {
			return nil, err
		}
		d := &draft{edits: edits}
		r.setsLevel = slices.ContainsFunc(edits, func(s config.StoredChange) bool { return s.Key == config.LogLevelSetting })
		if d.next, err = edited(r.current, edits...); err != nil {
			return nil, fmt.Errorf("%w: %w", rest.ErrBadEntry, err)
		}
		return d, nil
	})
}

// change is the path of every run-time change: derive a valid draft, prepare the components concerned, store it, and commit
// them. After an error nothing has changed.
func (r *reloader) change(derive func() (*draft, error)) (done apitypes.Reloaded, err error) {
	defer r.lock(byChange)()
	if !r.current.RuntimeChanges {
		return done, errChangesOff
	}
	d, err := derive()
	if err != nil {
		return done, err
	}
	return r.store(d.next, d.edits)
}

// edited returns the configuration in effect with more stored changes, if it is valid.
func edited(cfg *config.Config, edits ...config.StoredChange) (*config.Config, error) {
	next, err := cfg.Edit(time.Now(), edits...)
	if err == nil {
		err = cfg.CheckEnvTags(edits)
	}
	if err == nil {
		err = cfg.CheckCredentials(next, edits)
	}
	if err == nil {
		err = next.Validate()
	}
	if err == nil && slices.ContainsFunc(edits, func(s config.StoredChange) bool { return slices.Contains(config.Lists, config.List(s.Key)) }) {
		err = bridges.CheckLists(next, cfg)
	}
	return next, config.AsInputError(err, edits)
}

func pendingEdits(keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	return fmt.Errorf("the configuration file has changes that are not applied yet (%s); reload it first, or revert them", strings.Join(keys, ", "))
}

// store saves and applies the stored changes of next, of which edits are the latest. It does not apply pending edits of
// the file. The caller holds mu.
func (r *reloader) store(next *config.Config, edits []config.StoredChange) (done apitypes.Reloaded, err error) {
	if len(storedIn(next, config.StateRejected)) > 0 { // the edits may have made them valid
		if retried, err := next.WithStored(next.Stored(), checkLists); err == nil {
			next = retried
		}
	}
	if c := r.process.committed(); c != nil {
		if err := c.CheckReleases(r.current, next); err != nil {
			return done, err
		}
	}
	if err := r.checkSurvivesReload(next.Stored(), edits); err != nil {
		return done, err
	}
	if done, err = r.switchTo(next); err != nil {
		if !errors.As(err, new(*rest.Unconfirmed)) {
			r.logs.Error("cannot apply a change, keeping the previous configuration", "err", err)
		}
		return done, err
	}
	r.metrics.reloads.Add(1) // makes the file alarms compare again
	r.logs.Info("stored changes updated", "changed", done.Changed, "waiting_for_restart", done.WaitingForRestart)
	return done, nil
}

// checkSurvivesReload fails if an earlier edit of the file, which is not applied yet, would undo one of edits or become invalid.
func (r *reloader) checkSurvivesReload(changes config.StoredChanges, edits []config.StoredChange) error {
	if info, err := os.Stat(r.current.SourceFile()); err != nil || !info.Mode().IsRegular() || inCluster(r.current) {
		return nil // there is no file to read again
	}
	if r.current.MatchesFile() {
		return nil
	}
	loaded, err := r.loadNext()
	if err != nil {
		return nil // an invalid file has its own alarm, and must not block an urgent change
	}
	if len(config.Changes(r.current.WithoutStored(), loaded.WithoutStored())) == 0 && r.current.Conflicts(loaded, edits) == nil {
		return nil
	}
	if loaded, err = loaded.WithStored(changes, checkLists); err != nil {
		return pendingEdits([]string{err.Error()})
	}
	return pendingEdits(r.current.Conflicts(loaded, edits))
}

// resetStored discards the stored changes with the given IDs, or all, and returns their IDs. It works even if run-time
// changes are turned off, since it only brings the broker closer to its file.
func (r *reloader) resetStored(ctx context.Context, ids []string, confirm configapi.Confirmer) (removed []string, done apitypes.Reloaded, err error) {
	var ofEntries []apitypes.Effect
	current := r.config()
	if next, _, err := withoutStored(current, ids); err == nil && rest.Asks(ctx) {
		if ofEntries, err = r.stored.effects(ctx, current, next); err != nil {
			return nil, done, err
		}
	}
	defer r.lock(byChange)()
	if r.current != current && rest.Asks(ctx) {
		return nil, done, errors.New("the configuration has just changed; try again")
	}
	next, removed, err := withoutStored(r.current, ids)
	if err != nil {
		return nil, done, err
	}
	if confirm != nil {
		r.asking = asking{
			confirm:       func(effects []apitypes.Effect) error { return confirm(append(effects, ofEntries...)) },
			mayDisconnect: slices.ContainsFunc(removed, config.CanDisconnect),
		}
	}
	if slices.Contains(ids, config.DatabaseSetting) { // naming the setting is a change of its value
		protect := r.protect
		r.protect = nil
		defer func() { r.protect = protect }()
	}
	done, err = r.store(next, nil)
	return slices.DeleteFunc(removed, func(id string) bool { return id == config.DatabaseSetting && r.current.HasStored(id) }), done, err
}

// withoutStored returns a configuration without the stored changes that have the given IDs, or without any, and their IDs.
func withoutStored(cfg *config.Config, ids []string) (next *config.Config, removed []string, err error) {
	remaining, removed, err := cfg.Stored().Without(ids...)
	if err != nil {
		return nil, nil, err
	}
	if next, err = cfg.WithStored(remaining, checkLists); err != nil {
		return nil, nil, fmt.Errorf("the remaining configuration would not be valid: %w", err)
	}
	return next, removed, nil
}
