package datadir

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// listenerIDsFile has the default IDs of a single broker's listeners. The nodes of a cluster have none, because a new
// node must arrive at the same IDs as the others.
const listenerIDsFile = "listener-ids.json"

func recordsListenerIDs(cfg *config.Config) bool {
	return cfg != nil && cfg.Cluster.Address == "" && !cfg.Cluster.IsEdge()
}

// listenerIDs returns nil if the file is missing or unreadable. The IDs then follow the positions, as at a first start.
func listenerIDs(dir string) (ids map[string]string) {
	text, err := os.ReadFile(filepath.Join(dir, listenerIDsFile))
	if err != nil || json.Unmarshal(text, &ids) != nil {
		return nil
	}
	return ids
}

// KeepListenerIDs gives the listeners of a configuration that was just loaded the default IDs that they had before.
// cfg may be nil.
func KeepListenerIDs(cfg *config.Config) {
	if recordsListenerIDs(cfg) {
		cfg.KeepListenerIDs(listenerIDs(cfg.DataDir))
	}
}

// RecordListenerIDs stores the default IDs of a configuration that is in effect.
func (d *Dir) RecordListenerIDs(cfg *config.Config) error {
	ids := cfg.DefaultListenerIDs()
	if !recordsListenerIDs(cfg) || maps.Equal(ids, listenerIDs(d.path)) {
		return nil
	}
	text, _ := json.Marshal(ids) // strings always encode
	return wholefile.Replace(filepath.Join(d.path, listenerIDsFile), append(text, '\n'), wholefile.Own)
}
