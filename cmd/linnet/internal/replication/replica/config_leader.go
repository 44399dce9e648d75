package replica

import (
	"errors"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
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
// settings and what must be migrated from release 0.4.
func (c *Configuration) completedLocked(cfg *config.Config) (*entry, error) {
	p := Proposal{Listeners: cfg.OwnListeners()}
	c.addMissingLocked(&p, cfg)
	if c.entry.Version > 0 {
		e, _, _ := c.entry.with(p)
		return c.withLegacyListsLocked(cfg, e)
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

// PreviewCommit returns the configuration that Commit would, and changes nothing. The files that it names may not exist.
func (c *Configuration) PreviewCommit(cfg *config.Config, p Proposal) (*config.Config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, _, err := c.entry.with(p)
	if err != nil {
		return nil, err
	}
	return c.validateLocked(cfg, e)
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
		} else if e.Parts[name].Digest == p.Digest {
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
