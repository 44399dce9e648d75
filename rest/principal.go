package rest

import (
	"fmt"

	"github.com/linnetmq/linnet/mqtt"
)

// Principal is who a client has logged in as. With tenants, it has either a tenant or an operator grant.
type Principal struct {
	Backend       string `json:"backend" example:"user_database" doc:"What has authenticated the client: a backend's name in access.order, tls, anonymous or dashboard."`
	Method        string `json:"method" example:"password" doc:"The kind of credentials: password, certificate, token or none."`
	Name          string `json:"name" doc:"The username."`
	Tenant        string `json:"tenant,omitempty"`
	OperatorGrant string `json:"operator_grant,omitempty" doc:"What makes the client an operator, who sees all tenants."`
}

// describe returns the principal as a phrase.
func (p *Principal) describe() string {
	text := fmt.Sprintf("user %q, backend %s, method %s", p.Name, p.Backend, p.Method)
	if p.Tenant != "" {
		return text + ", tenant " + p.Tenant
	} else if p.OperatorGrant != "" {
		return text + ", made an operator by " + p.OperatorGrant
	}
	return text
}

// principals is the type of Options.Principal.
type principals func(*mqtt.Client) Principal

// of returns the principal of a connected client, or nil.
func (principal principals) of(server *mqtt.Server, clientID string) *Principal {
	cl, connected := server.Client(clientID)
	if principal == nil || !connected || cl.Inline() {
		return nil
	}
	return new(principal(cl))
}
