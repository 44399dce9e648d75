package apitypes

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// Effect is something that a change will do, and that a person should confirm first.
type Effect struct {
	Code    EffectCode `json:"code" doc:"Identifies the effect. Later releases may add codes."`
	Kind    EffectKind `json:"kind" enum:"open,delete,strand,lockout,disconnect,resume,change" doc:"open lets more clients in, delete is permanent, strand leaves data undelivered, lockout refuses clients or logins, and resume starts sending."`
	Count   int64      `json:"count,omitempty" doc:"How many things are affected."`
	Subject string     `json:"subject,omitempty" doc:"The name or filter that is concerned."`
	Text    string     `json:"text" doc:"A sentence for a person. Its wording may change."`
}

// EffectKind is the category of an Effect.
type EffectKind string

// The kinds of effects.
const (
	KindOpen       EffectKind = "open"
	KindDelete     EffectKind = "delete"
	KindStrand     EffectKind = "strand"
	KindLockout    EffectKind = "lockout"
	KindDisconnect EffectKind = "disconnect"
	KindResume     EffectKind = "resume"
	KindChange     EffectKind = "change"
)

var kindsBySeverity = []EffectKind{KindOpen, KindDelete, KindStrand, KindLockout, KindDisconnect, KindResume, KindChange}

// CompareEffects orders the most severe effect first.
func CompareEffects(a, b Effect) int {
	return cmp.Compare(slices.Index(kindsBySeverity, a.Kind), slices.Index(kindsBySeverity, b.Kind))
}

// EffectCode identifies an Effect.
type EffectCode string

// The codes of effects.
const (
	AuthenticationOff    EffectCode = "authentication_off"
	OpenListenerAdded    EffectCode = "open_listener_added"
	UserDatabaseOff      EffectCode = "user_database_off"
	AnonymousGroupChange EffectCode = "anonymous_group_changed"
	UsersEnabled         EffectCode = "users_enabled"

	SessionDeleted     EffectCode = "session_deleted"
	SessionsDeleted    EffectCode = "sessions_deleted"
	QueueDeleted       EffectCode = "queue_deleted"
	QueuePurged        EffectCode = "queue_purged"
	RetainedDeleted    EffectCode = "retained_deleted"
	DelayedDeleted     EffectCode = "delayed_deleted"
	HistoryDeleted     EffectCode = "history_deleted"
	HistoryTrimmed     EffectCode = "history_trimmed"
	QueueTrimmed       EffectCode = "queue_trimmed"
	RetentionLowered   EffectCode = "retention_lowered"
	DeadLettersDeleted EffectCode = "dead_letters_deleted"
	EntriesDeleted     EffectCode = "entries_deleted"
	ChangesDiscarded   EffectCode = "changes_discarded"
	TenantDeleted      EffectCode = "tenant_deleted"
	TenantDataDeleted  EffectCode = "tenant_data_deleted"
	BackupDeleted      EffectCode = "backup_deleted"
	UserDeleted        EffectCode = "user_deleted"
	RoleDeleted        EffectCode = "role_deleted"
	GroupDeleted       EffectCode = "group_deleted"
	AccountDeleted     EffectCode = "account_deleted"

	QueueStranded       EffectCode = "queue_stranded"
	DeadLettersStranded EffectCode = "dead_letters_stranded"
	HistoryStranded     EffectCode = "history_stranded"
	HistoryNarrowed     EffectCode = "history_narrowed"
	QueueDeadLettered   EffectCode = "queue_dead_lettered"
	MessageSkipped      EffectCode = "message_skipped"

	ClientsLockedOut    EffectCode = "clients_locked_out"
	AnonymousLockedOut  EffectCode = "anonymous_locked_out"
	ClientBanned        EffectCode = "client_banned"
	ClientsBanned       EffectCode = "clients_banned"
	TenantSuspended     EffectCode = "tenant_suspended"
	UserDisabled        EffectCode = "user_disabled"
	UsersDisabled       EffectCode = "users_disabled"
	PasswordsRemoved    EffectCode = "passwords_removed"
	PasswordsChanged    EffectCode = "passwords_changed"
	PermissionsLost     EffectCode = "permissions_lost"
	PermissionsNarrowed EffectCode = "permissions_narrowed"
	LoginsRestricted    EffectCode = "logins_restricted"
	CertificatesRevoked EffectCode = "certificates_revoked"
	KeysRevoked         EffectCode = "keys_revoked"

	ClientsDisconnected EffectCode = "clients_disconnected"

	BridgeResumed    EffectCode = "bridge_resumed"
	QueueInherited   EffectCode = "queue_inherited"
	MessagesReplayed EffectCode = "messages_replayed"

	ClientForgotten  EffectCode = "client_forgotten"
	NoRetainedMatch  EffectCode = "no_retained_match"
	BacklogUnordered EffectCode = "backlog_unordered"
	TopicsAdopted    EffectCode = "topics_adopted"
)

