package apitypes

import "time"

// Setting is a value of the configuration in effect.
type Setting struct {
	Key      string `json:"key"`
	Value    string `json:"value" doc:"Secrets are replaced with ***. The items of a list are separated by commas."`
	Source   string `json:"source" doc:"default, file, environment, startup (a flag, or derived from other settings), stored, or temporary (a log level from PUT /log-level)."`
	Location string `json:"location,omitempty" doc:"The position in the file, or the name of the environment variable."`
	Editable bool   `json:"editable" doc:"Whether PATCH /config/settings accepts it."`
	Secret   bool   `json:"secret,omitempty"`
	Restart  bool   `json:"restart,omitempty" doc:"A change takes effect after a restart."`
	Default  string `json:"default,omitempty" doc:"Only for editable settings, as are allowed and description."`
	Allowed  string `json:"allowed,omitempty"`
	Doc      string `json:"description,omitempty"`
}

// SettingList is the configuration in effect.
type SettingList struct {
	Settings       []Setting `json:"settings" nullable:"false"`
	RuntimeChanges bool      `json:"runtime_changes" doc:"False if changes through the API are turned off."`
}

// StoredChange is a run-time change that is stored with the broker's data.
type StoredChange struct {
	ID      string    `json:"id" doc:"The key of a setting, or a list and the name of an entry, as in rules/hot."`
	State   string    `json:"state" doc:"active, superseded (the file's entry was edited later) or rejected (not valid with the file)."`
	Deleted bool      `json:"deleted,omitempty" doc:"The change removes an entry of the file."`
	Text    string    `json:"text,omitempty" doc:"The value or entry in YAML. Secrets are replaced with ***."`
	Error   string    `json:"error,omitempty" doc:"Why the change is rejected."`
	Time    time.Time `json:"time,omitzero"`
}

// StoredChangeList lists all stored changes.
type StoredChangeList struct {
	Changes []StoredChange `json:"changes" nullable:"false"`
	YAML    string         `json:"yaml" doc:"The changes as text to merge into the configuration file. Secrets are replaced with ***."`
}

// ResetResult is the result of discarding stored changes.
type ResetResult struct {
	Reset             []string `json:"reset" nullable:"false" doc:"The IDs of the discarded changes."`
	WaitingForRestart []string `json:"waiting_for_restart,omitempty" nullable:"false"`
}

// Account is a named login of the dashboard and the API.
type Account struct {
	Name     string   `json:"name"`
	Scopes   []string `json:"scopes" nullable:"false"`
	Tenant   string   `json:"tenant,omitempty" doc:"The tenant that the account is confined to."`
	Loopback bool     `json:"loopback,omitempty" doc:"The account can log in from localhost only."`
	Source   string   `json:"source" doc:"file, environment, startup or stored."`
}

// ConfigEntry is a bridge or a history as written in the configuration file.
type ConfigEntry struct {
	Name       string   `json:"name"`
	Text       string   `json:"text" doc:"The settings in YAML, including comments. Secrets are replaced with ***."`
	ETag       string   `json:"etag" doc:"The value to send in If-Match when changing the entry, including the quotes."`
	Source     string   `json:"source,omitempty" doc:"Where the entry comes from: file, environment, startup or stored."`
	Restricted string   `json:"restricted,omitempty" doc:"Why the API would not accept this text. Omitted if it would."`
	Discarded  []string `json:"discarded_secrets,omitempty" nullable:"false" doc:"After a change: the secrets that were discarded because the target's address has changed."`
	Warnings   []string `json:"warnings,omitempty" nullable:"false" doc:"After a change: effects that may not be intended."`
}

// ConfigEntries are the entries of a list, including those that await a reload.
type ConfigEntries struct {
	File     string        `json:"file,omitempty" doc:"The name of the configuration file. Omitted if the broker does not use a file in its native format."`
	ReadOnly string        `json:"read_only,omitempty" doc:"Why the list cannot be changed through the API, and how to fix that. Omitted if it can be changed."`
	Entries  []ConfigEntry `json:"entries" nullable:"false" doc:"In file order."`
}

// ConfigEntryTest is the result of testing valid settings.
type ConfigEntryTest struct {
	OK       bool     `json:"ok" doc:"False if the target of a bridge cannot be reached."`
	Detail   string   `json:"detail" doc:"What was verified, or why the test failed."`
	Warnings []string `json:"warnings,omitempty" nullable:"false" doc:"Effects of saving that may not be intended."`
}
