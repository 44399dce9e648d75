package config

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// SharedSettings returns the settings that must match on all nodes of a cluster: for each top-level key, a string
// that is equal wherever the settings are equal. It contains secrets. File names may differ; access files are
// compared by content.
func (c *Config) SharedSettings() map[string]string {
	sections := map[string]string{}
	c.keys().walk("", func(path string, k *Key) {
		section, _, _ := strings.Cut(path, ".")
		section, _, _ = strings.Cut(section, "[")
		if perNode.of(path) {
			return
		}
		var value string
		switch v := k.Value.(type) {
		case *Scalar:
			value = comparisonKey(v)
			switch {
			case value == "", value == "off":
			case v.typeName == "path" && (sameContent.of(path) || k.Name == "password_file"):
				value = contentOf(value)
			case v.typeName == "path", valuePerNode.of(path):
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
	if certificates, _ := fs.Glob(os.DirFS(path), "*.[0-9]"); certificates != nil { // a directory from openssl rehash
		for i, name := range certificates {
			certificates[i] = contentOf(filepath.Join(path, name))
		}
		return strings.Join(certificates, " ")
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "not read"
	}
	return fmt.Sprintf("%x", sha256.Sum256(text))
}
