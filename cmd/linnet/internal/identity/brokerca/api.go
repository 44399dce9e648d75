package brokerca

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

type api struct {
	*Service
	host rest.Host
}

type body[T any] struct{ Body T }

// Manage adds the operations to the API's options. Only issuing and getting the CA need no admin scope. A login that is confined to
// a tenant reaches the certificates of the users that it can change.
func (s *Service) Manage(o *rest.Options) {
	o.AddRoutes("certificates", func(h rest.Host) {
		a := &api{s, h}
		describeFor := func(scope apitypes.Scope, id, method, path, summary string, statuses ...int) huma.Operation {
			op := h.DescribeFor(scope, id, method, "/certificates"+path, summary)
			op.Errors = append(append(op.Errors, http.StatusServiceUnavailable), statuses...)
			return op
		}
		describe := func(id, method, path, summary string, statuses ...int) huma.Operation {
			return describeFor(apitypes.ScopeAdmin, id, method, path, summary, statuses...)
		}
		issue := describeFor(apitypes.ScopeCertificates, "issueCertificate", http.MethodPost, "", "Issue a device certificate to a user",
			http.StatusBadRequest, http.StatusNotFound, http.StatusConflict, http.StatusUnsupportedMediaType)
		issue.DefaultStatus = http.StatusCreated
		huma.Register(h.API, describe("listCertificates", http.MethodGet, "", "List the device certificates that are not revoked"), a.listCertificates)
		huma.Register(h.API, issue, a.issueCertificate)
		huma.Register(h.API, h.Asking(describe("revokeCertificates", http.MethodDelete, "", "Revoke device certificates, and disconnect their clients",
			http.StatusNotFound)), a.revokeCertificates)
		huma.Register(h.API, describe("listRefusedCertificates", http.MethodGet, "/refused", "List the devices that are refused because of their certificates"), a.listRefused)
		huma.Register(h.API, describe("readmitCertificate", http.MethodPost, "/readmit", "Make an unexpired device certificate valid again",
			http.StatusBadRequest, http.StatusNotFound, http.StatusConflict, http.StatusUnsupportedMediaType), a.readmitCertificate)
		huma.Register(h.API, describe("forgetLostCAs", http.MethodDelete, "/ca/lost", "Accept the loss of the broker's earlier CAs, which ends that alarm"), a.forgetLostCAs)
		huma.Register(h.API, describeFor(apitypes.ScopeCertificates, "getBrokerCA", http.MethodGet, "/ca", "Get the certificate of the broker's CA", http.StatusNotFound), a.getCA)
		huma.Register(h.API, describe("checkCertificate", http.MethodPost, "/check", "List the listeners that accept a client certificate from any CA",
			http.StatusBadRequest, http.StatusUnsupportedMediaType), a.check)
	})
}

func (a *api) caller(ctx context.Context) caller {
	tenant := a.host.Tenant(ctx)
	return caller{tenant: tenant, tenantID: a.tenant(tenant).ID(), isFactory: !a.host.IsAdmin(ctx)}
}

func (a *api) problem(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errConfined), errors.Is(err, errNotADevice):
		return huma.Error403Forbidden(err.Error())
	case errors.As(err, new(*rest.Unconfirmed)):
		return err
	case errors.Is(err, errNoCertificate), errors.Is(err, errUnknownSerial), errors.Is(err, authority.ErrNoCA), errors.Is(err, userdb.ErrNotFound):
		return huma.Error404NotFound(err.Error())
	case errors.Is(err, errNoDatabase), errors.Is(err, authority.ErrUnavailable):
		return huma.Error409Conflict(err.Error())
	case errors.As(err, new(*userdb.InvalidError)):
		return huma.Error422UnprocessableEntity(err.Error())
	}
	return a.host.Problem(err)
}

