package broker

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
)

// The keys of a bridge's notebook.
const (
	stateKey      = "state"   // a syncState
	filtersKey    = "filters" // the current and former inbound filters, separated by null characters
	missedPrefix  = "missed/" // followed by the hash of a topic, which is the value
	crossedPrefix = "sum/"    // followed by the hash of a topic; see crossed.go
	hashesEnd     = "fg"      // release 0.5 stored hashes under hexadecimal keys, which sort before this
)

const (
	maxFormerFilters = 64
	saveInterval     = 100 * time.Millisecond // the least time between two writes
	saveTimeout      = 2 * time.Second
)

// syncState is what a bridge stores about the remote broker. Its JSON is a storage format.
type syncState struct {
	Seed       string            `json:"seed"`                 // of the route mark
	Address    string            `json:"address,omitempty"`    // of the last connection
	Protocol   string            `json:"protocol,omitempty"`   // of the last connection; see connectParams.protocol
	Inbound    string            `json:"inbound,omitempty"`    // the inbound mappings
	Outbound   map[string]string `json:"outbound,omitempty"`   // the remote filter for each local one
	Refresh    bool              `json:"refresh,omitempty"`    // the remote values have yet to be requested
	Restore    bool              `json:"restore,omitempty"`    // the local values have yet to be sent
	Echo       bool              `json:"echo,omitempty"`       // the session echoes on request: it began that way, or has been seen to
	Overflowed int64             `json:"overflowed,omitempty"` // the queue's count at the last restore

	Lost      bool        `json:"lost,omitempty"`       // the session was lost, and the restore for that is due
	Remapped  []remapping `json:"remapped,omitempty"`   // the values to send under a new name
	Dropped   bool        `json:"dropped,omitempty"`    // the queue has overflowed since the last restore
	Uncounted bool        `json:"uncounted,omitempty"`  // a full queue may have dropped more than is counted; see recoverOverflow
	NeedsEcho bool        `json:"needs_echo,omitempty"` // a two-way message was sent in a session that may not echo
	Replays   []replay    `json:"replays,omitempty"`    // see leftover.go

	SentTopics []sentTopic `json:"sent_topics,omitempty"` // see former.go

	OutboundRestored bool `json:"outbound_restored,omitempty"` // Lost applies only to the two-way values; see restoreOutbound

	// See topology.go.
	Topology     topology `json:"topology,omitempty"`
	Compared     bool     `json:"compared,omitempty"`      // two simultaneous connections have shown it
	EmptySession string   `json:"empty_session,omitempty"` // the address at which that created a session

	// See readback.go.
	Cleared      []string `json:"cleared,omitempty"`        // the local topics of the latest outbound deletions
	ReadFailedAt int64    `json:"read_failed_at,omitempty"` // when a read closed the connection, in Unix seconds

	RecordedSince int64 `json:"recorded_since,omitempty"` // when the records of crossed.go begin, in Unix milliseconds; 0 without them

	SubscriberWait int32 `json:"subscriber_wait,omitempty"` // positive until the first connection on a new store; see replacement.go

	downloaded string // the value of Inbound at the last refresh of this session, if that is known; not stored
}

// notes holds what a bridge stores, and writes it in the background. Its lock is a leaf lock.
type notes struct {
	book *mqtt.Notebook
	wake chan struct{} // capacity 1

	// Owned by the caller of load or save.
	filters, saved string

	oldHashes map[string]string // see upgrade.go; owned by load, and then by Target.run

	mu      sync.Mutex
	state   syncState
	missed  map[string]bool // the local topics whose retained message an outage has discarded
	unsaved map[string]bool // the topics that were added to or removed from missed
	closed  bool

	crossed crossedValues

	converted bool // the old hashes may be deleted
}

func newNotes() *notes {
	return &notes{
		wake: make(chan struct{}, 1), missed: make(map[string]bool), unsaved: make(map[string]bool),
		crossed: crossedValues{sums: make(map[string]string), unsaved: make(map[string]bool)},
	}
}

// loadNotes reads the notes, and schedules what a changed configuration requires.
func (t *Target) loadNotes() error {
	err := t.notes.load(t.offline.RetainedNotebook())
	repairs := t.o.RetainedSync != SyncNever
	t.formerFilters = t.notes.replaceFilters(t.inboundFilters())
	var inbound strings.Builder
	for _, p := range t.in {
		inbound.WriteString(p.storedForm())
	}
	outbound, overflowed := make(map[string]string), t.queue.Overflowed()
	for _, p := range slices.Backward(t.out) { // the first one applies
		outbound[p.filter] = p.destination()
	}
	if repairs || t.notes.get().RecordedSince == 0 {
		t.notes.forgetCrossed()
	}
	wait := t.initialWait()
	state := t.notes.update(func(s *syncState) {
		if s.Seed == "" { // a new bridge, or one of a release that did not record what it had discarded
			*s = syncState{Seed: rand.Text(), Inbound: inbound.String(), Overflowed: overflowed, SubscriberWait: wait}
			s.Restore = (err == nil && t.hasSentNothing()) || (err != nil && repairs)
		}
		if !s.Refresh {
			s.downloaded = s.Inbound
		}
		s.Refresh = s.Refresh || s.Inbound != inbound.String()
		t.uncounted, s.Uncounted = s.Uncounted, true
		s.Overflowed = min(s.Overflowed, overflowed) // a crash may have lost a part of the count
		if t.o.RetainedSync == SyncAlways {
			s.ReadFailedAt = 0
		}
		switch {
		case repairs:
			s.RecordedSince = 0
		case s.RecordedSince != 0:
		case s.Dropped, s.Overflowed != overflowed: // any earlier value may have been dropped
			s.RecordedSince = 1
		default:
			s.RecordedSince = time.Now().UnixMilli()
		}
		s.Remapped = append(s.Remapped, remappings(s.Outbound, outbound)...)
		s.Inbound, s.Outbound, s.SentTopics = inbound.String(), outbound, t.recordSentTopics(s.SentTopics)
	})
	for _, r := range state.Replays {
		r.Counts = maps.Clone(r.Counts)
		t.replays = append(t.replays, &r)
	}
	t.neverConnected = state.SubscriberWait > 0
	t.recallHandshake(&state)
	sum := sha256.Sum256([]byte(state.Seed + t.o.ClientID)) // a cloned broker needs another client ID, and so gets another mark
	t.setMark(base32.StdEncoding.EncodeToString(sum[:]))
	return err
}

