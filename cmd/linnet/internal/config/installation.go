package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The variables with which the container image and the systemd unit describe themselves. They are not settings.
const (
	// DefaultDataVariable replaces DefaultData.
	DefaultDataVariable = envPrefix + "DEFAULT_DATA_DIR"
	// ImageVariable is the root directory of the container image, which is "/" except in tests.
	ImageVariable = envPrefix + "IMAGE_ROOT"
)

// LocationFile is in an installation's default data directory, and holds the path of the one that the broker used last.
// Commands find the broker through it, although they see neither its flags nor its configuration file.
const LocationFile = "data-location"

// Installation describes the container image or systemd unit that runs this process. It is zero if there is none.
type Installation struct {
	DataDir   string // the default data directory
	ImageRoot string // "" outside the image
}

// InstallationOf reads the description from environment variables, written NAME=value.
func InstallationOf(environ []string) (in Installation) {
	for _, entry := range environ {
		switch name, value, _ := strings.Cut(entry, "="); name {
		case DefaultDataVariable:
			in.DataDir = value
		case ImageVariable:
			in.ImageRoot = value
		}
	}
	return in
}

// InImage reports whether this process runs in the container image.
func InImage() bool { return os.Getenv(ImageVariable) != "" }

// ServiceEnvironment returns the environment in which a command should load a configuration file. For the file of the
// systemd unit, it includes the unit's default data directory.
func ServiceEnvironment(file string) []string {
	if _, err := os.Stat(unitDataDir); err == nil && absolutePath(file) == ServiceFile() {
		return append([]string{DefaultDataVariable + "=" + unitDataDir}, os.Environ()...)
	}
	return os.Environ()
}

// MosquittoFile returns the file that the eclipse-mosquitto image would load, or "" if its directory is not mounted. It
// tests the directory, so that a missing or unreadable file is an error, and the defaults never take its place.
// See CMD in https://github.com/eclipse/mosquitto/blob/master/docker/2.0-openssl/Dockerfile.
func (in Installation) MosquittoFile() string {
	if in.ImageRoot == "" || !has(in.ImageRoot, "mosquitto/config") {
		return ""
	}
	return filepath.Join(in.ImageRoot, "mosquitto", "config", "mosquitto.conf")
}

// Path returns the absolute form of a relative path that exists only under the image's root, which is the working
// directory of eclipse-mosquitto and of releases up to 0.4. It returns other paths unchanged.
func (in Installation) Path(path string) string {
	if in.ImageRoot == "" || path == "" || filepath.IsAbs(path) || isPresent(path) || !isPresent(filepath.Join(in.ImageRoot, path)) {
		return path
	}
	return filepath.Join(in.ImageRoot, path)
}

// placement records how the paths of a Config were chosen.
type placement struct {
	Installation
	configured                 string   // the data directory that the file or the environment specifies, or ""
	otherData                  []string // the directories besides DataDir that have a broker's data
	dataWarnings, pathWarnings []string
}

// Installation returns the argument of Install.
func (c *Config) Installation() Installation { return c.placement.Installation }

// PathWarnings lists the paths that are not what the configuration specifies.
func (c *Config) PathWarnings() []string {
	return slices.Concat(c.placement.dataWarnings, c.placement.pathWarnings)
}

// CheckDataDir returns an error if a broker would have to ignore the data in another directory of its installation.
func (c *Config) CheckDataDir() error {
	if len(c.placement.otherData) == 0 {
		return nil
	}
	var entries []string // one directory may be inside the other, so the owner must not empty it
	for _, dir := range c.placement.otherData {
		entries = append(entries, dataIn(dir)...)
	}
	return fmt.Errorf("using %s would ignore a broker's data in %s; move away what you do not need, or select a directory with --data",
		absolutePath(c.DataDir), strings.Join(entries, ", "))
}

// Install chooses the data directory, once the file and the environment have been applied.
func (c *Config) Install(in Installation) {
	defer c.findBesideFile()
	c.placement = placement{Installation: in}
	if _, given := c.positions["data_dir"]; given {
		c.placement.configured = c.DataDir
	}
	if in.DataDir == "" || c.DataDir == "" {
		return
	}
	wanted, setting := in.DataDir, c.placement.configured
	if setting != "" {
		wanted = in.Path(c.DataDir)
	} else if im := c.Imported; im != nil && im.Place != "" {
		wanted, c.placement.configured, im.Stays = im.Place, im.Place, false
	}
	c.DataDir, c.placement.otherData = in.choose(wanted, setting)
	if c.DataDir != wanted && len(c.placement.otherData) == 0 {
		c.placement.dataWarnings = []string{fmt.Sprintf(
			"using the existing data in %s instead of the data directory %s; to switch, stop the broker and move the data there, or mount its volume there", c.DataDir, wanted)}
	}
	c.AdoptPaths()
}

