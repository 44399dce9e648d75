package backups

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/test/need"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(strings.ReplaceAll(text, "ROOT", filepath.ToSlash(dir))), 0o600))
	}
}

func readFile(path ...string) string {
	text, _ := os.ReadFile(filepath.Join(path...))
	return string(text)
}

func loadConfig(t *testing.T, path string) *config.Config {
	t.Helper()
	cfg, err := config.Parse(path, []byte(readFile(path)))
	must(t, err)
	return cfg
}

// archiveOf archives a stopped broker with the given settings and files, and deletes it.
func archiveOf(t *testing.T, settings string, files map[string]string) []byte {
	t.Helper()
	root := t.TempDir()
	writeFiles(t, root, files)
	writeFiles(t, root, map[string]string{"etc/linnet.yaml": "# a comment\ndata_dir: ROOT/data\n" + settings, "data/bans.json": `{"bans":[]}`})
	cfg := loadConfig(t, root+"/etc/linnet.yaml")
	store, err := stores.Open(cfg, slog.New(slog.DiscardHandler))
	var archive bytes.Buffer
	must(t, err, stores.Close(store), WriteStopped(t.Context(), cfg, &archive), os.RemoveAll(root))
	return archive.Bytes()
}

const noStore = "store: {engine: none}\n"

func TestRestoreRelocatesFiles(t *testing.T) {
	t.Parallel()
	archive := archiveOf(t, noStore+`
access: {password_file: ROOT/data/users, ledger_file: "ROOT/other/ledger", remember_key_file: ROOT/etc/key}
log: {file: ROOT/log/linnet.log}
listeners: [{protocol: tls, tls: {cert_file: ROOT/etc/cert, key_file: ROOT/etc/cert, client_ca_file: ROOT/cas, verify_client: required}}]
payloads: [{filters: [a], schema_file: ROOT/etc/a.proto}]
`, map[string]string{
		"data/users": "users", "other/ledger": "ledger", "etc/cert": "cert", "cas/0123abcd.0": "ca", "data/crl-a.pem": "crl",
		"etc/key": "OMITTED", "cas/ca.key": "OMITTED", "data/tls-ticket-keys": "OMITTED", "log/linnet.log": "OMITTED",
		"etc/a.proto": `syntax = "proto3"; import "common/b.proto"; message A { B b = 1; }`, "common/b.proto": `syntax = "proto3"; message B {}`,
		"data/ledger-with-rules": "ROOT/other/ledger\n",
	})
	if bytes.Contains(archive, []byte("OMITTED")) {
		t.Error("the archive has a file that it should leave out")
	}
	data, etc := t.TempDir(), t.TempDir()
	report, err := Restore(bytes.NewReader(archive), RestoreOptions{DataDir: data, ConfigDir: etc})
	must(t, err)
	cfg := loadConfig(t, etc+"/linnet.yaml")
	_, err = cfg.PayloadChoices()
	must(t, err)
	cas := cfg.Listeners[0].TLS.CAFile
	for path, want := range map[string]string{
		etc + "/linnet.yaml": "# a comment", etc + "/cert": "cert", etc + "/key": "\n", data + "/users": "users", cfg.Access.PasswordFile: "users",
		cfg.Access.LedgerFile: "ledger", cas + "/0123abcd.0": "ca", data + "/crl-a.pem": "crl", data + "/restored-at": "T",
	} {
		if !strings.Contains(readFile(path), want) {
			t.Errorf("%s has %q, want %q", path, readFile(path), want)
		}
	}
	if marker := readFile(data, datadir.LedgerMarkerFile); filepath.Separator == '/' && marker != cfg.Access.LedgerFile+"\n" {
		t.Errorf("the ledger's marker is %q", marker)
	}
	if cfg.DataDir != data || filepath.Dir(cfg.Log.File) != data || !strings.Contains(report, "listeners[0].tls.key_file") {
		t.Errorf("data in %s, log in %s; report:\n%s", cfg.DataDir, cfg.Log.File, report)
	}

	writeFiles(t, cas, map[string]string{"99999999.0": "another CA"})
	writeFiles(t, data, map[string]string{"api-keys.json": "later", "cluster/log": "raft", "backups/b": "stays"})
	if _, err = Restore(bytes.NewReader(archive), RestoreOptions{DataDir: data, ConfigDir: etc}); err == nil || readFile(data, "api-keys.json") != "later" {
		t.Errorf("without Replace: %v", err)
	}
	_, err = Restore(bytes.NewReader(archive), RestoreOptions{DataDir: data, ConfigDir: etc, Replace: true})
	must(t, err)
	aside, _ := filepath.Glob(data + "/replaced-*/cluster/log")
	if left := readFile(cas, "99999999.0") + readFile(data, "api-keys.json") + readFile(data, "backups/b"); len(aside) != 1 || left != "stays" {
		t.Errorf("set aside %v, and left %q", aside, left)
	}
}

