package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/testcert"
)

// site is a node's files. Several sites can take turns leading one cluster.
type site struct {
	*Configuration
	t   *testing.T
	dir string
}

// newSite takes pairs of a name and a content. DIR stands for the directory.
func newSite(t *testing.T, node *cluster.Node, files ...string) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir()}
	for i := 0; i < len(files); i += 2 {
		s.write(files[i], files[i+1])
	}
	s.start(node)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) path(name string) string { return filepath.ToSlash(s.dir) + "/" + name }

func (s *site) write(name, text string) {
	s.must(os.WriteFile(s.path("new"), []byte(strings.ReplaceAll(text, " DIR/", " "+s.path(""))), 0o600))
	s.must(os.Rename(s.path("new"), s.path(name)))
}

func (s *site) load() *config.Config {
	text, err := os.ReadFile(s.path("yaml"))
	s.must(err)
	cfg, err := config.Parse(s.path("yaml"), text)
	s.must(err)
	cfg.DataDir = s.dir
	return cfg
}

func (s *site) start(node *cluster.Node) {
	s.Configuration = newConfiguration(node, s.load(), ConfigOptions{
		Load: func() (*config.Config, error) { return s.load(), nil }, Validate: (*config.Config).Validate,
		CheckFiles: func(cfg *config.Config) (err error) {
			if cfg.Access.ACLFile != "" {
				_, err = auth.OpenACLFile(cfg.Access.ACLFile)
			}
			return err
		},
	}, func() *slog.Logger { return slog.New(slog.DiscardHandler) })
}

// lead begins a term in which no majority has started with this site's files.
func (s *site) lead(term *cluster.Term) *config.Config {
	s.t.Helper()
	s.node.SetStartedWith(nil)
	cfg, err := s.Begin(term, s.load())
	s.must(err)
	return cfg
}

func (s *site) reload() (undo func() error, err error) {
	p, err := s.Reread(s.load(), false)
	if err == nil {
		_, undo, err = s.Commit(s.load(), p)
	}
	return undo, err
}

func (s *site) override() {
	s.t.Helper()
	p, err := s.Reread(s.load(), true)
	s.must(err)
	_, _, err = s.Commit(s.load(), p)
	s.must(err)
}

func (s *site) expect(what, path, want string) {
	s.t.Helper()
	if got, err := os.ReadFile(path); string(got) != want {
		s.t.Errorf("%s: %s has %q, %v, want %q", what, path, got, err, want)
	}
}

func TestOnlyNewFilesAreCommitted(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const yaml, first, second = "access: {acl_file: DIR/acl}", "topic a\n", "topic b\n"
		node, term := alone(t)
		a, b := newSite(t, node, "yaml", yaml, "acl", first), newSite(t, node, "yaml", yaml, "acl", first)
		inEffect := a.lead(term).Access.ACLFile
		a.write("acl", "topik b\n")
		if _, err := a.reload(); err == nil || !strings.Contains(err.Error(), a.path("acl")+":1") {
			t.Errorf("an invalid file: %v", err)
		}
		a.must(a.CheckEligible(a.load()))
		a.write("acl", second)
		undo, err := a.reload()
		a.must(err)
		a.must(undo())
		a.expect("after a failed reload", inEffect, first)
		_, err = a.reload()
		a.must(err)
		a.expect("after repeating it", inEffect, second)

		b.write("yaml", "access: {acl_file: DIR/./acl}") // another name does not make it new
		b.start(node)
		if p := b.deployedLocked(); len(p.Parts) > 0 {
			t.Error("a restart with an outdated file counts as a deployment")
		}
		inEffect = b.lead(term).Access.ACLFile
		if p, err := b.Reread(b.load(), false); len(p.Outdated) != 1 {
			t.Errorf("a reload reports %q as outdated, %v", p.Outdated, err)
		}
		_, err = b.reload()
		b.must(err)
		b.expect("after an election and a reload", inEffect, second)
		b.write("yaml", yaml)
		_, err = b.reload()
		b.must(err)
		b.expect("after a reload with another name", inEffect, second)
		inEffect = b.lead(term).Access.ACLFile
		b.write("acl", first)
		_, err = b.reload()
		b.must(err)
		b.expect("after saving the old file again", inEffect, second)
		b.write("acl", first+"topic c\n")
		if _, err := b.reload(); !errors.Is(err, revisions.ErrMissedCommit) {
			t.Errorf("an edit of the old file: %v", err)
		}
		b.override()
		b.expect("after an override", inEffect, first+"topic c\n")
	})
}