// effectType defines the effects with one code.
type effectType struct {
	kind EffectKind
	// noun is what it counts, or "".
	noun string
	// text has the placeholders {n} for the count with its noun, {name} for the quoted subject, and {text} for the plain one.
	text string
	// live means that the count changes all the time, and that what is confirmed is the operation on its container.
	live bool
}

var effectTypes = map[EffectCode]effectType{
	AuthenticationOff:    {kind: KindOpen, text: "Turns authentication off: {text}."},
	OpenListenerAdded:    {kind: KindOpen, text: "Lets any client connect to the listener {name} without a password."},
	UserDatabaseOff:      {kind: KindOpen, noun: "user", text: "Turns the user database off. The passwords, certificates and rules of {n} stop applying."},
	AnonymousGroupChange: {kind: KindOpen, text: "Gives clients without a username the permissions of the group {name}."},
	UsersEnabled:         {kind: KindOpen, noun: "disabled user", text: "Enables {n}."},

	SessionDeleted:     {kind: KindDelete, text: "Deletes the session of {name}, with its subscriptions."},
	SessionsDeleted:    {kind: KindDelete, noun: "session", text: "Deletes {n}, including subscriptions."},
	QueueDeleted:       {kind: KindDelete, noun: "queued message", text: "Deletes {n}, and any that arrive before you confirm.", live: true},
	QueuePurged:        {kind: KindDelete, noun: "queued message", text: "Removes {n}."},
	RetainedDeleted:    {kind: KindDelete, noun: "retained message", text: "Deletes {n} matching {name}."},
	DelayedDeleted:     {kind: KindDelete, noun: "delayed message", text: "Deletes {n}."},
	HistoryDeleted:     {kind: KindDelete, noun: "message", text: "Deletes {n} matching {name} from the message history."},
	HistoryTrimmed:     {kind: KindDelete, noun: "stored message", text: "Permanently deletes {n} beyond the limits of the history {name}.", live: true},
	QueueTrimmed:       {kind: KindDelete, noun: "queued message", text: "Permanently deletes up to {n} beyond the limits of {name}.", live: true},
	RetentionLowered:   {kind: KindDelete, text: "Permanently deletes the messages or sessions that exceed a lower limit in {text}."},
	DeadLettersDeleted: {kind: KindDelete, noun: "dead-lettered message", text: "Deletes {n} of {name}."},
	EntriesDeleted:     {kind: KindDelete, text: "Deletes {text} from the configuration."},
	ChangesDiscarded:   {kind: KindDelete, noun: "run-time change", text: "Discards {n}, which can disconnect clients and restore the logins that the files contain: {text}."},
	TenantDeleted:      {kind: KindDelete, text: "Permanently deletes the tenant {name}."},
	TenantDataDeleted:  {kind: KindDelete, text: "Deletes its data: {text}.", live: true},
	BackupDeleted:      {kind: KindDelete, text: "Deletes the backup {name}."},
	UserDeleted:        {kind: KindDelete, text: "Deletes the user {name}."},
	RoleDeleted:        {kind: KindDelete, text: "Deletes the role {name}."},
	GroupDeleted:       {kind: KindDelete, text: "Deletes the group {name}."},
	AccountDeleted:     {kind: KindDelete, text: "Deletes the account {name}, and ends its logins."},

	QueueStranded:       {kind: KindStrand, noun: "queued message", text: "Leaves {n} of {name} undelivered in the store, until you undo this change.", live: true},
	DeadLettersStranded: {kind: KindStrand, noun: "dead-lettered message", text: "Leaves {n} of {name} in the store, and prevents resending until you undo this change.", live: true},
	HistoryStranded:     {kind: KindStrand, noun: "message", text: "Leaves {n} of {name} unreadable in the store, until a history has that name again.", live: true},
	HistoryNarrowed:     {kind: KindStrand, noun: "message", text: "Makes what the new filters of {name} do not match unreadable, out of {n}, until you undo this change.", live: true},
	QueueDeadLettered:   {kind: KindStrand, noun: "queued message", text: "Dead-letters what the new filter of {name} does not match, out of {n}.", live: true},
	MessageSkipped:      {kind: KindStrand, noun: "attempt", text: "Dead-letters the message on {name}, after {n}.", live: true},

	ClientsLockedOut:    {kind: KindLockout, text: "May lock clients out: {text}."},
	AnonymousLockedOut:  {kind: KindLockout, noun: "connected client", text: "Enables the user database, which locks out {n} without a user.", live: true},
	ClientBanned:        {kind: KindLockout, text: "Bans the client ID {name}."},
	ClientsBanned:       {kind: KindLockout, noun: "client ID", text: "Bans {n}."},
	TenantSuspended:     {kind: KindLockout, text: "Refuses all clients and logins of the tenant {name} until it is resumed."},
	UserDisabled:        {kind: KindLockout, text: "Disables the user {name}."},
	UsersDisabled:       {kind: KindLockout, noun: "user", text: "Disables {n}."},
	PasswordsRemoved:    {kind: KindLockout, noun: "user", text: "Removes the password of {n}."},
	PasswordsChanged:    {kind: KindLockout, noun: "user", text: "Changes the password of {n}."},
	PermissionsLost:     {kind: KindLockout, noun: "user", text: "Stops applying its rules to {n}."},
	PermissionsNarrowed: {kind: KindLockout, noun: "user", text: "Takes permissions from {n}. Queued messages that their clients may no longer receive are dropped."},
	LoginsRestricted:    {kind: KindLockout, noun: "user", text: "Restricts the login of {n}. Clients that do not comply are disconnected and refused."},
	CertificatesRevoked: {kind: KindLockout, noun: "certificate", text: "Revokes {n} of {name}."},
	KeysRevoked:         {kind: KindLockout, noun: "API key", text: "Revokes {n}: {text}."},

	ClientsDisconnected: {kind: KindDisconnect, noun: "client", text: "Disconnects {n}.", live: true},

	BridgeResumed:    {kind: KindResume, noun: "queued message", text: "Resumes {name}, which then sends {n}.", live: true},
	QueueInherited:   {kind: KindResume, noun: "queued message", text: "Delivers {n} left by an earlier {name}, using the new settings.", live: true},
	MessagesReplayed: {kind: KindResume, noun: "message", text: "Replays {n} into {name}, mixed with new ones."},

	ClientForgotten:  {kind: KindChange, text: "Removes {name} from the list of clients."},
	NoRetainedMatch:  {kind: KindChange, text: "No retained message matches {name}, so none is deleted."},
	BacklogUnordered: {kind: KindChange, text: UnorderedBacklogWarning},
	TopicsAdopted:    {kind: KindChange, text: "Gives the existing topics under {name}, and their messages, to the new tenant."},
}

