package config

import (
	"cmp"
	"errors"
	"maps"
	"slices"
)

// GeneralPasswordFile is the key of access.password_file in a SharedFile.
const GeneralPasswordFile = "access.password_file"

// SharedFile is a password, ACL, ledger, CRL or JWT key file, whose content is part of a cluster's committed configuration.
type SharedFile struct {
	Path string   // of this node's own file
	Keys []string // the settings that name it, with listener IDs in place of positions
}

func (c *Config) walkSharedFiles(f func(key string, path *string)) {
	visit := func(key string, path *string) {
		if *path != "" {
			f(key, path)
		}
	}
	visit(GeneralPasswordFile, &c.Access.PasswordFile)
	visit("access.acl_file", &c.Access.ACLFile)
	visit("access.ledger_file", &c.Access.LedgerFile)
	visit("access.jwt.secret_file", &c.Access.JWT.Secret.file)
	visit("access.jwt.public_key_file", &c.Access.JWT.PublicKeyFile)
	for i := range c.Listeners {
		l := &c.Listeners[i]
		visit("listeners["+l.ID+"].password_file", &l.PasswordFile)
		visit("listeners["+l.ID+"].acl_file", &l.ACLFile)
		visit("listeners["+l.ID+"].tls.crl_file", &l.TLS.CRLFile)
	}
}

// SharedFiles returns the shared files that the node's own configuration names, unless a stored change has removed them.
func (c *Config) SharedFiles() (all []SharedFile) {
	if c.own == nil {
		return c.FilesInUse()
	}
	for _, f := range c.own.shared {
		if f.Keys = slices.DeleteFunc(slices.Clone(f.Keys), c.HasStored); len(f.Keys) > 0 {
			all = append(all, f)
		}
	}
	return all
}

// FilesInUse returns each shared file of the settings in effect once. The node may have only the committed copy of one.
func (c *Config) FilesInUse() (all []SharedFile) {
	c.walkSharedFiles(func(key string, path *string) {
		own := c.OwnPath(*path)
		if i := slices.IndexFunc(all, func(f SharedFile) bool { return f.Path == own }); i >= 0 {
			all[i].Keys = append(all[i].Keys, key)
		} else {
			all = append(all, SharedFile{own, []string{key}})
		}
	})
	return all
}

func (c *Config) walkPairs(f func(cert, key *string)) {
	all := []*Certificates{&c.Admin.TLS}
	for i := range c.Listeners {
		all = append(all, &c.Listeners[i].TLS)
	}
	for _, t := range all {
		if t.CertFile != "" {
			f(&t.CertFile, &t.KeyFile)
		}
		for i := range t.Others {
			f(&t.Others[i].CertFile, &t.Others[i].KeyFile)
		}
	}
}

// CertificatePairs returns the node's own files for the listeners and the management API.
func (c *Config) CertificatePairs() (all []CertificatePair) {
	c.walkPairs(func(cert, key *string) { all = append(all, CertificatePair{c.OwnPath(*cert), c.OwnPath(*key)}) })
	return all
}

// WithCopies returns a configuration that reads shared files and certificates from copies, which are given by the paths of the originals.
func (c *Config) WithCopies(copies map[string]string) *Config {
	next := c.Clone()
	next.copies = maps.Clone(copies)
	next.walkSharedFiles(func(_ string, path *string) { *path = next.CommittedPath(c.OwnPath(*path)) })
	next.walkPairs(func(cert, key *string) {
		*cert, *key = next.CommittedPath(c.OwnPath(*cert)), next.CommittedPath(c.OwnPath(*key))
	})
	return next
}

// WithOwnFiles undoes WithCopies.
func (c *Config) WithOwnFiles() *Config {
	if len(c.copies) == 0 {
		return c
	}
	return c.WithCopies(nil)
}

// CommittedPath returns the path of the copy that is in effect for a file, or the given path if there is none.
func (c *Config) CommittedPath(own string) string { return cmp.Or(c.copies[own], own) }

// OwnPath is the inverse of CommittedPath.
func (c *Config) OwnPath(path string) string {
	for own, copied := range c.copies {
		if copied == path {
			return own
		}
	}
	return path
}

// ConcernsOnlyChangeable reports whether all problems in a validation error are in settings that run-time changes can affect.
func ConcernsOnlyChangeable(err error) bool {
	problems, ok := errors.AsType[Problems](err)
	return ok && !slices.ContainsFunc(problems, func(p Problem) bool { return !changeable.of(p.Key) })
}

// Section returns the list as a configuration file of its own, with secrets.
func (l List) Section(c *Config) string {
	w := &writer{defaults: map[string]string{}, reveal: true}
	w.mappingList(0, string(l), string(l), l.in(c))
	return w.b.String()
}

// ChangesFrom returns the changes that give c the entries of t.
func (t *ListText) ChangesFrom(c *Config) (all []StoredChange) {
	l := t.list
	list, names, present := l.in(t.config), l.Names(t.config), l.values(c)
	for i, value := range l.values(t.config) {
		if !slices.Contains(present, value) {
			all = append(all, StoredChange{Key: string(l), Name: names[i], Text: entryYAML(list.at(i), list.fresh())})
		}
	}
	for _, name := range l.Names(c) {
		if !slices.Contains(names, name) {
			all = append(all, StoredChange{Key: string(l), Name: name, Deleted: true})
		}
	}
	return all
}
