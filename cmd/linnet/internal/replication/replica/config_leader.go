package replica

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// Begin is called when this node becomes the leader, and returns the configuration to serve with. The node's own files
// supply only what the cluster has never committed.
func (c *Configuration) Begin(term *cluster.Term, cfg *config.Config) (*config.Config, error) {
	c.awaitReports(term)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refreshLocked(); err != nil {
		return nil, err
	}
	c.current = cfg
	for _, f := range cfg.SharedFiles() {
		if s := c.rereadLocked(f, nil); s.arrived == whileLeading && term != c.term {
			s.arrived = whileFollowing
		}
	}
	c.term = term
	e, err := c.completedLocked(cfg)
	if err != nil {
		return nil, err
	}
	if err := c.beginWithLocked(cfg, e); err != nil {
		return nil, err
	}
	next, err := c.effectiveLocked(cfg)
	if err == nil {
		c.current = next
	}
	return next, err
}

// awaitReports waits until a new leader knows the releases and files of a majority. Its lease needs the same reports.
func (c *Configuration) awaitReports(term *cluster.Term) {
	for began := time.Now(); !c.node.ReachesMajority() && time.Since(began) < proposalTimeout; {
		if !retry.Wait(term.Done(), 10*time.Millisecond) {
			return
		}
	}
}

// completedLocked returns the entry with what it lacks: everything in a new cluster, and otherwise the files of new
// settings and what must be migrated from releases 0.4 and 0.5.
func (c *Configuration) completedLocked(cfg *config.Config) (*entry, error) {
	p := Proposal{Listeners: cfg.OwnListeners()}
	c.addMissingLocked(&p, cfg)
	if c.entry.Version > 0 {
		e, _, _ := c.entry.with(p)
		return c.withLegacyListsLocked(cfg, e.withStamps(c.entry.Version+1))
	}
	e, err := c.firstEntryLocked(cfg, p)
	if err != nil {
		return nil, err
	}
	changes, err := datadir.ChangesIn(c.dataDir).Load()
	if err != nil {
		return nil, err
	}
	e.Changes = changes.Encode()
	if datadir.Exists(c.dataDir, datadir.StoreDir) { // the files of a converted or restored broker win over those of the new nodes
		for name, p := range e.Parts {
			p.Oldest = e.Version
			e.Parts[name] = p
		}
	}
	return e, nil
}

// beginWithLocked commits an entry if it is new, along with the files that a majority has started with, if those are valid.
func (c *Configuration) beginWithLocked(cfg *config.Config, e *entry) error {
	cause, p, valid := "first use", c.deployedLocked(), e == c.verified
	if deployed, changed, _ := e.with(p); changed != nil {
		if c.checkDeployedLocked(cfg, e, deployed) == nil { // otherwise poll proposes them again
			e, cause, valid = deployed, p.Cause, true
		}
	}
	if !valid {
		if _, err := c.validateLocked(cfg, e); err != nil {
			return err
		}
	}
	if e == c.entry && !e.imported {
		return nil
	}
	if e == c.entry {
		e = e.next()
	}
	err := c.commitLocked(e, cause)
	if err == nil || errors.Is(err, kv.ErrFenced) {
		return err
	}
	c.log().Error("cannot commit the cluster's configuration; retrying", "err", err) // clients must be able to drain a full store
	c.setEntryLocked(e)
	c.unsaved = true
	return nil
}

// commitLocked returns once a quorum has an entry. After an error Raft may still commit it, but then the term has ended.
func (c *Configuration) commitLocked(e *entry, cause string) error {
	raw, err := e.encode()
	if err == nil && len(raw) > maxEntryBytes {
		return fmt.Errorf("the cluster's configuration would exceed %d MiB after compression; move users and ACLs to the user database", maxEntryBytes>>20)
	}
	if err == nil {
		err = c.term.PutFile(entryFile, raw)
	}
	if err != nil {
		return notReplicated(err)
	}
	c.setEntryLocked(e)
	c.saveEntryCopyLocked(raw)
	c.log().Info("cluster configuration committed", "version", e.Version, "reason", cause)
	return nil
}

