package replica

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/rest"
)

// A change through the management API is complete when a majority of the cluster's nodes
// have it. A broker outside a cluster has no Files, and changes only its own files.

// Manage wraps the keys, bans and users in o so that their changes are replicated. They must already be set.
func (c *Files) Manage(o *rest.Options) {
	if c == nil {
		return
	}
	o.Keys.Share(func() error { return c.upload(datadir.KeysFile, true) })
	o.Bans = sharedBans{o.Bans, c}
	if _, inStore := o.UserFile.(restext.Stored); o.UserFile != nil && !inStore {
		o.UserFile = sharedUsers{o.UserFile, c}
	}
}

type sharedBans struct {
	rest.Bans
	files *Files
}

// Add adds a ban and replicates it.
func (b sharedBans) Add(ban rest.Ban) error {
	if err := b.Bans.Add(ban); err != nil {
		return err
	}
	return b.files.upload(datadir.BansFile, true)
}

// Remove removes a ban and replicates the change.
func (b sharedBans) Remove(ban rest.Ban) (found bool, err error) {
	if found, err = b.Bans.Remove(ban); err != nil || !found {
		return found, err
	}
	return true, b.files.upload(datadir.BansFile, true)
}

// sharedUsers is a password file whose changes are replicated.
type sharedUsers struct {
	rest.UserFile
	files *Files
}

// Set adds or changes a user everywhere.
func (u sharedUsers) Set(username, password string) (replaced bool, err error) {
	if replaced, err = u.UserFile.Set(username, password); err != nil {
		return replaced, err
	}
	return replaced, u.files.upload(usersFile, true)
}

// SetReadOnly is like Set, and also prohibits the user from publishing.
func (u sharedUsers) SetReadOnly(username, password string) (replaced bool, err error) {
	if replaced, err = restext.SetReadOnly(u.UserFile, username, password); err != nil {
		return replaced, err
	}
	return replaced, u.files.upload(usersFile, true)
}

// Register adds the operations of the user database, if there is one besides the file.
func (u sharedUsers) Register(host restext.Host) {
	if extension, ok := u.UserFile.(restext.Extension); ok {
		extension.Register(host)
	}
}

// Delete removes a user everywhere.
func (u sharedUsers) Delete(username string) (found bool, err error) {
	if found, err = u.UserFile.Delete(username); err != nil || !found {
		return found, err
	}
	return true, u.files.upload(usersFile, true)
}
