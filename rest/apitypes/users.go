package apitypes

// UserConversion is the result of moving the password file and the ACL file into the user database.
type UserConversion struct {
	Users     int      `json:"users" doc:"The number of users in the password file."`
	Decisions int      `json:"decisions" doc:"How many requests were compared. All had the same result."`
	Notes     []string `json:"notes,omitempty"`
	DryRun    bool     `json:"dry_run"`
}

// User is an entry of the password file.
type User struct {
	Username  string `json:"username"`
	Hash      string `json:"hash" doc:"How the password is hashed." example:"argon2id"`
	ReadOnly  bool   `json:"read_only,omitempty" doc:"Whether the user is prohibited from publishing."`
	DefinedIn string `json:"defined_in,omitempty" doc:"The file and line that define the user, which the API therefore cannot delete." example:"/etc/linnet/users:3"`
	ETag      string `json:"etag,omitempty" doc:"The value to send in If-Match when changing the user, including the quotes. It changes when the password changes and when the broker restarts."`
}
