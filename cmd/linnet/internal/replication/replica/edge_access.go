package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/filewatch"
)

// The leader sends the access settings of its listeners over each link. An edge node compares them with its own (see
// config.CheckEdgeListener), and refuses the clients of a listener that fails the comparison.

// accessSettings returns edge.DownlinkOptions.Settings for one link. usersReplicated reports whether the API of an
// earlier release has changed access.password_file. Its copies on edge nodes have then fallen behind, so it gets no digest.
func accessSettings(current func() *config.Config, digests *fileDigests, usersReplicated func() bool) func() string {
	var known *config.Config
	var text string
	var checkedAt time.Time
	return func() string {
		cfg := current()
		if cfg == known && time.Since(checkedAt) < filewatch.Every {
			return text
		}
		all, managed := cfg.WithOwnFiles().ListenerAccess(), ""
		if usersReplicated() {
			managed = filepath.ToSlash(cfg.OwnPath(cfg.Access.PasswordFile))
		}
		for _, l := range all {
			for key, f := range l.Files {
				if f.Path != managed {
					l.Files[key] = config.AccessFile{Path: f.Path, Digest: digests.of(cfg.CommittedPath(f.Path))}
				}
			}
		}
		b, _ := json.Marshal(all) // cannot fail for this type
		known, text, checkedAt = cfg, string(b), time.Now()
		return text
	}
}

// listenerCheck is the state of the comparison. A data node refuses only the listeners whose default IDs have moved.
type listenerCheck struct {
	mu       sync.Mutex
	config   *config.Config
	relayed  map[string]bool  // has all bound listeners of an edge node, by ID
	leader   string           // the settings; "" until it has sent them
	current  bool             // they come from a link that is still open
	refusals map[string]error // by listener ID
	changed  chan struct{}    // closed after any change; nil if nobody waits
	files    fileDigests
}

// checkListener includes a listener in the comparison. It must be called before the listener accepts clients.
func (u *uplinks) checkListener(cfg *config.Config, id string, relayed bool) {
	if id == config.AdminID {
		return
	}
	u.updateCheck(func(c *listenerCheck) {
		if c.config = cfg; !cfg.Cluster.IsEdge() {
			return
		}
		if c.relayed == nil {
			c.relayed = map[string]bool{}
		}
		c.relayed[id] = relayed
	})
}

// updateCheck changes an input of the comparison and repeats it. It disconnects the clients that are now refused.
func (u *uplinks) updateCheck(change func(*listenerCheck)) {
	c := &u.check
	c.mu.Lock()
	change(c)
	before, now := c.refusals, c.compareLocked()
	if c.refusals = now; c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
	c.mu.Unlock()
	for id, err := range now {
		if before[id] == nil || before[id].Error() != err.Error() {
			u.dialer.log().Error("refusing the clients of a listener", "listener", id, "err", err)
			u.evict(math.MaxInt, func(listener string) bool { return listener == id })
		}
	}
	if len(before) > 0 && len(now) == 0 {
		u.dialer.log().Info("no longer refusing the clients of any listener")
	}
}

func (c *listenerCheck) compareLocked() (refusals map[string]error) {
	if c.config != nil && len(c.relayed) == 0 {
		return movedListeners(c.config, c.leader)
	}
	if c.leader == "" || len(c.relayed) == 0 {
		return nil
	}
	var leader map[string]*config.ListenerAccess
	unreadable := json.Unmarshal([]byte(c.leader), &leader)
	refusals = map[string]error{}
	for id, relayed := range c.relayed {
		if l := c.config.Listener(id); l == nil {
			delete(c.relayed, id)
		} else if unreadable != nil {
			refusals[id] = fmt.Errorf("listener %s: read the leader's settings: %w; run the same release on all nodes", id, unreadable)
		} else if err := c.config.CheckEdgeListener(l, relayed, leader); err != nil {
			refusals[id] = fmt.Errorf("listener %s: %w", id, err)
		}
	}
	return refusals
}

var errRefusedListener = errors.New("this node refuses clients")

// refusal returns why the clients of a listener are refused, or nil. The error matches errRefusedListener.
func (c *listenerCheck) refusal(id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.refusals[id]; err != nil {
		return fmt.Errorf("%w: %w", errRefusedListener, err)
	}
	return nil
}

// unready returns the refusal of a listener, or nil. A default listener that nobody has asked for does not count.
func (c *listenerCheck) unready() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.refusals)) {
		if l := c.config.Listener(id); l.ForClients() && !c.config.IsOptional(l) {
			return fmt.Errorf("%w: %w", errRefusedListener, c.refusals[id])
		}
	}
	return nil
}

// await returns true once a condition holds, or false when ctx ends. c.mu is held while it is evaluated.
func (c *listenerCheck) await(ctx context.Context, condition func() bool) bool {
	for ctx.Err() == nil {
		c.mu.Lock()
		if c.changed == nil {
			c.changed = make(chan struct{})
		}
		holds, changed := condition(), c.changed
		c.mu.Unlock()
		if holds {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return false
}

// awaitCurrent waits until the listeners have been compared with those of the current leader.
func (c *listenerCheck) awaitCurrent(ctx context.Context) bool {
	return c.await(ctx, func() bool { return c.current || len(c.relayed) == 0 })
}

func (c *listenerCheck) has(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, has := c.relayed[id]
	return has
}

// guardRelay applies the comparison to a connection that is about to be relayed, until stop is called. c may be nil.
func (c *listenerCheck) guardRelay(ctx context.Context, id string, client net.Conn) (stop func(), err error) {
	if c == nil || id == config.AdminID {
		return func() {}, nil
	}
	waiting, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	if err = errNoLink; !c.has(id) || c.awaitCurrent(waiting) {
		err = c.refusal(id)
	}
	if err != nil {
		return nil, err
	}
	ctx, end := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		if c.await(ctx, func() bool { return c.refusals[id] != nil }) {
			_ = client.Close()
		}
	})
	return func() { end(); wg.Wait() }, nil
}

// refusalPath is the callback with which the leader completes its answer to /readyz for another node.
const refusalPath = "/refusal"

// answerRefusal responds with why this node is not ready, or with an empty body.
func (g *gateway) answerRefusal(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), healthWait)
	defer cancel()
	err := errNoLink
	if g.links.draining.Load() {
		err = errDraining
	} else if g.links.check.awaitCurrent(ctx) {
		err = g.links.unready()
	}
	if err != nil {
		_, _ = io.WriteString(w, err.Error()) // the leader may have gone
	}
}

// relayRefusesClients asks the node that has relayed a request.
func relayRefusesClients(ctx context.Context) bool {
	reason, err := callBack(ctx, http.MethodGet, refusalPath)
	return err == nil && len(reason) > 0
}
