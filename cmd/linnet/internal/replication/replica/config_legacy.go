package replica

import (
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/retry"
)

// Releases up to 0.4 replicate the password file and the lists as two files, and may lead at any time during a rolling
// upgrade or after a rollback. So an entry imports their changes, and leaves nothing outdated in those files.
// entry.Legacy has the digests of the users and of each list as last imported or exported.
const (
	legacyUsersFile = "users"
	legacyListsFile = "config-lists" // JSON with the YAML of each list
)

var legacyRelease = regexp.MustCompile(`^0\.[0-4]\.`)

// hasLegacyNodes reports whether a data node ran a release up to 0.4 when it last reported.
func (c *Configuration) hasLegacyNodes() bool {
	return slices.ContainsFunc(c.node.Status().Machines, func(m cluster.Machine) bool { return legacyRelease.MatchString(m.Release) })
}

// awaitReports waits until a new leader knows the releases and files of a majority. Its lease needs the same reports.
func (c *Configuration) awaitReports(term *cluster.Term) {
	for began := time.Now(); !c.node.ReachesMajority() && time.Since(began) < proposalTimeout; {
		if !retry.Wait(term.Done(), 10*time.Millisecond) {
			return
		}
	}
}

// mayBeLegacyEditLocked reports whether a file has content that is newer than the entry, and that a leader of an earlier
// release would have used without replicating it.
func (c *Configuration) mayBeLegacyEditLocked(f config.SharedFile) bool {
	s := c.sources[f.Path]
	old, committed := c.entry.partOf(f)
	switch {
	case !committed || s == nil || s.err != nil || s.Digest == old.Digest:
		return false
	case f.Keys[0] == config.GeneralPasswordFile && c.entry.Legacy[legacyUsersFile] != "": // see withLegacyUsers
		return false
	case f.Path == "" && s.arrived != atStart: // settings take effect only by a reload or a restart
		return false
	case s.Since > 0:
		return s.Since == c.entry.Version
	case f.Path == "": // its age is unknown, so it must not supersede run-time changes
		changes, err := config.DecodeStored(c.entry.Changes)
		return err == nil && len(changes) == 0 && old.IsNew(s.Digest, 0)
	}
	return !old.Managed && old.Replaced[s.Digest] == 0
}

// withLegacyEditsLocked adds such files to a new leader's proposal if they are valid. No majority can confirm them while
// nodes run an earlier release, and the entry may date from before a rollback.
func (c *Configuration) withLegacyEditsLocked(cfg *config.Config, p Proposal) Proposal {
	edited := slices.DeleteFunc(filesOf(cfg), func(f config.SharedFile) bool { return !c.mayBeLegacyEditLocked(f) })
	if len(edited) == 0 || !c.hasLegacyNodes() {
		return p
	}
	add := func(files ...config.SharedFile) bool {
		next := p
		next.Parts = maps.Clone(p.Parts)
		for _, f := range files {
			s := c.sources[f.Path]
			next.add(f, s.Override(c.entry.Version))
		}
		c.addMergedLocked(&next, cfg)
		e, changed, _ := c.entry.with(next)
		if _, err := c.validateLocked(cfg, e); err != nil || changed == nil { // reportLocked raises the alarm
			return false
		}
		p = next
		return true
	}
	if !add(edited...) {
		for _, f := range edited {
			add(f)
		}
	}
	return p
}

// withLegacyUsers returns e, or a copy with the users of an earlier release.
func (e *entry) withLegacyUsers(content []byte) *entry {
	sum := revisions.Digest(content)
	if content == nil || sum == e.Legacy[legacyUsersFile] {
		return e
	}
	next := e.next()
	p := e.Parts[config.GeneralPasswordFile].With(sum, content, next.Version)
	p.Managed, p.Oldest = true, next.Version
	next.Parts[config.GeneralPasswordFile], next.Legacy[legacyUsersFile] = p, sum
	next.Version, next.imported = e.Version, true
	return next
}

// compose returns the configuration that results from an entry, without validating it.
func (c *Configuration) compose(cfg *config.Config, e *entry) (*config.Config, error) {
	base, err := e.settingsFor(cfg)
	if err != nil {
		return nil, err
	}
	return c.withChanges(base, e, func(*config.Config) error { return nil })
}

// hasOutdatedLegacyUsers reports whether the users for earlier releases must be replicated. Once that file exists, it is
// always kept current: it cannot be deleted, and after a rollback it overwrites the password file of every node.
func (e *entry) hasOutdatedLegacyUsers() bool {
	users, exported := e.Parts[config.GeneralPasswordFile], e.Legacy[legacyUsersFile]
	return users.Managed && users.Digest != exported && (!e.Upgraded || exported != "")
}

// encodeForAllReleasesLocked encodes the next entry, after replicating its changes for nodes of earlier releases.
func (c *Configuration) encodeForAllReleasesLocked(e *entry) ([]byte, error) {
	if e.Upgraded = (e.Upgraded || c.node.AllCommitConfiguration()) && !c.hasLegacyNodes(); c.entry.Version == 0 {
		return e.encode()
	}
	if users := e.Parts[config.GeneralPasswordFile]; e.hasOutdatedLegacyUsers() {
		if err := c.term.PutFile(legacyUsersFile, users.Content); err != nil {
			return nil, err
		}
		e.Legacy[legacyUsersFile] = users.Digest
	}
	if err := c.exportListsLocked(e); err != nil {
		return nil, err
	}
	return e.encode()
}
