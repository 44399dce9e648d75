package access

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
)

// passwords is the backend for the general and the per-listener password files, which share one guard.
type passwords struct {
	byListener[*userFile]
	*passwordLogins
	unprefixed *userFile // the file whose accounts are plain usernames; may be nil
	guard      *guard.Guard
}

// passwordLogins records the logins to password files, across reloads.
type passwordLogins struct {
	hadGeneral bool // a general file has been opened
	onRevoked  func(usernames []string)
	log        *slog.Logger

	mu         sync.Mutex               // never held while calling a file, which may call forget first
	verified   map[string]auth.Secret   // by account, of users that have logged in since their password changed
	pending    map[string]*pendingCheck // checks in progress, by account; removed if the password changes
	generation uint64                   // incremented whenever accounts are invalidated
}

// pendingCheck counts the concurrent password checks of one account.
type pendingCheck struct{ logins int }

// newPasswordLogins returns an empty record. lost is called, possibly on a client's goroutine, with users who were
// removed or whose password changed.
func newPasswordLogins(lost func(usernames []string), log *slog.Logger) *passwordLogins {
	return &passwordLogins{onRevoked: lost, log: log, verified: map[string]auth.Secret{}, pending: map[string]*pendingCheck{}}
}

// open reads the password files of a configuration; nil if it has none. It reuses those of previous, which may be nil.
func (p *passwordLogins) open(cfg *config.Config, previous *passwords) (*passwords, error) {
	files := &passwords{passwordLogins: p}
	err := files.init(cfg, "password_file", cfg.Access.PasswordFile, func(l *config.Listener) string { return l.PasswordFile },
		func(path string) (*userFile, error) {
			if previous != nil && previous.byPath[path] != nil {
				return previous.byPath[path], nil
			}
			u := &userFile{path: path, prefix: path + "\x00"}
			if path == cfg.Access.PasswordFile && !p.hadGeneral {
				u.prefix, p.hadGeneral = "", true
			}
			file, err := passwd.Open(path, &passwd.Options{Logger: p.log, OnReload: func(lost []string) { p.invalidate(u, lost) }})
			if err != nil {
				return nil, err
			}
			u.file = file
			file.Filter = u.filter
			return u, nil
		})
	if err != nil || len(files.all) == 0 {
		return nil, err
	}
	if i := slices.IndexFunc(files.all, func(u *userFile) bool { return u.prefix == "" }); i >= 0 {
		files.unprefixed = files.all[i]
	}
	return files, nil
}

// forgetFilesNotIn forgets the logins to files that are not used anymore, because changes to those go unnoticed.
// next may be nil.
func (p *passwords) forgetFilesNotIn(next *passwords) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, u := range p.all {
		if next == nil || !slices.Contains(next.all, u) {
			isOfFile := func(account string) bool { file, _ := p.find(account); return file == u }
			maps.DeleteFunc(p.verified, func(account string, _ auth.Secret) bool { return isOfFile(account) })
			maps.DeleteFunc(p.pending, func(account string, _ *pendingCheck) bool { return isOfFile(account) })
			p.generation++
		}
	}
}

// account identifies a user of a file: by username for the first general file, by
// name and path for others. Neither contains a zero byte. u may be nil.
func (u *userFile) account(username string) string {
	if u == nil {
		return username
	}
	return u.prefix + username
}

// accountOf is the account that a client claims.
func (p *passwords) accountOf(cl *mqtt.Client, username string) string {
	return p.of(cl.Listener()).account(username)
}

// find is the file of an account, nil where a listener has none, and the username.
func (p *passwords) find(account string) (*userFile, string) {
	path, username, own := strings.Cut(account, "\x00")
	if !own {
		return p.unprefixed, account
	}
	return p.byPath[path], username
}

// Verify hashes the password, as the file does.
func (p *passwords) Verify(account string, password []byte) (ok, known bool, err error) {
	u, username := p.find(account)
	if u == nil {
		return false, false, nil
	}
	return u.file.Verify(username, password)
}

var _ guard.HashPredictor = (*passwords)(nil)

// HashFor returns the hash that Verify would compute, for the cluster node that has accepted the client.
func (p *passwords) HashFor(account string) (encoded string, known bool) {
	u, username := p.find(account)
	if u == nil {
		return "", false
	}
	return u.file.HashFor(username)
}

// Knows reports whether there is such an account.
func (p *passwords) Knows(account string) bool {
	u, username := p.find(account)
	return u != nil && u.file.Knows(username)
}

// Encoded returns the hash of an account's password, "" if there is no such account.
func (p *passwords) Encoded(account string) string {
	u, username := p.find(account)
	if u == nil {
		return ""
	}
	return u.file.Encoded(username)
}

