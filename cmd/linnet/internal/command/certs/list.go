package certs

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// listing is a row of "linnet certs list".
type listing struct {
	Name    string    `json:"name"`
	Kind    string    `json:"kind"`
	Serial  string    `json:"serial"`
	Status  string    `json:"status"`
	Expires time.Time `json:"expires"`
	Revoked time.Time `json:"revoked,omitzero"`
}

func newListCommand(std cli.Streams, newBroker func(*pflag.FlagSet) Broker) *cobra.Command {
	var dir string
	var asJSON, ofBroker, expiring bool
	var broker Broker
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the certificates that the CA has issued",
		Long: "List the certificates that the CA in a directory has issued, and whether each is\n" +
			"valid, expired or revoked. The CA's private key is not needed. If there is no such\n" +
			"CA, or with --broker, list the unrevoked certificates of the running broker's CA.",
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch noDirectory, named := requireCA(dir), cmd.Flags().Changed("dir"); {
			case named && (ofBroker || expiring):
				return cli.Usagef("--broker and --expiring apply to the broker's CA, and cannot be combined with --dir")
			case ofBroker, expiring, noDirectory != nil && !named && broker.Exists():
				return broker.List(cmd.Context(), expiring, asJSON)
			case errors.Is(noDirectory, errBrokersCA):
				cli.Eprintf(std.Err, "linnet: warning: %v; see linnet certs list --broker\n", noDirectory)
			case noDirectory != nil:
				return noDirectory
			case !named:
				if hasCA, _ := broker.HasCA(cmd.Context()); hasCA { // this is only a hint
					cli.Eprintf(std.Err, "linnet: listing the CA in %s; for the broker's own CA, add --broker\n", dir)
				}
			}
			all, err := listIssued(dir)
			if err != nil {
				return fmt.Errorf("certs: %w", err)
			}
			if asJSON {
				return json.NewEncoder(cli.PlainJSON(std.Out)).Encode(all)
			}
			table := tabwriter.NewWriter(std.Out, 0, 0, 2, ' ', 0)
			_, _ = fmt.Fprintln(table, "NAME\tKIND\tSERIAL\tEXPIRES\tSTATUS") // Flush reports the errors
			for _, l := range all {
				_, _ = fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", cli.Plain(l.Name), l.Kind, l.Serial, l.Expires.Local().Format(time.DateOnly), l.Status)
			}
			return table.Flush()
		},
	}
	addDirFlag(cmd, &dir)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&ofBroker, "broker", false, "list the certificates of the running broker's CA")
	cmd.Flags().BoolVar(&expiring, "expiring", false, "list only those of its certificates that expire soon or have expired")
	broker = newBroker(cmd.Flags())
	return cmd
}

func listIssued(dir string) ([]listing, error) {
	cas, err := pemfile.Authorities(filepath.Join(dir, "ca.pem"))
	if err != nil {
		return nil, err
	}
	issued, err := readIssued(dir, cas[0])
	if err != nil {
		return nil, err
	}
	revoked, err := readRevoked(dir)
	all := make([]listing, len(issued))
	for i, c := range issued {
		l := listing{Name: c.Subject.CommonName, Kind: kindOf(c), Serial: authority.SerialText(c.SerialNumber), Status: "valid", Expires: c.NotAfter}
		if entry, ok := revoked[l.Serial]; ok {
			l.Status, l.Revoked = "revoked", entry.RevocationTime
		} else if time.Now().After(c.NotAfter) {
			l.Status = "expired"
		}
		all[i] = l
	}
	return all, err
}
