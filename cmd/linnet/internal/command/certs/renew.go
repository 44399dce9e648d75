package certs

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/wholefile"
)

func newRenewCommand(std cli.Streams) *cobra.Command {
	m, days := &certMaker{std: std}, 0
	cmd := &cobra.Command{
		Use:   "renew [NAME]",
		Short: "Renew the certificate of the server or of a cluster node",
		Long: "Replace server.pem, or NAME.pem, with a new certificate for the same hosts and the\n" +
			"same private key. The broker needs no restart.",
		Example: "  linnet certs renew\n  linnet certs renew --dir /etc/linnet/certs --days 90",
		Args:    cmdline.AtMostOne,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("days") {
				if err := checkDays(days); err != nil {
					return err
				}
				m.until = time.Now().AddDate(0, 0, days)
			}
			return m.renew(cmp.Or(cmp.Or(args...), "server"), cmd.Flags().Changed("address-names"))
		},
	}
	cmd.Flags().StringVar(&m.dir, "dir", "certs", "`directory` with the CA and the certificate")
	cmd.Flags().IntVar(&days, "days", 0, "validity, as a `number` of days (default: that of the old certificate)")
	cmd.Flags().BoolVar(&m.addressNames, "address-names", false, addressNamesUsage+" (default: as in the old certificate)")
	return cmd
}

// renew keeps the private key, so that only one file changes, and a broker never reads half of a pair.
func (m *certMaker) renew(name string, changesNames bool) error {
	if name != "server" && !m.exists(name+".pem") {
		return fmt.Errorf("certs: %s has no %s.pem; to renew a device's certificate from the broker's CA, issue another with linnet certs add", m.dir, name)
	}
	if err := requireCA(m.dir); errors.Is(err, errBrokersCA) {
		return fmt.Errorf("%w; to renew a device's certificate, issue another with linnet certs add", err)
	}
	if err := m.loadCA(); err != nil {
		return err
	}
	path := filepath.Join(m.dir, name+".pem")
	pair, err := pemfile.Pair(path, filepath.Join(m.dir, name+".key"))
	if err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	old := pair.Leaf
	if !slices.Contains(old.ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
		return fmt.Errorf("certs: %s is not a server certificate; for a device, use linnet certs sign", path)
	}
	if old.CheckSignatureFrom(m.ca) != nil {
		return fmt.Errorf("certs: %s was not issued by the CA in %s; renew it with its own CA", path, m.dir)
	}
	if m.until.IsZero() {
		m.until = time.Now().Add(old.NotAfter.Sub(old.NotBefore) - clockSkew)
	}
	template := &x509.Certificate{Subject: old.Subject, DNSNames: old.DNSNames, IPAddresses: old.IPAddresses, KeyUsage: old.KeyUsage, ExtKeyUsage: old.ExtKeyUsage}
	if changesNames {
		m.applyAddressNames(template)
	}
	der, err := m.sign(template, old.PublicKey, m.key)
	if err != nil {
		return err
	}
	if err := wholefile.Replace(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), wholefile.Kept); err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	m.printHosts(template)
	return m.std.Print(path + " is valid until " + template.NotAfter.Local().Format(time.DateOnly) + "\n")
}
