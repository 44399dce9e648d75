package access

import (
	"maps"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/limits"
)

// moveUsers takes over the changes that the API of release 0.8 or earlier made in a single broker's password file.
func (a *policy) moveUsers() error {
	if a.histories == nil || a.generalFile() == nil {
		return nil
	}
	dir := a.config.DataDir
	return a.histories.MoveUsers(dir, a.generalFile().path, a.AdoptUsers)
}

// AdoptUsers stores those changes as users of the API and as bans. It is safe to repeat.
func (a *Access) AdoptUsers(m revisions.MovedUsers) error {
	p := a.current.Load()
	var banned, elsewhere []string
	for _, name := range m.Deleted {
		if p.hasOtherLogin(name) {
			elsewhere = append(elsewhere, name)
			continue
		}
		ban := limits.Ban{Username: name, Created: time.Now(), Reason: "deleted through the API; remove the user from the deployed password file, and then this ban"}
		if err := a.bans.Add(ban); err != nil {
			return err
		}
		banned = append(banned, name)
	}
	err := p.changeAPIUsers(func(hashes map[string]string) error {
		maps.Copy(hashes, m.Hashes)
		return nil
	})
	if err != nil {
		return err
	}
	a.log.Info("the API's changes were moved from the password file to the data directory", "users", len(m.Hashes), "banned", banned)
	if len(m.Changed)+len(elsewhere) > 0 {
		a.log.Warn("remove these users from the deployed password file, which has passwords that were replaced or deleted", "users", append(elsewhere, m.Changed...))
	}
	if len(m.Unknown) > 0 {
		a.log.Warn("these users stay in the password file, although the API may have added them; add them to the deployed file", "users", m.Unknown)
	}
	return nil
}

// hasOtherLogin reports whether a ban would lock out a user of the user database, the ledger or a listener's password file.
func (a *policy) hasOtherLogin(username string) bool {
	if a.userDB != nil {
		if status, _ := a.userDB.Status(&auth.Request{Username: username}); status.HasPassword { // after an error, the ban is the safe choice
			return true
		}
	}
	isOther := func(key string, l *config.Listener) bool { return key != "password_file" || l.PasswordFile != "" }
	return a.backendWithUser(username, false, isOther) != ""
}
