package recorder

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
)

const (
	notebookName = "history" // name of the notebook
	// SaveInterval is the longest time between two saves.
	SaveInterval = 30 * time.Second
	// storeTimeout is how long Close waits for the last save, and how long a request waits for the initial
	// load.
	storeTimeout = 3 * time.Second
	// saveBatch is the approximate size limit of one commit, in bytes. Clients' commits queue behind it.
	saveBatch = 64 << 10
)

// dataset is one kind of recorded data that the persister loads and saves.
type dataset interface {
	// load reads the stored entries. It is called once, while new entries are already being added.
	load(*mqtt.Notebook) error
	// unsaved returns the records that have changed since the last call.
	unsaved() []mqtt.Note
}

// persister saves the recorded data across restarts. The data lives in memory, with a copy in a notebook. One
// goroutine reads that copy at startup and updates it periodically, so neither clients nor startup wait for
// the store.
type persister struct {
	book     *mqtt.Notebook
	log      *slog.Logger
	datasets []dataset
	loaded   chan struct{} // closed when the notebook has been read
	wake     chan struct{} // requests an early save; capacity 1

	pending []mqtt.Note // records that have not been written yet
	failing bool
}

func newPersister(s *mqtt.Server, log *slog.Logger, datasets ...dataset) *persister {
	return &persister{book: s.Notebook(notebookName), log: log, datasets: datasets, loaded: make(chan struct{}), wake: make(chan struct{}, 1)}
}

// run loads the datasets, and then saves them periodically until ctx is done.
func (p *persister) run(ctx context.Context) {
	var err error
	for _, c := range p.datasets {
		err = errors.Join(err, c.load(p.book))
	}
	if err != nil {
		p.log.Warn("cannot load stored statistics, changes and connection log", "err", err)
	}
	close(p.loaded)
	tick := time.NewTicker(SaveInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-p.wake:
			tick.Reset(SaveInterval)
		}
		p.save(ctx)
	}
}

// awaitLoaded waits until the datasets are loaded, for at most storeTimeout.
func (p *persister) awaitLoaded() {
	select {
	case <-p.loaded:
	case <-time.After(storeTimeout):
	}
}

func (p *persister) saveSoon() { wakeup.Signal(p.wake) }

// close saves one last time. It must be called after run has returned.
func (p *persister) close() {
	ctx, cancel := context.WithTimeout(context.Background(), storeTimeout)
	defer cancel()
	p.save(ctx)
}

// save writes what has changed. While the store rejects writes, new entries stay in their datasets, which are
// bounded.
func (p *persister) save(ctx context.Context) {
	if !p.book.Durable() { // a second copy in memory would be useless
		return
	}
	err := p.write(ctx)
	if err == nil {
		for _, c := range p.datasets {
			p.pending = append(p.pending, c.unsaved()...)
		}
		err = p.write(ctx)
	}
	if errors.Is(err, context.Canceled) { // close writes the rest
		return
	}
	if err != nil && !p.failing {
		p.log.Warn("cannot store statistics, changes and connection log; keeping them in memory until the store accepts writes", "err", err)
	}
	p.failing = err != nil
}

func (p *persister) write(ctx context.Context) error {
	for len(p.pending) > 0 {
		n := 0
		for size := 0; n < len(p.pending) && size < saveBatch; n++ {
			size += len(p.pending[n].Key) + len(p.pending[n].Value)
		}
		if err := p.book.Write(ctx, p.pending[:n]...); err != nil {
			return err
		}
		p.pending = p.pending[n:]
	}
	p.pending = nil
	return nil
}
