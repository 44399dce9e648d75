package bridge

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

const (
	// stateNotebook has a storedState for each bridge that has been paused or has had messages, by name.
	stateNotebook = "bridges"
	// destinationsNotebook, followed by a bridge's name, was written by release 0.8, and is deleted.
	destinationsNotebook = "destinations:"
	saveInterval         = 5 * time.Second
	trafficInterval      = time.Minute
	saveTimeout          = 10 * time.Second
)

// storedState is what a bridge persists besides its messages.
type storedState struct {
	Paused    bool             `json:"paused,omitempty"`
	Dropped   map[string]int64 `json:"dropped,omitempty"`
	Discarded int64            `json:"discarded,omitempty"`
	Resent    int64            `json:"resent,omitempty"`
	traffic
}

// traffic has the counts that change all the time. They are stored less often than the others, to save commits.
type traffic struct {
	Forwarded int64 `json:"forwarded,omitempty"`
	Received  int64 `json:"received,omitempty"`
}

const emptyState = "{}"

// persister stores a bridge's state when it has changed.
type persister struct {
	notebook *mqtt.Notebook
	earlier  storedState             // as of Attach
	traffic  atomic.Pointer[traffic] // to be stored
	paused   atomic.Bool             // by SetPaused
	stop     func()                  // nil unless the state is being saved

	mu    sync.Mutex // held during a write
	saved string     // the record in the store; "" if that is unknown
}

// SetPaused is like Pause or Resume, but the pause is stored, and survives a restart. It takes effect even if there is
// an error, which means that it has not been stored yet.
func (b *Bridge) SetPaused(ctx context.Context, paused bool) error {
	b.changing.Lock()
	defer b.changing.Unlock()
	if b.persister.paused.Store(paused); paused {
		b.Pause()
	} else {
		b.Resume()
	}
	if b.persister.stop == nil { // there is no store
		return nil
	}
	if err := b.saveState(ctx); err != nil {
		return fmt.Errorf("the change is in effect, but a restart would undo it until the store accepts it: %w", err)
	}
	return nil
}

// restoreState must run before the forwarder starts, so that a paused bridge sends nothing.
func (b *Bridge) restoreState(s *mqtt.Server) {
	p := &b.persister
	p.notebook = s.Notebook(stateNotebook)
	record, err := p.notebook.Get(b.Name())
	p.saved = cmp.Or(string(record), emptyState)
	if err = cmp.Or(err, json.Unmarshal([]byte(p.saved), &p.earlier)); err != nil {
		b.log.Warn("cannot read the bridge's stored state; it is not paused, and counts dropped messages from zero", "err", err)
	}
	p.traffic.Store(&p.earlier.traffic)
	if p.earlier.Paused {
		p.paused.Store(true)
		b.Pause()
	}
}

// startSaving saves the state periodically, until stopSaving.
func (b *Bridge) startSaving() {
	if !b.persister.notebook.Durable() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var saving sync.WaitGroup
	saving.Go(func() {
		obsolete, isStored := b.server.Notebook(destinationsNotebook+b.Name()), false
		if _ = obsolete.Range("", "", func(string, []byte) bool { isStored = true; return false }); isStored {
			_ = obsolete.DeleteRange(ctx, "", "") // after an error, the next start tries again
		}
		for failing, countedAt := false, time.Now(); retry.Wait(ctx.Done(), saveInterval); {
			if time.Since(countedAt) >= trafficInterval {
				b.persister.traffic.Store(b.totalTraffic())
				countedAt = time.Now()
			}
			err := b.saveState(ctx)
			if err != nil && !failing && ctx.Err() == nil {
				b.log.Warn("cannot store the bridge's state; a restart would resume from the last stored state", "err", err)
			}
			failing = err != nil
		}
	})
	b.persister.stop = func() {
		cancel()
		saving.Wait()
	}
}

// stopSaving saves the state a last time, or deletes that of a removed bridge. The caller holds changing.
func (b *Bridge) stopSaving(removed bool) {
	p := &b.persister
	if p.stop == nil {
		return
	}
	p.stop()
	p.stop = nil
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	var err error
	if removed {
		err = p.write(ctx, b.Name(), func() storedState { return storedState{} })
	} else {
		p.traffic.Store(b.totalTraffic())
		err = b.saveState(ctx)
	}
	if err != nil {
		b.log.Warn("cannot store the bridge's final state", "err", err)
	}
}

func (b *Bridge) totalTraffic() *traffic {
	earlier, direct := &b.persister.earlier, b.stats.direct.Load()
	return &traffic{earlier.Forwarded + b.stats.forwarded.Load() + direct, earlier.Received + b.stats.received.Load() + direct}
}

func (b *Bridge) currentState() storedState {
	p := &b.persister
	state := storedState{p.paused.Load(), b.dropped(), p.earlier.Discarded + b.deadLetters.discarded.Load(), p.earlier.Resent + b.stats.resent.Load(), *p.traffic.Load()}
	for reason, n := range p.earlier.Dropped {
		state.Dropped[reason] += n
	}
	return state
}

func (b *Bridge) saveState(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	return b.persister.write(ctx, b.Name(), b.currentState)
}

// write calls state under the lock, so that an older state cannot overwrite a newer one.
func (p *persister) write(ctx context.Context, name string, state func() storedState) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	record, err := json.Marshal(state())
	if err != nil || string(record) == p.saved {
		return err
	}
	if p.saved = string(record); p.saved == emptyState {
		record = nil
	}
	if err = p.notebook.Write(ctx, mqtt.Note{Key: name, Value: record}); err != nil {
		p.saved = ""
	}
	return err
}