func TestRestoreKeepsTheRememberKeyOutOfTheData(t *testing.T) {
	t.Parallel()
	secrets := t.TempDir()
	writeFiles(t, secrets, map[string]string{"the-key": "a key that still exists"})
	existing := filepath.ToSlash(filepath.Join(secrets, "the-key"))
	for setting, want := range map[string]string{
		"remember_key: a-secret-of-some-length": "",
		"remember_key_file: ROOT/etc/the-key":   "",
		"remember_key_file: ROOT/run/the-key":   "",
		"remember_key_file: " + existing:        "a key that still exists",
	} {
		archive, data := archiveOf(t, noStore+"access:\n  "+setting+"\n", nil), t.TempDir()
		report, err := Restore(bytes.NewReader(archive), RestoreOptions{DataDir: data})
		must(t, err, filepath.WalkDir(data, func(path string, _ os.DirEntry, err error) error {
			if strings.HasSuffix(path, "-key") || strings.HasSuffix(path, ".original") {
				t.Errorf("%s: %s was created", setting, path)
			}
			return err
		}))
		got, err := loadConfig(t, filepath.Join(data, datadir.ConfigDir, "linnet.yaml")).Access.RememberKey.Reveal()
		if err != nil || got != want || strings.Contains(report, "no longer remembered") != (want == "") {
			t.Errorf("%s: the key is %q, %v; report:\n%s", setting, got, err, report)
		}
	}
}

func TestRestoreKeepsTheTenantsOfAccounts(t *testing.T) {
	t.Parallel()
	entry := func(id, tenantID string) string {
		return fmt.Sprintf(`{"id":%q,"sha256":"%064d","tenant_id":%q}`, id, 0, tenantID)
	}
	archive := archiveOf(t, noStore, map[string]string{"data/api-keys.json": "[" + entry("k1", "old-key") + "," + entry("account-a", "old-a") + "]"})
	later := "[" + entry("k2", "new-key") + "," + entry("account-a", "new-a") + "," + entry("account-b", "new-b") + "]"
	for _, tc := range []struct {
		current, want string
		dataOnly      bool
	}{{later, "old-key new-a new-b", true}, {later, "old-key old-a", false}, {"damaged", "old-key old-a", true}} {
		data := t.TempDir()
		writeFiles(t, data, map[string]string{datadir.KeysFile: tc.current})
		report, err := Restore(bytes.NewReader(archive), RestoreOptions{DataDir: data, DataOnly: tc.dataOnly, Replace: true})
		must(t, err)
		got := strings.Join(regexp.MustCompile(`(old|new)-\w+`).FindAllString(readFile(data, datadir.KeysFile), -1), " ")
		if got != tc.want || strings.Contains(report, "check that each account") != (tc.current == "damaged") {
			t.Errorf("%v: got %q; report:\n%s", tc, got, report)
		}
	}
}

func TestArchiveOfEachEngine(t *testing.T) {
	t.Parallel()
	for name := range stores.Engines {
		archive, data := archiveOf(t, "store: {engine: "+name+"}\naccess: {remember_key: OMITTED-OMITTED-OMITTED-OMITTED-OMITTED}", nil), t.TempDir()
		_, err := Restore(bytes.NewReader(archive), RestoreOptions{DataDir: data})
		must(t, err)
		if store, err := stores.Find(data); store.Name != name || bytes.Contains(archive, []byte("OMITTED")) {
			t.Errorf("%s: the store is missing (%v), or the key was archived", name, err)
		}
	}
}

