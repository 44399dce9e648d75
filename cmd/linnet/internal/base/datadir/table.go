package datadir

import (
	"errors"
	"io/fs"
	"iter"
	"path"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/listeners/tlsconf"
	"github.com/linnetmq/linnet/rest"
)

// The names in a data directory. Each has a row in the table below.
const (
	StoreDir          = "store"
	ClusterDir        = "cluster"        // this node's part of a cluster
	CommittedDir      = "committed"      // copies of the files in the cluster's configuration
	RedisMarkerFile   = "store.in-redis" // keeps a broker with the old store.engine from starting with an empty store
	PartialImportFile = "mosquitto.part" // the store may hold a partial import
	BackupDir         = "backups"        // of a running broker
	BackupIDFile      = "backup-id"      // identifies this broker's scheduled backups
	BackupDiskFile    = "backup-disk"    // names the backup directory that was on a separate disk

	SecretFile       = "admin-secret" // the administrator's secret
	KeysFile         = "api-keys.json"
	TicketsFile      = "tls-ticket-keys"
	ACMEFile         = "acme.json"     // ACME accounts and certificates, with their keys
	ACMEPinsFile     = "acme-pins.pem" // the same certificates without keys, for CertificateFile
	KnownCAsFile     = "known-cas.pem" // the certificates of the CAs that the store has had
	AuditFile        = "audit.log"
	BansFile         = "bans.json"
	APIUsersFile     = "api-users"         // a password file with the users that the API has added to access.password_file
	LedgerMarkerFile = "ledger-with-rules" // names the ledger that has, or had, ACL rules
	ListsFile        = "config-lists.json" // left by a cluster node of release 0.4

	// A single broker's records of the last good versions of its files.
	ConfigHistoryFile = "config-history.json"
	AccessHistoryFile = "access-history.json"

	// EarlierFilesDir has copies of the operator's files from before the changes that release 0.8 had saved in them were moved out.
	EarlierFilesDir = "files-before-0.9"

	LockFile        = "lock"
	URLFile         = "admin-url"         // where the management API of the running broker is
	CertificateFile = "admin-certificate" // holds the path of the API's certificate, so that commands can trust it
)

// NoAPIUsers is the content of APIUsersFile in a cluster whose API has never added a user.
const NoAPIUsers = "# no users\n"

// CRLFile returns the name of the file with the newest revocation lists that a listener has had. The ID must be
// escaped for use in a file name.
func CRLFile(listenerID string) string { return "crl-" + listenerID + ".pem" }

// Flags specify how the broker treats a file.
type Flags uint16

const (
	// Private files contain credentials. RestrictPermissions makes them readable by their owner only.
	Private Flags = 1 << iota
	// Replicated files are copied from a cluster's leader to the other data nodes, under the same name.
	Replicated
	// Removable files are replicated, and so is their deletion. Other replicated files are restored if missing.
	Removable
	// BackedUp files are copied next to the store in a backup that includes API keys and bans.
	BackedUp
	// Checked files keep every broker from starting if they are damaged, so "config check" validates them.
	Checked
	// Login files disable the management API if they are damaged, so "config check" validates them if the API is on.
	Login
	// Archived files are part of an archive of the whole broker.
	Archived
	// Preserved files stay in place when an archive is restored. All others are set aside.
	Preserved
)

// Entry describes a file or subdirectory of the data directory.
type Entry struct {
	// Name may be a pattern for path.Match if there are no flags but Archived or Preserved.
	Name  string
	Flags Flags
	// Empty is the content that is equivalent to a missing file, or "" if there is no such content.
	Empty string

	validate func(path string) error
}

