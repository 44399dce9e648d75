package revisions

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// accessFile is a password or ACL file as it is on disk.
type accessFile struct {
	name, path string
	content    []byte
	err        error
}

// readAccessFiles reads the files of a configuration as the broker does. It skips pipes, which can be read only once.
func readAccessFiles(cfg *config.Config) (all []accessFile) {
	for _, shared := range cfg.FilesInUse() {
		f := accessFile{path: shared.Path}
		switch info, err := os.Stat(f.path); {
		case err == nil && !info.Mode().IsRegular():
			continue
		case isPasswordFile(shared.Keys[0]):
			f.name = config.GeneralPasswordFile
			f.content, f.err = textfile.Read(f.path)
		case strings.HasSuffix(shared.Keys[0], ".acl_file"):
			f.name = "access.acl_file"
			f.content, f.err = textfile.ReadUnchecked(f.path)
		default:
			continue
		}
		all = append(all, f)
	}
	return all
}

// StampedFiles returns the paths of a single broker's files that have a stamp. After a reset, those were edited in place or copied.
func StampedFiles(cfg *config.Config) (paths []string) {
	for _, f := range readAccessFiles(cfg) {
		if StampOf(f.content) != "" {
			paths = append(paths, f.path)
		}
	}
	return paths
}

// compare takes the content that the file has on disk.
func (h history) compare(path string, content []byte) config.Drift {
	return h.Part.Compare(h.Name, path, h.deployed(content))
}

// Compare compares the users and ACLs in effect with the deployed files. cfg is the configuration in effect.
func (a *AccessFiles) Compare(cfg *config.Config) (d config.Drift) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, f := range readAccessFiles(cfg) {
		switch h, known := a.histories[absolute(f.path)]; {
		case !known:
		case f.err != nil:
			d = d.Plus(config.UnusableFile(f.name, f.path))
		default:
			d = d.Plus(h.compare(f.path, f.content))
		}
	}
	return d
}

// PreviewAccessFiles returns the result of Compare after a start with a configuration. It writes nothing.
func PreviewAccessFiles(cfg *config.Config) (d config.Drift, err error) {
	a, err := OpenAccessFiles(cfg.DataDir, slog.New(slog.DiscardHandler))
	if err != nil {
		return d, err
	}
	files := readAccessFiles(cfg)
	a.inUse = map[string]bool{}
	for _, f := range files {
		a.inUse[absolute(f.path)] = true
	}
	for _, f := range files {
		if f.err == nil { // validation reports the others
			h, _ := a.historyLocked(f.name, absolute(f.path), f.content).read(f.content, false) // a refused file leaves it unchanged
			d = d.Plus(h.compare(f.path, f.content))
		}
	}
	return d, nil
}

// Overridden returns Part.Overridden for all files, without reading them.
func (a *AccessFiles) Overridden() (all []config.Difference) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for path, h := range a.histories {
		all = append(all, h.Part.Overridden(path)...)
	}
	return all
}

// ForgetOverridden applies Part.WithoutOverridden to all files.
func (a *AccessFiles) ForgetOverridden() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for path, h := range a.histories {
		h.Part = h.Part.WithoutOverridden()
		a.histories[path] = h
	}
	return a.writeLocked(a.histories)
}

// Reset writes the deployed content back to the files of a configuration, and forgets all other contents and files. The caller
// then reads the files again. After an error, they are as before.
func (a *AccessFiles) Reset(cfg *config.Config) (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var rewritten []accessFile
	defer func() {
		for i := 0; err != nil && i < len(rewritten); i++ {
			err = errors.Join(err, wholefile.Replace(rewritten[i].path, rewritten[i].content, wholefile.Kept))
		}
	}()
	next := map[string]history{}
	for _, f := range readAccessFiles(cfg) {
		key := absolute(f.path)
		if f.err != nil {
			return f.err
		}
		if a.editing[key] > 0 {
			return fmt.Errorf("a user in %s is being changed; try again", f.path)
		}
		next[key], err = a.historyLocked(f.name, key, f.content).reset(f.content)
		if err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
		if deployed := next[key].File.Content; !bytes.Equal(deployed, f.content) {
			if err := wholefile.Replace(f.path, deployed, wholefile.Kept); err != nil {
				return fmt.Errorf("write the deployed version back to %s: %w; deploy that file again", f.path, err)
			}
			rewritten = append(rewritten, f)
		}
	}
	if err := a.writeLocked(next); err != nil {
		return err
	}
	a.histories = next
	return nil
}
