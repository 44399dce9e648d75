package manage

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/timetext"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	refusedCertificatesPath = certificatesPath + "/refused"
	readmitPath             = certificatesPath + "/readmit"
)

var refusedCertificateColumns = []string{"NAME", "TENANT", "SERIAL", "EXPIRES", "REASON", "LAST TRIED", "ADDRESS"}

func refusedCertificateCells(c *apitypes.RefusedCertificate) []string {
	return []string{c.Username, c.Tenant, c.Serial, c.Expires.Local().Format(time.DateOnly), c.Reason, ago(&c.LastRefused) + " ago", c.Remote}
}

func newRefusedCertificates(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("refused", "List the devices that are refused because of their certificates",
		"List the certificates from the broker's CA with which devices have tried in vain to\n"+
			"log in. The reason \"unknown\" means that the broker has no record of the certificate,\n"+
			"as after a restore. To let devices back in, use \"linnet certs readmit\".", f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			t := newTable(std.Out, f.json, refusedCertificateColumns...).ifEmpty(std.Err, "no refused devices")
			return printPages(ctx, api, std, pages{path: refusedCertificatesPath, key: "certificates", query: url.Values{}}, t, refusedCertificateCells)
		})
	cmd.Example = "  linnet certs refused"
	return cmd
}

// readmission is one run of "linnet certs readmit".
type readmission struct {
	deviceUsers
	all bool
}

func newReadmit(std cli.Streams) *cobra.Command {
	r := &readmission{std: std, mayExist: true}
	cmd := apiCommand("readmit [NAME...]", "Let refused devices back in with the certificates that they have",
		"Readmit certificates that \"linnet certs refused\" lists. The command shows them, and\n"+
			"asks first. Missing users are added, with the flags of \"linnet users add\"; existing\n"+
			"ones are not changed. For a device that has not tried to connect, use\n"+
			"\"linnet certs add NAME --cert FILE\".", &r.apiFlags, 0, math.MaxInt, r.run)
	cmd.Flags().BoolVar(&r.all, "all", false, "readmit all whose reason is unknown; revoked ones must be named")
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "do not ask")
	r.define(cmd, userdb.KindUser, true)
	cmd.Example = "  linnet certs readmit pump-7 pump-8\n  linnet certs readmit --all --role pumps"
	return cmd
}

func (r *readmission) run(ctx context.Context, api *apiClient, names []string) error {
	if r.all == (len(names) > 0) {
		return cli.Usagef("pass either names or --all; linnet certs refused lists the devices")
	}
	refused, err := allRefusedCertificates(ctx, api)
	if err != nil {
		return err
	}
	selected, err := r.choose(refused, names)
	if err != nil {
		return err
	}
	if err := r.confirm(selected); err != nil {
		return err
	}
	var errs []error
	done := []apitypes.DeviceCertificate{}
	for i := range selected {
		name := selected[i].Username
		c, err := r.readmit(ctx, api, apitypes.ReadmitRequest{Username: name, Serial: selected[i].Serial})
		if err != nil {
			errs = append(errs, fmt.Errorf("%s was not readmitted: %w", printable(name), err))
			continue
		}
		done = append(done, c)
	}
	if r.json {
		errs = append(errs, printJSON(r.std.Out, done))
	}
	return errors.Join(errs...)
}

func allRefusedCertificates(ctx context.Context, api *apiClient) (all []apitypes.RefusedCertificate, err error) {
	for query := (url.Values{"limit": {"1000"}}); ; {
		var page apitypes.RefusedCertificateList
		err := api.call(ctx, http.MethodGet, refusedCertificatesPath, query, nil, &page)
		all = append(all, page.Certificates...)
		if err != nil || page.Next == "" {
			return all, err
		}
		query.Set("cursor", page.Next)
	}
}

func groupByName(refused []apitypes.RefusedCertificate) map[string][]apitypes.RefusedCertificate {
	byName := map[string][]apitypes.RefusedCertificate{}
	for _, c := range refused {
		byName[c.Username] = append(byName[c.Username], c)
	}
	return byName
}

