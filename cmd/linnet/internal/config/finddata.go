package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// installed returns the data directories of installed brokers: that of the
// Debian package and the container, or that of the Windows service.
func installed() []string {
	if runtime.GOOS == "windows" {
		return []string{ServiceData()}
	}
	return []string{unitDataDir, "/data"}
}

const unitDataDir = "/var/lib/linnet"

// ServiceFile is the configuration that the installed service reads, if it is there.
func ServiceFile() string {
	if runtime.GOOS == "windows" {
		return filepath.Join(os.Getenv("ProgramData"), "Linnet", "linnet.yaml")
	}
	return "/etc/linnet/linnet.yaml"
}

// ServiceData is the data directory of the Windows service.
func ServiceData() string { return filepath.Join(filepath.Dir(ServiceFile()), "data") }

// mosquittoDataDir is the data directory of a broker that replaces Debian's Mosquitto.
const mosquittoDataDir = "/var/lib/mosquitto/" + MosquittoData

const (
	// MosquittoData is the data directory, below the one that Mosquitto's file names.
	MosquittoData = "linnet"
	// MosquittoMark is the file that marks a data directory as used by a broker that runs with a
	// Mosquitto file, and as holding Mosquitto's stored data if that was to be imported.
	MosquittoMark = "mosquitto.done"
)

// FindData returns the data directory that commands for a local broker use: the
// one in LINNET_DATA_DIR, the one here, or that of an installed broker.
func FindData() string {
	in := Installation{DataDir: os.Getenv(DefaultDataVariable), ImageRoot: os.Getenv(ImageVariable)}
	switch dir := os.Getenv(envPrefix + "DATA_DIR"); {
	case dir != "" && in.DataDir != "":
		dir, _ = in.choose(in.Path(dir), dir)
		return dir
	case dir != "":
		return dir
	case in.DataDir != "":
		if dir = followLocation(in.DataDir); dir == in.DataDir {
			dir, _ = in.choose(dir, "")
		}
		return dir
	}
	dirs := []string{DefaultData}
	for _, dir := range installed() {
		dirs = append(dirs, followLocation(dir))
	}
	if _, err := os.Stat(mosquittoDataDir); err == nil { // Mosquitto's own directory may be unreadable for this user
		dirs = append(dirs, mosquittoDataDir)
	}
	return findData(dirs)
}

// followLocation returns the directory that dir's LocationFile names, or dir if that one has no data.
func followLocation(dir string) string {
	if last := recordedLocation(dir); wasUsed(last) {
		return last
	}
	return dir
}

// findData is the first directory in which a broker has left its secret, or which this
// user may not read.
func findData(dirs []string) string {
	for _, dir := range dirs {
		if has(dir, "admin-secret") {
			return dir
		}
	}
	return dirs[0]
}

// has reports whether a directory has a file, or is unreadable for this user.
func has(dir, file string) bool {
	_, err := os.Stat(filepath.Join(dir, file))
	return err == nil || errors.Is(err, fs.ErrPermission)
}

// KeepDefaultData reports whether a broker that runs with a Mosquitto file keeps using DefaultData, where
// an earlier release left its data, instead of the location derived from the file, which does not
// depend on the working directory.
func KeepDefaultData(derived string) bool {
	left := has(DefaultData, "store") || has(DefaultData, "admin-secret") // the store may be elsewhere
	_, none := os.Stat(filepath.Join(derived, "store"))
	return left && (none != nil || has(DefaultData, MosquittoMark))
}