// collectNotes runs before each save, and adds what changes with each message.
func (t *Target) collectNotes() {
	var replays []replay
	t.locked(func() { replays = t.storedReplays() })
	overflowed := t.queue.Overflowed()
	t.notes.mu.Lock()
	defer t.notes.mu.Unlock()
	s := &t.notes.state
	s.Replays, s.Dropped = replays, s.Dropped || overflowed > s.Overflowed
}

// storedForm is an inbound mapping's part of syncState.Inbound.
func (p *mapping) storedForm() string { return fmt.Sprintf("%q%q", p.share+p.filter, p.destination()) }

func (n *notes) load(book *mqtt.Notebook) error {
	var missed []string
	crossed := make(map[string]string)
	n.book, n.oldHashes = book, make(map[string]string)
	err := book.Range("", "", func(key string, value []byte) bool {
		switch {
		case key == stateKey:
			n.saved = string(value)
		case key == filtersKey:
			n.filters = string(value)
		case key < hashesEnd:
			n.oldHashes[key] = string(value)
		case strings.HasPrefix(key, missedPrefix):
			missed = append(missed, string(value))
		case strings.HasPrefix(key, crossedPrefix):
			crossed[key] = string(value)
		}
		return true
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.crossed.sums = crossed
	for _, topic := range missed {
		n.missed[topic] = true
	}
	if n.saved == "" || len(n.oldHashes) > 0 { // after a rollback to 0.5, the state is outdated
		return err
	}
	return errors.Join(err, json.Unmarshal([]byte(n.saved), &n.state))
}

// replaceFilters records the inbound filters, and returns the most recent ones that are no longer configured.
func (n *notes) replaceFilters(current []string) (former []string) {
	for filter := range strings.SplitSeq(n.filters, "\x00") {
		if filter != "" && !slices.Contains(current, filter) && len(former) < maxFormerFilters {
			former = append(former, filter)
		}
	}
	n.filters = strings.Join(slices.Concat(current, former), "\x00")
	return former
}

func (n *notes) get() syncState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.state
}

func (n *notes) update(change func(*syncState)) syncState {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.state)
	wakeup.Signal(n.wake)
	return n.state
}

// addMissed records a topic, and reports false if it cannot. The message must then be queued.
func (n *notes) addMissed(topic string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.missed[topic] && !n.closed && len(n.missed) < maxTrackedTopics {
		topic = strings.Clone(topic)
		n.missed[topic], n.unsaved[topic] = true, true
		wakeup.Signal(n.wake)
	}
	return n.missed[topic]
}

func (n *notes) removeMissed(topic string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.missed, topic)
	n.unsaved[topic] = true
	wakeup.Signal(n.wake)
}

func (n *notes) isMissed(topic string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.missed[topic]
}

func (n *notes) missedTopics() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.missed))
}

// saveLoop stores the changes until ctx is done.
func (n *notes) saveLoop(ctx context.Context, collect func()) {
	for pause := time.Duration(0); retry.Wait(ctx.Done(), pause); {
		select {
		case <-ctx.Done():
			return
		case <-n.wake:
		}
		collect()
		if pause = saveInterval; n.save(ctx) != nil { // the server reports a failing store
			pause = saveTimeout
			wakeup.Signal(n.wake)
		}
	}
}

// close stores the last changes. saveLoop must have returned.
func (n *notes) close(ctx context.Context) error {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	if err := n.save(context.WithoutCancel(ctx)); err != nil {
		return fmt.Errorf("store which retained messages the remote broker lacks: %w", err)
	}
	return nil
}

func (n *notes) save(ctx context.Context) error {
	n.mu.Lock()
	state, err := json.Marshal(&n.state)
	topics, converted := n.unsaved, n.converted
	n.unsaved, n.converted = make(map[string]bool), false
	all := []mqtt.Note{{Key: stateKey, Value: state}, {Key: filtersKey, Value: []byte(n.filters)}}
	for topic := range topics {
		note := mqtt.Note{Key: fmt.Sprintf("%s%.16x", missedPrefix, sha256.Sum256([]byte(topic)))}
		if n.missed[topic] {
			note.Value = []byte(topic)
		}
		all = append(all, note)
	}
	crossed := n.crossed.takeUnsaved()
	all = append(all, crossed...)
	n.mu.Unlock()
	if err != nil || len(topics)+len(crossed) == 0 && string(state) == n.saved && !converted {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if err = n.book.Write(ctx, all...); err == nil && converted {
		err = n.book.DeleteRange(ctx, "0", hashesEnd)
	}
	if err == nil {
		n.saved = string(state)
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.saved, n.converted = "", n.converted || converted
	maps.Copy(n.unsaved, topics)
	for _, note := range crossed {
		n.crossed.unsaved[note.Key] = true
	}
	return err
}
