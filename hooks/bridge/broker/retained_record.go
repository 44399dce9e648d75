package broker

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

const (
	// maxRetainedRecords limits retainedRecords. Other topics are resent with each connection.
	maxRetainedRecords = 100_000
	// saveInterval is how often changed records are stored, and how long that may take.
	saveInterval = time.Second
	// filtersKey is the key of the current and former inbound filters, which are separated by null characters.
	filtersKey       = "filters"
	maxFormerFilters = 64
)

// digest is the first half of a SHA-256 hash.
type digest [16]byte

func digestOf(b []byte) digest {
	sum := sha256.Sum256(b)
	return digest(sum[:])
}

// retainedRecord is the last retained message that both brokers are known to have had on a topic.
type retainedRecord struct {
	payload    digest
	session    *session // the remote session in which the topic last had a value; not stored
	superseded bool     // the local topic has changed since
}

// retainedRecords has a record for each address and remote topic; see Target.recordKey. It is stored as the key in
// hexadecimal and the payload's digest, with one more byte if it is superseded. Its lock is a leaf lock.
type retainedRecords struct {
	notebook *mqtt.Notebook // nil if the records are not stored

	mu      sync.Mutex
	byKey   map[digest]retainedRecord
	unsaved map[digest]bool

	// See Target.addFormerValue. Each is stored under its key and its payload's digest, in hexadecimal.
	former, unsavedFormer map[topicValue]bool

	filters, savedFilters string // see filtersKey
}

func newRetainedRecords() *retainedRecords {
	return &retainedRecords{
		byKey: make(map[digest]retainedRecord), unsaved: make(map[digest]bool),
		former: make(map[topicValue]bool), unsavedFormer: make(map[topicValue]bool),
	}
}

func (r *retainedRecords) get(key digest) (retainedRecord, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	record, ok := r.byKey[key]
	return record, ok
}

func (r *retainedRecords) put(key digest, record retainedRecord) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, ok := r.byKey[key]
	if !ok && len(r.byKey) >= maxRetainedRecords {
		return
	}
	if r.byKey[key] = record; (before.payload != record.payload || before.superseded != record.superseded) && r.notebook != nil {
		r.unsaved[key] = true
	}
}

func (r *retainedRecords) supersede(key digest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if record, ok := r.byKey[key]; ok && !record.superseded {
		record.superseded = true
		if r.byKey[key] = record; r.notebook != nil {
			r.unsaved[key] = true
		}
	}
}

func (r *retainedRecords) addFormer(v topicValue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v.payload == (digest{}) || r.former[v] || len(r.former) >= 2*maxRetainedRecords {
		return
	}
	if r.former[v] = true; r.notebook != nil {
		r.unsavedFormer[v] = true
	}
}

func (r *retainedRecords) isFormer(v topicValue) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.former[v]
}

func (r *retainedRecords) clearFormer() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.notebook != nil {
		maps.Copy(r.unsavedFormer, r.former)
	}
	r.former = make(map[topicValue]bool)
}

// replaceFilters records the inbound filters, and returns the most recent ones that are no longer configured.
func (r *retainedRecords) replaceFilters(current []string) (former []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for filter := range strings.SplitSeq(r.filters, "\x00") {
		if filter != "" && !slices.Contains(current, filter) && len(former) < maxFormerFilters {
			former = append(former, filter)
		}
	}
	r.filters = strings.Join(slices.Concat(current, former), "\x00")
	return former
}

func (r *retainedRecords) remove(key digest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := r.byKey[key]; ok && r.notebook != nil {
		r.unsaved[key] = true
	}
	delete(r.byKey, key)
}

func (r *retainedRecords) load(notebook *mqtt.Notebook) error {
	loaded, former := make(map[digest]retainedRecord), make(map[topicValue]bool)
	var filters string
	err := notebook.Range("", "", func(name string, value []byte) bool {
		switch key, err := hex.DecodeString(name); {
		case err == nil && len(key) == len(digest{}) && len(value) >= len(digest{}):
			loaded[digest(key)] = retainedRecord{payload: digest(value), superseded: len(value) > len(digest{})}
		case err == nil && len(key) == 2*len(digest{}):
			former[topicValue{digest(key), digest(key[len(digest{}):])}] = true
		case name == filtersKey:
			filters = string(value)
		}
		return true
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notebook, r.byKey, r.former, r.filters, r.savedFilters = notebook, loaded, former, filters, filters
	return err
}

// saveLoop stores the changes until ctx is done.
func (r *retainedRecords) saveLoop(ctx context.Context) {
	for retry.Wait(ctx.Done(), saveInterval) {
		_ = r.save(ctx) // it is retried, and the server reports a failing store
	}
}

func (r *retainedRecords) save(ctx context.Context) error {
	r.mu.Lock()
	keys, values := r.unsaved, r.unsavedFormer
	r.unsaved, r.unsavedFormer = make(map[digest]bool), make(map[topicValue]bool)
	notes := make([]mqtt.Note, 0, len(keys))
	for key := range keys {
		note := mqtt.Note{Key: hex.EncodeToString(key[:])}
		if record, ok := r.byKey[key]; ok {
			if note.Value = record.payload[:]; record.superseded {
				note.Value = append(note.Value, 1)
			}
		}
		notes = append(notes, note)
	}
	for v := range values {
		note := mqtt.Note{Key: hex.EncodeToString(append(v.key[:], v.payload[:]...))}
		if r.former[v] {
			note.Value = []byte{1}
		}
		notes = append(notes, note)
	}
	if r.filters != r.savedFilters {
		notes, r.savedFilters = append(notes, mqtt.Note{Key: filtersKey, Value: []byte(r.filters)}), r.filters
	}
	r.mu.Unlock()
	if len(notes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveInterval)
	defer cancel()
	err := r.notebook.Write(ctx, notes...)
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.savedFilters = ""
		maps.Copy(r.unsaved, keys)
		maps.Copy(r.unsavedFormer, values)
	}
	return err
}
