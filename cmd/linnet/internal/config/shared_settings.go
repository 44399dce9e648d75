package config

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// The sections and options that may differ between the nodes of a cluster.
var (
	localSections = []string{"data_dir", "cluster", "log", "profile"}
	localKeys     = []string{"admin.address", "store.mosquitto_db", "members.address", "members.listen"}
)

// accessFiles are the keys of files that say who may connect and what they may do.
var accessFiles = []string{"password_file", "acl_file", "ledger_file", "public_key_file", "crl_file"}

// SharedSettings returns the settings that must match on all nodes of a cluster: for each top-level key, a string
// that is equal wherever the settings are equal. It contains secrets. File names may differ; access files are
// compared by content.
func (c *Config) SharedSettings() map[string]string {
	sections := map[string]string{}
	c.keys().walk("", func(path string, k *Key) {
		section, _, _ := strings.Cut(path, ".")
		section, _, _ = strings.Cut(section, "[")
		if slices.Contains(localSections, section) {
			return
		}
		var value string
		switch v := k.Value.(type) {
		case *Scalar:
			value = comparisonKey(v)
			switch {
			case value == "", value == "off":
			case slices.Contains(accessFiles, k.Name):
				value = contentOf(value)
			case v.typeName == "path", slices.Contains(localKeys, path), k.Name == "address" && section == "listeners", k.Name == "http_address":
				value = "given"
			}
		case *stringList:
			value = comparisonKey(v)
		default:
			return
		}
		sections[section] += path + "=" + strconv.Quote(value) + "\n"
	})
	return sections
}

// Files returns the files that the broker reads when it starts: users, rules, certificates,
// secrets.
func (c *Config) Files() (all []string) {
	for _, f := range c.inputFiles() {
		if strings.HasSuffix(f.key, "_file") {
			all = append(all, f.name)
		}
	}
	return all
}

// contentOf returns a digest of a file's content.
func contentOf(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return "not read"
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
