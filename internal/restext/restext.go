// Package restext lets the binary add operations to the management API without adding to the public API of
// package rest. See AddRoutes and Of.
package restext

import (
	"context"
	"errors"
	"log/slog"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// AccountEntryPrefix begins the ID of an entry in the key file that binds an account to its tenant. The ID of a key has no hyphen.
const AccountEntryPrefix = "account-"

// Host is the management API, as the function passed to AddRoutes sees it.
type Host struct {
	API huma.API
	// Describe returns an operation that requires the admin scope. path is relative to /api/v1.
	Describe func(id, method, path, summary string) huma.Operation
	// DescribeFor is like Describe for another scope. IsAdmin reports whether a request's login also has the admin scope.
	DescribeFor func(scope, id, method, path, summary string) huma.Operation
	IsAdmin     func(ctx context.Context) bool
	// Handle adds a route that requires the admin scope and is not in the OpenAPI document. pattern is as for http.ServeMux.
	Handle func(pattern string, handler http.HandlerFunc)
	// Audit adds attributes to the audit log line of a request, which is then written even for a GET. SkipAudit omits that line.
	Audit     func(ctx context.Context, attrs ...slog.Attr)
	SkipAudit func(ctx context.Context)
	// RecordChange writes an audit log line for a change that was not requested over HTTP.
	RecordChange func(ctx context.Context, status int, attrs ...slog.Attr)
	// Tenant returns the tenant that a request's login is confined to, or "". Package rest lists the routes that accept such logins.
	Tenant func(ctx context.Context) string
	// CheckNewAccount returns an error if an account with this name could not log in to a tenant, which may be "".
	CheckNewAccount func(name, tenant string) error
	// CheckPassword returns an error if an account's current password belongs to an earlier tenant with that name.
	CheckPassword func(name, tenant string) error
	// ReviewUsers sets the function that returns the warnings after the routes under /users have changed a user.
	ReviewUsers func(review func(username string) []string)
	// SetDeviceUsers lets retiring a device include its user.
	SetDeviceUsers func(DeviceUsers)
	// SetUserRemoved tells the list of clients that a user was deleted, or can log in again.
	SetUserRemoved func(username string, removed bool)
	// Problem converts an error to a response.
	Problem func(error) error
	// Matches reports whether an If-Match header contains a version.
	Matches func(header, version string) bool
}

// DeviceUsers manages the users of devices that are being retired.
type DeviceUsers interface {
	// Plan adds the certificates, warnings and actions for plan.Username, except for keeping it. tenant is that of the device.
	Plan(plan *apitypes.RetirementPlan, tenant string) error
	// Retire applies one of those actions, and returns when it is in effect.
	Retire(ctx context.Context, r *apitypes.Retirement) (warnings []string, err error)
}

// WebhookLister is an optional method of rest.Refused. Bridge is rest.Bridge.
type WebhookLister[Bridge any] interface{ ListWebhooks() []Bridge }

// ReadOnlySetter is an optional method, since embedders get it from adapt.UserFile.
// It is like rest.UserFile's Set, and also prohibits the user from publishing.
type ReadOnlySetter interface {
	SetReadOnly(username, password string) (replaced bool, err error)
}

// SetReadOnly calls that method of a rest.UserFile, or fails if it has none.
func SetReadOnly(users any, username, password string) (replaced bool, err error) {
	if setter, ok := users.(ReadOnlySetter); ok {
		return setter.SetReadOnly(username, password)
	}
	return false, errors.New("this server does not support read_only")
}
