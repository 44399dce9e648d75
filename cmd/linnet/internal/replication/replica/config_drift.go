package replica

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// entryCopyFile has the last entry that the node has seen. Only a check reads it, which cannot open a running node's log.
const entryCopyFile = "configuration.zip"

func (c *Configuration) saveEntryCopyLocked(raw []byte) {
	path := filepath.Join(c.dir(), entryCopyFile)
	if hasContent(path, raw) {
		return
	}
	if len(raw) == 0 || cmp.Or(os.MkdirAll(c.dir(), 0o700), wholefile.Replace(path, raw, wholefile.Own)) != nil {
		_ = os.Remove(path) // Preview reports that it is missing, whereas an old one would mislead
	}
}

func readEntryCopy(dataDir string) (*entry, error) {
	raw, err := os.ReadFile(filepath.Join(dataDir, datadir.CommittedDir, entryCopyFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil, errors.New("this node has not run this release in a cluster yet")
	}
	if err != nil {
		return nil, err
	}
	return decodeEntry(raw)
}

// readOwnFile returns the state that a node has once it has read a file.
func (e *entry) readOwnFile(f config.SharedFile, loaded *config.Config, sources map[string]*source) (revisions.OwnFile, error) {
	p, _ := e.partOf(f)
	if f.Path == "" {
		return historyOf(f, sources).Observe(f.Keys[0], p, revisions.SettingsOf(loaded), e.Version), nil
	}
	content, err := os.ReadFile(f.Path)
	return historyOf(f, sources).Observe(f.Keys[0], p, revisions.Of(content), e.Version), err
}

// compareFiles compares the committed files that are in effect with a node's own.
func (e *entry) compareFiles(inEffect *config.Config, sources map[string]*source) (d config.Drift) {
	for _, f := range inEffect.FilesInUse() {
		p, committed := e.partOf(f)
		if !committed {
			continue
		}
		if own, err := e.readOwnFile(f, nil, sources); err != nil {
			d = d.Plus(config.UnusableFile(f.Keys[0], f.Path))
		} else {
			d = d.Plus(p.Compare(f.Keys[0], f.Path, own.Content))
		}
	}
	return d
}

// Compare compares the committed files of the configuration in effect with those that were deployed to this node.
func (c *Configuration) Compare(inEffect *config.Config) config.Drift {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entry.compareFiles(inEffect, c.sources)
}

// Preview returns the differences that a data node would have after a reload with a configuration. It writes nothing.
func Preview(loaded *config.Config, validate func(*config.Config) error) (d config.Drift, err error) {
	e, errEntry := readEntryCopy(loaded.DataDir)
	sources, errSources := loadSources(loaded.DataDir)
	if err := cmp.Or(errEntry, errSources); err != nil {
		return d, err
	}
	settings := cmp.Or(sources[""], new(source))
	settings.readDefaults(loaded)
	p := Proposal{Defaults: settings.defaultEdits(e)}
	for _, f := range filesOf(loaded) {
		if own, err := e.readOwnFile(f, loaded, sources); err == nil { // validation reports the others
			old, _ := e.partOf(f)
			p.addEdits(f, old, own.Edits())
		}
	}
	if e, _, err = e.with(p); err != nil {
		return d, fmt.Errorf("a reload would fail: %w", err)
	}
	next, err := e.settingsFor(loaded)
	if err == nil {
		next, err = (&Configuration{dataDir: loaded.DataDir}).withChanges(next, e, validate)
	}
	if err != nil {
		return d, fmt.Errorf("a reload would fail: %w", err)
	}
	return next.DriftFrom(loaded).Plus(e.compareFiles(next, sources)), nil
}
