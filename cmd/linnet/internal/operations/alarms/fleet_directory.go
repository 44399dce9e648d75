package alarms

import (
	"cmp"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

const newDirectoryAlarm = "new_data_directory"

// newDirectory detects a broker that was started without its data: its store knows no client, and it refuses remote
// clients that were already trying to connect. Local clients prove nothing, since the defaults allow them.
type newDirectory struct {
	started  time.Time
	isUnused atomic.Bool // the store knew no client at the start, and no remote client has logged in since
	refused  streaks     // by address, so that a scanner counts once
}

func (d *newDirectory) recordLogin(c *mqtt.Client) {
	if d.isUnused.Load() && !c.Remote().Local {
		d.isUnused.Store(false)
	}
}

func (d *newDirectory) recordRefusal(c *mqtt.Client) {
	if d.isUnused.Load() && !c.Remote().Local {
		d.refused.fail(addressKey('d', "", c.RemoteIP()), "", "")
	}
}

// DirectoryAlarms returns the source that reports a data directory that is probably the wrong one. It requires that the
// store is in that directory.
func (f *Fleet) DirectoryAlarms(dir string) Source {
	absolute, _ := filepath.Abs(dir) // "" without a working directory
	dir = cmp.Or(absolute, dir)
	d := &f.directory
	wasWaiting := func(s *streak) bool { return s.isRepeating() && s.first.Sub(d.started) < restartDelay }
	return func() []rest.Alarm {
		if !d.isUnused.Load() {
			return nil
		}
		n := int64(len(d.refused.find(wasWaiting)))
		if n < 2 || n <= f.connectedDevices() {
			return nil
		}
		return []rest.Alarm{{
			Name: newDirectoryAlarm,
			Text: fmt.Sprintf("the data directory %s is new, and clients at %d addresses are being refused, so the broker may have been started in the wrong directory", dir, n),
			Help: "if these clients used to connect, restart the broker in its usual directory, or with --data; for a new installation, create their users",
		}}
	}
}
