package manage

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// CertsBroker is the running broker, for the commands that work both on its CA and on a CA's directory.
type CertsBroker struct {
	std   cli.Streams
	flags apiFlags
}

// NewCertsBroker adds the flags that locate the broker.
func NewCertsBroker(std cli.Streams, to *pflag.FlagSet) *CertsBroker {
	b, all := &CertsBroker{std: std}, pflag.NewFlagSet("", pflag.ContinueOnError)
	b.flags.register(all)
	all.VisitAll(func(f *pflag.Flag) {
		if f.Name != "json" {
			to.AddFlag(f)
		}
	})
	return b
}

// Exists reports whether the flags or the environment name a broker, or one may be using the data directory.
func (b *CertsBroker) Exists() bool {
	return b.flags.isRemote() || b.flags.hasKey() || datadir.MayBeInUse(b.flags.data)
}

func (b *CertsBroker) call(ctx context.Context, method, path string, query url.Values, in, out any) error {
	api, err := b.flags.client()
	if err != nil {
		return err
	}
	defer api.printWarnings(b.std.Err)
	return api.call(ctx, method, certificatesPath+path, query, in, out)
}

// HasCA reports whether the broker has a CA of its own. It fails if a broker responds, but does not say.
func (b *CertsBroker) HasCA(ctx context.Context) (bool, error) {
	if !b.Exists() {
		return false, nil
	}
	err := b.call(ctx, http.MethodGet, "/ca", nil, nil, nil)
	if errors.As(err, new(*apiError)) && !isNotFound(err) {
		return false, err
	}
	return err == nil, nil
}

// Revoke revokes certificates of the broker's CA by their user or serial number, and reports whether there were any.
func (b *CertsBroker) Revoke(ctx context.Context, name, serial string, yes bool) (found bool, err error) {
	var revoked apitypes.DeviceCertificateList
	query := url.Values{}
	set(query, "username", name)
	set(query, "serial", serial)
	api, err := b.flags.client()
	if err != nil {
		return false, err
	}
	defer api.printWarnings(b.std.Err)
	api.asker = &asker{std: b.std, enabled: true, yes: yes}
	err = api.call(ctx, http.MethodDelete, certificatesPath, query, nil, &revoked)
	if hasStatus(err, http.StatusNotFound) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	for _, c := range revoked.Certificates {
		err = errors.Join(err, b.std.Print(fmt.Sprintf("revoked %s, serial %s\n", printable(c.Username), c.Serial)))
	}
	return true, err
}

// List prints the certificates of the broker's CA.
func (b *CertsBroker) List(ctx context.Context, expiring, asJSON bool) error {
	api, err := b.flags.client()
	if err != nil {
		return err
	}
	p := pages{path: certificatesPath, key: "certificates", query: url.Values{}}
	if expiring {
		p.query.Set("expiring", "true")
	}
	t := newTable(b.std.Out, asJSON, "NAME", "TENANT", "SERIAL", "EXPIRES", "STATUS", "LAST USED").ifEmpty(b.std.Err, "no device certificates")
	return printPages(ctx, api, b.std, p, t, func(c *apitypes.DeviceCertificate) []string {
		status := "valid"
		if time.Now().After(c.Expires) {
			status = "expired"
		}
		used := "-"
		if c.Replaced {
			used = "replaced"
		} else if !c.LastUsed.IsZero() {
			used = ago(&c.LastUsed) + " ago"
		}
		return []string{c.Username, c.Tenant, c.Serial, c.Expires.Local().Format(time.DateOnly), status, used}
	})
}

// Accepting returns the listeners that complete a handshake with a client certificate.
func (b *CertsBroker) Accepting(ctx context.Context, cert *x509.Certificate) ([]apitypes.AcceptingListener, error) {
	var result apitypes.CertificateCheck
	err := b.call(ctx, http.MethodPost, "/check", nil, map[string]string{"certificate": authority.PEM(cert)}, &result)
	return result.Listeners, err
}
