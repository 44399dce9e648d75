package config

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestAgreed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	rules, same, others := file("a", "1"), file("b", "1"), file("c", "2")
	for _, tt := range []struct {
		name   string
		change func(c *Config)
		want   []string
	}{
		{"nothing", func(*Config) {}, nil},
		{"what is a machine's own", func(c *Config) {
			c.DataDir, c.Log.Level, c.Cluster.Address, c.Listeners[0].Address, c.Admin.Address = "x", "debug", "a:1", ":1", "127.0.0.1:1"
			c.Access.ACLFile, c.Listeners[0].TLS.CertFile = same, "own.pem"
		}, nil},
		{"a limit", func(c *Config) { c.Limits.TopicLevels = 7 }, []string{"limits"}},
		{"the rules in a file", func(c *Config) { c.Access.ACLFile = others }, []string{"access"}},
		{"a secret", func(c *Config) { c.Admin.Users[0].Password = Secret{text: "another secret"} }, []string{"admin"}},
		{"a listener, and no management API", func(c *Config) { c.Listeners, c.Admin.Address = c.Listeners[:1], "" }, []string{"admin", "listeners"}},
	} {
		one, other := Default(), Default()
		for _, c := range []*Config{one, other} {
			c.Admin.Users = []AdminUser{{Name: "joe", Password: Secret{text: "a secret"}}}
			c.Access.ACLFile, c.Listeners[0].TLS.CertFile = rules, "one.pem"
		}
		tt.change(other)
		a, b := one.SharedSettings(), other.SharedSettings()
		var differ []string
		for _, section := range slices.Sorted(maps.Keys(a)) {
			if a[section] != b[section] {
				differ = append(differ, section)
			}
		}
		if !slices.Equal(differ, tt.want) {
			t.Errorf("%s: %v differ, want %v", tt.name, differ, tt.want)
		}
	}
}

func TestFiles(t *testing.T) {
	t.Parallel()
	c := Default()
	c.Access.PasswordFile, c.Listeners[0].TLS.CertFile, c.Cluster.KeyFile = "users", "cert.pem", "key.pem"
	c.Log.File, c.Profile.CPUFile = "written.log", "written"
	files := c.Files()
	slices.Sort(files)
	if want := []string{"cert.pem", "key.pem", "users"}; !slices.Equal(files, want) {
		t.Errorf("the files are %v, want %v", files, want)
	}
}
