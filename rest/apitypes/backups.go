package apitypes

import "time"

// Backup describes a copy of the store that was written and verified.
type Backup struct {
	Directory string `json:"directory" doc:"The backup's directory on the server, or the file of an archive."`
	Records   int64  `json:"records"`
	Damaged   int64  `json:"damaged" doc:"The number of records that are unreadable in both the store and the backup."`
}

// BackupInfo describes an existing backup.
type BackupInfo struct {
	Name string `json:"name"`
	Backup
	Created     time.Time `json:"created"`
	Engine      string    `json:"engine"`
	Bytes       int64     `json:"bytes" doc:"Total size of the files. They may share disk space with the store and with other backups."`
	Scheduled   bool      `json:"scheduled"`
	KeysAndBans bool      `json:"keys_and_bans" doc:"Whether the backup contains API keys or bans."`
	Archive     bool      `json:"archive,omitempty" doc:"Whether it is an archive of the whole broker, which contains secrets."`
}
