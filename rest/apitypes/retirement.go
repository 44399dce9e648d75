package apitypes

// What retiring a device does with its user.
const (
	UserKeep    = "keep"
	UserDisable = "disable"
	UserDelete  = "delete"
)

// RetirementPlan describes what belongs to a device.
type RetirementPlan struct {
	Username         string   `json:"username,omitzero" doc:"Omitted if the client has not logged in with one."`
	Session          bool     `json:"session"`
	Queued           int      `json:"queued" doc:"The session's queued and unacknowledged messages."`
	Shared           bool     `json:"shared" doc:"Whether other clients have, or may have, the same user."`
	UserActions      []string `json:"user_actions" nullable:"false" enum:"keep,disable,delete" doc:"What can be done with the user, the recommended action first."`
	Certificates     []string `json:"certificates,omitempty" nullable:"false" doc:"The serial numbers of the user's certificates from the broker's CA."`
	CertificateInUse string   `json:"certificate_in_use,omitzero" doc:"The serial number of the certificate with which the client is connected."`
	Warnings         []string `json:"warnings,omitempty" nullable:"false"`
}

// Retirement selects what is removed along with a device's session and list entry.
type Retirement struct {
	Username      string   `json:"username,omitempty" doc:"The plan's username. The request fails if the client has another by now."`
	User          string   `json:"user" enum:"keep,disable,delete" doc:"Disabling or deleting the user also revokes all its certificates."`
	Revoke        []string `json:"revoke,omitempty" nullable:"false" maxItems:"1000" doc:"The certificates to revoke if the user is kept."`
	LockOutOthers bool     `json:"lock_out_others,omitempty" doc:"Required to disable or delete a shared user."`
	Retained      string   `json:"retained,omitempty" maxLength:"65535" doc:"Also delete the retained messages that match this filter."`
	Ban           bool     `json:"ban,omitempty" doc:"Also ban the client ID."`
}
