package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/listeners/tlsconf"
	"github.com/linnetmq/linnet/rest"
)

// Files replicates the files outside the store that the management API changes. The leader's files are
// authoritative, including manual edits. Followers get them from the cluster, and a new leader installs them
// before it serves.
type Files struct {
	node  *cluster.Node
	log   *slog.Logger
	files []*file
	term  *cluster.Term // nil while another node leads

	mu sync.Mutex // serializes uploads, so that the last one has the latest content
}

// file describes one replicated file.
type file struct {
	name  string // its name in the cluster
	path  string
	valid func(path string) error

	// removable means that deleting the file is replicated. Other files are restored if they are missing.
	removable bool
	// none is the content that is equivalent to a missing file, or "" if there is no such content.
	none string
	// late means that the file is not replicated until the API first changes it. Until then the operator
	// manages it.
	late bool
}

const usersFile = "users"

// Files returns the replicated files for a configuration.
func (m *Replica) Files(cfg *config.Config, log *slog.Logger) *Files {
	return newFiles(m.Node, cfg, log)
}

func newFiles(node *cluster.Node, cfg *config.Config, log *slog.Logger) *Files {
	in := func(name string) string { return filepath.Join(cfg.DataDir, name) }
	c := &Files{node: node, log: log, files: []*file{
		{name: datadir.BansFile, path: in(datadir.BansFile), none: "{\"bans\":[]}\n", valid: func(path string) error {
			_, err := limits.OpenBans(path)
			return err
		}},
		{name: datadir.KeysFile, path: in(datadir.KeysFile), none: "[]\n", valid: func(path string) error {
			_, err := rest.OpenKeys(path)
			return err
		}},
		{name: datadir.SecretFile, path: in(datadir.SecretFile), removable: true, valid: func(path string) error {
			_, _, err := datadir.Secret(filepath.Dir(path))
			return err
		}},
		{name: datadir.TicketsFile, path: in(datadir.TicketsFile), removable: true, valid: tlsconf.CheckTickets},
		{name: datadir.ACMEFile, path: in(datadir.ACMEFile), removable: true, valid: acme.CheckState},
		{name: datadir.LedgerMarkerFile, path: in(datadir.LedgerMarkerFile), valid: func(string) error { return nil }},
	}}
	if path := cfg.Access.PasswordFile; path != "" {
		c.files = append(c.files, &file{name: usersFile, path: path, late: true, valid: func(path string) error {
			_, err := passwd.List(path)
			return err
		}})
	}
	return c
}

// Begin is called when this node becomes the leader. It installs the cluster's files locally, and uploads
// those that the cluster lacks. It must run before the broker serves: if this node then fails, its successor
// must not serve without the bans.
func (c *Files) Begin(term *cluster.Term) error {
	c.term = term
	if err := c.download(); err != nil {
		return err
	}
	_ = c.uploadAll() // Lead tries again, and logs what is wrong
	return nil
}

// download overwrites the local files with the cluster's copies.
func (c *Files) download() error {
	for _, f := range c.files {
		text, err := c.node.File(f.name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = c.installFile(f, text)
		}
		if err != nil {
			return fmt.Errorf("install the cluster's version of %s: %w", f.path, err)
		}
	}
	return nil
}

func (c *Files) installFile(f *file, text []byte) error {
	present, err := os.ReadFile(f.path)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case err != nil && !missing:
		return err
	case len(text) == 0 && f.removable:
		return datadir.Remove(f.path)
	case missing && f.none != "" && string(text) == f.none:
		return nil
	case !missing && bytes.Equal(present, text) && f.valid(f.path) == nil:
		return nil
	}
	c.log.Info("file synchronized from leader", "file", f.path)
	// The broker's user becomes the owner, even of the password file: it cannot chown, and must be able to
	// lead.
	return wholefile.Replace(f.path, text, wholefile.Own)
}

// uploadAll uploads all files that differ from the cluster's copies.
func (c *Files) uploadAll() (err error) {
	for _, f := range c.files {
		err = errors.Join(err, c.upload(f.name, false))
	}
	return err
}

// upload replicates the current content of a file, and returns once a quorum has it on disk. byAPI means that
// the API has changed the file.
func (c *Files) upload(name string, byAPI bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.files {
		if f.name == name {
			f.late = f.late && !byAPI // even if the upload fails, since Lead retries
			if err := c.uploadLocked(f); err != nil {
				return fmt.Errorf("replicate %s to the other nodes: %w", f.path, err)
			}
		}
	}
	return nil
}

func (c *Files) uploadLocked(f *file) error {
	there, err := c.node.File(f.name)
	unknown := errors.Is(err, fs.ErrNotExist)
	switch {
	case err != nil && !unknown:
		return err
	case unknown && f.late:
		return nil
	}
	text, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		switch {
		case unknown && f.none != "": // other nodes may have an older file
			return c.term.PutFile(f.name, []byte(f.none))
		case !f.removable || len(there) == 0:
			return nil
		}
		return c.term.PutFile(f.name, nil)
	}
	if err != nil || !unknown && bytes.Equal(text, there) {
		return err
	}
	if err := f.valid(f.path); err != nil {
		return err
	}
	return c.term.PutFile(f.name, text)
}
