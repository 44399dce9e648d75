package backups

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/payload"
)

const rememberKeySetting = "access.remember_key_file"

// collection holds the contents of an archive other than the store. The broker has these files in memory anyway.
type collection struct {
	Manifest
	files map[string][]byte // by entry name

	config             *config.Config
	dataDir, configDir string // absolute
}

// collect reads the files of a broker. It follows symbolic links, as the broker does.
func collect(cfg *config.Config) (*collection, error) {
	c := &collection{
		config: cfg, files: map[string][]byte{},
		Format: archiveFormat, Release: cli.Release(), Created: time.Now().UTC().Truncate(time.Second), Engine: cfg.Store.Engine,
		Imported: cfg.Imported != nil, Paths: map[string]string{},
		Secrets: slices.DeleteFunc(cfg.SecretKeys(), func(key string) bool { return strings.HasPrefix(rememberKeySetting, key) }),
		Omitted: []string{
			"TLS session ticket keys, which are generated again, and access.remember_key",
			"logs, other backups, and the output of file bridges",
			"files that the configuration does not name, such as ca.key in a CA's directory",
		},
	}
	file := cfg.FileName
	if c.Imported {
		file = cfg.Imported.File
	}
	c.dataDir, c.configDir = absolute(cfg.DataDir), absolute(filepath.Dir(file))
	if cfg.Access.UserDatabase && hasLocalStore(c.Engine) {
		c.Secrets = append(c.Secrets, "the password hashes of the user database")
	}
	if hasLocalStore(c.Engine) {
		c.Secrets = append(c.Secrets, "the private key of the broker's own CA, if it has one")
	}
	if c.Engine == config.Redis {
		c.Omitted = slices.Insert(c.Omitted, 0, `THE STORE, with all sessions, messages and database users: it is in Redis, so back it up with "redis-cli BGSAVE"`)
	}
	if cfg.Cluster.Address != "" {
		c.Omitted = append(c.Omitted, "the configuration files and certificates of the other nodes")
	}
	c.addConfigFile(file)
	return c, errors.Join(c.addSettings(), c.addData())
}

func hasLocalStore(engine string) bool { return engine != config.Redis && engine != config.None }

// absolute returns path unchanged if there is no working directory, in which case it cannot be opened either.
func absolute(path string) string {
	abs, _ := filepath.Abs(path)
	return cmp.Or(abs, path)
}

// Under returns the name of path relative to dir, with slashes, if it is there.
func Under(dir, path string) (string, bool) {
	rel, err := filepath.Rel(absolute(dir), absolute(path))
	return filepath.ToSlash(rel), err == nil && filepath.IsLocal(rel)
}

// entryOf returns the area that a file belongs to, and its name there.
func (c *collection) entryOf(path string) (area, name string) {
	if name, ok := Under(c.dataDir, path); ok {
		return dataArea, name
	}
	if name, ok := Under(c.configDir, path); ok {
		return configArea, name
	}
	return externalEntry(path)
}

func externalEntry(path string) (area, name string) {
	path = absolute(path)
	volume := filepath.VolumeName(path)
	return externalArea, strings.TrimLeft(filepath.ToSlash(strings.TrimSuffix(volume, ":")+path[len(volume):]), "/")
}

func (c *collection) add(entry, path string) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() && path != os.DevNull { // reading a pipe may never end
		return fmt.Errorf("%s is not a regular file", path)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if other, ok := c.files[entry]; ok && !bytes.Equal(other, content) || !isLocal(entry) {
		return fmt.Errorf("%s cannot be archived as %q; try again, or rename it", path, entry)
	}
	c.files[entry] = content
	return nil
}

// addConfigFile adds the operator's file, for its comments. A restore does not depend on it.
func (c *collection) addConfigFile(file string) {
	if file == "" {
		return
	}
	area, name := c.entryOf(file)
	if err := c.add(area+name, file); err != nil {
		c.Omitted = append(c.Omitted, "the comments of the configuration file: "+err.Error())
		return
	}
	c.ConfigFile = area + name
	if c.config.Access.RememberKey.Inline() != "" {
		delete(c.files, c.ConfigFile)
		c.Omitted = append(c.Omitted, "the comments of the configuration file, which may contain access.remember_key")
	}
}

