package replica

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/test/logbuffer"
)

// Who asks while no machine leads logs in as everywhere in the cluster, also if somebody had asked
// before this machine knew the cluster's secret.
func TestLoginWithoutLeader(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	m := &Replica{relay: &relay{ctx: t.Context(), dialLeader: func(context.Context) (string, net.Conn, error) {
		return "", nil, errors.New("no machine leads")
	}}}
	m.conf.Address, m.relay.leader = "a:1", func() (string, <-chan struct{}) { return "", nil }
	s := newFollowerAPI(&m.gateway, m, &Listeners{Config: cfg, Log: slog.New(slog.DiscardHandler)})
	defer m.wg.Wait()
	defer s.close()
	user := "admin"
	ask := func(secret string) int {
		t.Helper()
		client, here := net.Pipe()
		defer client.Close()
		m.wg.Go(func() { _ = s.handle(here) })
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/api/v1/clients", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		if user == "" {
			req.Header.Set("Cookie", "linnet_0123="+secret)
		} else {
			req.SetBasicAuth(user, secret)
		}
		if err := req.Write(client); err != nil {
			t.Fatal(err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(client), req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode
	}
	s.announce("127.0.0.1:1")
	if _, made, err := datadir.Secret(cfg.DataDir); made || err != nil {
		t.Errorf("commands do not find the data directory, which they know by its secret: %v", err)
	}
	const secret = "0123456789abcdefghij"
	if code := ask(secret); code != http.StatusUnauthorized {
		t.Errorf("a secret that is not known answers %d", code)
	}
	if err := wholefile.Replace(filepath.Join(cfg.DataDir, datadir.SecretFile), []byte(secret+"\n"), wholefile.Own); err != nil {
		t.Fatal(err)
	}
	if code := ask(secret); code != http.StatusServiceUnavailable {
		t.Errorf("the cluster's secret answers %d, want %d", code, http.StatusServiceUnavailable)
	}
	if err := wholefile.Replace(filepath.Join(cfg.DataDir, datadir.SecretFile), []byte("short"), wholefile.Own); err != nil {
		t.Fatal(err)
	}
	if err := s.ensureLocalAPI(); err == nil {
		t.Error("a secret that is too short is taken")
	}
	if err := wholefile.Replace(filepath.Join(cfg.DataDir, datadir.SecretFile), []byte(secret+"\n"), wholefile.Own); err != nil {
		t.Fatal(err)
	}
	if code := ask(secret); code != http.StatusServiceUnavailable {
		t.Errorf("after a secret that was wrong the right one answers %d", code)
	}

	user = "ann"
	withAccount := cfg.Clone()
	withAccount.Admin.Users = []config.AdminUser{{Name: user, Password: config.NewSecret("her own long password")}}
	if s.update(withAccount); ask("her own long password") != http.StatusServiceUnavailable {
		t.Error("a new account cannot log in")
	}
	if s.update(cfg); ask("her own long password") != http.StatusUnauthorized {
		t.Error("a removed account can still log in")
	}
	if user = ""; ask("token") != http.StatusServiceUnavailable {
		t.Error("a dashboard is told that its login has ended")
	}
}

func TestStalledLeaderIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := newTestNode(t), new(logbuffer.Buffer)
		n.api.log = slog.New(slog.NewTextHandler(log, nil))
		for _, want := range []int{0, 1, 1} { // at first, no leader is known
			client, here := net.Pipe()
			if err := errors.Join(n.api.handle(here), client.Close()); err != nil {
				t.Fatal(err)
			}
			if strings.Count(log.String(), "cluster leader is not responding") != want {
				t.Errorf("want %d warnings in the log:\n%s", want, log)
			}
			n.relay.dialLeader = func(ctx context.Context) (string, net.Conn, error) {
				<-ctx.Done()
				return "leader", nil, ctx.Err()
			}
		}
	})
}