func TestElectionKeepsAccessSettings(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const listener = "\nlisteners: [{id: l, address: ':1883'"
		ann, bob := userLine(t, "ann"), userLine(t, "bob")
		node, term := alone(t)
		first := newSite(t, node, "yaml", "access: {password_file: DIR/users, acl_file: DIR/a, client_ids: 'x*'}"+listener+", acl_file: DIR/b}]",
			"users", ann+bob, "a", "topic a\n", "b", "topic b\n")
		want := first.lead(term).ComparableSettings()
		var s *site
		for _, yaml := range []string{
			"access: {anonymous: everybody, acl_file: DIR/open}" + listener + ", acl_file: DIR/open}]",
			listener + ", anonymous: everybody, password_file: DIR/others, mount_point: m/}]",
			"tenants: {enabled: true}\naccess: {user_database: true}" + listener + "}]",
			listener + "}]",
		} {
			s = newSite(t, node, "yaml", yaml, "open", "topic #\n", "others", userLine(t, "eve"))
			cfg := s.lead(term)
			if got := cfg.ComparableSettings(); got != want {
				t.Errorf("a node with\n%s\nleads with\n%s", yaml, got)
			}
			s.expect(yaml, cfg.Access.PasswordFile, ann+bob)
			s.expect(yaml, cfg.Access.ACLFile, "topic a\n")
			s.expect(yaml, cfg.Listeners[0].ACLFile, "topic b\n")
		}
		s.override()
		if first.start(node); len(first.lead(term).FilesInUse()) > 0 {
			t.Error("an override has removed the files, but the next leader uses them")
		}
	})
}

func TestNewListenerWaitsForItsBackend(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const yaml = "access: {user_database: true}\nlisteners: [{id: new, address: ':1884', backends: [user_database]}, {id: old, address: ':1883'}]"
		node, term := alone(t)
		leader := newSite(t, node, "yaml", "listeners: [{id: old, address: ':1883'}]")
		leader.lead(term)
		s := newSite(t, node, "yaml", yaml)
		node.SetStartedWith(nil)
		s.must(s.CheckEligible(s.load()))
		before, err := s.Effective(s.load())
		s.must(err)
		leader.write("yaml", yaml)
		_, err = leader.reload()
		s.must(err)
		after, err := s.Effective(before)
		s.must(err)
		if before.Listener("new") != nil || after.Listeners[0].ID != "new" {
			t.Errorf("the first listener is %s before the commit, and %s after it", before.Listeners[0].ID, after.Listeners[0].ID)
		}
	})
}

func TestEditOfOwnSettingRevertsNothing(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		a, b := newSite(t, node, "yaml", ""), newSite(t, node, "yaml", "")
		a.lead(term)
		a.write("yaml", "history: [{name: h, filters: [a]}]")
		_, err := a.reload()
		a.must(err)
		for range 2 {
			b.write("yaml", "log: {level: debug}")
			if p, err := b.Reread(b.load(), false); err != nil || len(p.Parts) > 0 {
				t.Errorf("%d parts are proposed; %v", len(p.Parts), err)
			}
		}
	})
}

func TestReloadIgnoresConvertedFile(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "access: {acl_file: DIR/acl}", "acl", "topic a\n")
		cfg, err := s.lead(term).Edit(time.Now(), config.StoredChange{Key: "access.acl_file", Text: `""`})
		s.must(err)
		s.must(s.Save(cfg.Stored()))
		s.Use(cfg)
		s.must(os.Remove(s.path("acl")))
		_, err = s.reload()
		s.must(err)
	})
}

func TestEditBeforeShutdownIsCommitted(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "access: {acl_file: DIR/acl}", "acl", "topic a\n")
		cfg := s.lead(term)
		s.OnProposal(func(p Proposal) ([]string, error) {
			_, _, err := s.Commit(cfg, p)
			return nil, err
		})
		s.write("acl", "topic b\n")
		s.StopLeading()
		s.expect("after the shutdown", cfg.Access.ACLFile, "topic b\n")
	})
}

func TestFileThatLeaderMissedIsCommitted(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const yaml = "access: {acl_file: DIR/acl}"
		node, term := alone(t)
		newSite(t, node, "yaml", yaml, "acl", "topic a\n").lead(term)
		for _, tt := range []struct {
			before, after string
			want          int
		}{{"topic a\n", "topic b\n", 1}, {"topic older\n", "topic old\n", 0}} {
			follower := newSite(t, node, "yaml", yaml, "acl", tt.before)
			follower.write("acl", tt.after)
			follower.rereadLocked(follower.current.SharedFiles()[0], nil).differsSince = time.Now().Add(-differenceGrace)
			follower.poll()
			if got := follower.poll()[0].Files(); len(got) != tt.want {
				t.Errorf("from %q to %q, the follower proposes %v", tt.before, tt.after, got)
			}
		}
	})
}

