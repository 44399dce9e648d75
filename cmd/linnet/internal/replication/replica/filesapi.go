package replica

import (
	"errors"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// A change through the management API is complete when a majority of the cluster's nodes
// have it. A broker outside a cluster has no Files, and changes only its own files.

// Manage wraps the keys and bans in o so that their changes are replicated. They must already be set.
func (c *Files) Manage(o *rest.Options) {
	o.Keys.Share(func() error { return c.upload(datadir.KeysFile) })
	o.Bans = &sharedBans{Bans: o.Bans, files: c}
}

// sharedBans confirms the quorum before a change, since a ban disconnects clients at once, and undoes a change that is
// not replicated.
type sharedBans struct {
	rest.Bans
	files *Files

	mu sync.Mutex // one change at a time
}

// Add adds bans and replicates them.
func (b *sharedBans) Add(bans ...apitypes.Ban) error {
	return b.change(func() error { return b.Bans.Add(bans...) })
}

// Remove removes a ban and replicates the change.
func (b *sharedBans) Remove(ban apitypes.Ban) (found bool, err error) {
	err = b.change(func() (err error) {
		found, err = b.Bans.Remove(ban)
		return err
	})
	return found, err
}

func (b *sharedBans) change(do func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.files.term.Confirm(); err != nil {
		return notReplicated(err)
	}
	before := b.List()
	err := do()
	if err == nil {
		err = b.files.upload(datadir.BansFile)
	}
	if err != nil {
		return errors.Join(err, b.restore(before))
	}
	return nil
}

func (b *sharedBans) restore(before []apitypes.Ban) (err error) {
	missing := map[apitypes.Ban]bool{}
	for _, ban := range before {
		missing[ban] = true
	}
	for _, ban := range b.List() {
		if !missing[ban] && !ban.Automatic {
			_, failed := b.Bans.Remove(ban)
			err = errors.Join(err, failed)
		}
		delete(missing, ban)
	}
	for ban := range missing {
		err = errors.Join(err, b.Bans.Add(ban))
	}
	return err
}
