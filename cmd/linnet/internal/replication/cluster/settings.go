package cluster

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"
)

// Any node may become the leader, so all must be configured alike. They compare HMACs of their settings. The
// first leader generates the key, so that a setting cannot be guessed from its digest.

// settingsKey is the name of the replicated file that holds the key. It never changes, because the cluster ID is derived from it.
const settingsKey = "settings-key"

// SetSettings records this node's settings by section, each as a string that is equal
// wherever the settings are equal.
func (n *Node) SetSettings(sections map[string]string) { n.settings.Store(&sections) }

// settingsDigests caches the result of Node.digests, which every report needs.
type settingsDigests struct {
	sections  *map[string]string
	clusterID string // identifies the key
	all       map[string]string
}

// makeSettingsKey creates the key if there is none. Without it the settings are not compared.
func (t *Term) makeSettingsKey() {
	_, err := t.node.File(settingsKey)
	if errors.Is(err, fs.ErrNotExist) {
		key := make([]byte, sha256.Size)
		_, _ = rand.Read(key) // crypto/rand never fails
		err = t.PutFile(settingsKey, key)
	}
	if err != nil && t.Err() == nil {
		t.node.opts.Logger.Warn("cannot compare node settings", "err", err)
	}
}

// digests returns the digests of this node's settings, or nil if it has no key yet. The caller must not change them.
func (n *Node) digests() map[string]string {
	sections, clusterID := n.settings.Load(), n.ClusterID()
	if sections == nil {
		return nil
	}
	if d := n.digested.Load(); d != nil && d.sections == sections && d.clusterID == clusterID {
		return d.all
	}
	key, err := n.File(settingsKey)
	if err != nil {
		return nil
	}
	all := make(map[string]string, len(*sections))
	for name, text := range *sections {
		mac := hmac.New(sha256.New, key)
		_, _ = mac.Write([]byte(name + "\x00" + text)) // writing to a hash never fails
		all[name] = hex.EncodeToString(mac.Sum(nil))
	}
	n.digested.Store(&settingsDigests{sections, clusterID, all})
	return all
}

// differing returns the sections in which two nodes differ. Nodes that run different releases are not
// compared.
func differing(a, b report) (sections []string) {
	if a.Release != b.Release || a.Settings == nil || b.Settings == nil {
		return nil
	}
	all := maps.Clone(a.Settings)
	maps.Copy(all, b.Settings)
	for name := range all {
		if a.Settings[name] != b.Settings[name] {
			sections = append(sections, name)
		}
	}
	slices.Sort(sections)
	return sections
}

// settingsGracePeriod is how long, in multiples of Options.Timeout, a difference must last before it is
// reported, since a change reaches the nodes one after another.
const settingsGracePeriod = 2

// compareSettings records which settings of another node differ.
func (n *Node) compareSettings(o *peer, own, answer report) {
	now := differing(own, answer)
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Equal(now, o.seen) {
		o.seen, o.since = now, time.Now()
	}
	if slices.Equal(o.seen, o.differs) || time.Since(o.since) < settingsGracePeriod*n.opts.Timeout {
		return
	}
	o.differs = o.seen
	if len(o.differs) == 0 {
		n.opts.Logger.Info("node settings match again", "machine", o.address)
		return
	}
	n.opts.Logger.Warn("node settings differ; behavior will change if the other node becomes the leader",
		"machine", o.address, "sections", o.differs)
}

// SetListeners records, by listener ID, a readable summary of the settings that an edge node must share.
func (n *Node) SetListeners(summaries map[string]string) { n.listeners.Store(&summaries) }

// listenerMismatches describes the listeners of an edge node that a data node lacks or configures differently.
func listenerMismatches(own, edge map[string]string) (all []string) {
	for _, id := range slices.Sorted(maps.Keys(edge)) {
		if want, exists := own[id]; !exists {
			all = append(all, fmt.Sprintf("the data nodes have no listener %q, so its clients are refused; use the same listener IDs on all nodes", id))
		} else if want != edge[id] {
			all = append(all, fmt.Sprintf("listener %q has {%s}, but {%s} on the data nodes; make them identical", id, edge[id], want))
		}
	}
	return all
}
