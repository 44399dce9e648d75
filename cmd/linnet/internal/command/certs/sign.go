package certs

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
)

// errBrokersCA describes a directory that "linnet certs add" has written.
var errBrokersCA = errors.New("is a copy of a broker's own CA, whose key and revocations only that broker has")

// caFlags are the flags of the commands that sign with an existing CA.
type caFlags struct {
	dir  string
	days int
}

func addDirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "dir", "certs", "`directory` of the CA")
}

func (f *caFlags) add(cmd *cobra.Command, signed string) {
	addDirFlag(cmd, &f.dir)
	cmd.Flags().IntVar(&f.days, "days", 365, "validity of the "+signed+", as a `number` of days")
}

func (f *caFlags) open(std cli.Streams) (*certMaker, error) {
	if err := cmp.Or(checkDays(f.days), requireCA(f.dir)); err != nil {
		return nil, err
	}
	m := &certMaker{dir: f.dir, until: time.Now().AddDate(0, 0, f.days), std: std}
	return m, m.loadCA()
}

func requireCA(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "ca.pem")); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("certs: there is no ca.pem in %s; pass the CA's directory with --dir, or create a CA with linnet certs", dir)
	}
	if all := pemfile.Certificates(filepath.Join(dir, "ca.pem")); len(all) > 0 && authority.IsFromBroker(all[0]) {
		return fmt.Errorf("certs: ca.pem in %s %w", dir, errBrokersCA)
	}
	return nil
}

func newSignCommand(std cli.Streams) *cobra.Command {
	var f caFlags
	var name, organization, unit, out string
	cmd := &cobra.Command{
		Use:   "sign FILE",
		Short: "Issue a client certificate for a device's signing request",
		Long: "Issue a client certificate for a certificate signing request (CSR) in PEM or DER\n" +
			"format. Only the public key is taken from the request. Its subject and extensions\n" +
			"are ignored, so a device cannot choose its own name.",
		Args: cmdline.Exactly("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			if name == "" || !authority.ValidSubjectField(name) {
				return cli.Usagef("--name must be the device's username, with 1 to %d printable characters", authority.MaxNameLength)
			}
			if out == "" && (!authority.IsFileName(name) || name+".pem" == defaultCRL) {
				return cli.Usagef("%q cannot be used as a file name; choose a file with --out", name)
			}
			if !authority.ValidSubjectField(organization) || !authority.ValidSubjectField(unit) {
				return cli.Usagef("--organization and --organizational-unit can have at most %d printable characters", authority.MaxNameLength)
			}
			template := authority.ClientTemplate(name)
			if organization != "" {
				template.Subject.Organization = []string{organization}
			}
			if unit != "" {
				template.Subject.OrganizationalUnit = []string{unit}
			}
			m, err := f.open(std)
			if err != nil {
				return err
			}
			return m.signRequest(args[0], template, cmp.Or(out, filepath.Join(f.dir, name+".pem")))
		},
	}
	f.add(cmd, "certificate")
	cmd.Flags().StringVar(&name, "name", "", "the device's `username`, which becomes the common name (required)")
	cmd.Flags().StringVar(&organization, "organization", "", "`name` of the organization (O), such as the tenant for tls.tenant_from")
	cmd.Flags().StringVar(&unit, "organizational-unit", "", "`name` of the organizational unit (OU)")
	cmd.Flags().StringVar(&out, "out", "", "`file` to create (default NAME.pem in the CA's directory)")
	return cmd
}

func (m *certMaker) signRequest(request string, template *x509.Certificate, out string) error {
	text, err := textfile.ReadUnchecked(request)
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	key, err := authority.RequestedKey(request, text)
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	if _, err := os.Lstat(out); err == nil {
		return fmt.Errorf("certs: %s already exists; remove it, or choose another file with --out", out)
	}
	der, err := m.sign(template, key, m.key)
	if err != nil {
		return err
	}
	return m.deliver(out, template, der)
}
