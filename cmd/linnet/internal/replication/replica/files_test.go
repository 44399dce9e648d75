package replica

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/memnet"
	"github.com/linnetmq/linnet/test/testcert"
)

// machine is a data directory whose files are the same as others'.
type machine struct {
	*Files
	t   *testing.T
	dir string
}

func newMachine(t *testing.T, node *cluster.Node, term *cluster.Term) *machine {
	t.Helper()
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	m := &machine{newFiles(node, cfg, slog.New(slog.DiscardHandler)), t, cfg.DataDir}
	m.term = term
	return m
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// expect compares a file; want "" stands for none.
func (m *machine) expect(what, name, want string) {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join(m.dir, name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) || !strings.Contains(string(text), want) || want == "" && err == nil {
		m.t.Errorf("%s: %s has %q, %v, want %q", what, name, text, err, want)
	}
}

func (m *machine) takes() {
	m.t.Helper()
	if err := m.download(); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) gives(name string) {
	m.t.Helper()
	if err := m.upload(name); err != nil {
		m.t.Fatal(err)
	}
}

// alone returns a node that is the only one of its cluster. It must be called in faketime.Test.
func alone(t *testing.T) (*cluster.Node, *cluster.Term) {
	t.Helper()
	return aloneWithRelease(t, "")
}

func aloneWithRelease(t *testing.T, release string) (*cluster.Node, *cluster.Term) {
	t.Helper()
	dir := t.TempDir()
	info, err := os.Stat(dir)
	if err != nil {
		t.Fatal(err)
	}
	faketime.Wait(time.Until(info.ModTime())) // otherwise every file would seem to be from the future
	node, err := cluster.Open(t.Context(), cluster.Options{
		Address: "127.0.0.1:7401", Dir: dir, Reserve: -1, Release: release, MemoryBudget: 1 << 20, Network: new(memnet.Network), BootTime: faketime.BootTime,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	term, err := node.Lead(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return node, term
}

// A machine that runs says that a file is missing without which it would not start again, and when
// the certificate for clients ends, whether it leads or not.
func TestMissingCertificate(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		about := testcert.ForHosts("localhost")
		about.NotAfter = time.Now().Add(time.Hour).Truncate(time.Second)
		for name, leads := range map[string]bool{"follows": false, "leads": true} {
			m := newMachine(t, node, term)
			cfg := config.Default()
			l := &cfg.Listeners[0]
			l.Protocol = config.TLS
			l.TLS.CertFile, l.TLS.KeyFile = (*testcert.Certificate)(nil).Issue(about).Write(m.dir, "own")
			check := func(*config.Config) error {
				_, err := os.Stat(l.TLS.CertFile)
				return err
			}
			var stop func()
			if leads {
				stop = m.Lead(func() *config.Config { return cfg }, check)
			} else {
				stop = m.Follow(cfg, check)
			}
			if end := node.Status().Machines[0].Clients; !end.Equal(about.NotAfter) || node.Unfit() != "" {
				t.Errorf("a machine that %s: its certificate ends at %s, want %s; %s", name, end, about.NotAfter, node.Unfit())
			}
			if err := os.Remove(l.TLS.CertFile); err != nil {
				t.Fatal(err)
			}
			stop() // which looks once more
			if !strings.Contains(node.Unfit(), "own.pem") {
				t.Errorf("a machine that %s does not say that its certificate is missing: %q", name, node.Unfit())
			}
			node.SetUnfit(nil)
		}
	})
}

func TestCommonFiles(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		node, term := alone(t)
		a, b := newMachine(t, node, term), newMachine(t, node, nil)
		a.write(datadir.BansFile, `{"bans":[{"client_id":"first"}]}`)
		b.write(datadir.KeysFile, `[{"id":"old","hash":"`+strings.Repeat("0", 64)+`"}]`)
		if err := a.Begin(term); err != nil {
			t.Fatal(err)
		}
		b.takes()
		b.expect("a ban from the time before the cluster", datadir.BansFile, "first")
		b.expect("a key that the leader never had", datadir.KeysFile, "[]")

		keys, err := rest.OpenKeys(filepath.Join(a.dir, datadir.KeysFile))
		if err != nil {
			t.Fatal(err)
		}
		a.Manage(&rest.Options{Keys: keys})
		if _, _, err := keys.Create("graphs", []apitypes.Scope{apitypes.ScopeRead}, time.Time{}); err != nil {
			t.Fatal(err)
		}
		a.write(datadir.SecretFile, "a secret of a machine\n")
		a.gives(datadir.SecretFile)
		a.write(datadir.BansFile, `{"bans":[{"client_id":"noisy"}]}`)
		a.gives(datadir.BansFile)
		b.write(datadir.BansFile, `{"bans":[]}`)
		b.takes()
		b.expect("a key made by the API", datadir.KeysFile, "graphs")
		b.expect("the secret", datadir.SecretFile, "a secret of a machine")
		if err := os.Chmod(filepath.Join(b.dir, datadir.SecretFile), 0o644); err != nil {
			t.Fatal(err)
		}
		b.takes()
		if _, _, err := datadir.Secret(b.dir); err != nil {
			t.Errorf("a machine could not serve with the secret that it has: %v", err)
		}
		b.expect("a ban by hand", datadir.BansFile, "noisy")

		a.write(datadir.BansFile, "{")
		if err := a.upload(datadir.BansFile); err == nil {
			t.Error("a file that cannot be read is given to others")
		}
		for _, name := range []string{datadir.BansFile, datadir.SecretFile} {
			if err := os.Remove(filepath.Join(a.dir, name)); err != nil {
				t.Fatal(err)
			}
			a.gives(name)
		}
		b.takes()
		b.expect("bans whose file is lost", datadir.BansFile, "noisy")
		b.expect("a secret that was removed to get a new one", datadir.SecretFile, "")

		b.files[0].path = filepath.Join(b.dir, "nowhere", datadir.BansFile)
		if err := b.download(); err == nil {
			t.Error("a machine would serve without the bans")
		}
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		if _, _, err := keys.Create("late", []apitypes.Scope{apitypes.ScopeRead}, time.Time{}); err == nil || len(keys.List()) != 1 {
			t.Errorf("a key that only this machine has: %v, there are %d", err, len(keys.List()))
		}
		a.expect("a key that only this machine has", datadir.KeysFile, "graphs")
	})
}
