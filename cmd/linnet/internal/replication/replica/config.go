package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// ConfigOptions connect a Configuration to the program.
type ConfigOptions struct {
	// Load reads this node's own configuration.
	Load func() (*config.Config, error)
	// Validate checks settings, and CheckFiles everything else that a start would.
	Validate, CheckFiles func(*config.Config) error
}

// Configuration is a data node's view of the cluster's committed configuration (config_entry.go). The broker reads
// copies of the committed files. The node's own files (config_sources.go) are only the input of proposals
// (config_proposals.go), which the leader validates and commits (config_leader.go).
type Configuration struct {
	node    *cluster.Node
	opts    ConfigOptions
	dataDir string
	log     func() *slog.Logger
	version atomic.Uint64 // of entry

	published atomic.Pointer[entry] // entry, for callers that may hold mu or not

	applying sync.Mutex                       // held while apply runs; taken before mu
	apply    func(Proposal) ([]string, error) // nil unless this node is serving as the leader

	mu       sync.Mutex
	entry    *entry
	read     uint64 // Node.FileChanges when entry was read, plus one
	readSum  string // the digest of what it was read from
	verified *entry // the last one that CheckEligible has accepted
	term     *cluster.Term
	unsaved  bool               // the leader could not commit entry yet
	current  *config.Config     // see Use
	copies   map[string]string  // by the path of the original
	sources  map[string]*source // by path; "" for the settings
	pairs    certificates.LastGood
	refusal  string    // why the last automatic proposal has failed
	leaderAt time.Time // when checkCompleteLocked last saw a leader or no quorum, or the start
	retryAt  time.Time
}

func newConfiguration(node *cluster.Node, cfg *config.Config, o ConfigOptions, log func() *slog.Logger) *Configuration {
	c := &Configuration{node: node, opts: o, dataDir: cfg.DataDir, log: log, entry: new(entry), current: cfg, copies: map[string]string{}}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaderAt = time.Now()
	_ = c.refreshLocked()            // CheckEligible reports it
	_ = os.RemoveAll(c.stagingDir()) // left by a crash
	pairsDir := filepath.Join(c.dir(), "certificates")
	_ = os.RemoveAll(pairsDir) // left by the previous process
	c.pairs.Save = func(original string, content []byte) (string, error) { return writeCopy(pairsDir, original, content) }
	c.openSourcesLocked()
	c.reportLocked()
	return c
}

func (c *Configuration) dir() string        { return filepath.Join(c.dataDir, datadir.CommittedDir) }
func (c *Configuration) stagingDir() string { return filepath.Join(c.dir(), "staging") }

func (c *Configuration) leadsLocked() bool { return c.term != nil && c.term.Err() == nil }

