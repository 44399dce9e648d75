package replica

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// Lists replicates the rules, bridges and histories of the configuration file. A list is replicated once the management
// API has changed it; from then on the leader also publishes the manual edits that it applies.
//
// Each node writes each version to its own file once, so a later manual edit survives a restart. A node that cannot
// write its file uses the cluster's version from memory, and publishes nothing over it. Outside a cluster, Lists is nil.
type Lists struct {
	node interface {
		File(name string) ([]byte, error)
		FileChanges() uint64
		SetConfigProblem(err error)
	}
	marker string // the path of installedFile
	check  func(*config.Config) error
	log    *slog.Logger

	seen   uint64    // FileChanges at the last Poll
	polled time.Time // when Poll last called Sync

	mu      sync.Mutex
	put     func(name string, content []byte) error // nil until this node leads
	problem error                                   // of the last Sync
}

const (
	listsFile     = "config-lists"      // in the cluster: the YAML of each replicated list
	installedFile = "config-lists.json" // in the data directory: digests of the versions that were written to the file

	listRetryInterval = 10 * time.Second
)

// byList is the content of both files, in JSON.
type byList map[config.List]string

func decodeByList(text []byte, err error) (byList, error) {
	all := byList{}
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	return all, err
}

func digest(section string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(section))) }

// Lists returns the replicated lists. check returns an error if this node could not start with a configuration.
func (m *Replica) Lists(cfg *config.Config, check func(*config.Config) error, log *slog.Logger) *Lists {
	return &Lists{node: m.Node, marker: filepath.Join(cfg.DataDir, installedFile), check: check, log: log}
}

// Begin is called when this node becomes the leader. It returns the configuration to serve with.
func (l *Lists) Begin(term *cluster.Term, cfg *config.Config) *config.Config {
	l.mu.Lock()
	l.put = term.PutFile
	l.mu.Unlock()
	cfg = l.Sync(cfg)
	if err := l.Publish(cfg); err != nil {
		l.log.Warn("cannot replicate rules, bridges or histories", "err", err)
	}
	return cfg
}

// Poll is Sync for a follower, and cheap if nothing has changed. It must be called from one goroutine.
func (l *Lists) Poll(cfg *config.Config) *config.Config {
	changes := l.node.FileChanges()
	if changes == l.seen && !l.polled.IsZero() && (l.Problem() == nil || time.Since(l.polled) < listRetryInterval) {
		return cfg
	}
	l.seen, l.polled = changes, time.Now()
	return l.Sync(cfg)
}

// Problem returns why this node's file lacks the cluster's lists, or nil.
func (l *Lists) Problem() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.problem
}

