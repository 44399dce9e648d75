package certs

import (
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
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

	restrictCA   bool
	addressNames bool
}

// NewCommand creates "linnet certs". newBroker adds the flags that locate the broker to a subcommand.
func NewCommand(std cli.Streams, newBroker func(*pflag.FlagSet) Broker) *cobra.Command {
	var f certsFlags
	cmd := &cobra.Command{
		Use:   "certs",
		Short: "Create a CA, and issue and revoke certificates",
		Long: "A running broker has its own certificate authority (CA): see the commands add,\n" +
			"revoke, list, refused, readmit and ca. The rest works on a CA in a directory.\n\n" +
			"Without a command, generate such a CA and a server certificate signed by\n" +
			"it: ca.pem, ca.key, server.pem and server.key. Each --client adds a client\n" +
			"certificate for mTLS: NAME.pem and NAME.key. Keys use ECDSA P-256. Use --rsa for\n" +
			"2048-bit RSA keys, which some small devices require, such as those running Tasmota.\n\n" +
			"Each --machine adds HOST.pem and HOST.key, which cluster nodes use to\n" +
			"authenticate each other. It is safer to give them a separate CA: use another --dir.\n" +
			"Each --edge adds NAME.pem and NAME.key, with which edge nodes join a cluster.\n\n" +
			"If ca.pem and ca.key already exist, they are reused, so you can add clients\n" +
			"later. Existing files are never overwritten.",
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("address-names") {
				f.addressNames = len(f.hosts) > 0 // no device connects to the default hosts
			}
			return f.run(std)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.dir, "dir", "certs", "output `directory`, created if it does not exist")
	flags.StringSliceVar(&f.hosts, "host", nil, "host `name` or IP address that clients use to reach the server (default localhost, 127.0.0.1, ::1)")
	flags.StringSliceVar(&f.clients, "client", nil, "issue a client certificate for this user `name`; if a server certificate exists, none is generated unless --host is set")
	flags.StringSliceVar(&f.nodes, "machine", nil, "`host` name or address of a cluster node, as its peers reach it")
	flags.StringSliceVar(&f.edges, "edge", nil, "issue a certificate with this `name` for one or more edge nodes of a cluster")
	flags.BoolVar(&f.rsa, "rsa", false, "generate RSA keys, for devices that do not support ECDSA")
	flags.IntVar(&f.days, "days", 365, "validity of the certificates, as a `number` of days")
	flags.BoolVar(&f.restrictCA, "restrict-ca", false, "restrict the new CA to the --host names, so that its key cannot impersonate other sites")
	flags.BoolVar(&f.addressNames, "address-names", false, addressNamesUsage+" (default: true with --host)")
	cmd.AddCommand(newRenewCommand(std), newSignCommand(std), newListCommand(std, newBroker), newRevokeCommand(std, newBroker), newCRLCommand(std))
	return cmd
}

// CreateForServer creates a certificate for the hosts of a server, and a CA that signs it if there is none, as the
// command does. It is valid for 825 days, the most that Apple devices allow: https://support.apple.com/103769
func CreateForServer(std cli.Streams, dir string, hosts []string, restrictCA bool) error {
	f := certsFlags{restrictCA: restrictCA, addressNames: true, dir: dir, hosts: hosts, days: 824} // plus one hour, see clockSkew
	return f.run(std)
}

func (f *certsFlags) check() error {
	if f.restrictCA && len(f.hosts) == 0 {
		return cli.Usagef("flag --restrict-ca requires --host")
	}
	for _, name := range slices.Concat(f.clients, f.nodes, f.edges) {
		if !authority.IsFileName(name) {
			return cli.Usagef("%q cannot be used as the name of a certificate file; choose another name", name)
		}
	}
	return checkDays(f.days)
}

func (f *certsFlags) run(std cli.Streams) error {
	if err := f.check(); err != nil {
		return err
	}
	if err := makeDir(f.dir); err != nil {
		return fmt.Errorf("certs: %w", err)
	}
	maker := &certMaker{dir: f.dir, until: time.Now().AddDate(0, 0, f.days), rsa: f.rsa, std: std, addressNames: f.addressNames}
	if f.restrictCA {
		maker.permitted = slices.Concat(f.hosts, f.nodes)
	}
	if err := maker.loadOrCreateCA(); err != nil {
		return err
	}
	if len(f.hosts) > 0 || len(f.nodes)+len(f.edges) == 0 && (len(f.clients) == 0 || !maker.exists("server.pem")) {
		if err := maker.server(f.hosts); err != nil {
			return err
		}
	}
	for _, name := range f.clients {
		if err := maker.issue(name, authority.ClientTemplate(name)); err != nil {
			return err
		}
	}
	maker.until = maker.ca.NotAfter // so that the nodes do not lose contact after a year
	for _, host := range f.nodes {
		if err := maker.issue(host, authority.HostTemplate([]string{host}, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)); err != nil {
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

func checkDays(days int) error {
	if days < 1 || days > authority.MaxDays {
		return cli.Usagef("invalid validity of %d days; use 1 to %d", days, authority.MaxDays)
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
