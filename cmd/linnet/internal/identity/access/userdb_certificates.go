package access

import (
	"context"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/clientcert"
)

// The broker cannot revoke a certificate from another CA, so it remembers the deleted users that may have one.

// deletedCertificatesNotebook holds a deletion for each such user, by the key of an owner with the ID of its tenant.
const deletedCertificatesNotebook = "deleted-certificate-users"

// anyTenant stands for the tenant of a user that has none and is no operator. It applied to certificates of all tenants.
const anyTenant = "*"

// hasTenantSuffix reports whether a user has a name such as pump@acme. A customer can add and delete any number of
// those, so they leave no records.
func hasTenantSuffix(u *userdb.User) bool {
	return u.Tenant != "" && strings.HasSuffix(u.Name, "@"+u.Tenant)
}

func (a *policy) recordCertificateUsers(ctx context.Context, users []*userdb.User) error {
	if !a.hasForeignIdentities() {
		return nil
	}
	all := map[string]deletion{}
	for _, u := range users {
		o := owner{name: u.Name}
		switch {
		case u.Tenant == "" && !u.Operator:
			o.tenant = anyTenant
		case u.Tenant == "":
		case hasTenantSuffix(u) || !a.tenantExists(u.Tenant):
			continue
		default:
			o.tenant = a.server.Tenants().Get(u.Tenant).ID()
		}
		all[o.key()] = deletion{}
	}
	return a.recordDeletions(ctx, deletedCertificatesNotebook, all)
}

// checkDeletedUser refuses a certificate from another CA with a deleted user's name. Once there is a new user with that
// name, it refuses only those from before the deletion, unless the user's login method is any.
func (a *policy) checkDeletedUser(p *principal) error {
	if a.userDB == nil || p.Method != byCertificate || !p.listener.TLS.HasForeignIdentities() {
		return nil
	}
	if p.user.LoginMethod == userdb.AnyMethod || p.hasDeviceCertificate() {
		return nil
	}
	tenants := []string{anyTenant}
	if p.Tenant == "" {
		tenants = append(tenants, "")
	} else if a.tenantExists(p.Tenant) {
		tenants = append(tenants, a.server.Tenants().Get(p.Tenant).ID())
	}
	for _, tenant := range tenants {
		d, err := a.lastDeletion(deletedCertificatesNotebook, owner{tenant, p.Name}.key())
		switch cert := p.request.Certificate; {
		case err != nil:
			return err
		case d.At.IsZero():
		case !p.user.Exists:
			return refuse("user %.200q was deleted; to accept its certificate, add it again with the login_method any", p.Name)
		case cert != nil && clientcert.Issued(cert).Before(d.At):
			return refuseOlder(cert, d.At, fmt.Sprintf("an earlier user %.200q was deleted", p.Name))
		}
	}
	return nil
}

// refuseOlder refuses a certificate that is older than an event. A name from a proxy has no date, so a new certificate would not help.
func refuseOlder(cert *x509.Certificate, at time.Time, event string) error {
	subject, fix := "the certificate", "issue a new one"
	if cert.Raw == nil {
		subject, fix = "the proxy does not say whether the certificate", "pass TLS through to the broker"
	}
	return refuse("%s dates from before %s, when %s; %s, or set the user's login_method to any", subject, at.Format(time.RFC3339), event, fix)
}
