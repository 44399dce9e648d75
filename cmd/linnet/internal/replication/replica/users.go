package replica

import (
	"cmp"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// UserAccess is the part of access control that has the users of password files.
type UserAccess interface {
	// AdoptUsers saves the users, by SharedUsers.Save, and adds the bans.
	AdoptUsers(revisions.MovedUsers) error
	ReloadPasswords()
}

// SharedUsers replicates datadir.APIUsersFile for a leader.
type SharedUsers struct {
	config *Configuration
	files  *Files
	access UserAccess
	logged lastError // by Move
}

// SharedUsers returns the users of the API. This node must be the leader.
func (c *Configuration) SharedUsers(files *Files, access UserAccess) *SharedUsers {
	return &SharedUsers{config: c, files: files, access: access}
}

// Save replaces the file. Nothing changes until a quorum has the content.
func (u *SharedUsers) Save(content []byte) error {
	return u.files.replace(datadir.APIUsersFile, content)
}

// KeepMoving repeats Move until stop is called, because it fails while the disks are full.
func (u *SharedUsers) KeepMoving() (stop func()) { return every(time.Second, u.Move) }

// Move takes the changes that the API of release 0.8 or earlier made out of the committed password file. Until that has
// succeeded, the file can only be overridden.
func (u *SharedUsers) Move() {
	c := u.config
	p := cmp.Or(c.published.Load(), new(entry)).Parts[config.GeneralPasswordFile]
	if !p.Managed {
		return
	}
	err := u.access.AdoptUsers(p.UsersToMove())
	if err == nil {
		err = u.files.upload(datadir.BansFile)
	}
	if err == nil {
		err = c.commitMoved(p.Digest)
	}
	u.logged.log(u.files, err)
	u.access.ReloadPasswords()
}

// commitMoved commits revisions.Part.Moved for the password file that has a digest.
func (c *Configuration) commitMoved(digest string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entry.next()
	for name, p := range e.Parts {
		if p.Managed && (p.Digest == digest || name != config.GeneralPasswordFile) { // listeners may share the file
			e.Parts[name] = p.Moved(e.Version)
		}
	}
	if err := c.commitLocked(e, "the API's users were moved out of the password file"); err != nil {
		return err
	}
	return c.installLocked(c.current)
}

// removeMovedUsersLocked follows that commit in this node's own file. One that cannot be written is reported as different.
func (c *Configuration) removeMovedUsersLocked(f config.SharedFile) {
	p, _ := c.entry.partOf(f)
	s := c.sources[f.Path]
	if s.err != nil || !s.IsFromEarlierRelease(p) {
		return
	}
	if err := s.RemoveMovedUsers(p, c.dataDir, f.Path); err != nil {
		c.log().Warn("cannot remove the API's users from the password file; deploy it again", "file", f.Path, "err", err)
		return
	}
	c.rereadLocked(f, nil)
}

// managesUsers reports whether the API of an earlier release has changed access.password_file.
func (c *Configuration) managesUsers() bool {
	p := cmp.Or(c.published.Load(), new(entry)).Parts[config.GeneralPasswordFile]
	return p.Managed || p.MovedAt > 0
}
