package replica

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// CheckListenerIDs is checkListenerIDs for the last entry that the node has seen. It does not need the node's log.
func CheckListenerIDs(cfg *config.Config) error {
	saved, _ := loadSources(cfg.DataDir) // a new node has none
	last := entry{Parts: map[string]revisions.Part{revisions.Settings: {Listeners: cmp.Or(saved[""], new(source)).Listeners}}}
	return last.checkListenerIDs(cfg)
}

// checkListenerIDs returns an error if an entry would give one of a node's listeners the access settings of another.
func (e *entry) checkListenerIDs(cfg *config.Config) error {
	moved := cfg.MovedListeners(e.Parts[revisions.Settings].Listeners)
	if len(moved) == 0 {
		return nil
	}
	return moved[slices.Min(slices.Collect(maps.Keys(moved)))]
}

// movedListeners returns the refusals of a data node, given the settings that the leader has sent over a link. Those
// arrive before the first client is accepted, whereas a new node may not have the entry yet.
func movedListeners(cfg *config.Config, settings string) map[string]error {
	var leader map[string]*config.ListenerAccess
	_ = json.Unmarshal([]byte(settings), &leader) // empty until the leader has sent them
	moved := cfg.MovedListeners(leader)
	maps.DeleteFunc(moved, func(id string, _ error) bool { return cfg.Listener(id) == nil })
	return moved
}
