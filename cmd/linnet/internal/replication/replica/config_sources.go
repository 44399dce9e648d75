package replica

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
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
	revisions.OwnFile
	Keys  []string `json:"keys,omitempty"`  // the settings that name it
	Empty bool     `json:"empty,omitempty"` // the configuration file has always been empty
	// Listeners are those of the committed settings, for CheckListenerIDs.
	Listeners map[string]*config.ListenerAccess `json:"listeners,omitempty"`
	// BaseDefaults is to the explicit defaults of the settings what Base is to a file. It is nil until they are first read.
	BaseDefaults []string `json:"defaults,omitzero"`

	defaults []string // in the file now
	watcher  *filewatch.Watcher
	err      error // why it cannot be read
	arrived  arrival
	observed *entry // the last one that OwnFile was compared with
	matches  bool   // it had the committed content then

	differsSince time.Time
	problem      string // as reported; "" if there is none, or the file has changed since
}

// arrival is when a file got its content. It determines when the file's edits are proposed without a reload.
type arrival int

const (
	whileFollowing arrival = iota // once a majority has the file, unless it is the configuration file
	atStart                       // once a majority has the file
	whileLeading                  // at once, unless it is the configuration file
)

// isDeployed reports whether the file counts toward such a majority. A running node first leaves it to the leader. If it
// has never had the committed content, its file may be an older version that has arrived late.
func (s *source) isDeployed(committed revisions.Part) bool {
	if s == nil || s.err != nil {
		return false
	}
	overdue := s.isOverdue() && s.Keys[0] != revisions.Settings && s.Base != nil
	return s.arrived == atStart || overdue && committed.Digest == s.Base.Digest
}

// isOverdue reports whether the file has differed from the committed one for longer than a deployment takes.
func (s *source) isOverdue() bool {
	return !s.differsSince.IsZero() && time.Since(s.differsSince) >= differenceGrace
}

// settingsFile stands for the committed settings of the node's own configuration.
var settingsFile = config.SharedFile{Keys: []string{revisions.Settings}}

// filesOf returns the shared files of a configuration, preceded by settingsFile.
func filesOf(cfg *config.Config) []config.SharedFile {
	return append([]config.SharedFile{settingsFile}, cfg.SharedFiles()...)
}

// openSourcesLocked reads the files that the node starts with.
func (c *Configuration) openSourcesLocked() {
	saved, err := loadSources(c.dataDir)
	c.sources = map[string]*source{}
	for _, f := range filesOf(c.current) {
		s := &source{OwnFile: historyOf(f, saved)}
		if p, _ := c.entry.partOf(f); s.Content == nil && s.Digest == p.Digest { // release 0.5 saves only digests
			s.Content = p.Content
		}
		if old := saved[f.Path]; old != nil {
			s.Empty = old.Empty || old.Keys == nil
			s.BaseDefaults = old.BaseDefaults
		}
		c.sources[f.Path] = s
		if c.readLocked(f, nil); err != nil || c.entry.Version == 0 { // its history is unknown, or refers to the cluster before a restore
			s.Since, s.Base, s.observed, s.BaseDefaults = 0, nil, nil, s.defaults
		}
		s.arrived = atStart
		c.removeMovedUsersLocked(f)
	}
	c.saveSourcesLocked()
}

func loadSources(dataDir string) (saved map[string]*source, err error) {
	raw, err := os.ReadFile(filepath.Join(dataDir, datadir.CommittedDir, sourcesFile))
	if err == nil {
		err = json.Unmarshal(raw, &saved)
	}
	return saved, err
}

// historyOf returns what is known about the file of a setting. Naming another file counts as an edit of the previous one.
func historyOf(f config.SharedFile, sources map[string]*source) revisions.OwnFile {
	for _, path := range append([]string{f.Path}, slices.Sorted(maps.Keys(sources))...) {
		if s := sources[path]; s != nil && slices.Contains(s.Keys, f.Keys[0]) {
			return s.OwnFile
		}
	}
	return cmp.Or(sources[f.Path], new(source)).OwnFile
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
		c.log().Warn("cannot record the history of this node's configuration files", "err", err)
	}
}

// readLocked reads a source, and reports whether its state has changed. The settings come from loaded, unless that is nil.
func (c *Configuration) readLocked(f config.SharedFile, loaded *config.Config) (changed bool) {
	s := cmp.Or(c.sources[f.Path], new(source))
	c.sources[f.Path], s.Keys = s, f.Keys
	if s.watcher == nil || s.watcher.Settled(time.Now().Add(time.Hour)) {
		s.problem, c.retryAt = "", time.Time{}
	}
	s.watcher = filewatch.New(0, cmp.Or(f.Path, c.current.SourceFile()))
	var read revisions.Revision
	if read, s.err = c.readContentLocked(f.Path, loaded); s.err != nil {
		return false
	}
	if read.Digest != s.Digest {
		if s.arrived, s.problem = whileFollowing, ""; c.leadsLocked() {
			s.arrived = whileLeading
		}
	}
	return c.observeLocked(f, s, read)
}