// Sync writes new versions of the lists to this node's file, and returns cfg or a copy that has them. It logs errors.
func (l *Lists) Sync(cfg *config.Config) *config.Config {
	if l == nil {
		return cfg
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	next, err := l.syncLocked(cfg)
	if err != nil && (l.problem == nil || l.problem.Error() != err.Error()) {
		l.log.Error("cannot update the configuration file from the cluster", "err", err)
	}
	l.problem = err
	l.node.SetConfigProblem(err)
	return next
}

func (l *Lists) syncLocked(cfg *config.Config) (*config.Config, error) {
	const rejected = "this node cannot use the cluster's rules, bridges or histories, and keeps its own: %w"
	sections, err := decodeByList(l.node.File(listsFile))
	if err != nil {
		return cfg, fmt.Errorf(rejected, err)
	}
	installed, _ := decodeByList(os.ReadFile(l.marker)) // if it is damaged, the lists are written again
	next, pending := cfg, map[config.List]*config.ListText{}
	for _, list := range config.Lists {
		section, replicated := sections[list]
		if !replicated || installed[list] == digest(section) {
			continue
		}
		text, err := config.ReadList(list, "the cluster's "+string(list), []byte(section))
		if err = errors.Join(err, list.CheckNoVariables(cfg)); err != nil {
			return cfg, fmt.Errorf(rejected, err)
		}
		if pending[list] = text; !text.Matches(next) {
			next = text.With(next)
		}
	}
	if len(pending) == 0 {
		return cfg, nil
	}
	if err := l.check(next.Clone()); err != nil {
		return cfg, fmt.Errorf(rejected, err)
	}
	if err = install(cfg, pending); err == nil {
		err = l.markInstalled(sections)
	}
	if err != nil {
		_ = l.forget(installed, pending) // the earlier error is the one to report
		return next, fmt.Errorf("this node uses the cluster's rules, bridges and histories, but cannot save them: %w", err)
	}
	l.log.Info("configuration file updated from the cluster", "file", cfg.FileName, "changed", slices.Sorted(maps.Keys(pending)))
	return next, nil
}

// install replaces lists in the configuration file, all or none.
func install(cfg *config.Config, sections map[config.List]*config.ListText) error {
	raw, err := cfg.ReadFile()
	if err != nil {
		return err
	}
	differs := false
	for _, list := range slices.Sorted(maps.Keys(sections)) {
		text, err := config.ReadList(list, cfg.FileName, raw)
		if err != nil {
			return err
		}
		if text.Matches(sections[list].With(cfg)) {
			continue
		}
		if text, err = text.ReplaceSection(sections[list]); err != nil {
			return err
		}
		raw, differs = text.Bytes(), true
	}
	if !differs {
		return nil
	}
	if err := cfg.CheckWritable(); err != nil {
		return err
	}
	return cfg.ReplaceFile(raw)
}

func (l *Lists) markInstalled(sections byList) error {
	digests := byList{}
	for list, section := range sections {
		digests[list] = digest(section)
	}
	return l.writeMarker(digests)
}

// forget removes the digests of lists that are used from memory, so that a return to the installed version is applied too.
func (l *Lists) forget(installed byList, pending map[config.List]*config.ListText) error {
	before := len(installed)
	if maps.DeleteFunc(installed, func(list config.List, _ string) bool { return pending[list] != nil }); len(installed) == before {
		return nil
	}
	return l.writeMarker(installed)
}

func (l *Lists) writeMarker(digests byList) error {
	text, err := json.Marshal(digests)
	if err != nil {
		return err
	}
	return wholefile.Replace(l.marker, text, wholefile.Own)
}

// Propose replicates a list that the API is about to save, and returns once a quorum has it. After an error, Raft may
// still commit it, but never after a later change; Sync then installs it as on any other node.
func (l *Lists) Propose(list config.List, text *config.ListText) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	sections, err := decodeByList(l.node.File(listsFile))
	if err != nil {
		return err
	}
	if sections[list], err = text.Section(); err != nil {
		return err
	}
	if err := l.putLocked(sections); err != nil {
		return fmt.Errorf("%w: %w; when the cluster is healthy, check whether it has the change, and repeat it if not", restext.ErrNotReplicated, err)
	}
	return nil
}

func (l *Lists) putLocked(sections byList) error {
	content, err := json.Marshal(sections)
	if err == nil {
		err = l.put(listsFile, content)
	}
	if errors.Is(err, kv.ErrFenced) {
		return errors.New("this node has lost its quorum or its leadership")
	}
	return err
}

// Publish updates the replicated lists from the leader's running configuration, and returns once a quorum has them.
func (l *Lists) Publish(cfg *config.Config) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.publishLocked(cfg); err != nil {
		return fmt.Errorf("the change applies to this node, but was not replicated to the others; repeat it when the cluster is healthy: %w", err)
	}
	return nil
}

func (l *Lists) publishLocked(cfg *config.Config) error {
	before, err := decodeByList(l.node.File(listsFile))
	if err != nil || l.problem != nil {
		return err
	}
	sections := maps.Clone(before)
	for _, list := range config.Lists {
		if _, replicated := before[list]; !replicated {
			continue
		}
		text, _, err := list.Read(cfg)
		if err != nil {
			return err
		}
		if !text.Matches(cfg) { // the file has been edited since, and the next reload publishes that
			continue
		}
		if sections[list], err = text.Section(); err != nil {
			return err
		}
	}
	if maps.Equal(before, sections) {
		return nil
	}
	if err := l.putLocked(sections); err != nil {
		return err
	}
	return l.markInstalled(sections)
}
