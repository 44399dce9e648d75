package rest

import (
	"context"
	"errors"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// ListFile edits the lists of the configuration file other than the rules. list is "bridges" or "history".
// Errors other than ErrNoEntry and ErrBadEntry explain why the file cannot be changed.
type ListFile interface {
	// ReadList returns the entries without their secrets. ETag need not be set.
	ReadList(list string) apitypes.ConfigEntries
	// ChangeEntry writes and applies a change. It returns the entry's resulting name, and the secrets that it has discarded.
	ChangeEntry(list string, c EntryChange) (name string, discarded []string, err error)
	// TestEntry tests a change without saving it. With connect, it also connects to the target of a bridge.
	TestEntry(ctx context.Context, list string, c EntryChange, connect bool) (apitypes.ConfigEntryTest, error)
}

// Errors of a ListFile.
var (
	ErrNoEntry       = errors.New("the configuration has no entry with this name")
	ErrBadEntry      = errors.New("the settings are not valid")
	ErrNotReplicated = errors.New("the cluster did not confirm the change, so this node has not saved or applied it")
)

// EntryChange is a change to one entry of a list, such as a rule.
type EntryChange struct {
	Name    string // "" adds an entry
	Text    string // the entry in YAML; "" leaves it unchanged
	Enabled *bool  // nil uses the setting in Text
	Delete  bool
}

// EffectPredictor is a ListFile or RuleFile that knows what a change will do to stored messages.
type EffectPredictor interface {
	// Effects returns nothing for an invalid change. list is "rules" for a RuleFile.
	Effects(ctx context.Context, list string, c EntryChange) ([]apitypes.Effect, error)
}

// confirmEntryChange is Confirm for a change to a ListFile or RuleFile.
func confirmEntryChange(ctx context.Context, file any, list string, c EntryChange) error {
	predictor, ok := file.(EffectPredictor)
	if !ok {
		return nil
	}
	return confirmComputed(ctx, func() ([]apitypes.Effect, error) { return predictor.Effects(ctx, list, c) })
}
