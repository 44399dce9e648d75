package replica

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/internal/wholefile"
)

const (
	sourcesFile = "sources.json" // the exported fields of each source, by path

	// differenceGrace is how long a file may differ before that is reported, since deployments take time.
	differenceGrace = 2 * time.Second
)

// source is one of this node's own files.
type source struct {
	Digest string `json:"digest"`
	Since  uint64 `json:"since"` // the committed version when the node first saw this content

	watcher *filewatch.Watcher
	content []byte
	err     error  // why it cannot be read
	written uint64 // like Since, but it also advances if the same content is written again
	whole   string // of the settings: a digest that includes the node's own
	started bool   // the node was started with this content
	edited  bool   // the content has changed while this node was the leader
	base    string // the last committed digest that the file has matched
	missed  bool   // a valid password, ACL or CRL file still differs after differenceGrace, so the leader may have missed it

	differsSince time.Time
	problem      string // as reported; "" if there is none, or the file has changed since
}

// isDeployed reports whether the file counts toward the majority that commits it without a reload. If a running node
// has never had the committed content, its file may be an older version that has arrived late.
func (s *source) isDeployed(committed part) bool {
	return s != nil && s.err == nil && (s.started || s.missed && s.base == committed.Digest)
}

// filesOf returns the shared files of a configuration, preceded by its settings, whose path is "".
func filesOf(cfg *config.Config) []config.SharedFile {
	return append([]config.SharedFile{{Keys: []string{settingsPart}}}, cfg.SharedFiles()...)
}

// openSourcesLocked reads the files that the node starts with.
func (c *Configuration) openSourcesLocked() {
	var saved map[string]source
	raw, err := os.ReadFile(filepath.Join(c.dir(), sourcesFile))
	if err == nil {
		err = json.Unmarshal(raw, &saved)
	}
	c.sources = map[string]*source{}
	for _, f := range filesOf(c.current) {
		s, known := saved[f.Path]
		c.sources[f.Path] = &s
		if c.readLocked(f.Path, nil); err != nil || c.entry.Version == 0 { // its age is unknown, or refers to the cluster before a restore
			s.Since = 0
		}
		for path := range saved {
			if !known && saved[path].Digest == s.Digest { // only its name has changed
				s.Since = min(s.Since, saved[path].Since)
			}
		}
		s.written, s.started = s.Since, true
	}
	c.saveSourcesLocked()
}

func (c *Configuration) saveSourcesLocked() {
	raw, err := json.Marshal(c.sources)
	if err == nil {
		err = os.MkdirAll(c.dir(), 0o700)
	}
	if err == nil {
		err = wholefile.Replace(filepath.Join(c.dir(), sourcesFile), raw, wholefile.Own)
	}
	if err != nil {
		c.log().Warn("cannot record the age of this node's configuration files", "err", err)
	}
}

// readLocked reads a source, and reports whether its content has changed. The settings come from loaded, unless that is nil.
func (c *Configuration) readLocked(path string, loaded *config.Config) (changed bool) {
	s := cmp.Or(c.sources[path], new(source))
	c.sources[path] = s
	written, whole := s.written, s.whole
	if s.watcher == nil || s.watcher.Settled(time.Now().Add(time.Hour)) {
		s.written, s.problem, c.retryAt = c.entry.Version, "", time.Time{}
	}
	s.watcher = filewatch.New(0, cmp.Or(path, c.current.SourceFile()))
	content, sum, err := c.readContentLocked(path, loaded)
	if err != nil || s.whole != whole { // an edit of the node's own settings must not revert the cluster's
		s.written = written
	}
	if s.err = err; err != nil {
		return false
	}
	if s.content = content; sum == s.Digest {
		return false
	}
	s.Digest, s.Since, s.written = sum, c.entry.Version, c.entry.Version
	s.started, s.missed, s.edited, s.problem = false, false, path != "" && c.leadsLocked(), ""
	return true
}

func (c *Configuration) readContentLocked(path string, loaded *config.Config) (content []byte, sum string, err error) {
	if path != "" {
		content, err = os.ReadFile(path)
		return content, digest(content), err
	}
	if info, err := os.Stat(c.current.SourceFile()); loaded == nil && err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		loaded = c.current
	}
	if loaded == nil {
		if loaded, err = c.opts.Load(); err != nil {
			return nil, "", err
		}
	}
	loaded = loaded.WithoutStored()
	c.sources[path].whole = digest([]byte(loaded.File()))
	return []byte(loaded.CommittedSettings()), digest([]byte(loaded.ComparableSettings())), nil
}

// rereadLocked is readLocked for a running node.
func (c *Configuration) rereadLocked(path string, loaded *config.Config) *source {
	if c.readLocked(path, loaded) {
		c.saveSourcesLocked()
	}
	return c.sources[path]
}

