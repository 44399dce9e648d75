package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// testCA runs "linnet certs" in a directory.
type testCA struct {
	t   *testing.T
	dir string
}

func newTestCA(t *testing.T, args ...string) testCA {
	ca := testCA{t, t.TempDir()}
	ca.must(args...)
	return ca
}

func (ca testCA) path(name string) string { return filepath.Join(ca.dir, name) }

func (ca testCA) run(args ...string) error {
	cmd := NewCommand(cli.Streams{Out: io.Discard, Err: io.Discard}, withoutBroker)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(append(args, "--dir", ca.dir))
	return cmd.Execute()
}

func (ca testCA) must(args ...string) {
	ca.t.Helper()
	if err := ca.run(args...); err != nil {
		ca.t.Error(err)
	}
}

// wantRevoked checks the number of entries in each list of crl.pem.
func (ca testCA) wantRevoked(want ...int) {
	ca.t.Helper()
	text, _ := os.ReadFile(ca.path("crl.pem"))
	var got []int
	for _, der := range pemfile.DER(text, crlLabel) {
		list, err := x509.ParseRevocationList(der)
		if err != nil {
			ca.t.Fatal(err)
		}
		got = append(got, len(list.RevokedCertificateEntries))
	}
	if !slices.Equal(got, want) {
		ca.t.Errorf("the lists have %v entries, want %v", got, want)
	}
}

func TestSignTakesOnlyTheKey(t *testing.T) {
	t.Parallel()
	request := func(key crypto.Signer) string {
		isCA := pkix.Extension{Id: []int{2, 5, 29, 19}, Value: []byte{0x30, 3, 1, 1, 0xff}}
		der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
			Subject: pkix.Name{CommonName: "admin", Organization: []string{"x"}}, DNSNames: []string{"admin"}, ExtraExtensions: []pkix.Extension{isCA},
		}, key)
		if err != nil {
			t.Fatal(err)
		}
		return string(der)
	}
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	short, _ := rsa.GenerateKey(rand.Reader, 1024)
	ca, der := newTestCA(t), request(key)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: []byte(der)}))
	for name, tt := range map[string]struct{ content, err string }{
		"PEM":     {text, ""},
		"DER":     {der, ""},
		"Windows": {"\ufeff" + strings.NewReplacer("\n", "\r\n", "CERTIFICATE ", "NEW CERTIFICATE ").Replace(text), ""},
		"two":     {text + text, "exactly one"},
		"empty":   {"", "exactly one"},
		"text":    {"hello", "not a supported"},
		"changed": {strings.Replace(der, "admin", "other", 1), "invalid signature"},
		"short":   {request(short), "too short"},
		"../up":   {text, "--out"},
		"crl":     {text, "--out"},
	} {
		os.WriteFile(ca.path("csr"), []byte(tt.content), 0o600)
		if err := ca.run("sign", ca.path("csr"), "--name", name); err != nil || tt.err != "" {
			if tt.err == "" || !strings.Contains(fmt.Sprint(err), tt.err) {
				t.Errorf("%s: %v, want %q", name, err, tt.err)
			}
			continue
		}
		c := pemfile.Certificates(ca.path(name + ".pem"))[0]
		if c.Subject.String() != "CN="+name || c.IsCA || c.DNSNames != nil || kindOf(c) != "client" || !key.PublicKey.Equal(c.PublicKey) {
			t.Errorf("%s: issued %+v", name, c)
		}
	}
}

func TestRevocationsAreNeverLost(t *testing.T) {
	t.Parallel()
	ca := newTestCA(t, "--client", "a,b,c,d,e,f,old")
	var all sync.WaitGroup
	for _, name := range "abcdef" {
		os.Remove(ca.path(string(name) + ".pem"))
		all.Go(func() { ca.must("revoke", string(name)) })
	}
	all.Wait()
	ca.wantRevoked(6)

	os.Remove(ca.path("crl.pem"))
	ca.must("crl")
	ca.wantRevoked(6)

	os.RemoveAll(ca.path(recordsDir)) // like the directory of an earlier release, with a list from another program
	newTestCA(t, "--client", "x").must("revoke", "x", "--crl", ca.path("crl.pem"))
	ca.must("revoke", "--serial", pemfile.Certificates(ca.path("old.pem"))[0].SerialNumber.Text(16))
	ca.wantRevoked(7, 1)

	for _, args := range [][]string{{"revoke", "nobody"}, {"revoke", "localhost"}, {"revoke"}, {"crl", "--crl", ca.path("ca.key")}} {
		if ca.run(args...) == nil {
			t.Errorf("%v succeeded", args)
		}
	}
}