func TestNodeThatWouldSkipChangeIsNotEligible(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "")
		s.lead(term)
		s.must(s.Save(config.StoredChanges{{Key: "rules", Name: "r", Text: "{name: r, filters: [a], to: [{bridge: missing}]}"}}))
		if err := s.CheckEligible(s.load()); err == nil || !strings.Contains(err.Error(), "rules/r") {
			t.Errorf("got %v", err)
		}
	})
}

func TestHistoryOfPartIsBounded(t *testing.T) {
	t.Parallel()
	var p revisions.Part
	const last = 3 * revisions.MaxReplaced
	for v := uint64(1); v <= last; v++ {
		p = p.With(fmt.Sprint(v), nil, v)
	}
	for v := uint64(1); v < last; v++ {
		if p.IsNew(fmt.Sprint(v), v) || !p.IsNew(fmt.Sprint(v), last) || len(p.Replaced) > revisions.MaxReplaced {
			t.Fatalf("wrong result for version %d, with %d digests", v, len(p.Replaced))
		}
	}
}

// A deployment may remove one of a node's own settings along with the committed ones that depend on it.
func TestMajorityReplacesUnusableSettings(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "rules: [{name: r, filters: [a], to: [{publish: b}]}]")
		s.lead(term)
		s.write("yaml", "{}")
		s.start(node)
		s.opts.CheckFiles = func(cfg *config.Config) error {
			if len(cfg.Rules) > 0 {
				return errors.New("the rule's table is gone")
			}
			return nil
		}
		s.must(s.CheckEligible(s.load()))
		if node.SetStartedWith(nil); s.CheckEligible(s.load()) == nil {
			t.Error("without a majority, the node could lead with its own settings")
		}
	})
}

func TestFileNamesStayOwn(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		const yaml = "bridges: [{name: b, mqtt: {addresses: ['mqtt://localhost:1883'], topics: [{filter: a}], username: u, password_file: DIR/secret}}]"
		node, term := alone(t)
		a, b := newSite(t, node, "yaml", yaml), newSite(t, node, "yaml", yaml)
		a.lead(term)
		if got := b.lead(term).Values()["bridges[0].mqtt.password_file"]; got != b.path("secret") || a.sources[""].Digest != b.sources[""].Digest {
			t.Errorf("the second node reads %s, or its settings count as different", got)
		}
	})
}

func TestRevocationsOnlyAdvance(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		ca := testcert.Authority("ca")
		cert := ca.Issue(testcert.ForHosts("localhost"))
		list := func(valid time.Duration, serials ...*big.Int) string {
			return testcert.ListPEM(ca.Revoke(time.Now().Add(valid), nil, serials...))
		}
		files := []string{
			"ca", ca.PEM(), "cert", cert.PEM(), "key", cert.KeyPEM(), "crl", list(time.Hour), "yaml",
			"listeners: [{id: l, protocol: tls, address: ':8883', tls: {cert_file: DIR/cert, key_file: DIR/key, client_ca_file: DIR/ca, crl_file: DIR/crl, verify_client: required}}]",
		}
		node, term := alone(t)
		leader, follower, revoked := newSite(t, node, files...), newSite(t, node, files...), list(2*time.Hour, cert.SerialNumber)
		leader.lead(term)
		leader.write("crl", revoked)
		_, err := leader.reload()
		leader.must(err)
		leader.write("crl", list(-time.Second))
		if _, err := leader.reload(); err == nil {
			t.Error("an expired list was committed")
		}
		for _, omitted := range []string{"", " crl_file: DIR/crl,"} {
			follower.write("yaml", strings.Replace(files[len(files)-1], omitted, "", 1))
			cfg, err := follower.Effective(follower.load())
			follower.must(err)
			follower.expect("on a follower", cfg.Listeners[0].TLS.CRLFile, revoked)
		}
	})
}

func userLine(t *testing.T, name string) string {
	t.Helper()
	_, hash, err := passwd.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	return name + ":" + hash + "\n"
}

