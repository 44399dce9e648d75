package certs

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// expectCerts runs the command in a directory. want is a part of the error, or "" for success.
func expectCerts(t *testing.T, dir, args, want string) {
	t.Helper()
	cmd := NewCommand(cli.Streams{Out: io.Discard, Err: io.Discard}, withoutBroker)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(append(strings.Fields(args), "--dir", dir))
	if err := cmd.Execute(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Fatalf("%s: got %v, want %q", args, err, want)
	}
}

func TestRenew(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		expectCerts(t, dir, "--host box.test --days 1 --client d", "")
		<-time.After(48 * time.Hour)
		expectCerts(t, dir, "renew d", "not a server certificate")
		expectCerts(t, dir, "renew ca", "not a server certificate")
		expectCerts(t, dir, "renew --days 0", "invalid validity")
		expectCerts(t, dir, "renew", "")
		pair, err := pemfile.Pair(filepath.Join(dir, "server.pem"), filepath.Join(dir, "server.key"))
		if err != nil {
			t.Fatal(err)
		}
		if left := time.Until(pair.Leaf.NotAfter); left != 24*time.Hour || pair.Leaf.VerifyHostname("box.test") != nil {
			t.Errorf("valid for %v and %v", left, pair.Leaf.DNSNames)
		}
	})
}

// Some clients need addresses as DNS names, and others reject them, so a renewal changes that only on request.
func TestAddressNames(t *testing.T) {
	t.Parallel()
	for commands, want := range map[string]string{
		"--days 365":                             "localhost",
		"--days 365; renew":                      "localhost",
		"--days 365; renew --address-names":      "localhost 127.0.0.1",
		"--host box.test,192.0.2.7; renew":       "box.test 192.0.2.7",
		"--host 192.0.2.7 --address-names=false": "",
		"--restrict-ca --host box.test,192.0.2.7; renew --address-names=false": "box.test",
	} {
		dir := t.TempDir()
		for args := range strings.SplitSeq(commands, ";") {
			expectCerts(t, dir, args, "")
		}
		cert := pemfile.Certificates(filepath.Join(dir, "server.pem"))[0]
		if strings.Join(cert.DNSNames, " ") != want || len(cert.IPAddresses) == 0 {
			t.Errorf("%s: got %v and %v, want the names %q", commands, cert.DNSNames, cert.IPAddresses, want)
		}
	}
}

func TestRestrictedCA(t *testing.T) {
	t.Parallel()
	for _, hosts := range []string{"box.test", "192.0.2.7", "box.test,::1"} {
		dir := t.TempDir()
		expectCerts(t, dir, "--restrict-ca", "requires --host")
		expectCerts(t, dir, "--restrict-ca --client d --host "+hosts, "")
		expectCerts(t, dir, "--restrict-ca --host "+hosts, "already has a CA")
		expectCerts(t, dir, "--machine bank.example", "not authorized to sign")
		expectCerts(t, dir, "--machine 192.0.2.8", "not authorized to sign")
	}
}
