package manage

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const certificatesPath = "/certificates"

// CertsCommands are the subcommands of "linnet certs" that work only on the CA of a running broker.
func CertsCommands(std cli.Streams) []*cobra.Command {
	f, forgetLost := &apiFlags{}, false
	ca := apiCommand("ca", "Print the certificate of the broker's CA, which clients need for TLS", "", f, 0, 0, func(ctx context.Context, api *apiClient, _ []string) error {
		if forgetLost {
			return api.call(ctx, http.MethodDelete, certificatesPath+"/ca/lost", nil, nil, nil)
		}
		var ca apitypes.BrokerCA
		if err := api.call(ctx, http.MethodGet, certificatesPath+"/ca", nil, nil, &ca); err != nil {
			return err
		}
		if f.json {
			return printJSON(std.Out, ca)
		}
		return std.Print(ca.Certificate)
	})
	ca.Flags().BoolVar(&forgetLost, "forget-lost", false, "print nothing, but accept that the store has lost an earlier CA, which ends that alarm")
	ca.Example = "  linnet certs ca > ca.pem"
	return []*cobra.Command{newAddCertificate(std), newRefusedCertificates(std), newReadmit(std), ca}
}

// addCertificate is one run of "linnet certs add".
type addCertificate struct {
	deviceUsers
	out, csr     string
	cert, serial string
	days         int
	rsa          bool
}

// deviceUsers adds the users that certificates need.
type deviceUsers struct {
	objectFlags
	std      cli.Streams
	yes      bool
	mayExist bool // the flags describe only those users that are missing
}

func newAddCertificate(std cli.Streams) *cobra.Command {
	a := &addCertificate{std: std}
	cmd := apiCommand("add NAME", "Give a device a certificate from the broker's CA",
		"Issue a certificate with which a device logs in as the user NAME, and write NAME.pem,\n"+
			"NAME.key and ca.pem. The private key is generated here, and is not sent to the broker.\n"+
			"With --csr, the device keeps its own key. Existing files are never overwritten.\n\n"+
			"If there is no such user, it is added, with the flags of \"linnet users add\".\n"+
			"The user's earlier certificates stay valid until you revoke them.\n\n"+
			"With --cert or --serial, readmit a certificate that the device already has, such as\n"+
			"one that was revoked by mistake, or issued after a restored backup. No files are written.", &a.apiFlags, 1, 1, a.run)
	flags := cmd.Flags()
	flags.StringVar(&a.out, "out", ".", "output `directory`, created if it does not exist")
	flags.StringVar(&a.csr, "csr", "", "`file` with the device's certificate signing request, in PEM or DER")
	flags.IntVar(&a.days, "days", 0, "validity of the certificate, as a `number` of days (default: until the CA expires)")
	flags.StringVar(&a.cert, "cert", "", "readmit the certificate in this `file`, in PEM or DER")
	flags.StringVar(&a.serial, "serial", "", "readmit the revoked or refused certificate with this hexadecimal serial `number`")
	flags.BoolVar(&a.rsa, "rsa", false, "generate an RSA key, for devices that do not support ECDSA")
	flags.BoolVarP(&a.yes, "yes", "y", false, "do not ask before enabling the user database")
	a.define(cmd, userdb.KindUser, true)
	cmd.Example = "  linnet certs add boiler --out boiler --publish 'boiler/#'\n  linnet certs add pump-7 --csr pump-7.csr --role pumps\n  linnet certs add pump-7 --cert pump-7.pem"
	return cmd
}

func (a *addCertificate) path(name string) string { return filepath.Join(a.out, name) }

func (a *addCertificate) run(ctx context.Context, api *apiClient, args []string) error {
	name := args[0]
	if a.flags.Changed("cert") || a.flags.Changed("serial") {
		return a.readmitOne(ctx, api, name)
	}
	csr, key, err := a.request(name)
	if err == nil {
		err = a.checkFiles(ctx, api, name, key != "")
	}
	if err == nil {
		err = a.ensureUser(ctx, api, name, "")
	}
	if err != nil {
		return err
	}
	var issued apitypes.IssuedCertificate
	if err := api.call(ctx, http.MethodPost, certificatesPath, nil, apitypes.CertificateRequest{Username: name, CSR: csr, Days: a.days}, &issued); err != nil {
		return err
	}
	paths, err := a.write(&issued, key)
	if err != nil {
		return errors.Join(fmt.Errorf("cannot write the files, so the new certificate is being revoked: %w", err),
			api.call(ctx, http.MethodDelete, certificatesPath, url.Values{"username": {name}, "serial": {issued.Serial}}, nil, nil))
	}
	if a.json {
		return printJSON(a.std.Out, issued)
	}
	cli.Eprintf(a.std.Err, "issued certificate %s to user %s, valid until %s\n", issued.Serial, printable(name), issued.Expires.Local().Format(time.DateOnly))
	return a.std.Print(paths)
}

