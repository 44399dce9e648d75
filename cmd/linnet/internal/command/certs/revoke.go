package certs

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

const (
	defaultCRL = "crl.pem"
	crlLabel   = "X509 CRL"
)

// crlFlags are the flags of the commands that write the certificate revocation list.
type crlFlags struct {
	caFlags
	file string
}

func (f *crlFlags) add(cmd *cobra.Command) {
	f.caFlags.add(cmd, "revocation list")
	cmd.Flags().StringVar(&f.file, "crl", "", "`file` that the listeners have as crl_file (default "+defaultCRL+" in the CA's directory)")
}

func (f *crlFlags) path() string { return cmp.Or(f.file, filepath.Join(f.dir, defaultCRL)) }

// run records the revocations that change makes, and writes the list.
func (f *crlFlags) run(std cli.Streams, change func(*certMaker) error) error {
	m, err := f.open(std)
	if err != nil {
		return err
	}
	path := f.path()
	others, err := m.importCRL(path)
	if err == nil {
		err = change(m)
	}
	if err == nil {
		err = m.writeCRL(path, others)
	}
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	return std.Print(fmt.Sprintf("wrote %s, valid until %s; it applies to listeners that have it as tls.crl_file\n", path, m.until.Local().Format(time.DateOnly)))
}

func newCRLCommand(std cli.Streams) *cobra.Command {
	var f crlFlags
	cmd := &cobra.Command{
		Use:   "crl",
		Short: "Create or renew the certificate revocation list",
		Long: "Write the CA's certificate revocation list (CRL) with a new expiry date. Run this\n" +
			"before you set a listener's tls.crl_file, and again before the list expires.",
		Args: cmdline.NoArgs,
		RunE: func(*cobra.Command, []string) error { return f.run(std, func(*certMaker) error { return nil }) },
	}
	f.add(cmd)
	return cmd
}

// revocation is one run of "linnet certs revoke".
type revocation struct {
	crlFlags
	std          cli.Streams
	broker       Broker
	name, serial string
	yes          bool
}

func newRevokeCommand(std cli.Streams, newBroker func(*pflag.FlagSet) Broker) *cobra.Command {
	r := &revocation{std: std}
	cmd := &cobra.Command{
		Use:   "revoke [NAME]",
		Short: "Revoke a device's certificates",
		Long: "Revoke all client certificates with a name, or one by its serial number, and\n" +
			"disconnect the device. For the broker's CA, \"linnet certs add --serial\" undoes that.\n\n" +
			"This applies to the running broker's CA, and to the CA in ./certs if there is one.\n" +
			"With --dir, --crl or --days, it applies only to the CA in a directory. For that,\n" +
			"the command writes the certificate revocation list, which listeners must have as\n" +
			"tls.crl_file. It fails if the running broker still accepts the certificate, but\n" +
			"only warns if the list has yet to be copied to a listener's crl_file.",
		Args: cmdline.AtMostOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.name = cmp.Or(args...); (r.name == "") == (r.serial == "") {
				return cli.Usagef("pass either a name or --serial; linnet certs list shows both")
			}
			return r.run(cmd.Context(), slices.ContainsFunc([]string{"dir", "crl", "days"}, cmd.Flags().Changed))
		},
	}
	r.add(cmd)
	cmd.Flags().StringVar(&r.serial, "serial", "", "revoke only the certificate with this hexadecimal serial `number`")
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "do not ask for confirmation")
	r.broker = newBroker(cmd.Flags())
	return cmd
}

func (r *revocation) run(ctx context.Context, onlyDirectory bool) error {
	matches := func(c *x509.Certificate) bool { return c.Subject.CommonName == r.name }
	if r.serial != "" {
		number, ok := authority.ParseSerial(r.serial)
		if !ok {
			return cli.Usagef("--serial must be a hexadecimal number; found %q", r.serial)
		}
		matches = func(c *x509.Certificate) bool { return c.SerialNumber.Cmp(number) == 0 }
	}
	if onlyDirectory {
		return r.inDirectory(ctx, matches)
	}
	noDirectory := requireCA(r.dir)
	switch hasCA, err := r.broker.HasCA(ctx); {
	case noDirectory == nil && err != nil:
		return errors.Join(r.inDirectory(ctx, matches), fmt.Errorf("certs: nothing was revoked in the broker's own CA; to use only the directory, pass --dir: %w", err))
	case noDirectory == nil && !hasCA:
		return r.inDirectory(ctx, matches)
	case !r.broker.Exists():
		return fmt.Errorf("%w; for the broker's own CA, start the broker, or pass --data or --api", noDirectory)
	}
	found, err := r.broker.Revoke(ctx, r.name, r.serial, r.yes)
	switch {
	case noDirectory == nil:
		if errDir := r.inDirectory(ctx, matches); !found || !errors.Is(errDir, errNotIssued) {
			return errors.Join(err, errDir)
		}
	case err == nil && !found:
		return errors.New("certs: the broker's CA has no such certificate, or it is revoked already; see linnet certs list, or pass another CA's directory with --dir")
	}
	return err
}

