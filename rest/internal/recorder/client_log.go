package recorder

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// clientClass classifies the clients in the connection log. Each class is a separate LRU list, so a client
// can evict only clients of its own class. The values are persisted.
type clientClass int

const (
	neverConnected clientClass = iota // was never allowed to connect
	transient                         // connected once, for less than a minute, and left no session
	regular
)

// classLimits is the maximum number of clients in each class.
var classLimits = [...]int{neverConnected: 1000, transient: 1000, regular: 10_000}

const (
	maximumEnds    = 5 // closed connections per client
	maximumReasons = 4 // per client, separately for closed and for refused connections

	recordPrefix = "client/"
)

// clientRecord is the connection history of one client.
type clientRecord struct {
	ClientID    string        `json:"client_id"`
	Class       clientClass   `json:"standing"`
	Seen        time.Time     `json:"seen"` // time of its last disconnect, or of its last refusal if it never connected
	Connections int64         `json:"connections,omitzero"`
	Refusals    int64         `json:"refusals,omitzero"`
	Reasons     []reasonCount `json:"reasons"`        // newest first
	Ends        []Connection  `json:"ends,omitempty"` // newest first, without ClientID

	element *list.Element // in the LRU list of its class
	stored  bool          // the notebook has a record for it
}

// reasonCount counts a client's disconnects or refusals that have the same cause.
type reasonCount struct {
	Cause string `json:"cause,omitzero"`
	apitypes.ReasonStats
}

// clientLog holds the latest closed and refused connections of each client. It is a dataset.
type clientLog struct {
	mu      sync.Mutex
	records map[string]*clientRecord // nil until load has run
	early   []connectionEnd          // added before load
	byClass [len(classLimits)]list.List
	dirty   map[string]struct{} // clients whose record must be written, or deleted if it was evicted
	// Slices of an evicted record, reused by the next new one: one-time clients are common.
	spareReasons []reasonCount
	spareEnds    []Connection
}

func (l *clientLog) add(v *connectionEnd) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.records != nil:
		l.addLocked(v)
	case len(l.early) < 2*classLimits[regular]:
		l.early = append(l.early, *v)
	}
}

func (l *clientLog) addLocked(v *connectionEnd) {
	r := l.records[v.ClientID]
	if r == nil {
		_, stored := l.dirty[v.ClientID] // it was evicted, but is still in the notebook
		r = &clientRecord{ClientID: v.ClientID, stored: stored, Reasons: l.spareReasons, Ends: l.spareEnds}
		l.spareReasons, l.spareEnds = nil, nil
		l.records[r.ClientID] = r
	}
	l.dirty[r.ClientID] = struct{}{}
	e := v.Connection
	e.ClientID, e.Username, e.Reason = "", textfile.Excerpt(e.Username, 100), textfile.Excerpt(e.Reason, 200)
	r.count(&e, v.cause)
	if e.Refused && r.Class != neverConnected { // anyone can cause a refusal under its identifier
		return
	}
	if r.element != nil {
		l.byClass[r.Class].Remove(r.element)
	}
	switch r.Seen = e.At; {
	case e.Refused:
	case r.Connections > 1 || !e.Ended || e.ConnectedAt != nil && e.At.Sub(*e.ConnectedAt) >= time.Minute:
		r.Class = regular
	default:
		r.Class = transient
	}
	l.touchLocked(r)
}

// count adds a closed or refused connection.
func (r *clientRecord) count(e *Connection, cause string) {
	if e.Refused {
		r.Refusals++
	} else {
		r.Connections++
		r.Ends = slices.Insert(r.Ends[:min(len(r.Ends), maximumEnds-1)], 0, *e)
	}
	t := reasonCount{cause, apitypes.ReasonStats{
		Refused: e.Refused, Reason: e.Reason, Count: 1, First: e.At, Last: e.At, Username: e.Username, Remote: e.Remote, Listener: e.Listener,
	}}
	alike := 0
	r.Reasons = slices.DeleteFunc(r.Reasons, func(old reasonCount) bool {
		switch {
		case old.Refused != t.Refused:
			return false
		case old.Cause == cause:
			t.Count, t.First = old.Count+1, old.First
			return true
		}
		alike++
		return alike >= maximumReasons
	})
	r.Reasons = slices.Insert(r.Reasons, 0, t)
}

// connections returns the client's last closed connections, and its last refusal for each reason.
func (r *clientRecord) connections() []Connection {
	all := slices.Clone(r.Ends)
	for _, t := range r.Reasons {
		if t.Refused {
			all = append(all, Connection{At: t.Last, Username: t.Username, Remote: t.Remote, Listener: t.Listener, Refused: true, Reason: t.Reason})
		}
	}
	for i := range all {
		all[i].ClientID = r.ClientID
	}
	return all
}

