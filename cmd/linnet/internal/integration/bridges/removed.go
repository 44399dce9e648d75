package bridges

import (
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// notebookLister is a store that can list its notebooks.
type notebookLister interface{ Notebooks() ([]string, error) }

var _ notebookLister = (*storage.Store)(nil)

// RemovedQueues finds the dead letters of bridges, rules and webhooks that are no longer running. It caches the
// result, because counting reads all of them, and the dashboard asks every few seconds.
type RemovedQueues struct {
	Log *slog.Logger

	mu      sync.Mutex
	valid   bool
	running []string // the names that found excludes
	found   []apitypes.RefusedCount
}

// Invalidate discards the cached result.
func (r *RemovedQueues) Invalidate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.valid = false
}

func (r *RemovedQueues) counts(server *mqtt.Server, running []string) []apitypes.RefusedCount {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.valid || !slices.Equal(running, r.running) {
		found, err := countRemoved(server, running)
		if err != nil {
			r.Log.Warn("cannot count the dead letters of removed bridges", "err", err)
		}
		r.found, r.running, r.valid = found, running, err == nil
	}
	return r.found
}

func countRemoved(server *mqtt.Server, running []string) (all []apitypes.RefusedCount, err error) {
	store, ok := server.Options().Store.(notebookLister)
	if !ok {
		return nil, nil
	}
	notebooks, err := store.Notebooks()
	slices.Sort(notebooks)
	for _, notebook := range notebooks {
		name, isQueue := strings.CutPrefix(notebook, "refused:")
		if !isQueue || slices.Contains(running, name) {
			continue
		}
		switch b, found, err := bridge.OpenRemoved(server, name); {
		case err != nil:
			return all, err
		case found:
			s := b.Status()
			all = append(all, apitypes.RefusedCount{Name: name, Messages: s.Refused, Bytes: s.RefusedBytes, Removed: true})
		}
	}
	return all, err
}