// OverrideData applies the --data flag, which is never replaced by another directory.
func (c *Config) OverrideData(dir string) {
	c.DataDir, c.placement.otherData, c.placement.dataWarnings = dir, nil, nil
	if other := c.placement.configured; other != "" && !sameDir(other, dir) {
		c.placement.dataWarnings = []string{fmt.Sprintf("--data %s overrides the configured data directory %s; remove one of them", dir, other)}
	}
}

// AdoptPaths applies Installation.Path to all settings.
func (c *Config) AdoptPaths() {
	if c.placement.ImageRoot == "" {
		return
	}
	_ = c.Paths(func(key, path string) (string, error) { // any path is valid
		found := c.placement.Path(path)
		if found != path {
			c.placement.pathWarnings = append(c.placement.pathWarnings, fmt.Sprintf("%s: using %s, because %s is not in the working directory; make the path absolute", key, found, path))
		}
		return found, nil
	})
}

// earlierPlaces lists where an earlier release may have left the data. setting is the value of data_dir, or "".
//
// Up to release 0.4, the image and the unit passed their directory as a flag, which overrode the setting. A command of the
// operator's own lost that flag, and then used the setting or DefaultData, relative to the image's root.
func (in Installation) earlierPlaces(setting string) []string {
	places := []string{in.DataDir}
	for _, dir := range []string{setting, DefaultData} {
		if dir == "" || filepath.IsAbs(dir) {
			continue
		}
		if in.ImageRoot != "" {
			places = append(places, filepath.Join(in.ImageRoot, dir))
		}
		if os.Getenv(DefaultDataVariable) != "" { // otherwise this is a command, with another working directory than the broker's
			places = append(places, dir)
		}
	}
	return places
}

// choose returns the one directory that has the broker's data, or wanted if there is none. It looks in the earlier places
// and in the one that was in use last. If several have data, it prefers the last one, and returns the others too.
func (in Installation) choose(wanted, setting string) (dir string, others []string) {
	places, last := append([]string{wanted}, in.earlierPlaces(setting)...), recordedLocation(in.DataDir)
	if last != "" { // the setting that named it may be mistyped, or gone: "apt purge" deletes /etc/default/linnet, but not the data
		places = append(places, last)
	}
	var found []string
	for _, place := range places {
		if hasData(place) && !slices.ContainsFunc(found, func(other string) bool { return sameDir(place, other) }) {
			found = append(found, place)
		}
	}
	if len(found) > 0 {
		if sameDir(last, wanted) && !hasData(wanted) { // its volume may be missing, and the other data is older
			return wanted, found
		}
		i := max(0, slices.IndexFunc(found, func(place string) bool { return sameDir(place, last) }))
		dir = found[i]
		return dir, slices.Delete(found, i, i+1)
	}
	// A broker without a local store may leave only its secret. A directory that cannot be read counts too, so that the start fails there.
	if i := slices.IndexFunc(places, func(place string) bool { return has(place, "admin-secret") }); i >= 0 {
		return places[i], nil
	}
	// The image has no /linnet-data, so even an empty one is a volume, whereas /data may be deleted with the container.
	if volume := in.Path(DefaultData); setting == "" && wanted == in.DataDir && volume != DefaultData && !sameDir(last, wanted) {
		return volume, nil
	}
	return wanted, nil
}

// recordedLocation returns the content of a directory's LocationFile, or "".
func recordedLocation(dir string) string {
	text, _ := os.ReadFile(filepath.Join(dir, LocationFile))
	return strings.TrimSuffix(string(text), "\n")
}

// dataIn returns the paths of what a broker has left in a directory and cannot generate again. Package datadir, which
// imports this one, describes the names.
func dataIn(dir string) (paths []string) {
	for _, name := range []string{"store", "cluster", "store.in-redis", "restore-incomplete", "api-keys.json", "api-users", "bans.json", "config-changes.json", "acme.json"} {
		if path := filepath.Join(dir, name); dir != "" && isPresent(path) {
			paths = append(paths, absolutePath(path))
		}
	}
	return paths
}

func hasData(dir string) bool { return len(dataIn(dir)) > 0 }

// wasUsed reports whether a directory has a broker's data, or at least its secret.
func wasUsed(dir string) bool {
	return hasData(dir) || (dir != "" && isPresent(filepath.Join(dir, "admin-secret")))
}

func isPresent(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// sameDir also recognizes a volume that is mounted twice. An empty path equals no other.
func sameDir(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	if errors.Join(errA, errB) == nil {
		return os.SameFile(first, second)
	}
	return a != "" && b != "" && absolutePath(a) == absolutePath(b)
}

func absolutePath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
