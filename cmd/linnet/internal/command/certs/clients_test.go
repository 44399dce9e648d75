package certs

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/need"
)

// serverKind is a directory with ca.pem, server.pem and server.key.
type serverKind struct {
	dir   string
	hosts []string
	isOld bool // its CA forbids the names that small devices need
}

func (k serverKind) path(name string) string { return filepath.Join(k.dir, name) }

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// serverKinds generates every kind of server certificate.
func serverKinds(t *testing.T) map[string]serverKind {
	address, both := []string{"127.0.0.1"}, []string{"127.0.0.1", "localhost"}
	all := map[string]serverKind{}
	for args, hosts := range map[string][]string{
		"--address-names": both, "--host 127.0.0.1": address, "--rsa --host localhost,127.0.0.1": both, "--restrict-ca --host 127.0.0.1": address, "--restrict-ca --host 127.0.0.1,localhost,::1": both,
	} {
		all[args] = serverKind{dir: t.TempDir(), hosts: hosts}
		expectCerts(t, all[args].dir, args, "")
	}
	expectCerts(t, all["--host 127.0.0.1"].dir, "renew", "")

	old, template := serverKind{t.TempDir(), address, true}, authority.CATemplate(authority.DirectoryPrefix)
	restrict(template, address)
	template.PermittedDNSDomains = []string{"invalid"}
	succeed(t, (&certMaker{dir: old.dir, until: time.Now().AddDate(1, 0, 0), std: cli.Streams{Out: io.Discard}}).issue("ca", template))
	expectCerts(t, old.dir, "--host 127.0.0.1", "")
	all["restricted CA of release 0.6"] = old

	server := mqtt.New(bridgetest.NewDisk().Options(t))
	defer server.Close()
	cfg, err := config.Parse("linnet.yaml", []byte("listeners: [{id: own, protocol: tls, tls: {internal_ca: true, hosts: [127.0.0.1, localhost, '::1']}}]"))
	succeed(t, err)
	served, err := authority.New(server, slog.New(slog.DiscardHandler)).Serve(t.Context(), cfg, nil)
	succeed(t, err)
	own := serverKind{dir: t.TempDir(), hosts: both}
	key, _ := authority.KeyPEM(served.ListenerFor("own", "127.0.0.1").PrivateKey)
	for name, text := range map[string]string{"ca.pem": authority.PEM(served.Root), "server.pem": authority.PEM(served.ListenerFor("own", "127.0.0.1").Leaf), "server.key": key} {
		succeed(t, os.WriteFile(own.path(name), []byte(text), 0o600))
	}
	all["the broker's CA"] = own
	return all
}

func TestLibrariesAcceptServerCertificates(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Linux(t, "Debian's TLS libraries")
	for _, header := range []string{"bearssl.h", "mbedtls/x509_crt.h"} {
		if _, err := os.Stat("/usr/include/" + header); err != nil {
			t.Skip("needs libbearssl-dev and libmbedtls-dev")
		}
	}
	verify, openssl := filepath.Join(t.TempDir(), "verify"), need.Program(t, "openssl")
	if out, err := exec.Command(need.Program(t, "gcc"), "-o", verify, "testdata/verify.c", "-lbearssl", "-lmbedx509").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name, k := range serverKinds(t) {
		for _, host := range []string{"127.0.0.1", "localhost", "192.0.2.1"} {
			expect := func(want bool, program string, args ...string) {
				if out, err := exec.Command(program, args...).CombinedOutput(); (err == nil) != want {
					t.Errorf("%s: %v: want accepted: %t, got %s", name, args, want, out)
				}
			}
			covered, flag := slices.Contains(k.hosts, host), "-verify_ip"
			if host == "localhost" {
				flag = "-verify_hostname"
			}
			expect(covered, openssl, "verify", "-x509_strict", "-purpose", "sslserver", flag, host, "-CAfile", k.path("ca.pem"), k.path("server.pem"))
			for _, library := range []string{"mbedtls", "bearssl"} {
				expect(covered && !k.isOld, verify, library, k.path("ca.pem"), k.path("server.pem"), host)
			}
		}
	}
}

// A page loads an image from each server. Chromium trusts the CAs in the NSS database of its home directory.
func TestChromiumAcceptsServerCertificates(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Linux(t, "the NSS database")
	chromium, certutil, home := need.Program(t, "chromium"), need.Program(t, "certutil"), t.TempDir()
	run := func(program string, args ...string) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Env = append(os.Environ(), "HOME="+home)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", program, err, out)
		}
	}
	database := filepath.Join(home, ".pki", "nssdb")
	succeed(t, os.MkdirAll(database, 0o700))
	run(certutil, "-d", "sql:"+database, "-N", "--empty-password")
	var reached sync.Map
	var page strings.Builder
	want := map[string]bool{}
	for name, k := range serverKinds(t) {
		run(certutil, "-d", "sql:"+database, "-A", "-t", "C,,", "-n", k.dir, "-i", k.path("ca.pem"))
		pair, err := pemfile.Pair(k.path("server.pem"), k.path("server.key"))
		succeed(t, err)
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { reached.Store(name+" at "+r.Host, true) }))
		server.TLS, server.Config.ErrorLog = &tls.Config{Certificates: []tls.Certificate{pair}}, slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
		server.StartTLS()
		t.Cleanup(server.Close)
		for _, host := range []string{"127.0.0.1", "localhost"} {
			address := strings.Replace(server.Listener.Addr().String(), "127.0.0.1", host, 1)
			fmt.Fprintf(&page, `<img src="https://%s/">`, address)
			want[name+" at "+address] = slices.Contains(k.hosts, host)
		}
	}
	file := filepath.Join(home, "page.html")
	succeed(t, os.WriteFile(file, []byte(page.String()), 0o600))
	run(chromium, "--headless", "--no-sandbox", "--disable-gpu", "--no-proxy-server", "--disable-background-networking",
		"--host-resolver-rules=MAP localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir="+filepath.Join(home, "profile"), "--dump-dom", "file://"+file)
	for name, accepted := range want {
		if _, got := reached.Load(name); got != accepted {
			t.Errorf("%s: accepted: %t", name, got)
		}
	}
}
