package migrate

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// ImportFiles reads the files of a broker. dir is where the import will be written, "" if nowhere.
func ImportFiles(broker string, names []string, dir string) (_ *config.Config, err error) {
	var files []emqxFile
	for _, name := range names {
		text, err := textfile.ReadUnchecked(name)
		if err != nil {
			return nil, fmt.Errorf("read configuration: %w", err)
		}
		files = append(files, emqxFile{name, text})
	}
	if broker != EMQX {
		cfg, err := Import(broker, names[0], files[0].text)
		if err == nil && cfg.Store.Engine == config.Redis { // the written file must start with any server, like the original
			cfg.Store.Durability = config.None
			cfg.Imported.Notes["store.durability"] = []string{
				"With its default settings, Redis loses data when it is killed. Set appendonly yes and appendfsync always there, and then remove this line.",
			}
		}
		return cfg, err
	}
	if dir != "" {
		if dir, err = filepath.Abs(dir); err != nil {
			return nil, err
		}
	}
	return importEMQX(files, os.Environ(), dir)
}

// The names of the configuration file and the data directory in an import's output directory.
const (
	importedFile = "linnet.yaml"
	importedData = "data"
)

// WriteImport creates a directory from which the broker runs like the one it replaces. check validates the
// files that a configuration refers to, as the broker does at startup.
func WriteImport(cfg *config.Config, dir string, check func(*config.Config) error) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	name := filepath.Join(dir, importedFile)
	if _, err := os.Stat(name); err == nil {
		return fmt.Errorf("%s already exists; choose another directory, or remove the file", name)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	into := importDir{dir: dir, keepData: cfg.Imported.HasData(cfg), copied: map[string]string{}}
	for path, text := range cfg.Imported.Files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600)); err != nil {
			return err
		}
		into.copied[path] = path
	}
	delete(cfg.Imported.Notes, "data_dir") // the note describes the old location
	if err := cfg.Paths(into.relocate); err != nil {
		return err
	}
	if err := os.WriteFile(name, []byte(cfg.File()), 0o600); err != nil {
		return err
	}
	if err := check(cfg); err != nil {
		return fmt.Errorf("wrote %s, but the broker would fail to start: %w", name, err)
	}
	return nil
}

// NextStep returns instructions for using the directory that WriteImport has created.
func NextStep(cfg *config.Config, dir string) (text string) {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	name := filepath.Join(dir, importedFile)
	if cfg.DataDir != filepath.Join(dir, importedData) {
		text = "The existing data directory " + cfg.DataDir + " remains in use. Stop the broker that is using it first.\n"
	}
	if allListenersDisabled(cfg) {
		return text + "Wrote " + name + ", but no client can connect with it. Fix the problems reported above and import again, or edit the file.\n"
	}
	return text + "To start the broker: linnet -c " + name + "\n"
}

// importDir decides where the files of an import go.
type importDir struct {
	dir      string
	keepData bool              // the broker has run before, and keeps its data
	copied   map[string]string // destination by source path
}

// relocate copies password and ACL files, which Linnet's commands change, and moves the paths that the broker
// writes to into the directory. Certificates stay where they are, since they are renewed there.
func (d *importDir) relocate(key, path string) (string, error) {
	switch {
	case key == "data_dir" && !d.keepData:
		return filepath.Join(d.dir, importedData), nil
	case key == "log.file", strings.HasPrefix(key, "profile."):
		return filepath.Join(d.dir, filepath.Base(path)), nil
	case !slices.Contains([]string{"password_file", "acl_file", "ledger_file"}, key[strings.LastIndexByte(key, '.')+1:]):
		return filepath.Abs(path)
	}
	if to, done := d.copied[path]; done {
		return to, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("%s: %w", key, err)
	}
	to := filepath.Join(d.dir, filepath.Base(path))
	for n := 2; ; n++ {
		file, err := wholefile.CreatePrivate(to)
		if errors.Is(err, os.ErrExist) {
			to = filepath.Join(d.dir, strconv.Itoa(n)+"-"+filepath.Base(path))
			continue
		}
		if err != nil {
			return "", err
		}
		_, err = file.Write(text)
		d.copied[path] = to
		return to, errors.Join(err, file.Close())
	}
}