// Kind returns the category of the effects with this code.
func (c EffectCode) Kind() EffectKind { return effectTypes[c].kind }

// IsLive reports whether the effect's figures change with the traffic, so that a confirmation does not limit them.
func (c EffectCode) IsLive() bool { return effectTypes[c].live }

// Of returns the effect on a subject, for a code without a count.
func (c EffectCode) Of(subject string) Effect { return c.effect(0, subject) }

// Counting returns the effect on n things. If n is 0, that is the zero Effect, which needs no confirmation.
func (c EffectCode) Counting(n int64, subject string) Effect {
	if n == 0 {
		return Effect{}
	}
	return c.effect(n, subject)
}

// maximumSubject is in bytes.
const maximumSubject = 1000

func (c EffectCode) effect(n int64, subject string) Effect {
	t := effectTypes[c]
	if len(subject) > maximumSubject {
		subject = strings.ToValidUTF8(subject[:maximumSubject], "") + "..."
	}
	text := strings.NewReplacer("{n}", Quantity(n, t.noun), "{name}", `"`+subject+`"`, "{text}", subject).Replace(t.text)
	return Effect{Code: c, Kind: t.kind, Count: n, Subject: subject, Text: text}
}

// Quantity formats a count that is not negative with a regular noun, as in "4,491 messages".
func Quantity(n int64, noun string) string {
	digits := strconv.FormatInt(n, 10)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	if n != 1 {
		noun += "s"
	}
	return digits + " " + noun
}
