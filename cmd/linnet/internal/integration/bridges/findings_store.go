package bridges

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"sync"

	"github.com/linnetmq/linnet/mqtt"
)

// lastEndKey is the record of findings.lastEnd.
const lastEndKey = "findings-ended"

func (fs *findings) load(book *mqtt.Notebook, log *slog.Logger) {
	fs.writing.Lock()
	defer fs.writing.Unlock()
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.book, fs.log, fs.byRule, fs.unsaved = book, log, map[string]map[string]*finding{}, map[string]*finding{}
	fs.full = map[string]*fullRule{}
	err := book.Range(findingPrefix, findingEnd, func(_ string, value []byte) bool {
		if f := new(finding); json.Unmarshal(value, f) == nil {
			f.stored = f.Until
			fs.topicsOf(f.Rule)[f.Topic] = f
		}
		return true
	})
	var lastEnd []byte
	if err == nil {
		lastEnd, err = book.Get(lastEndKey)
	}
	if lastEnd != nil {
		err = fs.lastEnd.UnmarshalText(lastEnd)
	}
	if err != nil {
		log.Warn("cannot load the alarms that rules have raised", "err", err)
	}
}

var (
	_ mqtt.Identifier = (*findings)(nil)
	_ mqtt.Attacher   = (*findings)(nil)
	_ mqtt.Stopper    = (*findings)(nil)
)

// ID returns the hook's ID.
func (fs *findings) ID() string { return "rule-alarms" }

// Attach starts the goroutine that stores changes until Stop, so that no publisher waits for the store.
func (fs *findings) Attach(*mqtt.Server) {
	var writer sync.WaitGroup
	stop := make(chan struct{})
	fs.wake = make(chan struct{}, 1)
	fs.stopWriter = sync.OnceFunc(func() { close(stop); writer.Wait() })
	writer.Go(func() {
		for failing := false; ; {
			select {
			case <-stop:
				return
			case <-fs.wake:
				failing = !fs.trySave(failing)
			}
		}
	})
}

// OnStopped stops the writer.
func (fs *findings) OnStopped() { fs.stopWriter() }

// Stop stores the remaining changes.
func (fs *findings) Stop() error {
	fs.stopWriter() // the server may never have started
	fs.mu.Lock()
	fs.urgent = len(fs.unsaved) > 0
	fs.mu.Unlock()
	fs.trySave(false)
	return nil
}

// trySave reports whether the changes are stored. Unless quiet is set, it logs a failure. The next poll retries.
func (fs *findings) trySave(quiet bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), findingTimeout)
	defer cancel()
	err := fs.save(ctx)
	if err != nil && !quiet {
		fs.log.Warn("cannot store the alarms of rules; a restart would resume from the last stored state", "err", err)
	}
	return err == nil
}

func (fs *findings) saveSoonLocked() {
	fs.urgent = true
	select {
	case fs.wake <- struct{}{}:
	default:
	}
}

// save returns when all urgent changes so far are in the store.
func (fs *findings) save(ctx context.Context) error {
	fs.writing.Lock()
	defer fs.writing.Unlock()
	changes, records := fs.takeUnsaved()
	if changes == nil {
		return nil
	}
	err := fs.book.Write(ctx, records...)
	if err != nil {
		fs.mu.Lock()
		defer fs.mu.Unlock()
		maps.Copy(changes, fs.unsaved) // newer changes win
		fs.unsaved, fs.urgent = changes, true
	}
	return err
}

// takeUnsaved returns nil unless a change is urgent.
func (fs *findings) takeUnsaved() (changes map[string]*finding, records []mqtt.Note) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if !fs.urgent {
		return nil, nil
	}
	changes, fs.unsaved, fs.urgent = fs.unsaved, map[string]*finding{}, false
	for key, f := range changes {
		record := mqtt.Note{Key: key}
		if f != nil {
			f.stored = f.Until
			record.Value, _ = json.Marshal(f) // strings and recent times cannot fail
		}
		records = append(records, record)
	}
	lastEnd, _ := fs.lastEnd.MarshalText() // likewise
	return changes, append(records, mqtt.Note{Key: lastEndKey, Value: lastEnd})
}
