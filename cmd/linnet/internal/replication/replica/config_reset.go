package replica

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// ResetProposal is like Reread, but the proposal makes the files that were deployed to this node the whole configuration.
func (c *Configuration) ResetProposal(loaded *config.Config) (Proposal, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := Proposal{Cause: "reset to the files of " + loaded.Cluster.Address, Listeners: loaded.OwnListeners(), Reset: true}
	if err := cmp.Or(c.refreshLocked(), c.pairs.Check(loaded), c.entry.checkListenerIDs(loaded)); err != nil {
		return p, err
	}
	if _, err := c.rereadAllLocked(loaded); err != nil {
		return p, err
	}
	for _, f := range filesOf(loaded) {
		s := c.sources[f.Path]
		if s.err != nil {
			return p, fmt.Errorf("%s: %w", f.Keys[0], s.err)
		}
		old, _ := c.entry.partOf(f)
		if isSettings := f.Path == ""; !isSettings { // reading the settings has checked them
			if err := old.CheckReset(f.Keys[0], s.Content); err != nil {
				return p, fmt.Errorf("%s: %w", f.Path, err)
			}
		}
		p.add(f, revisions.Proposed{Revision: s.Revision, Since: c.entry.Version})
		if old.Digest == s.Digest {
			p.added = append(p.added, f.Keys...)
		}
	}
	p.Defaults.Added = c.sources[""].defaults
	_, err := c.validateLocked(loaded, c.entry.resetTo(p))
	return p, err
}

// resetTo returns the next version, with the files of a proposal and no run-time changes. The files of other
// listeners stay, because other nodes may have those.
func (e *entry) resetTo(p Proposal) *entry {
	next := e.next()
	next.Changes, next.Defaults = nil, p.Defaults.Added
	maps.DeleteFunc(next.Parts, func(name string, _ revisions.Part) bool { return strings.HasPrefix(name, "access.") })
	for name, f := range p.Parts {
		part := e.Parts[name].Reset(f.Revision, next.Version)
		if name == revisions.Settings {
			part.Listeners = p.Listeners
		}
		next.Parts[name] = part
	}
	return next
}
