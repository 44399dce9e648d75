package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/errinfo"
)

// inputFile is a file that must exist, and the key that names it.
type inputFile struct{ key, name string }

// inputFiles returns the files that the broker reads, as opposed to those that it creates.
func (c *Config) inputFiles() (all []inputFile) {
	c.keys().walk("", func(path string, k *Key) {
		s, ok := k.Value.(*Scalar)
		isInput := strings.HasSuffix(k.Name, "_file") && !strings.HasPrefix(path, "profile.") || strings.HasPrefix(path, "tables[")
		if !ok || s.typeName != "path" || !isInput {
			return
		}
		if name := s.write(); name != "" && name != "off" {
			all = append(all, inputFile{path, name})
		}
	})
	return all
}

func (f inputFile) isMissing() bool {
	_, err := os.Stat(f.name)
	return errors.Is(err, fs.ErrNotExist)
}

// causes reports whether the file is missing and an error is about it.
func (f inputFile) causes(err error) bool {
	return f.isMissing() && slices.ContainsFunc(errinfo.All[*fs.PathError](err), func(failed *fs.PathError) bool {
		return filepath.Base(failed.Path) == filepath.Base(f.name)
	})
}

// MissingFiles takes the same arguments as Parse, and reports the files that are named but do not exist. It
// skips invalid settings, so it also works if Parse fails.
func MissingFiles(name string, text []byte, environ ...string) (missing Problems) {
	c, _ := parsePartly(currentFile, name, text, environ) // Parse reports these errors
	if c == nil {
		return nil
	}
	c.findBesideFile()
	for _, f := range c.inputFiles() {
		if !f.isMissing() {
			continue
		}
		if hint := c.pathHint(f); hint != "" {
			missing.Add(c.positionOf(f.key), f.key, "%s does not exist; %s", f.name, hint)
		} else {
			missing.Add(c.positionOf(f.key), f.key, "%s does not exist", f.name)
		}
	}
	return missing
}

// missingFileUnder returns the key, under the given one, of the missing file that caused an error. If there
// is none, it returns the given key.
func (c *Config) missingFileUnder(key string, err error) string {
	for _, f := range c.inputFiles() {
		if strings.HasPrefix(f.key, key+".") && f.causes(err) {
			return f.key
		}
	}
	return key
}

// WithPathHint adds a hint to an error about a missing file that would have been found if its path were
// relative to the configuration file. It returns other errors, and nil, unchanged.
func (c *Config) WithPathHint(err error) error {
	if _, hasHint := errors.AsType[pathHintError](err); err == nil || hasHint {
		return err
	}
	for _, f := range c.inputFiles() {
		if hint := c.pathHint(f); hint != "" && f.causes(err) {
			return pathHintError{err, hint}
		}
	}
	return err
}

type pathHintError struct {
	err  error
	hint string
}

func (e pathHintError) Error() string { return e.err.Error() + "\n  hint: " + e.hint }
func (e pathHintError) Unwrap() error { return e.err }

const relativePaths = "relative paths are resolved against the working directory, not the directory of the configuration file"

// pathHint explains why a missing file was not found, or returns "" if there is no likely reason.
func (c *Config) pathHint(f inputFile) string {
	if hasTilde(f.name) {
		return tildeAdvice
	}
	source := c.SourceFile()
	if source == "" || filepath.IsAbs(f.name) {
		return ""
	}
	dir := filepath.Dir(source)
	beside := filepath.Join(dir, f.name)
	if _, err := os.Stat(beside); err != nil {
		return ""
	}
	return fmt.Sprintf("%s; %s exists, so run linnet from %s or use absolute paths", relativePaths, beside, dir)
}

// findBesideFile uses the input files that are missing from the working directory, but exist relative to the
// configuration file. It does nothing if the broker's data is there too: the working directory is wrong then, and
// failing is better than starting without that data.
func (c *Config) findBesideFile() {
	dir := filepath.Dir(c.FileName)
	if c.FileName == "" || c.Imported != nil || !filepath.IsAbs(c.DataDir) && wasUsed(filepath.Join(dir, c.DataDir)) {
		return
	}
	found := map[string]string{}
	for _, f := range c.inputFiles() {
		if beside := filepath.Join(dir, f.name); !filepath.IsAbs(f.name) && c.positions[f.key].variable == "" && f.isMissing() && isPresent(beside) {
			found[f.key] = beside
		}
	}
	if len(found) > 0 {
		_ = c.Paths(func(key, path string) (string, error) { return cmp.Or(found[key], path), nil }) // any path is valid
	}
}
