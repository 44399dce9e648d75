package sites

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

const (
	savePause   = time.Second // between two writes, so that sites that connect together share one
	saveTimeout = 5 * time.Second
)

// load reads the list. A site that was connected when the broker stopped gets a minute from now to return.
func (l *List) load() {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.book.Range("", "", func(clientID string, value []byte) bool {
		s := new(site)
		if json.Unmarshal(value, s) != nil {
			*s = site{} // it is repaired when the site connects
			s.Connected = true
		}
		s.ClientID = clientID
		if l.addLocked(s); s.Connected {
			s.Connected, s.Since = false, time.Now()
			l.changedLocked(s)
		}
		return true
	})
	if err != nil {
		l.log.Error("cannot read the list of sites; those that do not return raise no alarm", "err", err)
	}
}

// Start saves the changes until stop is called, which must happen before the server disconnects its clients. stop may be
// called again.
func (l *List) Start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var saver sync.WaitGroup
	saver.Go(func() {
		for failed := false; ; {
			select {
			case <-ctx.Done():
				return
			case <-l.wake:
			}
			err := l.save(ctx)
			if err != nil && !failed && ctx.Err() == nil {
				l.log.Warn("cannot store the list of sites; retrying", "err", err)
			}
			failed = err != nil
			retry.Wait(ctx.Done(), savePause)
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		saver.Wait()
		l.mu.Lock()
		l.stopped = true
		l.mu.Unlock()
		if err := l.save(context.Background()); err != nil {
			l.log.Warn("cannot store the last changes to the list of sites", "err", err)
		}
	})
}

// save writes the changed sites. After an error, they stay unsaved.
func (l *List) save(ctx context.Context) error {
	l.saving.Lock()
	defer l.saving.Unlock()
	changed := l.selected(func(s *site) bool {
		defer delete(l.unsaved, s.ClientID)
		return l.unsaved[s.ClientID]
	})
	if len(changed) == 0 {
		return nil
	}
	err := l.write(ctx, changed)
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		for i := range changed {
			l.changedLocked(&changed[i])
		}
	}
	return err
}

func (l *List) write(ctx context.Context, sites []site) (err error) {
	notes := make([]mqtt.Note, len(sites))
	for i := range sites {
		notes[i].Key = sites[i].ClientID
		if notes[i].Value, err = json.Marshal(&sites[i]); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	return l.book.Write(ctx, notes...)
}

// remove deletes the sites that match from the store, and then from the list. One that no longer matches by then is stored again.
func (l *List) remove(ctx context.Context, match func(*site) bool) (removed int, err error) {
	l.saving.Lock()
	defer l.saving.Unlock()
	found := l.selected(match)
	if len(found) == 0 {
		return 0, nil
	}
	notes := make([]mqtt.Note, len(found))
	for i := range found {
		notes[i].Key = found[i].ClientID
	}
	err = l.book.Write(ctx, notes...)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range notes {
		if s := l.sites[n.Key]; err != nil || !match(s) { // the outcome of a failed write may be unknown
			l.changedLocked(s)
		} else {
			l.removeLocked(s)
			removed++
		}
	}
	if err != nil {
		return 0, fmt.Errorf("remove from the list of sites: %w", err)
	}
	return removed, nil
}

// TenantResource deletes the sites of a tenant with it.
func (l *List) TenantResource() mqtt.TenantResource {
	of := func(t *mqtt.Tenant) func(*site) bool {
		id := t.ID()
		return func(s *site) bool { return s.TenantID == id }
	}
	return mqtt.TenantResource{
		Name:  "sites",
		Usage: func(_ context.Context, t *mqtt.Tenant) (int64, error) { return int64(len(l.selected(of(t)))), nil },
		Delete: func(ctx context.Context, t *mqtt.Tenant) error {
			_, err := l.remove(ctx, of(t))
			return err
		},
		Reconcile: func(ctx context.Context) error {
			exists := map[string]bool{"": true}
			for _, t := range l.server.Tenants().All() {
				exists[t.ID()] = true
			}
			_, err := l.remove(ctx, func(s *site) bool { return !exists[s.TenantID] && !s.Connected })
			return err
		},
	}
}
