package backups

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// archiveRestoration stages the files of an archive other than the store.
type archiveRestoration struct {
	*restoration
	*Manifest
	files map[string][]byte // by entry name

	config       *destination // may be data; nil if DataOnly
	configSubdir string
	movedPairs   map[string]bool // see findMovedPairs
}

// stageArchive stages an archive that has been unpacked in dir.
func (r *restoration) stageArchive(m *Manifest, dir string, names []string) (err error) {
	a := &archiveRestoration{restoration: r, Manifest: m, files: map[string][]byte{}}
	for _, name := range names {
		if err == nil && !strings.HasPrefix(name, storeArea) {
			a.files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
	}
	if err == nil && hasLocalStore(m.Engine) {
		err = r.stageStore(filepath.Join(dir, storeArea), true)
	}
	if err != nil {
		return err
	}
	r.report.WriteString(m.Summary())
	r.reportf("Users, API keys, bans and revocations are as of %s; repeat any later removal or revocation.", m.Created.Format(time.RFC3339))
	if entry := m.Paths[rememberKeySetting]; entry != "" {
		a.files[entry] = []byte(rand.Text() + rand.Text() + "\n")
	}
	if r.DataOnly {
		a.keepAccountBindings()
		r.reportf(`Only the data directory was restored. "linnet restore" also restores the configuration and the files that it names.`)
		if strings.HasPrefix(m.Paths[config.GeneralPasswordFile], configArea) {
			r.reportf("Warning: %s was not restored; check that your copy of that file is current.", config.GeneralPasswordFile)
		}
	} else if err := a.stageConfig(); err != nil {
		return err
	}
	delete(a.files, settingsEntry)
	for _, entry := range slices.Sorted(maps.Keys(a.files)) {
		if err := a.stageEntry(entry); err != nil {
			return err
		}
	}
	return r.data.setAsideIn(".", func(name string) bool {
		e, known := datadir.Lookup(name)
		return known && !e.Is(datadir.Preserved)
	})
}

// locate returns where an entry is restored. The destination is nil if it is skipped.
func (a *archiveRestoration) locate(entry string) (*destination, string, error) {
	if name, ok := strings.CutPrefix(entry, dataArea); ok && isLocal(name) {
		return a.data, name, nil
	}
	if name, ok := strings.CutPrefix(entry, configArea); ok && isLocal(name) {
		return a.config, filepath.Join(a.configSubdir, name), nil
	}
	return nil, "", damaged(fmt.Errorf("it has the unexpected file %q", entry))
}

func (a *archiveRestoration) stageEntry(entry string) error {
	d, name, err := a.locate(entry)
	if d == nil {
		return err
	}
	if hashedName.MatchString(filepath.Base(name)) { // other CAs in that directory would be trusted too
		err = d.setAsideIn(filepath.Dir(name), hashedName.MatchString)
	}
	return cmp.Or(err, d.stageFile(name, a.files[entry]))
}

func (a *archiveRestoration) openConfigDir() (err error) {
	dir := cmp.Or(a.ConfigDir, filepath.Join(a.DataDir, datadir.ConfigDir))
	if name, ok := Under(a.data.dir, dir); ok {
		a.config, a.configSubdir = a.data, name
	} else if wholefile.Target(absolute(dir)) == wholefile.Target(a.data.dir) {
		a.config = a.data
	} else {
		a.config, err = a.open(dir)
	}
	return err
}

// configEntry returns the entry of the new configuration file. One that was in the data directory stays there by default.
func (a *archiveRestoration) configEntry() string {
	switch {
	case a.ConfigFile == "" || a.Imported:
		return configArea + "linnet.yaml"
	case a.ConfigDir == "":
		return a.ConfigFile
	}
	return configArea + filepath.Base(a.ConfigFile)
}

// stageConfig adds a configuration file with the new paths to the files, and updates those that depend on it.
func (a *archiveRestoration) stageConfig() error {
	cfg, err := config.ParseRecorded(settingsEntry, a.files[settingsEntry])
	if err != nil {
		return fmt.Errorf("this release cannot read the configuration; use release %s: %w", a.Release, err)
	}
	if bytes.Contains(a.files[settingsEntry], []byte("\nmembers:\n")) { // the text is generated
		a.reportf("Warning: the archive is of a member, and was restored as a single broker, without the sessions of the other members. " +
			"To keep those, restore all members with 0.8 first; see docs/migrate/upgrade.md.")
	}
	if err := a.openConfigDir(); err != nil {
		return err
	}
	a.separateRememberKey(cfg)
	a.movedPairs = a.findMovedPairs(cfg)
	if err := cfg.Paths(a.relocate); err != nil {
		return err
	}
	entry := a.configEntry()
	d, name, err := a.locate(entry)
	if err != nil {
		return err
	}
	a.files[entry] = a.render(cfg)
	if cfg, err = config.Parse(name, a.files[entry]); err != nil {
		return err
	}
	if marker := dataArea + datadir.LedgerMarkerFile; a.files[marker] != nil {
		a.files[marker] = ledgerMarker(cfg)
	}
	changes, err := config.DecodeStored(a.files[dataArea+datadir.ChangesFile])
	if len(changes) > 0 {
		a.files[dataArea+datadir.ChangesFile] = changes.Rebased(cfg).Encode()
	}
	if cfg.Cluster.Address != "" {
		a.reportf("The configuration is that of the cluster node %s. Start the other nodes with empty data directories.", cfg.Cluster.Address)
	}
	a.reportf("Start the broker with: linnet --config %s", filepath.Join(d.dir, name))
	return err
}

var rememberKeyLine = regexp.MustCompile(`(?m)^([ \t]*)(remember_key_file:)`)

// separateRememberKey keeps the key from moving into the data directory, since whoever has both can guess passwords
// quickly. The original file is used if it still exists. Otherwise the cache is turned off.
func (a *archiveRestoration) separateRememberKey(cfg *config.Config) {
	entry := a.Paths[rememberKeySetting]
	if a.config != a.data || !strings.HasPrefix(entry, configArea) {
		return
	}
	delete(a.files, entry)
	delete(a.Paths, rememberKeySetting)
	original := pathsOf(cfg)[rememberKeySetting]
	_, isInData := Under(a.data.dir, original)
	if info, err := os.Stat(original); err == nil && info.Mode().IsRegular() && filepath.IsAbs(original) && !isInData {
		return
	}
	cfg.Access.RememberKey = config.Secret{}
	if text, ok := a.files[a.ConfigFile]; ok {
		a.files[a.ConfigFile] = rememberKeyLine.ReplaceAll(text, []byte("$1#$2"))
	}
	a.reportf("Warning: passwords are no longer remembered across restarts, because their key must not be in the data directory; "+
		`create one elsewhere with "openssl rand -hex 32", and set %s.`, rememberKeySetting)
}

// pathsOf returns the paths in a configuration, by setting.
func pathsOf(cfg *config.Config) map[string]string {
	paths := map[string]string{}
	_ = cfg.Paths(func(key, path string) (string, error) { paths[key] = path; return path, nil }) // they are unchanged
	return paths
}

// render returns the text of the configuration file, with the operator's comments if possible.
func (a *archiveRestoration) render(cfg *config.Config) []byte {
	if original, ok := a.files[a.ConfigFile]; ok {
		delete(a.files, a.ConfigFile)
		if text, ok := cfg.FileLike(original); ok {
			return text
		}
		a.files[a.ConfigFile+".original"] = original
		a.reportf("The configuration was generated from the settings that were in effect. Your file is saved as %s.original.", filepath.Base(a.ConfigFile))
	}
	return []byte("# Generated by linnet restore, from the broker's configuration, environment variables and flags.\n" + cfg.File())
}

// hasOriginal reports whether a file still exists as it was archived. Other programs may maintain it there.
func (a *archiveRestoration) hasOriginal(key, path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || !filepath.IsAbs(path) {
		return false
	}
	content, err := os.ReadFile(path)
	return err == nil && bytes.Equal(content, a.files[a.Paths[key]]) && !strings.HasSuffix(key, ".schema_file") // its imports may differ
}

// findMovedPairs returns the settings of the certificates and private keys that cannot both stay in place. If only one stayed,
// its next renewal would no longer match the other.
func (a *archiveRestoration) findMovedPairs(cfg *config.Config) map[string]bool {
	paths, moved := pathsOf(cfg), map[string]bool{}
	stays := func(key string) bool {
		d, name, err := a.locate(a.Paths[key])
		return err == nil && a.hasOriginal(key, paths[key]) && (strings.HasPrefix(a.Paths[key], externalArea) || filepath.Join(d.dir, name) == paths[key])
	}
	for key := range paths {
		section, isCertificate := strings.CutSuffix(key, "cert_file")
		if private := section + "key_file"; isCertificate && paths[private] != "" && (!stays(key) || !stays(private)) {
			moved[key], moved[private] = true, true
		}
	}
	return moved
}

// relocate returns the new path for a setting.
func (a *archiveRestoration) relocate(key, path string) (string, error) {
	if entry, ok := a.Paths[key]; ok {
		d, name, err := a.locate(entry)
		if err != nil {
			return "", err
		}
		if strings.HasPrefix(entry, externalArea) && a.hasOriginal(key, path) && !a.movedPairs[key] {
			return path, nil
		}
		restored := filepath.Join(d.dir, name)
		if strings.HasPrefix(entry, externalArea) || filepath.IsAbs(path) && path != restored {
			a.reportf("%s is now %s; the broker no longer uses %s.", key, restored, path)
		}
		path = restored
	}
	if _, err := os.Stat(filepath.Dir(path)); err == nil || !isOutput(key) {
		return path, nil
	}
	if strings.HasSuffix(key, ".directory") { // probably another disk, which must not be replaced by the store's
		a.reportf("Warning: %s is %s, whose parent directory does not exist; create or mount it, or change the setting.", key, path)
		return path, nil
	}
	moved := filepath.Join(a.data.dir, filepath.Base(path))
	a.reportf("Warning: %s is now %s, because %s does not exist.", key, moved, filepath.Dir(path))
	return moved, nil
}
