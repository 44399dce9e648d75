package certificates

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/internal/wholefile"
)

// certsFlags specify which certificates to generate.
type certsFlags struct {
	dir     string
	hosts   []string
	clients []string
	nodes   []string
	edges   []string
	days    int
	rsa     bool
}

// NewCommand creates "linnet certs".
func NewCommand(std cli.Streams) *cobra.Command {
	var f certsFlags
	cmd := &cobra.Command{
		Use:   "certs",
		Short: "Generate a CA and certificates for testing TLS",
		Long: "Generate a small certificate authority (CA) and a server certificate signed by\n" +
			"it: ca.pem, ca.key, server.pem and server.key. Each --client adds a client\n" +
			"certificate for mTLS: NAME.pem and NAME.key. Keys use ECDSA P-256. Use --rsa for\n" +
			"2048-bit RSA keys, which some small devices require, such as those running Tasmota.\n\n" +
			"Each --machine adds HOST.pem and HOST.key, which cluster nodes and members use to\n" +
			"authenticate each other. It is safer to give them a separate CA: use another --dir.\n" +
			"Each --edge adds NAME.pem and NAME.key, with which edge nodes join a cluster.\n\n" +
			"If ca.pem and ca.key already exist, they are reused, so you can add clients\n" +
			"later. Existing files are never overwritten.",
		Args: cli.NoArgs,
		RunE: func(*cobra.Command, []string) error { return f.run(std) },
	}
	flags := cmd.Flags()
	flags.StringVar(&f.dir, "dir", "certs", "output `directory`, created if it does not exist")
	flags.StringSliceVar(&f.hosts, "host", nil, "host `name` or IP address that clients use to reach the server (default localhost, 127.0.0.1, ::1)")
	flags.StringSliceVar(&f.clients, "client", nil, "issue a client certificate for this user `name`; if a server certificate exists, none is generated unless --host is set")
	flags.StringSliceVar(&f.nodes, "machine", nil, "`host` name or address of a cluster node or member, as its peers reach it")
	flags.StringSliceVar(&f.edges, "edge", nil, "issue a certificate with this `name` for one or more edge nodes of a cluster")
	flags.BoolVar(&f.rsa, "rsa", false, "generate RSA keys, for devices that do not support ECDSA")
	flags.IntVar(&f.days, "days", 365, "validity of the certificates, as a `number` of days")
	return cmd
}

// CreateForServer creates a certificate for the hosts of a server, and a CA that signs it if there is none, as the
// command does. It is valid for 825 days, the most that Apple devices allow: https://support.apple.com/103769
func CreateForServer(std cli.Streams, dir string, hosts []string) error {
	f := certsFlags{dir: dir, hosts: hosts, days: 824} // plus one hour, see issue
	return f.run(std)
}

func (f *certsFlags) run(std cli.Streams) error {
	for _, name := range slices.Concat(f.clients, f.nodes, f.edges) {
		if name == "ca" || name == "server" || name == "" || filepath.Base(name) != name || name[0] == '.' {
			return cli.Usagef("%q cannot be used as the name of a certificate file; choose another name", name)
		}
	}
	if f.days < 1 || f.days > 36500 {
		return cli.Usagef("invalid validity of %d days; use 1 to 36500", f.days)
	}
	if err := makeDir(f.dir); err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	maker := &certMaker{dir: f.dir, until: time.Now().AddDate(0, 0, f.days), rsa: f.rsa, std: std}
	if err := maker.loadOrCreateCA(); err != nil {
		return err
	}
	if len(f.hosts) > 0 || len(f.nodes)+len(f.edges) == 0 && (len(f.clients) == 0 || !maker.exists("server.pem")) {
		if err := maker.server(f.hosts); err != nil {
			return err
		}
	}
	for _, name := range f.clients {
		if err := maker.client(name); err != nil {
			return err
		}
	}
	maker.until = maker.ca.NotAfter // so that the nodes do not lose contact after a year
	for _, host := range f.nodes {
		if err := maker.issueForHosts(host, []string{host}, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth); err != nil {
			return err
		}
	}
	for _, name := range f.edges {
		if err := maker.edge(name); err != nil {
			return err
		}
	}
	return nil
}

// makeDir creates the directory for the files if it is missing.
func makeDir(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return wholefile.Share(dir)
}

// certMaker makes certificates in a directory.
type certMaker struct {
	dir   string
	until time.Time
	rsa   bool
	std   cli.Streams
	ca    *x509.Certificate
	key   crypto.Signer
}

// newKey creates a key of the kind that is wanted.
func (m *certMaker) newKey() (crypto.Signer, error) {
	if m.rsa {
		return rsa.GenerateKey(rand.Reader, 2048)
	}
	return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
}

