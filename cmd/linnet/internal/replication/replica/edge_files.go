package replica

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/retry"
)

// fileDigests caches the digests of files. It is safe for concurrent use.
type fileDigests struct {
	mu  sync.Mutex
	all map[string]*fileDigest
}

type fileDigest struct {
	watcher *filewatch.Watcher
	text    string
}

// of returns the digest of a file's content, or "" if it cannot be read.
func (d *fileDigests) of(name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.all[name]; f != nil && f.text != "" && !f.watcher.CheckNow() {
		return f.text
	}
	f := &fileDigest{watcher: filewatch.New(0, name)}
	if content, err := os.ReadFile(name); err == nil {
		sum := sha256.Sum256(content)
		f.text = base64.RawStdEncoding.EncodeToString(sum[:])
	}
	if d.all == nil {
		d.all = map[string]*fileDigest{}
	}
	d.all[name] = f
	return f.text
}

// differences describes the files of an edge node whose content the leader does not apply.
func (d *fileDigests) differences(own, leader map[string]config.AccessFile) (all []string) {
	for key, f := range own {
		switch digest, theirs := d.of(f.Path), leader[key]; {
		case digest == "": // the name only refers to the leader's file
		case theirs.Path == "":
			all = append(all, fmt.Sprintf("the leader has no %s, so %s has no effect; use the same access settings on all nodes", key, f.Path))
		case theirs.Digest == "" && path.Base(f.Path) == path.Base(theirs.Path): // see accessSettings
		case digest != theirs.Digest:
			all = append(all, fmt.Sprintf("%s %s differs from the leader's %s, which is the one in effect; make them identical, or delete this node's copy", key, f.Path, theirs.Path))
		}
	}
	return all
}

// differingFiles compares the access files that exist on an edge node with the leader's. The node serves either way.
func (c *listenerCheck) differingFiles() (all []string) {
	c.mu.Lock()
	cfg, relayed, settings := c.config, maps.Clone(c.relayed), c.leader
	c.mu.Unlock()
	var leader map[string]*config.ListenerAccess
	_ = json.Unmarshal([]byte(settings), &leader) // compareLocked reports it
	for id := range relayed {
		if l := cfg.Listener(id); l != nil && leader[id] != nil {
			all = append(all, c.files.differences(cfg.AccessFiles(l, relayed[id]), leader[id].Files)...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// watchFiles keeps e.differingFiles current until ctx ends.
func (e *Edge) watchFiles(ctx context.Context) {
	var before []string
	for retry.Tick(ctx.Done(), filewatch.Every) {
		now := e.links.check.differingFiles()
		for _, text := range now {
			if !slices.Contains(before, text) {
				e.log.Load().Warn("a file of this edge node is not in effect", "reason", text)
			}
		}
		before = now
		e.differingFiles.Store(&now)
	}
}
