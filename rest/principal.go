package rest

import (
	"fmt"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// describePrincipal returns a principal as a phrase.
func describePrincipal(p *apitypes.Principal) string {
	text := fmt.Sprintf("user %q, backend %s, method %s", p.Name, p.Backend, p.Method)
	if p.Tenant != "" {
		return text + ", tenant " + p.Tenant
	} else if p.OperatorGrant != "" {
		return text + ", made an operator by " + p.OperatorGrant
	}
	return text
}

// principals is the type of Options.Principal.
type principals func(clientID string) *apitypes.Principal

// of returns the principal of a connected client, or nil.
func (principal principals) of(clientID string) *apitypes.Principal {
	if principal == nil {
		return nil
	}
	return principal(clientID)
}