// request returns a signing request in PEM, and the private key if it has generated one.
func (a *addCertificate) request(name string) (csr, key string, err error) {
	var der []byte
	switch {
	case !authority.IsFileName(name) || !authority.ValidSubjectField(name):
		return "", "", cli.Usagef("%q cannot be the name of a certificate and its files; use at most %d printable characters, without slashes", name, authority.MaxNameLength)
	case a.flags.Changed("days") && (a.days < 1 || a.days > authority.MaxDays):
		return "", "", cli.Usagef("invalid validity of %d days; use 1 to %d", a.days, authority.MaxDays)
	case a.csr != "" && a.rsa:
		return "", "", cli.Usagef("--rsa has no effect with --csr, which has its own key")
	case a.csr != "":
		der, err = readRequest(a.csr)
	default:
		der, key, err = newRequest(a.rsa)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})), key, err
}

func readRequest(file string) (der []byte, err error) {
	text, err := textfile.ReadUnchecked(file)
	if err == nil {
		_, err = authority.RequestedKey(file, text)
	}
	if err != nil {
		return nil, err
	}
	return authority.Requests(text)[0], nil
}

func newRequest(useRSA bool) (der []byte, keyPEM string, err error) {
	key, err := authority.NewKey(useRSA)
	if err != nil {
		return nil, "", err
	}
	der, err = x509.CreateCertificateRequest(rand.Reader, new(x509.CertificateRequest), key)
	keyPEM, errKey := authority.KeyPEM(key)
	return der, keyPEM, errors.Join(err, errKey)
}

// checkFiles fails before anything is issued if a file would have to be overwritten.
func (a *addCertificate) checkFiles(ctx context.Context, api *apiClient, name string, withKey bool) error {
	exists := func(file string) bool {
		_, err := os.Lstat(a.path(file))
		return !errors.Is(err, fs.ErrNotExist)
	}
	if err := os.MkdirAll(a.out, 0o700); err != nil {
		return err
	}
	if exists(name+".pem") || withKey && exists(name+".key") {
		return fmt.Errorf("%s already has a certificate or key for %s; remove them, or use another --out", a.out, name)
	}
	if !exists("ca.pem") {
		return nil
	}
	var ca apitypes.BrokerCA
	if err := api.call(ctx, http.MethodGet, certificatesPath+"/ca", nil, nil, &ca); err != nil && !hasStatus(err, http.StatusNotFound) {
		return err
	}
	if !slices.ContainsFunc(pemfile.Certificates(a.path("ca.pem")), func(c *x509.Certificate) bool { return authority.PEM(c) == ca.Certificate }) {
		return fmt.Errorf("%s belongs to another CA; use another --out, or to issue a certificate with that CA, use linnet certs --client", a.path("ca.pem"))
	}
	return nil
}

// ensureUser adds the user unless it exists. tenant, if set, is the one that it must have.
func (a *deviceUsers) ensureUser(ctx context.Context, api *apiClient, name, tenant string) error {
	users, o := objectCommands{a.std, userdb.KindUser}, &databaseObject{Username: name}
	o.LoginMethod, o.Tenant = userdb.ByCertificate, tenant
	if err := a.apply(o); err != nil {
		return err
	}
	if tenant != "" && o.Tenant != tenant {
		return fmt.Errorf("the certificate of %q belongs to tenant %s; omit --tenant", name, tenant)
	}
	switch err := api.call(ctx, http.MethodGet, users.path(name), nil, nil, nil); {
	case err == nil && len(a.changes) > 0 && !a.mayExist:
		return cli.Usagef("user %q already exists; omit the flags that describe it, and change it with linnet users set", name)
	case hasStatus(err, http.StatusForbidden) && len(a.changes) == 0: // a key with the scope certificates cannot read users
		return nil
	case isUnknownPath(err):
		api.asker = &asker{std: a.std, enabled: true, yes: a.yes}
		api.insistOn(apitypes.AnonymousLockedOut)
		return api.call(ctx, http.MethodPost, userDatabasePath+"first-user", nil, o, nil)
	case !hasStatus(err, http.StatusNotFound):
		return err
	}
	if !o.HasOwnPermissions() {
		api.warnings = append(api.warnings, fmt.Sprintf("the new user %q has no permissions of its own; grant them with linnet users add-rule or linnet users set --add-role", name))
	}
	return api.call(ctx, http.MethodPost, users.listPath(), nil, o, nil)
}

// write creates the files, and returns their paths as lines. After an error it leaves none.
func (a *addCertificate) write(issued *apitypes.IssuedCertificate, key string) (paths string, err error) {
	var created []string
	for _, f := range [][2]string{{issued.Username + ".key", key}, {issued.Username + ".pem", issued.Certificate}, {"ca.pem", issued.CACertificate}} {
		if f[1] == "" {
			continue
		}
		file, err := wholefile.CreatePrivate(a.path(f[0]))
		if err == nil {
			created = append(created, file.Name())
			_, err = file.WriteString(f[1])
			err = errors.Join(err, file.Close())
		}
		if paths += a.path(f[0]) + "\n"; err == nil || f[0] == "ca.pem" && errors.Is(err, fs.ErrExist) { // checkFiles has compared it
			continue
		}
		for _, path := range created {
			err = errors.Join(err, os.Remove(path))
		}
		return "", err
	}
	return paths, nil
}
