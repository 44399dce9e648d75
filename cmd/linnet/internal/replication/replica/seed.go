package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest"
)

// managedUsers is the format of datadir.ManagedUsersFile, which an archive has until the users of an earlier release are moved.
type managedUsers struct {
	Deployed string            `json:"deployed"` // see part
	Content  []byte            `json:"content"`
	Shadowed map[string]string `json:"shadowed,omitempty"`
	ByHand   map[string]bool   `json:"by_hand,omitempty"`
}

// ArchivedState returns the cluster's state that is neither in the store nor in a node's files. A restore puts it in the
// data directory under these names, where seed finds it.
func (c *Configuration) ArchivedState() (map[string][]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	files := map[string][]byte{}
	revoked, err := c.node.Revoked()
	if err == nil && len(revoked) > 0 {
		files[datadir.RevokedEdgesFile], err = json.Marshal(revoked)
	}
	if p := c.entry.Parts[config.GeneralPasswordFile]; err == nil && p.Managed {
		files[datadir.ManagedUsersFile], err = json.Marshal(managedUsers{p.Deployed, p.Content, p.Shadowed, p.ByHand})
	}
	return files, err
}

// seed implements cluster.Options.Seed. It commits everything besides the store that a converted or restored broker has.
func (c *Configuration) seed(term *cluster.Term) error {
	if !datadir.Exists(c.dataDir, datadir.StoreDir) {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := errors.Join(c.seedEntryLocked(term), c.seedFilesLocked(term), c.seedRevocations(term)); err != nil {
		return err
	}
	return errors.Join(
		datadir.Remove(filepath.Join(c.dir(), pendingRestoreFile)),
		datadir.Remove(filepath.Join(c.dataDir, datadir.RevokedEdgesFile)),
		datadir.Remove(filepath.Join(c.dataDir, datadir.ManagedUsersFile)),
	)
}

// pendingRestoreFile exists from the first start of a restored node until it has founded a cluster with that data.
const pendingRestoreFile = "restore-pending"

func markPendingRestore(dataDir string) error {
	if !datadir.Exists(dataDir, datadir.RestoredFile) || !datadir.Exists(dataDir, datadir.StoreDir) {
		return nil
	}
	dir := filepath.Join(dataDir, datadir.CommittedDir)
	return cmp.Or(os.MkdirAll(dir, 0o700), wholefile.Replace(filepath.Join(dir, pendingRestoreFile), nil, wholefile.Own))
}

// restoreProblemsLocked explains why a restored backup is not in effect.
func (c *Configuration) restoreProblemsLocked() []string {
	switch {
	case !datadir.Exists(c.dir(), pendingRestoreFile), !datadir.Exists(c.dataDir, datadir.StoreDir):
		return nil
	case c.entry.Version == 0:
		return []string{"it has a restored backup, from which the cluster starts only if all other data nodes have empty data directories"}
	}
	return []string{"the backup that was restored on it is not in effect, because it has joined a cluster that has data; to use the backup, stop all nodes, " +
		"restore it on one and empty the others; to keep the cluster's data, delete " + filepath.Join(c.dataDir, datadir.StoreDir)}
}

// seedFilesLocked skips invalid files. If the broker needs one of those, seedEntryLocked fails.
func (c *Configuration) seedFilesLocked(term *cluster.Term) error {
	files := newFiles(c.node, c.current, c.log())
	files.term = term
	if err := files.uploadAll(); errors.Is(err, rest.ErrNotReplicated) {
		return err
	}
	return nil
}

func (c *Configuration) seedRevocations(term *cluster.Term) error {
	var names []string
	if err := c.readArchived(datadir.RevokedEdgesFile, &names); err != nil || len(names) == 0 {
		return err
	}
	return term.PutRevoked(names)
}

func (c *Configuration) seedEntryLocked(term *cluster.Term) error {
	if err := c.refreshLocked(); err != nil || c.entry.Version > 0 {
		return err
	}
	c.term = term
	defer func() { c.term = nil }() // the node acts as a follower until Begin
	for _, f := range c.current.SharedFiles() {
		c.rereadLocked(f, nil)
	}
	e, err := c.completedLocked(c.current)
	if err == nil {
		err = c.restoreUsersLocked(e)
	}
	if err == nil {
		_, err = c.validateLocked(c.current, e)
	}
	if err != nil {
		return err
	}
	return c.commitLocked(e, "first use")
}

// restoreUsersLocked gives a first entry the archived users, unless this node has a password file that is new to them.
// Otherwise the next deployment of the original file would bring back the users that the API has deleted.
func (c *Configuration) restoreUsersLocked(e *entry) error {
	var archived *managedUsers
	if err := c.readArchived(datadir.ManagedUsersFile, &archived); err != nil || archived == nil {
		return err
	}
	p, committed := e.Parts[config.GeneralPasswordFile]
	if !committed {
		return nil
	}
	p.Managed, p.Deployed = true, archived.Deployed
	if sum := revisions.Digest(archived.Content); p.Digest == sum || p.Deployed == "" || p.Deployed == p.Digest {
		p = p.With(sum, archived.Content, e.Version)
		p.Shadowed, p.ByHand = archived.Shadowed, archived.ByHand
	} else {
		p.Deployed = "" // unknown: the file may be a new deployment, or have later changes of the API
		c.log().Warn("this node's password file differs from the backup; using the node's file")
	}
	for _, key := range c.current.SharedFiles()[0].Keys {
		e.Parts[key] = p
	}
	return nil
}

// readArchived leaves v unchanged if the file does not exist.
func (c *Configuration) readArchived(name string, v any) error {
	path := filepath.Join(c.dataDir, name)
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, v)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("restore %s: %w", path, err)
	}
	return nil
}