func (r *revocation) inDirectory(ctx context.Context, matches func(*x509.Certificate) bool) error {
	var revoked []*x509.Certificate
	if err := r.crlFlags.run(r.std, func(m *certMaker) (err error) {
		revoked, err = m.revoke(matches)
		return err
	}); err != nil {
		return err
	}
	return checkRevoked(ctx, r.std, r.broker, revoked, r.path())
}

var errNotIssued = errors.New("no such client certificate")

// revoke records the revocation of the client certificates that match, and returns them.
func (m *certMaker) revoke(matches func(*x509.Certificate) bool) ([]*x509.Certificate, error) {
	issued, err := readIssued(m.dir, m.ca)
	if err != nil {
		return nil, err
	}
	issued = slices.DeleteFunc(issued, func(c *x509.Certificate) bool { return !matches(c) || kindOf(c) != "client" })
	if len(issued) == 0 {
		return nil, fmt.Errorf("%w in %s; see linnet certs list, and copy a missing certificate into that directory as a .pem file", errNotIssued, m.dir)
	}
	revoked, err := readRevoked(m.dir)
	if err != nil {
		return nil, err
	}
	for _, c := range issued {
		result, serial := "already revoked", authority.SerialText(c.SerialNumber)
		if _, ok := revoked[serial]; !ok {
			if err := errors.Join(recordIssued(m.dir, c.SerialNumber, c.Raw), recordRevoked(m.dir, c.SerialNumber, time.Now())); err != nil {
				return nil, err
			}
			result = "revoked"
		}
		if err := m.std.Print(fmt.Sprintf("%s %s, serial %s\n", result, cli.Plain(c.Subject.CommonName), serial)); err != nil {
			return nil, err
		}
	}
	return issued, nil
}

// importCRL records the revocations in this CA's existing list, which another program may have written. It
// returns the lists of other CAs in the same file, in PEM format.
func (m *certMaker) importCRL(path string) (others []byte, err error) {
	text, err := textfile.ReadUnchecked(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	revoked, recordsErr := readRevoked(m.dir)
	if err := cmp.Or(err, recordsErr); err != nil {
		return nil, err
	}
	notCRL := fmt.Errorf("%s contains something other than revocation lists; remove it, or choose another file with --crl", path)
	lists := pemfile.DER(text, crlLabel)
	if len(lists) < strings.Count(string(text), "-----BEGIN") {
		return nil, notCRL
	}
	for _, der := range lists {
		list, err := x509.ParseRevocationList(der)
		if err != nil {
			return nil, notCRL
		}
		if list.CheckSignatureFrom(m.ca) != nil {
			others = append(others, pem.EncodeToMemory(&pem.Block{Type: crlLabel, Bytes: der})...)
			continue
		}
		for _, e := range list.RevokedCertificateEntries {
			if _, ok := revoked[authority.SerialText(e.SerialNumber)]; ok {
				continue
			}
			if err := recordRevoked(m.dir, e.SerialNumber, e.RevocationTime); err != nil {
				return nil, err
			}
		}
	}
	return others, nil
}

// writeCRL replaces the file atomically. It repeats that if a concurrent command has added a revocation, whose
// list it may have overwritten.
func (m *certMaker) writeCRL(path string, others []byte) error {
	for written := -1; ; {
		revoked, err := readRevoked(m.dir)
		if err != nil || len(revoked) == written {
			return err
		}
		der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
			Number:     big.NewInt(time.Now().UnixNano()), // it must increase (RFC 5280, section 5.2.3)
			ThisUpdate: time.Now().Add(-clockSkew), NextUpdate: m.until, RevokedCertificateEntries: slices.Collect(maps.Values(revoked)),
		}, m.ca, m.key)
		if err == nil {
			err = wholefile.Replace(path, append(pem.EncodeToMemory(&pem.Block{Type: crlLabel, Bytes: der}), others...), wholefile.Public)
		}
		if err != nil {
			return fmt.Errorf("cannot write %s, so new revocations are not in effect; fix the cause, and run linnet certs crl: %w", path, err)
		}
		written = len(revoked)
	}
}
