package replica

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/filewatch"
)

// Follow keeps the files in sync with the leader's, until stop is called. check returns an error if this node
// could not serve with its files.
func (c *Files) Follow(cfg *config.Config, check func(*config.Config) error) (stop func()) {
	var seen uint64
	var seenLeader string // whether this node is eligible may depend on whether another one leads
	var logged lastError
	return c.poll(func() *config.Config { return cfg }, check, func(changed bool) bool {
		now := c.node.FileChanges()
		leader, _ := c.node.Leader()
		newLeader := leader != "" && leader != seenLeader
		seenLeader = leader
		if now == seen && !newLeader && !changed && logged == "" {
			return false
		}
		seen = now
		logged.log(c, c.download())
		return true
	})
}

// Lead uploads the files now and whenever they change, until stop is called. check is as for Follow, because
// this node may be restarted.
func (c *Files) Lead(cfg func() *config.Config, check func(*config.Config) error) (stop func()) {
	var logged lastError
	return c.poll(cfg, check, func(changed bool) bool {
		if changed || logged != "" {
			logged.log(c, c.uploadAll())
		}
		return changed
	})
}

// lastError is the text of the last logged error, which is not logged again.
type lastError string

func (l *lastError) log(c *Files, err error) {
	if err == nil || errors.Is(err, kv.ErrFenced) { // then another node leads, or will
		*l = ""
		return
	}
	if text := lastError(err.Error()); text != *l {
		*l = text
		c.log.Error("cannot synchronize bans, API keys or secrets across the cluster", "err", err)
	}
}

// poll calls do now and then every second, passing whether a file has changed since the last call. If do
// returns true, the files are validated with check. Validation errors, certificate expiry and this node's
// settings are reported to the other nodes.
func (c *Files) poll(cfg func() *config.Config, check func(*config.Config) error, do func(changed bool) bool) (stop func()) {
	var known *config.Config
	var unfit error
	var watch *filewatch.Watcher
	pollOnce := func() {
		now, changed := cfg(), watch != nil && watch.CheckNow()
		if now != known {
			files := now.Files()
			for _, f := range c.files {
				files = append(files, f.path)
			}
			known, watch, changed = now, filewatch.New(0, files...), true
		}
		if changed {
			c.node.SetSettings(now.SharedSettings())
			c.node.SetListeners(listenerSummaries(now))
			c.node.SetExpiry(certificates.EarliestExpiry(now))
		}
		if do(changed) || unfit != nil {
			unfit = check(now)
			c.node.SetUnfit(unfit)
		}
	}
	pollOnce()
	stopPolling := every(time.Second, pollOnce)
	return func() {
		stopPolling()
		pollOnce() // pick up manual edits made just before a restart
	}
}