// table lists everything that the program uses at the top level of a data directory.
var table = []Entry{
	{Name: BansFile, Flags: Replicated | BackedUp | Archived | Checked, Empty: "{\"bans\":[]}\n", validate: opens(limits.OpenBans)},
	{Name: KeysFile, Flags: Private | Replicated | BackedUp | Archived | Login, Empty: "[]\n", validate: opens(rest.OpenKeys)},
	{Name: SecretFile, Flags: Private | Replicated | Removable | Archived | Login, validate: opens(readSecret)},
	{Name: TicketsFile, Flags: Private | Replicated | Removable, validate: tlsconf.CheckTickets},
	{Name: ACMEFile, Flags: Private | Replicated | Removable | Archived}, // package acme validates it
	{Name: APIUsersFile, Flags: Private | Replicated | BackedUp | Archived | Checked, Empty: NoAPIUsers, validate: opens(readAPIUsers)},
	{Name: LedgerMarkerFile, Flags: Replicated | Archived},
	{Name: ChangesFile, Flags: Private | Archived, validate: opens(readChanges)},
	{Name: damagedChangesFile},
	{Name: ConfigHistoryFile, Flags: Private | Archived},
	{Name: AccessHistoryFile, Flags: Private | Archived},

	// Stores have their own replication, backups and checks.
	{Name: StoreDir},
	{Name: ClusterDir},
	{Name: RedisMarkerFile, Flags: Archived},
	{Name: config.MosquittoMark, Flags: Archived},
	{Name: PartialImportFile},
	{Name: RestoredFile},
	{Name: "backup.json"},                     // the manifest, if a backup is used as a data directory
	{Name: StoreDir + ".*", Flags: Preserved}, // a store that is being built, or the original of a converted one

	// The state and the output of this node.
	{Name: releaseFile, Flags: Preserved}, // RecordRestore deletes it
	{Name: listenerIDsFile, Flags: Archived},
	{Name: ACMEPinsFile},
	{Name: KnownCAsFile, Flags: Preserved},
	{Name: CRLFile("*"), Flags: Archived},
	{Name: ListsFile},
	{Name: EarlierFilesDir, Flags: Preserved},
	{Name: CommittedDir},
	{Name: config.LocationFile, Flags: Preserved},
	{Name: BackupIDFile, Flags: Preserved},
	{Name: BackupDiskFile, Flags: Preserved},
	{Name: BackupDir, Flags: Preserved},
	{Name: config.BridgeFilesDir, Flags: Preserved},
	{Name: AuditFile, Flags: Preserved},
	{Name: "audit-*.log*", Flags: Preserved}, // rotated

	// What a restore creates.
	{Name: RevokedEdgesFile, Flags: Archived},
	{Name: ManagedUsersFile, Flags: Archived},
	{Name: ConfigDir, Flags: Preserved},
	{Name: RestoringFile, Flags: Preserved},
	{Name: ReplacedPrefix + "*", Flags: Preserved},
	{Name: "*.partial-*", Flags: Preserved}, // the temporary files of an archive or a restore

	// The state of the running process.
	{Name: LockFile, Flags: Preserved},
	{Name: runningFile},
	{Name: URLFile},
	{Name: CertificateFile},
	{Name: ".*-[0-9]*", Flags: Preserved}, // a file that is about to replace another
}

// opens turns a function that reads a file into one that validates it.
func opens[T any](open func(path string) (T, error)) func(string) error {
	return func(file string) error {
		_, err := open(file)
		return err
	}
}

// Entries yields the entries that have all of the flags, whether or not they exist.
func Entries(flags Flags) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for _, e := range table {
			if e.Is(flags) && !yield(e) {
				return
			}
		}
	}
}

// Lookup returns the entry that describes a name in a data directory.
func Lookup(name string) (Entry, bool) {
	for _, e := range table {
		if ok, _ := path.Match(e.Name, name); ok { // the patterns are valid
			return e, true
		}
	}
	return Entry{}, false
}

// Is reports whether the entry has all of the flags.
func (e Entry) Is(flags Flags) bool { return e.Flags&flags == flags }

// Path returns the entry's path in a data directory.
func (e Entry) Path(dir string) string { return filepath.Join(dir, e.Name) }

// Validate returns an error if a copy of the file is damaged. A missing file is valid, and is not created.
func (e Entry) Validate(file string) error {
	if e.validate == nil || !Exists(filepath.Split(file)) {
		return nil
	}
	return e.validate(file)
}

func readAPIUsers(path string) ([]passwd.Entry, error) {
	users, err := passwd.List(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return users, err
}