// touchLocked makes a record the most recent of its class, and evicts the oldest if the class is full.
func (l *clientLog) touchLocked(r *clientRecord) {
	lru := &l.byClass[r.Class]
	r.element = lru.PushBack(r)
	if lru.Len() <= classLimits[r.Class] {
		return
	}
	oldest, _ := lru.Remove(lru.Front()).(*clientRecord) // the list holds only records
	delete(l.records, oldest.ClientID)
	if oldest.Class == transient {
		l.spareReasons, l.spareEnds = oldest.Reasons[:0], oldest.Ends[:0]
		oldest.Reasons, oldest.Ends = nil, nil // find may still hold a pointer to the record
	}
	if oldest.stored {
		l.dirty[oldest.ClientID] = struct{}{}
	} else {
		delete(l.dirty, oldest.ClientID)
	}
}

func (l *clientLog) forget(match func(clientID string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, r := range l.records {
		if match(id) {
			l.byClass[r.Class].Remove(r.element)
			delete(l.records, id)
			l.dirty[id] = struct{}{}
		}
	}
}

func (l *clientLog) load(book *mqtt.Notebook) error {
	var stored []*clientRecord
	err := readNotes(book, recordPrefix, func(r *clientRecord) {
		if len(r.Reasons) > 0 {
			r.Class, r.stored = min(max(r.Class, neverConnected), regular), true
			stored = append(stored, r)
		}
	})
	slices.SortFunc(stored, func(a, b *clientRecord) int { return a.Seen.Compare(b.Seen) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records, l.dirty = make(map[string]*clientRecord, len(stored)), make(map[string]struct{})
	for _, r := range stored {
		l.records[r.ClientID] = r
		l.touchLocked(r)
	}
	slices.SortStableFunc(l.early, func(a, b connectionEnd) int { return a.At.Compare(b.At) })
	for i := range l.early {
		l.addLocked(&l.early[i])
	}
	l.early = nil
	return err
}

func (l *clientLog) unsaved() []mqtt.Note {
	l.mu.Lock()
	changed := l.dirty
	l.dirty = make(map[string]struct{})
	for id := range changed {
		if r := l.records[id]; r != nil {
			r.stored = true
		}
	}
	l.mu.Unlock()
	notes := make([]mqtt.Note, 0, len(changed))
	for id := range changed { // lock once per record, because closing connections wait for the lock
		note := mqtt.Note{Key: recordPrefix + id}
		if r, ok := l.record(id); ok {
			note = jsonNote(note.Key, &r)
		}
		notes = append(notes, note)
	}
	return notes
}

// record returns a copy of a client's record.
func (l *clientLog) record(clientID string) (r clientRecord, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := l.records[clientID]
	if found == nil {
		return r, false
	}
	r = *found
	r.Reasons, r.Ends = slices.Clone(r.Reasons), slices.Clone(r.Ends)
	return r, true
}

// find returns up to limit clients that have a matching reason, newest first and with only those reasons. It
// also returns the total number of matching clients.
func (l *clientLog) find(limit int, match func(clientID string, r *apitypes.ReasonStats) bool) (found []apitypes.ClientSummary, total int) {
	type hit struct {
		clientID string
		last     time.Time
	}
	l.mu.Lock()
	all := slices.AppendSeq(make([]*clientRecord, 0, len(l.records)), maps.Values(l.records))
	l.mu.Unlock()
	var hits []hit
	for _, r := range all {
		l.mu.Lock()
		if i := slices.IndexFunc(r.Reasons, func(t reasonCount) bool { return match(r.ClientID, &t.ReasonStats) }); i >= 0 {
			hits = append(hits, hit{r.ClientID, r.Reasons[i].Last})
		}
		l.mu.Unlock()
	}
	slices.SortFunc(hits, func(a, b hit) int { return cmp.Or(b.last.Compare(a.last), strings.Compare(a.clientID, b.clientID)) })
	found = []apitypes.ClientSummary{}
	for _, h := range hits[:min(limit, len(hits))] {
		r, _ := l.record(h.clientID) // empty if it was evicted in the meantime
		v := apitypes.ClientSummary{ClientID: h.clientID, Last: h.last, Admitted: r.Class != neverConnected, Connections: r.Connections, Refusals: r.Refusals}
		for i := range r.Reasons {
			if reason := &r.Reasons[i].ReasonStats; match(h.clientID, reason) {
				reason.Label = LabelOf(reason.Reason, reason.Refused)
				v.Reasons = append(v.Reasons, *reason)
			}
		}
		if v.Reasons != nil {
			found = append(found, v)
		}
	}
	return found, len(hits)
}
