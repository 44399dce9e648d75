package replica

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// The data of releases up to 0.4 has the password file and the lists in two replicated files, which an entry imports.
// entry.Legacy has the digests of the users and of each list, so that each is imported once.
const (
	legacyUsersFile = "users"
	legacyListsFile = "config-lists" // JSON with the YAML of each list
)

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
