package stores

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// DirectoryWatch keeps the alarm of watchDirectory for the life of the process. A broker that has lost its store restarts in
// place with an empty one, which looks intact. The zero value is ready to use.
type DirectoryWatch struct{ raised []apitypes.Alarm }

// Start is like watchDirectory. The previous watch must have been stopped.
func (w *DirectoryWatch) Start(cfg *config.Config) (alarms func() []apitypes.Alarm, stop func() error) {
	if w.raised != nil {
		return func() []apitypes.Alarm { return slices.Clone(w.raised) }, nil
	}
	alarms, release := watchDirectory(cfg)
	if release == nil {
		return alarms, nil
	}
	return alarms, func() error {
		w.raised = alarms()
		return release()
	}
}

// watchDirectory returns the alarm that a single broker's open store has been deleted or replaced, and the function that ends the watch.
// It holds the directory open, so that a new one cannot get the same identity.
func watchDirectory(cfg *config.Config) (alarms func() []apitypes.Alarm, stop func() error) {
	path := filepath.Join(cfg.DataDir, datadir.StoreDir)
	none := func() []apitypes.Alarm { return nil }
	if cfg.Cluster.Address != "" || cfg.Store.Engine == config.None || cfg.Store.Engine == config.Redis {
		return none, nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return none, nil
	}
	return func() []apitypes.Alarm {
		opened, errOpened := dir.Stat()
		if current, err := os.Stat(path); errOpened != nil || err == nil && os.SameFile(opened, current) || err != nil && !os.IsNotExist(err) {
			return nil // other errors are those of store_down
		}
		return []apitypes.Alarm{{
			Name: "store_deleted", Critical: true, Text: path + " was deleted or replaced while the broker was running, so stored users, sessions and messages are lost",
			Help: "stop the broker, and restore a backup with linnet restore; to continue without that data, stop the broker and start it again",
		}}
	}, dir.Close
}