// Commit validates and commits a proposal, and returns the resulting configuration, with the node's own settings from cfg. If the
// broker cannot apply that, undo commits the previous content again.
func (c *Configuration) Commit(cfg *config.Config, p Proposal) (next *config.Config, undo func() error, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.entry
	e, changed, err := old.with(p)
	if err != nil {
		return nil, nil, err
	}
	undoLocked := func() error { return c.installLocked(c.current) }
	if changed != nil {
		if next, err = c.validateLocked(cfg, e); err == nil {
			err = c.current.CheckStoredStayActive(next)
		}
		if err == nil {
			err = c.CheckReleases(c.current, next)
		}
		if err != nil {
			return nil, nil, err
		}
		e.Changes = next.Stored().Encode() // the file may have superseded some
		if err := c.commitLocked(e, p.Cause); err != nil {
			return nil, nil, err
		}
		undoLocked = func() error { return c.revertLocked(e, old) }
	}
	if next, err = c.effectiveLocked(cfg); err != nil {
		return nil, nil, errors.Join(err, undoLocked())
	}
	return next, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		return undoLocked()
	}, nil
}

// revertLocked restores the parts that an entry has changed, including their history, so that the change can be repeated.
func (c *Configuration) revertLocked(failed, old *entry) error {
	e := c.entry.next()
	e.Changes, e.Defaults = old.Changes, old.Defaults
	for name, p := range old.Parts {
		if _, remains := e.Parts[name]; !remains { // a reset has removed it
			e.Parts[name] = p
		}
	}
	for name, p := range failed.Parts {
		if before, existed := old.Parts[name]; !existed {
			delete(e.Parts, name)
		} else if e.Parts[name].Digest == p.Digest { // the API may have changed a user since
			e.Parts[name] = before
		}
	}
	if err := c.commitLocked(e, "the previous version could not be applied"); err != nil {
		return err
	}
	return c.installLocked(c.current)
}

// Load returns the committed run-time changes.
func (c *Configuration) Load() (config.StoredChanges, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return config.DecodeStored(c.entry.Changes)
}

// Save commits run-time changes that the caller has validated.
func (c *Configuration) Save(changes config.StoredChanges) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entry.next()
	e.Changes = changes.Encode()
	return c.commitLocked(e, "run-time change")
}

var errNoPasswordFile = errors.New("there is no password file")

// editUsers calls edit with a temporary copy of access.password_file. Nothing else changes until a quorum has the result.
// That is committed even if it is the same, so that only a current leader reports that a user does not exist.
func (c *Configuration) editUsers(edit func(path string) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	files := c.current.FilesInUse()
	if len(files) == 0 || !slices.Contains(files[0].Keys, config.GeneralPasswordFile) {
		return errNoPasswordFile
	}
	f, s, e := files[0], &source{err: os.ErrNotExist}, c.entry.next()
	if own := c.current.SharedFiles(); len(own) > 0 && own[0].Keys[0] == config.GeneralPasswordFile {
		s = c.rereadLocked(f, nil)
		defer c.updateOwnFileLocked(f)
	}
	p, committed := e.partOf(f)
	if !committed {
		return fmt.Errorf("%s is too large to be replicated; edit it on each node, or move the users to the user database", f.Path)
	}
	if err := wholefile.Replaceable(f.Path); s.err == nil && err != nil { // a cluster that is restored from its store would lack the change
		return fmt.Errorf("the password file is read-only; deploy a new one, or use the user database: %w", err)
	}
	if s.arrived == whileLeading && s.err == nil { // it would be committed in a moment
		p, _, _ = p.Decide(f.Keys[0], s.Edits(p), e.Version)
	}
	content, err := c.editCopy(f.Path, p.Content, edit)
	if err != nil {
		return err
	}
	p = p.WithUsers(content, e.Version)
	for _, key := range f.Keys {
		e.Parts[key] = p
	}
	if err := c.commitLocked(e, "change of a user"); err != nil {
		return err
	}
	return c.installLocked(c.current)
}

func (c *Configuration) editCopy(original string, content []byte, edit func(path string) error) ([]byte, error) {
	defer os.RemoveAll(c.stagingDir()) //nolint:errcheck // the next start tries again
	path, err := writeCopy(c.stagingDir(), original, content)
	if err == nil {
		err = edit(path)
	}
	if err != nil {
		return nil, err
	}
	return os.ReadFile(path)
}

// managesUsers reports whether the API has changed access.password_file.
func (c *Configuration) managesUsers() bool { return c.managed.Load() }