// addSettings adds the settings that are in effect, without the stored changes, and the files that they name.
func (c *collection) addSettings() error {
	settings := c.config.WithoutStored().WithOwnFiles().Clone()
	settings.Imported, settings.Store.MosquittoDB = nil, "" // its data is in the store
	if settings.Access.RememberKey.Inline() != "" {
		settings.Access.RememberKey = config.SecretInFile(filepath.Join(c.configDir, "remember-key"))
	}
	c.files[settingsEntry] = []byte(settings.File())
	if _, err := config.Parse(settingsEntry, c.files[settingsEntry]); err != nil {
		return fmt.Errorf("the configuration could not be restored: %w", err)
	}
	inUse := map[string]bool{} // a stored change may have removed a setting
	_ = c.config.WithOwnFiles().Clone().Paths(func(key, path string) (string, error) {
		inUse[path] = inUse[path] || !strings.HasPrefix(key, "access.dynamic_security.") && key != "access.initial_users_file" // those are read once
		return path, nil
	})
	return settings.Paths(func(key, path string) (string, error) {
		if err := c.addPath(key, path); err != nil && (inUse[path] || !errors.Is(err, fs.ErrNotExist)) {
			return "", fmt.Errorf("%s: %w; the archive would be incomplete without it", key, err)
		}
		return path, nil
	})
}

// isOutput reports whether the broker writes to the path of a setting, instead of reading it.
func isOutput(key string) bool {
	return key == "data_dir" || key == "log.file" || strings.HasPrefix(key, "profile.") || strings.HasSuffix(key, ".directory")
}

// hashedName matches the files that are read from a directory of CA certificates; see openssl-rehash(1).
var hashedName = regexp.MustCompile(`^[0-9a-f]{8}\.[0-9]+$`)

// addPath adds what one setting names.
func (c *collection) addPath(key, path string) error {
	area, name := c.entryOf(path)
	if path == "off" || isOutput(key) && area != dataArea {
		return nil
	}
	if c.Paths[key] = area + name; isOutput(key) || key == rememberKeySetting {
		return nil
	}
	files, err := c.filesOf(key, path)
	if err != nil {
		return err
	}
	entryOf := c.entryOf
	if slices.ContainsFunc(files, func(file string) bool { other, _ := c.entryOf(file); return other != area }) {
		entryOf = externalEntry // so that they stay together
		area, name = entryOf(path)
		c.Paths[key] = area + name
	}
	for _, file := range files {
		area, name := entryOf(file)
		if err := c.add(area+name, c.config.CommittedPath(file)); err != nil {
			return err
		}
	}
	return nil
}

// filesOf returns the files that the broker reads for a setting.
func (c *collection) filesOf(key, path string) (files []string, err error) {
	if info, err := os.Stat(c.config.CommittedPath(path)); err == nil && info.IsDir() {
		entries, err := os.ReadDir(path)
		for _, e := range entries {
			if hashedName.MatchString(e.Name()) {
				files = append(files, filepath.Join(path, e.Name()))
			}
		}
		return files, err
	}
	if strings.HasSuffix(key, ".schema_file") {
		files, err = payload.Imports(path)
	}
	return append(files, path), err
}

// historyMayHaveRememberKey also covers a key that has since been moved out of the configuration file.
func (c *collection) historyMayHaveRememberKey() bool {
	h, err := revisions.LoadConfigHistory(c.dataDir)
	return err != nil || h.MayHaveRememberKey()
}

// addData adds the broker's own files.
func (c *collection) addData() error {
	entries, err := os.ReadDir(c.dataDir)
	for _, file := range entries {
		e, _ := datadir.Lookup(file.Name())
		hasRememberKey := e.Name == datadir.ConfigHistoryFile && c.historyMayHaveRememberKey()
		if !e.Is(datadir.Archived) || e.Name == datadir.ChangesFile || hasRememberKey {
			continue
		}
		path := filepath.Join(c.dataDir, file.Name())
		if err := cmp.Or(c.add(dataArea+file.Name(), path), e.Validate(path)); err != nil {
			return err
		}
		if e.Is(datadir.Private) {
			c.Secrets = append(c.Secrets, e.Name)
		}
	}
	if changes := c.config.Stored(); len(changes) > 0 { // a cluster has them in its log instead of the file
		c.files[dataArea+datadir.ChangesFile] = changes.Encode()
		c.Secrets = append(c.Secrets, datadir.ChangesFile)
	}
	if marker := dataArea + datadir.LedgerMarkerFile; !bytes.Equal(c.files[marker], ledgerMarker(c.config.WithOwnFiles())) {
		delete(c.files, marker) // it is about another ledger
	}
	return err
}

// ledgerMarker returns what datadir.LedgerMarkerFile contains if it is about the ledger of a configuration.
func ledgerMarker(cfg *config.Config) []byte { return []byte(absolute(cfg.Access.LedgerFile) + "\n") }