// trackRenameLocked sets the age of a file if its setting has named another one so far. It is new unless it has the same content.
func (c *Configuration) trackRenameLocked(f config.SharedFile, s *source) {
	for _, before := range c.current.SharedFiles() {
		old := c.sources[before.Path]
		if old == nil || before.Path == f.Path || !slices.Contains(before.Keys, f.Keys[0]) {
			continue
		}
		if s.Since, s.written = c.entry.Version, c.entry.Version; s.Digest == old.Digest {
			s.Since, s.written = old.Since, old.written
		}
		c.saveSourcesLocked()
	}
}

// scanLocked reads the files that have changed and are no longer being written.
func (c *Configuration) scanLocked() {
	for _, f := range filesOf(c.current) {
		if s := c.sources[f.Path]; s == nil || s.watcher.Settled(time.Time{}) || s.err != nil && f.Path != "" {
			c.rereadLocked(f.Path, nil)
		}
		c.updateOwnFileLocked(f)
	}
	c.catchUpFileLocked()
}

// updateOwnFileLocked writes the API's changes to this node's password file, so that a later edit does not undo them. It
// never overwrites an edit. A file that cannot be written is reported as different.
func (c *Configuration) updateOwnFileLocked(f config.SharedFile) {
	p, _ := c.entry.partOf(f)
	isBehind := func(s *source) bool {
		return os.IsNotExist(s.err) || s.err == nil && s.Digest != p.Digest && (!p.isNew(s.Digest, s.Since) || s.started && s.Digest == p.Deployed)
	}
	s := c.sources[f.Path]
	if !p.Managed || !isBehind(s) || s.err == nil && wholefile.Replaceable(f.Path) != nil || !isBehind(c.rereadLocked(f.Path, nil)) {
		return
	}
	if c.mayBeLegacyEditLocked(f) && (!c.node.ReachesMajority() || c.hasLegacyNodes()) { // an edit may have restored the deployed content
		return
	}
	if wholefile.Replace(f.Path, p.content, wholefile.Kept) == nil || wholefile.Replace(f.Path, p.content, wholefile.Own) == nil {
		c.rereadLocked(f.Path, nil)
		c.log().Debug("password file updated from the cluster", "file", f.Path)
	}
}

// reportLocked tells the other nodes which of this node's files differ from the committed ones.
func (c *Configuration) reportLocked() {
	started, problems := map[string]cluster.StartedWith{}, []string{}
	for _, f := range filesOf(c.current) {
		s := c.sources[f.Path]
		p, _ := c.entry.partOf(f)
		if s.err == nil && s.Digest == p.Digest {
			s.differsSince, s.problem, s.base = time.Time{}, "", p.Digest
			continue
		}
		for _, key := range f.Keys {
			if s.isDeployed(p) {
				started[key] = cluster.StartedWith{Digest: s.Digest, Since: s.Since}
			}
		}
		if s.differsSince.IsZero() || c.entry.Version == 0 {
			s.differsSince = time.Now()
		}
		if s.problem == "" && time.Since(s.differsSince) >= differenceGrace {
			if c.hasOnlyStoredChangesLocked(f, s) {
				s.differsSince = time.Now()
			} else {
				s.problem = c.diagnoseLocked(f, s)
			}
		}
		if s.problem != "" {
			problems = append(problems, s.problem)
		}
	}
	c.node.SetStartedWith(started)
	c.node.SetConfigProblem(strings.Join(problems, "; "))
}

// diagnoseLocked logs and describes a difference. Only the log has the error, which may quote a secret.
func (c *Configuration) diagnoseLocked(f config.SharedFile, s *source) string {
	name, err := cmp.Or(f.Path, c.current.SourceFile(), "this node's configuration"), s.err
	if _, committed := c.entry.partOf(f); !committed {
		return fmt.Sprintf("%s is not replicated; reload this node, and keep all password, ACL and CRL files under %d MiB in total", name, maxEntryBytes>>20)
	}
	if err == nil {
		_, err = c.validateLocked(c.current, c.entryWithLocked(f, s))
	}
	if err != nil {
		c.log().Error("a file is invalid; the cluster's committed version stays in effect", "file", name, "err", err)
		return name + " is invalid, so the committed version stays in effect; fix the error in the node's log"
	}
	s.missed = f.Path != ""
	c.log().Warn("a file differs from the cluster's committed version, which stays in effect", "file", name, "version", c.entry.Version)
	return name + ` differs from the committed version, which stays in effect; deploy the current file, or save this one and run "linnet reload" on this node to commit it`
}

// entryWithLocked returns the entry that would result from committing a file, whatever its age.
func (c *Configuration) entryWithLocked(f config.SharedFile, s *source) *entry {
	var p Proposal
	p.add(f, proposed{s.content, s.Digest, c.entry.Version + 1})
	e, _ := c.entry.with(p)
	return e
}