func TestBadArchiveChangesNothing(t *testing.T) {
	t.Parallel()
	good := archiveOf(t, noStore, nil)
	prepend := func(h *tar.Header) []byte {
		var b bytes.Buffer
		must(t, tar.NewWriter(&b).WriteHeader(h))
		return append(b.Bytes(), good...)
	}
	withValidSums := func(m Manifest, name string) []byte {
		var b bytes.Buffer
		m.Engine = config.None
		must(t, writeArchive(t.Context(), &b, &m, map[string][]byte{name: nil}, ""))
		return b.Bytes()
	}
	tests := map[string][]byte{
		"not tar":          []byte("some text"),
		"altered file":     bytes.Replace(good, []byte("a comment"), []byte("A comment"), 1),
		"altered manifest": bytes.Replace(good, []byte("logs,"), []byte("Logs,"), 1),
		"extra file":       prepend(&tar.Header{Name: "data/extra"}),
		"duplicate":        prepend(&tar.Header{Name: "data/bans.json"}),
		"symbolic link":    prepend(&tar.Header{Name: "data", Typeflag: tar.TypeSymlink, Linkname: "../../.."}),
		"parent directory": withValidSums(Manifest{Format: 1}, "../../../outside"),
		"reserved name":    withValidSums(Manifest{Format: 1}, "data/lock"),
		"path of a key":    withValidSums(Manifest{Format: 1, Paths: map[string]string{rememberKeySetting: "data/../outside"}}, "data/a"),
		"later format":     withValidSums(Manifest{Format: 2}, "data/a"),
	}
	for n := 0; n < len(bytes.TrimRight(good, "\x00")); n += 256 {
		tests[fmt.Sprint("truncated at ", n)] = good[:n]
	}
	root := t.TempDir()
	writeFiles(t, root, map[string]string{"data/bans.json": "old"})
	for name, archive := range tests {
		_, err := Restore(bytes.NewReader(archive), RestoreOptions{DataDir: root + "/data", Replace: true})
		outside, _ := os.ReadDir(root)
		inside, _ := os.ReadDir(root + "/data")
		if err == nil || len(outside)+len(inside) != 2 || readFile(root, "data/bans.json") != "old" {
			t.Fatalf("%s: error %v, files %v and %v", name, err, outside, inside)
		}
	}
}

func TestRestoreFollowsNoLinkOutside(t *testing.T) {
	t.Parallel()
	need.Unix(t, "symbolic links")
	data, outside := t.TempDir(), t.TempDir()
	must(t, os.Symlink(outside, data+"/config"))
	_, err := Restore(bytes.NewReader(archiveOf(t, noStore, nil)), RestoreOptions{DataDir: data, Replace: true})
	if written, _ := os.ReadDir(outside); err == nil || len(written) > 0 || datadir.Exists(data, datadir.BansFile) {
		t.Errorf("error %v, wrote %v", err, written)
	}
}

func TestInterruptedRestore(t *testing.T) {
	t.Parallel()
	o := RestoreOptions{DataDir: t.TempDir(), Replace: true}
	writeFiles(t, o.DataDir, map[string]string{"store/old": "old", datadir.StagingDir + "/new/bans.json": "of a killed restore"})
	_, err := restore(o, func(r *restoration) error {
		must(t, r.data.stageFile(datadir.BansFile, nil))
		_, err := r.data.stage("never created")
		return err
	})
	if err == nil || datadir.CheckRestoreFinished(o.DataDir) == nil {
		t.Errorf("a broker could start after %v", err)
	}
	_, err = Restore(bytes.NewReader(archiveOf(t, noStore, nil)), o)
	must(t, err, datadir.CheckRestoreFinished(o.DataDir))
	if old, _ := filepath.Glob(o.DataDir + "/replaced-*/store/old"); len(old) != 1 {
		t.Error("the old store is lost")
	}
}

func TestRestoreOfDataOnly(t *testing.T) {
	t.Parallel()
	for _, name := range []string{datadir.RevokedEdgesFile, datadir.ManagedUsersFile} {
		cfg, etc, restored := config.Default(), t.TempDir(), t.TempDir()
		cfg.DataDir, cfg.Store.Engine, cfg.Access.PasswordFile = t.TempDir(), config.None, etc+"/users"
		writeFiles(t, etc, map[string]string{"users": ""})
		m := New(func() *config.Config { return cfg }, nil, slog.New(slog.DiscardHandler))
		m.UseCluster(func() (map[string][]byte, error) { return map[string][]byte{name: []byte("state")}, nil })
		var archive bytes.Buffer
		must(t, m.WriteArchive(t.Context(), &archive))
		report, err := Restore(&archive, RestoreOptions{DataDir: restored, DataOnly: true})
		must(t, err)
		if !datadir.Exists(restored, name) || !strings.Contains(report, "access.password_file was not restored") {
			t.Errorf("%s is missing, or the report is wrong:\n%s", name, report)
		}
	}
}