func TestUsersAndBansNeedQuorum(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		bob := userLine(t, "bob")
		node, term := alone(t)
		leader := newSite(t, node, "yaml", "access: {password_file: DIR/users}", "users", userLine(t, "ann"))
		files := newFiles(node, leader.lead(term), leader.log())
		leader.must(files.Begin(term))
		users := leader.SharedUsers(files, nil)
		leader.must(users.Save([]byte(bob)))
		if got, err := node.File(datadir.APIUsersFile); string(got) != bob {
			t.Errorf("the cluster has %q, %v, want %q", got, err, bob)
		}

		bans := &sharedBans{Bans: adapt.Bans(new(limits.Bans)), files: files}
		leader.must(node.Close())
		if err := users.Save(nil); err == nil {
			t.Error("a user was deleted without a quorum")
		}
		leader.expect("without a quorum", leader.path(datadir.APIUsersFile), bob)
		if err := bans.Add(apitypes.Ban{ClientID: "a"}); !errors.Is(err, rest.ErrNotReplicated) || len(bans.List()) > 0 {
			t.Errorf("a ban without a quorum: %v, %v", err, bans.List())
		}
	})
}

func TestImportFromEarlierRelease(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		ann, bob := userLine(t, "ann"), userLine(t, "bob")
		node, term := alone(t)
		s := newSite(t, node, "yaml", "access: {password_file: DIR/users}\nhistory: [{name: old, filters: [a]}]", "users", ann)
		s.must(term.PutFile("users", []byte(bob)))
		s.must(term.PutFile("config-lists", []byte(`{"history":"history:\n  - {name: new, filters: [b]}\n"}`)))
		cfg := s.lead(term)
		s.expect("after the upgrade", cfg.Access.PasswordFile, bob)
		if len(cfg.History) != 1 || cfg.History[0].Name != "new" {
			t.Errorf("the histories are %+v", cfg.History)
		}
		s.write("users", ann+bob)
		if s.start(node); len(s.deployedLocked().Parts) > 0 {
			t.Error("a restart with another file would undo changes that were made through the API")
		}
		if version := s.entry.Version; s.lead(term).History[0].Name != "new" || s.entry.Version != version {
			t.Error("the lists were imported a second time")
		}
	})
}

func TestElectionKeepsTokenSecret(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		files := []string{"yaml", "access: {jwt: {secret_file: DIR/secret}}", "secret", "old"}
		a, b := newSite(t, node, files...), newSite(t, node, files...)
		a.lead(term)
		a.write("secret", "new")
		_, err := a.reload()
		a.must(err)
		if got, err := b.lead(term).Access.JWT.Secret.Reveal(); got != "new" {
			t.Errorf("the next leader has %q, %v", got, err)
		}
	})
}

func TestNextLeaderKeepsLastGoodCertificate(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		ca := testcert.Authority("ca")
		old, renewed := ca.Issue(testcert.ForHosts("localhost")), ca.Issue(testcert.ForHosts("localhost"))
		node, term := alone(t)
		s := newSite(t, node, "yaml", "listeners: [{protocol: tls, tls: {cert_file: DIR/cert, key_file: DIR/key}}]", "cert", old.PEM(), "key", old.KeyPEM())
		s.write("cert", renewed.PEM())
		inEffect := s.lead(term).Listeners[0].TLS.CertFile
		s.expect("with half a pair", inEffect, old.PEM())
		if _, err := s.reload(); err == nil {
			t.Error("a reload succeeds with half a pair")
		}
		s.write("key", renewed.KeyPEM())
		s.poll()
		s.expect("after the repair", inEffect, renewed.PEM())
	})
}

func TestEmptiedSettingsAreNotDeployed(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		s := newSite(t, node, "yaml", "access: {anonymous: nobody}")
		s.lead(term)
		s.write("yaml", "\n")
		s.start(node)
		if _, err := s.reload(); !errors.Is(err, config.ErrEmptyFile) || len(s.deployedLocked().Parts) > 0 {
			t.Errorf("the defaults would be committed: %v", err)
		}
	})
}

func TestIgnoredRestoreIsReported(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		newSite(t, node, "yaml", "").lead(term)
		s := newSite(t, node, "yaml", "", datadir.StoreDir, "", datadir.RestoredFile, "")
		s.must(markPendingRestore(s.dir))
		before := fmt.Sprint(s.restoreProblemsLocked())
		s.must(os.Remove(s.path(datadir.StoreDir)))
		if after := s.restoreProblemsLocked(); !strings.Contains(before, "not in effect") || after != nil {
			t.Errorf("with the backup: %s; without it: %s", before, after)
		}
	})
}