func (c *Configuration) observeLocked(f config.SharedFile, s *source, read revisions.Revision) (changed bool) {
	p, _ := c.entry.partOf(f)
	before := *s
	s.Listeners = p.Listeners
	s.OwnFile, s.observed = s.Observe(f.Keys[0], p, read, c.entry.Version), c.entry
	s.matches = p.Digest == read.Digest
	s.settleDefaults(c.entry)
	return !slices.Equal(s.BaseDefaults, before.BaseDefaults) || s.Digest != before.Digest || s.Base != before.Base || !reflect.DeepEqual(s.Listeners, before.Listeners)
}

func (c *Configuration) readContentLocked(path string, loaded *config.Config) (_ revisions.Revision, err error) {
	if path != "" {
		content, err := os.ReadFile(path)
		return revisions.Of(content), err
	}
	if info, err := os.Stat(c.current.SourceFile()); loaded == nil && err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		loaded = c.current
	}
	if loaded == nil {
		if loaded, err = c.opts.Load(); err != nil {
			return revisions.Revision{}, err
		}
	}
	read := revisions.SettingsOf(loaded.WithoutStored())
	switch before := c.sources[path]; {
	case loaded.Cluster.Address == "" && c.current.Cluster.Address != "":
		return read, ErrNoClusterSection
	case loaded.FileIsEmpty() && before.Digest != "" && !before.Empty:
		return read, config.ErrEmptyFile
	}
	c.sources[path].Empty = loaded.FileIsEmpty()
	c.sources[path].readDefaults(loaded)
	return read, nil
}

// ErrNoClusterSection is the error for the reload of a node whose file is probably incomplete, or another broker's.
var ErrNoClusterSection = errors.New("the configuration lacks this node's cluster section; restore it, or restart the node if it is meant to leave the cluster")

// rereadLocked is readLocked for a running node.
func (c *Configuration) rereadLocked(f config.SharedFile, loaded *config.Config) *source {
	if c.readLocked(f, loaded) {
		c.saveSourcesLocked()
	}
	return c.sources[f.Path]
}

// scanLocked reads the files that have changed and are no longer being written.
func (c *Configuration) scanLocked() {
	for _, f := range filesOf(c.current) {
		if s := c.sources[f.Path]; s == nil || s.watcher.Settled(time.Time{}) || s.err != nil && f.Path != "" {
			c.rereadLocked(f, nil)
		}
		c.updateOwnFileLocked(f)
	}
}

// updateOwnFileLocked compares a file with the current entry.
func (c *Configuration) updateOwnFileLocked(f config.SharedFile) {
	s := c.sources[f.Path]
	if s.observed == c.entry {
		return
	}
	if c.observeLocked(f, s, s.Revision) {
		c.saveSourcesLocked()
	}
	c.removeMovedUsersLocked(f)
}

// reportLocked tells the other nodes which of this node's files differ from the committed ones.
func (c *Configuration) reportLocked() {
	started, problems := map[string]cluster.StartedWith{}, []string{}
	for _, f := range filesOf(c.current) {
		s := c.sources[f.Path]
		p, _ := c.entry.partOf(f)
		if s.err == nil && s.matches {
			s.differsSince, s.problem = time.Time{}, ""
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
		if s.problem == "" && s.isOverdue() {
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
	if err := c.pairs.Check(c.current); err != nil {
		problems = append(problems, "the previous certificate stays in effect until this node restarts: "+err.Error())
	}
	problems = append(problems, c.restoreProblemsLocked()...)
	if s := c.sources[""]; s.startedWithDefaultEdits(c.entry) {
		started[defaultsName] = cluster.StartedWith{Digest: s.defaultsDigest()}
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
	advice := overrideAdvice
	p, _ := c.entry.partOf(f)
	if _, v, _ := p.Decide(f.Keys[0], s.Edits(), 0); v == revisions.New {
		advice = `deploy the current file, or run "linnet reload" on this node to commit its edits`
	}
	c.log().Warn("a file differs from the cluster's committed version, which stays in effect", "file", name, "version", c.entry.Version)
	return name + " differs from the committed version, which stays in effect; " + advice
}

// entryWithLocked returns the entry that would result from committing a file, whatever its age.
func (c *Configuration) entryWithLocked(f config.SharedFile, s *source) *entry {
	var p Proposal
	p.add(f, s.Override(c.entry.Version+1))
	e, _, _ := c.entry.with(p)
	return e
}
