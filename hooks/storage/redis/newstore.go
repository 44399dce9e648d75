package redis

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// NewStore takes over the store under o.Prefix for use as mqtt.Options.Store. An empty Owner defaults to a
// name unique to this process, and a nil Logger to so.Logger. The errors are those of Open and of
// storage.New; while another broker has the store they match kv.ErrLocked. If the previous owner has died,
// NewStore waits for its Lease to expire.
//
// When the server has lost what was stored, or another broker has taken the store over, it is lost to this
// one (mqtt.ErrStoreLost). A new call to NewStore starts from whatever is there.
func NewStore(o Options, so storage.Options) (*storage.Store, error) {
	if o.Owner == "" {
		host, err := os.Hostname()
		if err != nil {
			host = "unknown host"
		}
		o.Owner = fmt.Sprintf("%s, process %d, %s", host, os.Getpid(), rand.Text())
	}
	if o.Logger == nil {
		o.Logger = so.Logger
	}
	if so.Name == "" {
		prefix := o.Prefix
		if prefix == "" {
			prefix = defaultPrefix
		}
		so.Name = "redis prefix " + prefix
	}
	var last *Store
	return storage.New(func() (kv.KV, error) {
		s, err := openAfterLease(o, last)
		if err != nil {
			return nil, err // never return a nil pointer as an engine
		}
		last = s
		return s, nil
	}, so)
}

const (
	leasePollInterval = 100 * time.Millisecond // between checks of another owner's lease
	leaseWaitLimit    = time.Minute            // for a lease that never expires
)

// openAfterLease is like open, but a broker that has not had the store yet waits for the lease of a dead
// owner to expire, so that a restart after a crash succeeds on the first attempt. An owner that renews its
// lease is alive.
func openAfterLease(o Options, last *Store) (*Store, error) {
	s, err := open(o, last)
	first, locked := errors.AsType[*lockedError](err)
	if !locked || last != nil {
		return s, err
	}
	if o.Logger != nil {
		o.Logger.Info("waiting for store: another broker holds it or crashed recently", "owner", first.owner)
	}
	for deadline := time.Now().Add(leaseWaitLimit); time.Now().Before(deadline); {
		<-time.After(leasePollInterval)
		s, err = open(o, nil)
		if now, locked := errors.AsType[*lockedError](err); !locked || *now != *first {
			return s, err
		}
	}
	return s, err
}