func (m *certMaker) exists(name string) bool {
	_, err := os.Lstat(filepath.Join(m.dir, name))
	return err == nil
}

// loadOrCreateCA loads the CA, or creates one that is valid for ten years.
func (m *certMaker) loadOrCreateCA() error {
	if m.exists("ca.pem") || m.exists("ca.key") {
		return m.loadCA()
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Linnet test authority"}, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	saved := m.until
	m.until = time.Now().AddDate(10, 0, 0)
	defer func() { m.until = saved }()
	return m.issue("ca", template)
}

func (m *certMaker) loadCA() error {
	certText, err := os.ReadFile(filepath.Join(m.dir, "ca.pem"))
	if err != nil {
		return fmt.Errorf("certs: cannot load the CA: %w", err)
	}
	keyText, err := os.ReadFile(filepath.Join(m.dir, "ca.key"))
	if err != nil {
		return fmt.Errorf("certs: cannot load the CA: %w; its private key is required for signing, so restore the key or use another --dir", err)
	}
	certBlock, _ := pem.Decode(certText)
	keyBlock, _ := pem.Decode(keyText)
	if certBlock == nil || keyBlock == nil {
		return fmt.Errorf("certs: ca.pem or ca.key in %s is not a valid PEM file", m.dir)
	}
	if m.ca, err = x509.ParseCertificate(certBlock.Bytes); err != nil {
		return fmt.Errorf("certs: %s: %w", filepath.Join(m.dir, "ca.pem"), err)
	}
	key, err := x509.ParsePKCS8PrivateKey(keyBlock.Bytes)
	if err != nil {
		return fmt.Errorf("certs: %s: %w", filepath.Join(m.dir, "ca.key"), err)
	}
	var ok bool
	if m.key, ok = key.(crypto.Signer); ok {
		public, comparable := m.key.Public().(interface{ Equal(crypto.PublicKey) bool })
		ok = comparable && public.Equal(m.ca.PublicKey)
	}
	if !ok {
		return fmt.Errorf("certs: ca.key in %s does not match ca.pem", m.dir)
	}
	return nil
}

func (m *certMaker) server(hosts []string) error {
	if len(hosts) == 0 {
		hosts = []string{"localhost", "127.0.0.1", "::1"}
	}
	return m.issueForHosts("server", hosts, x509.ExtKeyUsageServerAuth)
}

// issueForHosts creates a server certificate for some hosts.
func (m *certMaker) issueForHosts(name string, hosts []string, usage ...x509.ExtKeyUsage) error {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: hosts[0]}, ExtKeyUsage: usage, KeyUsage: x509.KeyUsageDigitalSignature}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return m.issue(name, template)
}

func (m *certMaker) client(name string) error {
	return m.issue(name, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		KeyUsage: x509.KeyUsageDigitalSignature,
	})
}

// edge issues the certificate of an edge node, which cannot serve as any host's.
func (m *certMaker) edge(name string) error {
	return m.issue(name, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{cluster.EdgeDNSName}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		KeyUsage: x509.KeyUsageDigitalSignature,
	})
}

// issue generates a key and a signed certificate, and writes both. If there is no CA yet, the certificate is
// self-signed and becomes the CA.
func (m *certMaker) issue(name string, template *x509.Certificate) error {
	key, err := m.newKey()
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120)); err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	if m.rsa && !template.IsCA {
		template.KeyUsage |= x509.KeyUsageKeyEncipherment // for RSA key exchange
	}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), m.until // allow for clock skew
	parent, signer := m.ca, m.key
	if parent == nil {
		parent, signer = template, key
	} else if m.ca.NotAfter.Before(template.NotAfter) {
		template.NotAfter = m.ca.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return fmt.Errorf("certs: sign %s: %w", name, err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	if err := m.write(name+".key", "PRIVATE KEY", private); err != nil {
		return err
	}
	if err := m.write(name+".pem", "CERTIFICATE", der); err != nil {
		return err
	}
	if m.ca == nil {
		m.key = key
		m.ca, err = x509.ParseCertificate(der)
	}
	return err
}

// write creates a file, which must not exist, for its owner and for a service that needs it.
func (m *certMaker) write(name, kind string, der []byte) error {
	path := filepath.Join(m.dir, name)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("certs: %s already exists; remove it or use another --dir", path)
	}
	if err == nil {
		err = errors.Join(pem.Encode(file, &pem.Block{Type: kind, Bytes: der}), file.Close())
	}
	if err == nil && name != "ca.key" { // the broker does not need the CA's key
		err = wholefile.Share(path)
	}
	if err == nil {
		_, err = fmt.Fprintln(m.std.Out, path)
	}
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	return nil
}