func TestArchiveHasCommittedFiles(t *testing.T) {
	t.Parallel()
	cfg, etc := config.Default(), t.TempDir()
	cfg.DataDir, cfg.FileName, cfg.Access.PasswordFile = t.TempDir(), etc+"/linnet.yaml", etc+"/users"
	writeFiles(t, etc, map[string]string{"users": "stale", "copy": "committed"})
	c, err := collect(cfg.WithCopies(map[string]string{etc + "/users": etc + "/copy"}))
	must(t, err)
	if got := string(c.files["config/users"]); got != "committed" {
		t.Errorf("got %q", got)
	}
}

func TestRestoreKeepsPathsOfUnchangedFiles(t *testing.T) {
	t.Parallel()
	other, etc := filepath.ToSlash(t.TempDir()), t.TempDir()
	writeFiles(t, other, map[string]string{"users": "users", "acl": "archived"})
	archive := archiveOf(t, noStore+fmt.Sprintf("access: {password_file: '%s/users', acl_file: '%[1]s/acl'}", other), nil)
	writeFiles(t, other, map[string]string{"acl": "changed"})
	report, err := Restore(bytes.NewReader(archive), RestoreOptions{DataDir: t.TempDir(), ConfigDir: etc})
	must(t, err)
	a := loadConfig(t, etc+"/linnet.yaml").Access
	if a.PasswordFile != other+"/users" || readFile(a.ACLFile) != "archived" || !strings.Contains(report, "no longer uses "+other+"/acl") {
		t.Errorf("the files are %s and %s; report:\n%s", a.PasswordFile, a.ACLFile, report)
	}
}

func TestRestoreKeepsACertificateWithItsKey(t *testing.T) {
	t.Parallel()
	for _, renewed := range []string{"cert", "key", "other"} {
		other, etc := filepath.ToSlash(t.TempDir()), t.TempDir()
		writeFiles(t, other, map[string]string{"cert": "cert", "key": "key"})
		archive := archiveOf(t, noStore+fmt.Sprintf("admin: {tls: {cert_file: '%s/cert', key_file: '%[1]s/key'}}", other), nil)
		writeFiles(t, other, map[string]string{renewed: "renewed"})
		_, err := Restore(bytes.NewReader(archive), RestoreOptions{DataDir: t.TempDir(), ConfigDir: etc})
		must(t, err)
		pair, stays := loadConfig(t, etc+"/linnet.yaml").Admin.TLS, renewed == "other"
		if (pair.CertFile == other+"/cert") != stays || (pair.KeyFile == other+"/key") != stays || readFile(pair.CertFile)+readFile(pair.KeyFile) != "certkey" {
			t.Errorf("after renewing %s, the files are %s and %s", renewed, pair.CertFile, pair.KeyFile)
		}
	}
}

func TestRestoreOfMember(t *testing.T) {
	t.Parallel()
	const section = "\nmembers:\n  name: a\n  address: 127.0.0.1:7411\n"
	root := t.TempDir()
	writeFiles(t, root, map[string]string{"etc/linnet.yaml": "data_dir: ROOT/data\n" + noStore, "data/bans.json": `{"bans":[]}`})
	c, err := collect(loadConfig(t, root+"/etc/linnet.yaml"))
	must(t, err)
	for _, entry := range []string{settingsEntry, c.ConfigFile} {
		c.files[entry] = append(c.files[entry], section...)
	}
	var archive bytes.Buffer
	must(t, writeArchive(t.Context(), &archive, &c.Manifest, c.files, ""))

	data, etc := t.TempDir(), t.TempDir()
	report, err := Restore(&archive, RestoreOptions{DataDir: data, ConfigDir: etc})
	must(t, err)
	loadConfig(t, etc+"/linnet.yaml")
	if !strings.Contains(report, "restored as a single broker") || !strings.Contains(readFile(etc, "linnet.yaml.original"), section) {
		t.Errorf("report:\n%s", report)
	}
}
