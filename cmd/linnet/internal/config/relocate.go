package config

import (
	"regexp"
	"slices"
	"strings"
)

// SecretInFile returns a secret that is read from a file.
func SecretInFile(path string) Secret { return Secret{file: path} }

// SecretKeys lists the settings that hold a secret, or name a file with secrets or password hashes.
func (c *Config) SecretKeys() (keys []string) {
	secretFiles := []string{"key_file", "password_file", "ledger_file", "initial_users_file", "admin_password_file", "url_file", "import"}
	isSecret := map[string]bool{}
	c.keys().walk("", func(path string, k *Key) {
		s, ok := k.Value.(*Scalar)
		if !ok {
			return
		}
		isSecret[path] = s.typeName == "secret" || s.revealed() != s.write()
		if s.revealed() != "" && (isSecret[strings.TrimSuffix(path, "_file")] || slices.Contains(secretFiles, k.Name)) {
			keys = append(keys, path)
		}
	})
	return keys
}

// FileLike is like File, but keeps the comments and the layout of an existing file. It reports false if that file
// differs from c in more than its paths.
func (c *Config) FileLike(original []byte) ([]byte, bool) {
	old, err := Parse("", original)
	if err != nil {
		return nil, false
	}
	want := map[string]string{}
	c.keys().walk("", func(path string, k *Key) { want[path] = text(k.Value) })
	lines := strings.SplitAfter(string(original), "\n")
	old.keys().walk("", func(path string, k *Key) {
		was, i := text(k.Value), old.positions[path].Line-1
		if typeOf(k.Value) != "path" || was == want[path] || i < 0 || i >= len(lines) {
			return
		}
		setting := regexp.MustCompile(`\b` + k.Name + `: +["']?` + regexp.QuoteMeta(strings.ToValidUTF8(was, "")) + `["']?`)
		lines[i] = setting.ReplaceAllLiteralString(lines[i], k.Name+": "+Quote(want[path]))
	})
	if _, given := old.positions["data_dir"]; !given {
		lines = append(lines, "\ndata_dir: "+Quote(c.DataDir)+"\n")
	}
	edited := []byte(strings.Join(lines, ""))
	got, err := Parse("", edited)
	return edited, err == nil && got.File() == c.File()
}

// Rebased returns changes that are in effect for a rewritten copy of the configuration that they were in effect for.
// Otherwise, a setting that the copy omits because it has its default would count as an edit, and supersede its change.
func (all StoredChanges) Rebased(rewritten *Config) StoredChanges {
	all = slices.Clone(all)
	for i := range all {
		if s := &all[i]; !s.Superseded && s.Base != partialBase {
			s.Base, s.Fields = rewritten.digest(s), rewritten.fieldDigests(s)
		}
	}
	return all
}