// optionalFile returns nil if a replicated file does not exist.
func (c *Configuration) optionalFile(name string) ([]byte, error) {
	content, err := c.node.File(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

// refreshLocked reads the entry if another node may have changed it.
func (c *Configuration) refreshLocked() error {
	changes := c.node.FileChanges() + 1
	if changes == c.read || c.leadsLocked() {
		return nil
	}
	raw, err := c.optionalFile(entryFile)
	users, usersErr := c.optionalFile(legacyUsersFile)
	if err := errors.Join(err, usersErr); err != nil {
		return fmt.Errorf("read the cluster's configuration: %w", err)
	}
	if sum := revisions.Digest(raw) + revisions.Digest(users); sum != c.readSum {
		e, err := decodeEntry(raw)
		if err != nil {
			return fmt.Errorf("read the cluster's configuration: %w", err)
		}
		c.setEntryLocked(e.withLegacyUsers(users))
		c.readSum = sum
		c.saveEntryCopyLocked(raw)
	}
	c.read = changes
	return nil
}

func (c *Configuration) setEntryLocked(e *entry) {
	c.entry, c.read, c.readSum, c.unsaved = e, 0, "", false
	c.version.Store(e.Version)
	c.published.Store(e)
}

// Exists reports whether this node has a committed configuration. It returns false on a nil receiver.
func (c *Configuration) Exists() bool { return c != nil && c.has(1) }

// Use records the configuration that is in effect, whose files are then watched.
func (c *Configuration) Use(cfg *config.Config) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.current = cfg
	files := filesOf(cfg)
	maps.DeleteFunc(c.sources, func(path string, _ *source) bool {
		return !slices.ContainsFunc(files, func(f config.SharedFile) bool { return f.Path == path })
	})
}

// Effective combines this node's own settings in cfg with the committed configuration. cfg may be an earlier result.
// Without a committed configuration, the node's own applies. On a nil receiver it returns cfg.
func (c *Configuration) Effective(cfg *config.Config) (*config.Config, error) {
	if c == nil {
		return cfg, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refreshLocked(); err != nil {
		return nil, err
	}
	return c.effectiveLocked(cfg)
}

// Preview is like Effective for a configuration that will not be applied. The result names this node's own files.
func (c *Configuration) Preview(cfg *config.Config) (*config.Config, error) {
	if c == nil {
		return cfg, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refreshLocked(); err != nil {
		return nil, err
	}
	next, err := c.entry.settingsFor(cfg)
	if err == nil {
		next, err = c.withChanges(next.WithCopies(c.copies), c.entry, c.opts.Validate)
	}
	if err != nil {
		return nil, err
	}
	return next.WithOwnFiles(), nil
}

func (c *Configuration) effectiveLocked(cfg *config.Config) (*config.Config, error) {
	base, err := c.entry.settingsFor(cfg)
	if err == nil {
		err = errors.Join(c.installLocked(c.current), c.installLocked(base))
	}
	if err != nil {
		return nil, err
	}
	return c.withChanges(base.WithCopies(c.copiesLocked(base)), c.entry, c.opts.Validate)
}

// copiesLocked returns the copies of the committed files, and of the last good version of each invalid certificate pair.
func (c *Configuration) copiesLocked(cfg *config.Config) map[string]string {
	copies := c.pairs.Substitutes(cfg)
	maps.Copy(copies, c.copies)
	return copies
}

// withChanges adds the run-time changes of an entry to the result of its settingsFor.
func (c *Configuration) withChanges(base *config.Config, e *entry, validate func(*config.Config) error) (*config.Config, error) {
	changes, err := config.DecodeStored(e.Changes)
	if _, committed := e.Parts[revisions.Settings]; !committed {
		changes, err = datadir.ChangesIn(c.dataDir).Load() // of a single broker that has become a node, or from a backup
	}
	if err != nil {
		return nil, err
	}
	next, err := base.WithStored(changes, validate)
	if err == nil {
		return next, nil
	}
	if reduced := base.WithoutPendingListeners(); reduced != nil { // a rolling deployment may add a listener along with its backend
		return reduced.WithStored(changes, validate)
	}
	return nil, err
}

// installLocked brings the copies of a configuration's files up to date.
func (c *Configuration) installLocked(cfg *config.Config) error {
	for _, f := range cfg.FilesInUse() {
		if p, committed := c.entry.partOf(f); committed {
			path, err := writeCopy(c.dir(), f.Path, p.Content)
			if err != nil {
				return err
			}
			c.copies[f.Path] = path
		}
	}
	return nil
}

// writeCopy keeps the base name of the original, which logs and explanations show.
func writeCopy(dir, original string, content []byte) (path string, err error) {
	path = filepath.Join(dir, revisions.Digest([]byte(original))[:12], filepath.Base(original))
	if hasContent(path, content) {
		return path, nil
	}
	if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
		err = wholefile.Replace(path, content, wholefile.Own)
	}
	if err != nil {
		return "", fmt.Errorf("write the cluster's version of %s: %w", original, err)
	}
	return path, nil
}

// validateLocked returns an error if this node could not serve with an entry. It puts nothing into effect, and the files
// that the result names may be gone.
func (c *Configuration) validateLocked(cfg *config.Config, e *entry) (*config.Config, error) {
	if err := e.checkListenerIDs(cfg); err != nil {
		return nil, err
	}
	before, errBefore := c.entry.settingsFor(cfg)
	after, err := e.settingsFor(cfg)
	if err = errors.Join(errBefore, err); err != nil {
		return nil, err
	}
	defer os.RemoveAll(c.stagingDir()) //nolint:errcheck // the next start tries again
	before, _, errBefore = c.stageLocked(before, c.entry)
	after, originals, err := c.stageLocked(after, e)
	if err = errors.Join(errBefore, err); err != nil {
		return nil, err
	}
	next, err := c.withChanges(after, e, c.opts.Validate)
	if err == nil {
		err = c.opts.CheckFiles(next)
	}
	if err == nil {
		err = certificates.CheckCRLsAdvance(before, next)
	}
	if err != nil {
		return nil, config.Reworded(err, strings.NewReplacer(originals...).Replace(err.Error()))
	}
	return next, nil
}

// stageLocked returns a configuration that reads an entry's files, and pairs of a temporary path and its original. It does
// not write to the copies that the broker reads, because cfg may use their names for other settings.
func (c *Configuration) stageLocked(cfg *config.Config, e *entry) (_ *config.Config, originals []string, err error) {
	copies := c.copiesLocked(cfg)
	for _, f := range cfg.FilesInUse() {
		if p, committed := e.partOf(f); committed && !hasContent(copies[f.Path], p.Content) {
			if copies[f.Path], err = writeCopy(filepath.Join(c.stagingDir(), strconv.FormatUint(e.Version, 10)), f.Path, p.Content); err != nil {
				return nil, nil, err
			}
			originals = append(originals, copies[f.Path], f.Path)
		}
	}
	return cfg.WithCopies(copies), originals, nil
}

func hasContent(path string, content []byte) bool {
	present, err := os.ReadFile(path)
	return err == nil && bytes.Equal(present, content)
}

// CheckEligible returns an error if this node could not lead. It can if its own settings fit the committed
// configuration, or the one that a majority has started with: a deployment may have changed both.
func (c *Configuration) CheckEligible(cfg *config.Config) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refreshLocked(); err != nil {
		return err
	}
	next, err := c.validateLocked(cfg, c.entry)
	if err == nil {
		c.verified = c.entry
		return c.checkCompleteLocked(next)
	}
	c.verified = nil
	if deployed, changed, _ := c.entry.with(c.deployedLocked()); changed != nil {
		err = c.checkDeployedLocked(cfg, c.entry, deployed)
	}
	return err
}

// checkDeployedLocked returns an error if a new leader must not replace an entry with one that has the deployed files.
func (c *Configuration) checkDeployedLocked(cfg *config.Config, e, deployed *entry) error {
	if _, err := c.validateLocked(cfg, deployed); err != nil {
		return err
	}
	return c.checkEntryLocked(cfg, e, cfg, deployed)
}

// incompleteDelay is how long a node that would skip a stored change leaves an election to the others.
const incompleteDelay = 10 * time.Second

// checkCompleteLocked returns an error if a stored change does not fit this node's own settings. It may fit those of no
// node, so that counts only as long as another node leads, or is likely to.
func (c *Configuration) checkCompleteLocked(cfg *config.Config) error {
	if leader, _ := c.node.Leader(); leader != "" || !c.node.ReachesMajority() {
		c.leaderAt = time.Now()
	}
	for _, s := range cfg.StoredStatus() {
		if s.Err != nil && time.Since(c.leaderAt) < incompleteDelay {
			return fmt.Errorf(`the stored change %s does not fit this node's own settings; fix those, or run "linnet config reset %[1]s"`, s.ID())
		}
	}
	return nil
}