// Generation increases when users are removed or their passwords change. New users
// leave it unchanged, so that the guard still remembers the others.
func (p *passwords) Generation() uint64 {
	for _, u := range p.all {
		u.file.Generation() // polls the file, which may call invalidate
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.generation
}

// has reports whether any file has a user of that name.
func (p *passwords) has(username string) bool {
	return slices.ContainsFunc(p.all, func(u *userFile) bool { return u.file.Knows(username) })
}

// Name returns the name of the source.
func (*passwords) Name() string { return "password files" }

// Authenticate verifies the password of a client whose user the file of its
// listener knows. It blocks the client's goroutine while the password is hashed.
func (p *passwords) Authenticate(_ context.Context, r *auth.Request) (mqtt.Decision, string, error) {
	u := p.of(r.Listener)
	if u == nil {
		return mqtt.Pass, "", nil
	}
	account := u.account(r.Username)
	u.file.Generation()            // poll the file first, so that an earlier change does not invalidate this login
	if !u.file.Knows(r.Username) { // the guard may know the user from the user database
		return mqtt.Pass, "", nil
	}
	q := p.beginCheck(account)
	d, err := p.guard.Verify(r.Client, r.Packet)
	p.endCheck(account, q, d, r.Secret)
	return d, u.path, err
}

// beginCheck records that a password of the account is being verified.
func (p *passwords) beginCheck(account string) *pendingCheck {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.pending[account]
	if q == nil {
		q = new(pendingCheck)
		p.pending[account] = q
	}
	q.logins++
	return q
}

// endCheck caches a correct password, unless the account was invalidated since beginCheck.
func (p *passwords) endCheck(account string, q *pendingCheck, d mqtt.Decision, secret auth.Secret) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending[account] != q {
		return
	}
	if d == mqtt.Allow {
		p.verified[account] = secret
	}
	if q.logins--; q.logins == 0 {
		delete(p.pending, account)
	}
}

// Recheck decides whether a client has logged in with the current password.
func (p *passwords) Recheck(r *auth.Request) (mqtt.Decision, string, error) {
	u := p.of(r.Listener)
	if u == nil || r.Username == "" || !u.file.Knows(r.Username) {
		return mqtt.Pass, "", nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if secret, ok := p.verified[u.account(r.Username)]; ok && secret.Is(r.Secret) {
		return mqtt.Allow, u.path, nil
	}
	return mqtt.Deny, fmt.Sprintf("%s: the password has changed", u.path), nil
}

// CheckUser reports whether the listener's file has the user.
func (p *passwords) CheckUser(_ context.Context, r *auth.Request) (bool, error) {
	u := p.of(r.Listener)
	return u != nil && r.Username != "" && u.file.Knows(r.Username), nil
}

// Authorize refuses publishes by read-only users.
func (p *passwords) Authorize(_ context.Context, r *auth.Request) (auth.Verdict, error) {
	u := p.of(r.Listener)
	if u == nil {
		return auth.Verdict{NoRules: true}, nil
	}
	return auth.OfReader(u.path, r.Action, u.file.ReadOnly(r.Username)), nil
}

// Foretell is a dry run of Authenticate for a username, ignoring the password.
func (p *passwords) Foretell(r *auth.Request) (s auth.Step, byPassword bool) {
	u := p.of(r.Listener)
	if u == nil {
		return auth.Step{Rule: p.Name(), Why: "none is configured for this listener"}, false
	}
	s.Rule = u.path
	switch {
	case r.Username == "":
		s.Why = "the client sent no username"
	case u.file.Knows(r.Username):
		s.Why = "the user exists; the result depends on the password"
		return s, true
	default:
		s.Why = "unknown user"
	}
	return s, false
}

// invalidate is called with the users of a file who were removed or whose password changed.
func (p *passwordLogins) invalidate(u *userFile, lost []string) {
	if len(lost) == 0 {
		return
	}
	p.mu.Lock()
	p.generation++
	for _, username := range lost {
		account := u.account(username)
		delete(p.verified, account)
		delete(p.pending, account)
	}
	p.mu.Unlock()
	p.onRevoked(lost)
}

// Changed checks the files. That alone applies any change and rechecks the current
// clients, so nothing is left for Prepare.
func (p *passwords) Changed() bool {
	p.Generation()
	return false
}

// Prepare has nothing to do: the files reload themselves. An error in one of them
// does not keep other sources from getting their new rules.
func (*passwords) Prepare() (apply func(), err error) { return nil, nil }

// reload reads the files now. One that is not valid leaves the old one in effect.
func (p *passwords) reload() {
	for _, u := range p.all {
		if err := u.file.Reload(); err != nil {
			p.log.Error("cannot reload password file, keeping the previous version", "file", u.path, "err", err)
		}
	}
}

var (
	_ auth.Authenticator = (*passwords)(nil)
	_ auth.Authorizer    = (*passwords)(nil)
	_ auth.Rechecker     = (*passwords)(nil)
	_ auth.Foreteller    = (*passwords)(nil)
	_ auth.Reloader      = (*passwords)(nil)
	_ guard.HashSource   = (*passwords)(nil)
)

// Package passwd imports neither of these.
var (
	_ auth.ReadOnlyUsers  = (*passwd.File)(nil)
	_ auth.UserReloader   = (*passwd.File)(nil)
	_ guard.HashPredictor = (*passwd.File)(nil)
)