// withoutNamesakes omits the certificates that share their name with another, and reports each of them.
func (r *readmission) withoutNamesakes(all []apitypes.RefusedCertificate) (unique []apitypes.RefusedCertificate) {
	byName := groupByName(all)
	for _, c := range all {
		if len(byName[c.Username]) == 1 {
			unique = append(unique, c)
			continue
		}
		cli.Eprintf(r.std.Err, "linnet: skipping %q, issued at %s: several certificates have this name, and one may be stolen; to readmit this one, run linnet certs add NAME --serial %s\n",
			c.Username, timetext.Format(c.Issued), c.Serial)
	}
	return unique
}

// choose never selects a name with several certificates, because one of them may be on a stolen device.
func (r *readmission) choose(refused []apitypes.RefusedCertificate, names []string) (selected []apitypes.RefusedCertificate, err error) {
	if r.all {
		selected = slices.DeleteFunc(refused, func(c apitypes.RefusedCertificate) bool { return c.Reason != apitypes.RefusedUnknown })
		if skipped := len(refused) - len(selected); skipped > 0 {
			cli.Eprintf(r.std.Err, "linnet: skipping %s; see linnet certs refused, and pass the names of those to readmit\n", plural(skipped, "revoked or expired certificate"))
		}
		return r.withoutNamesakes(selected), nil
	}
	byName := groupByName(refused)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if n := len(byName[name]); n != 1 {
			return nil, fmt.Errorf("nothing was changed, because linnet certs refused lists %d certificates of %q; specify one with linnet certs add NAME --serial or --cert", n, name)
		}
		selected = append(selected, byName[name]...)
	}
	return selected, nil
}

func (r *readmission) confirm(selected []apitypes.RefusedCertificate) error {
	if len(selected) == 0 {
		cli.Eprintf(r.std.Err, "no devices to readmit\n")
	}
	if r.yes || len(selected) == 0 {
		return nil
	}
	t := newTable(r.std.Err, false, refusedCertificateColumns...)
	for i := range selected {
		if err := t.row(nil, refusedCertificateCells(&selected[i])...); err != nil {
			return err
		}
	}
	if err := t.flush(); err != nil {
		return err
	}
	if !r.std.Confirm("linnet: check that none of these is lost or stolen; a restore also forgets revocations. Readmit " + plural(len(selected), "certificate") + "?") {
		return errors.New("nothing was changed; use --yes to continue without confirmation")
	}
	return nil
}

// readmitOne is "linnet certs add" with --cert or --serial.
func (a *addCertificate) readmitOne(ctx context.Context, api *apiClient, name string) error {
	if (a.cert == "") == (a.serial == "") || slices.ContainsFunc([]string{"out", "csr", "days", "rsa"}, a.flags.Changed) {
		return cli.Usagef("to readmit a certificate, pass either --cert or --serial, without --out, --csr, --days and --rsa")
	}
	request := apitypes.ReadmitRequest{Username: name, Serial: a.serial}
	if a.cert != "" {
		text, err := textfile.ReadUnchecked(a.cert)
		if err != nil {
			return err
		}
		chain, _ := x509.ParseCertificates(slices.Concat(pemfile.DER(text, "CERTIFICATE")...)) // a private key in the file is not sent
		if len(chain) == 0 {
			return fmt.Errorf("%s contains no certificate in PEM or DER", a.cert)
		}
		request.Certificate = authority.PEM(chain[0])
	}
	c, err := a.readmit(ctx, api, request)
	if err != nil || !a.json {
		return err
	}
	return printJSON(a.std.Out, c)
}

// readmit checks the certificate first, so that a wrong one leaves no new user behind.
func (a *deviceUsers) readmit(ctx context.Context, api *apiClient, request apitypes.ReadmitRequest) (c apitypes.DeviceCertificate, err error) {
	check := request
	check.DryRun = true
	if err := api.call(ctx, http.MethodPost, readmitPath, nil, check, &c); err != nil {
		return c, err
	}
	if err := a.ensureUser(ctx, api, c.Username, c.Tenant); err != nil {
		return c, err
	}
	if err := api.call(ctx, http.MethodPost, readmitPath, nil, request, &c); err != nil || a.json {
		return c, err
	}
	return c, a.std.Print(fmt.Sprintf("readmitted %s, serial %s, valid until %s\n", printable(c.Username), c.Serial, c.Expires.Local().Format(time.DateOnly)))
}
