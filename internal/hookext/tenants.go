package hookext

import "errors"

// ErrTenantLimit matches the rejection of a message by a limit of its topic's tenant. A rule must not wait for such a
// limit, because the other tenants would wait too. For a collector, the Reason String begins with this error's text.
var ErrTenantLimit = errors.New("a limit of the tenant is reached")

// EarlierTenantProperty is a User Property of an outcome whose message may be from before its topic's tenant was deleted.
const EarlierTenantProperty = "linnet-earlier-tenant"

// DeletedTenantsNotebook is where the binary records, by name, when a tenant was last deleted. Each record is JSON with
// the field "at", in whole seconds.
const DeletedTenantsNotebook = "deleted-tenants"
