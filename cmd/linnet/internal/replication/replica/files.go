package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// Files replicates the files of the data directory that are outside the store. The leader's files are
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
}

// Files returns the replicated files for a configuration.
func (m *Replica) Files(cfg *config.Config, log *slog.Logger) *Files {
	return newFiles(m.Node, cfg, log)
}

func newFiles(node *cluster.Node, cfg *config.Config, log *slog.Logger) *Files {
	c := &Files{node: node, log: log}
	for e := range datadir.Entries(datadir.Replicated) {
		f := &file{name: e.Name, path: e.Path(cfg.DataDir), valid: e.Validate, removable: e.Is(datadir.Removable), none: e.Empty}
		if e.Name == datadir.ACMEFile {
			f.valid = acme.CheckState
		}
		c.files = append(c.files, f)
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
	return wholefile.Replace(f.path, text, wholefile.Own)
}

// uploadAll uploads all files that differ from the cluster's copies.
func (c *Files) uploadAll() (err error) {
	for _, f := range c.files {
		err = errors.Join(err, c.upload(f.name))
	}
	return err
}

// upload replicates the current content of a file, and returns once a quorum has it on disk.
func (c *Files) upload(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.files {
		if f.name == name {
			if err := c.uploadLocked(f); err != nil {
				return fmt.Errorf("replicate %s to the other nodes: %w", f.path, err)
			}
		}
	}
	return nil
}

// replace gives a file a new content, once a quorum has that on disk.
func (c *Files) replace(name string, content []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.term.PutFile(name, content); err != nil {
		return notReplicated(err)
	}
	i := slices.IndexFunc(c.files, func(f *file) bool { return f.name == name })
	return wholefile.Replace(c.files[i].path, content, wholefile.Own)
}

func (c *Files) uploadLocked(f *file) error {
	there, err := c.node.File(f.name)
	unknown := errors.Is(err, fs.ErrNotExist)
	if err != nil && !unknown {
		return err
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
	if err := c.term.PutFile(f.name, text); err != nil {
		return notReplicated(err)
	}
	return nil
}