type listInput struct {
	Username string `query:"username" doc:"Only the certificates of this user."`
	Expiring bool   `query:"expiring" doc:"Only those that expire within 30 days and are in the last quarter of their validity, or have expired."`
	Cursor   string `query:"cursor"`
	Limit    int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"A page can be longer, because it has all the certificates of its last user."`
}

func (a *api) listCertificates(ctx context.Context, in *listInput) (*body[apitypes.DeviceCertificateList], error) {
	page, err := a.list(ctx, a.caller(ctx), in)
	return &body[apitypes.DeviceCertificateList]{page}, a.problem(err)
}

type issueOutput struct {
	apitypes.Warnings
	Body apitypes.IssuedCertificate
}

func (a *api) issueCertificate(ctx context.Context, in *body[apitypes.CertificateRequest]) (*issueOutput, error) {
	issued, warnings, err := a.issue(ctx, a.caller(ctx), &in.Body)
	a.host.Audit(ctx, slog.String("username", in.Body.Username), slog.String("serial", issued.Serial))
	return &issueOutput{*rest.Warn(warnings), issued}, a.problem(err)
}

type refusedInput struct {
	Username string `query:"username" maxLength:"1024" doc:"Only the certificates with this name."`
	Cursor   string `query:"cursor"`
	Limit    int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
}

func (a *api) listRefused(ctx context.Context, in *refusedInput) (*body[apitypes.RefusedCertificateList], error) {
	page, err := a.refused(ctx, a.caller(ctx), in)
	return &body[apitypes.RefusedCertificateList]{page}, a.problem(err)
}

type readmitOutput struct {
	apitypes.Warnings
	Body apitypes.DeviceCertificate
}

func (a *api) readmitCertificate(ctx context.Context, in *body[apitypes.ReadmitRequest]) (*readmitOutput, error) {
	c, warnings, err := a.readmit(ctx, a.caller(ctx), &in.Body)
	if in.Body.DryRun && err == nil {
		a.host.SkipAudit(ctx)
	} else {
		a.host.Audit(ctx, slog.String("username", in.Body.Username), slog.String("serial", cmp.Or(c.Serial, in.Body.Serial)))
	}
	return &readmitOutput{*rest.Warn(warnings), c}, a.problem(err)
}

func (a *api) forgetLostCAs(context.Context, *struct{}) (*struct{}, error) {
	return nil, a.problem(a.updateKnownCAs(true))
}

type revokeInput struct {
	Username string `query:"username" doc:"Revoke the certificates of this user."`
	Serial   string `query:"serial" maxLength:"100" doc:"Revoke only the certificate with this hexadecimal serial number."`
}

type revokeOutput struct {
	apitypes.Warnings
	Body apitypes.DeviceCertificateList
}

func (a *api) revokeCertificates(ctx context.Context, in *revokeInput) (*revokeOutput, error) {
	if in.Username == "" && in.Serial == "" {
		return nil, huma.Error422UnprocessableEntity("set username, serial or both")
	}
	revoked, warnings, err := a.revoke(ctx, a.caller(ctx), in)
	for _, c := range revoked {
		a.host.Audit(ctx, slog.String("revoked_"+c.Serial, c.Username))
	}
	return &revokeOutput{*rest.Warn(warnings), apitypes.DeviceCertificateList{Certificates: revoked}}, a.problem(err)
}

func (a *api) getCA(context.Context, *struct{}) (*body[apitypes.BrokerCA], error) {
	cert, err := a.CA.Certificate()
	if err != nil {
		return nil, a.problem(err)
	}
	return &body[apitypes.BrokerCA]{apitypes.BrokerCA{Name: cert.Subject.CommonName, Certificate: authority.PEM(cert), Expires: cert.NotAfter}}, nil
}

type certificateText struct {
	Certificate string `json:"certificate" maxLength:"65536" doc:"In PEM."`
}

func (a *api) check(ctx context.Context, in *body[certificateText]) (*body[apitypes.CertificateCheck], error) {
	a.host.SkipAudit(ctx)
	blocks := pemfile.DER([]byte(in.Body.Certificate), "CERTIFICATE")
	if len(blocks) != 1 {
		return nil, huma.Error422UnprocessableEntity("certificate: expected one certificate in PEM")
	}
	cert, err := x509.ParseCertificate(blocks[0])
	if err != nil {
		return nil, huma.Error422UnprocessableEntity("certificate: " + err.Error())
	}
	found, cfg := []apitypes.AcceptingListener{}, a.config.Load().WithOwnFiles()
	for _, id := range a.Accepting(cert) {
		accepting := apitypes.AcceptingListener{ID: id, CRLFile: cfg.Admin.TLS.CRLFile}
		if l := cfg.Listener(id); l != nil {
			accepting.CRLFile = l.TLS.CRLFile
		}
		found = append(found, accepting)
	}
	return &body[apitypes.CertificateCheck]{apitypes.CertificateCheck{Listeners: found}}, nil
}
