package apitypes

import "time"

// Ban blocks the clients that match all of its non-empty criteria; at least one
// is set.
type Ban struct {
	ClientID  string    `json:"client_id,omitempty" maxLength:"65535"`
	Username  string    `json:"username,omitempty" maxLength:"65535"`
	Network   string    `json:"network,omitempty" maxLength:"100" doc:"An IP address or a CIDR network." example:"10.0.0.0/8"`
	Until     time.Time `json:"until,omitzero" doc:"When the ban expires. Omitted for a permanent ban."`
	Reason    string    `json:"reason,omitempty" maxLength:"1000" doc:"A note for operators."`
	Created   time.Time `json:"created,omitzero" readOnly:"true"`
	Automatic bool      `json:"automatic,omitempty" readOnly:"true" doc:"Whether the broker created the ban. Automatic bans do not survive a restart."`
	Tenant    string    `json:"tenant,omitempty" maxLength:"64" doc:"Limits the ban to this tenant's clients. Otherwise it applies in all tenants."`
	TenantID  string    `json:"tenant_id,omitempty" readOnly:"true" doc:"The tenant's internal ID. The ban does not apply to a later tenant with the same name."`
}
