package apitypes

// UserConversion is the result of moving the password file and the ACL file into the user database.
type UserConversion struct {
	Users     int      `json:"users" doc:"The number of users in the password file."`
	Decisions int      `json:"decisions" doc:"How many requests were compared. All had the same result."`
	Notes     []string `json:"notes,omitempty"`
	DryRun    bool     `json:"dry_run"`
}
