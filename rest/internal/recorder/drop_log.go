package recorder

import (
	"cmp"
	"container/list"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

const (
	maximumDropClients = 5000
	maximumRefusals    = 4 // per client, separately for publishes, subscriptions and withheld topics

	dropPrefix    = "drops/client/"
	dropTotalsKey = "drops/totals"
	withheldKey   = "drops/withheld"
)

// dropRecord is a client's entry in the log. Its slices and counts are replaced and never modified, so copies can share them.
type dropRecord struct {
	apitypes.ClientDrops
	Slot int `json:"slot"` // its key in the notebook; a new client reuses the slot of the one that it evicts

	element *list.Element
	dirty   bool
}

// dropLog accumulates the server's drop reports. It is a dataset.
type dropLog struct {
	take func() []mqtt.DropReport

	mu       sync.Mutex
	records  map[string]*dropRecord // nil until load has run; the server holds the reports until then
	lru      list.List
	nextSlot int
	freed    []int // slots to delete from the notebook
	totals   []apitypes.DropCount
	withheld *apitypes.DropCount // not part of totals; nil if there are none
	dirty    bool
}

func newDropLog(take func() []mqtt.DropReport) *dropLog {
	take() // starts the collection
	return &dropLog{take: take, totals: []apitypes.DropCount{}}
}

// collect adds the latest reports.
func (l *dropLog) collect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.records == nil {
		return
	}
	now := time.Now()
	for _, report := range l.take() {
		lost := report.Lost.ByReason()
		l.totals, l.dirty = withDrops(l.totals, lost, now), true
		l.withheld = plusWithheld(l.withheld, report.Withheld, now)
		if report.ClientID == "" {
			continue
		}
		r := l.touchLocked(format.Truncate(report.ClientID))
		r.Last, r.Lost, r.dirty = now, withDrops(r.Lost, lost, now), true
		r.Withheld = plusWithheld(r.Withheld, report.Withheld, now)
		for _, topic := range report.WithheldTopics {
			r.WithheldTopics = withTopic(r.WithheldTopics, strings.ToValidUTF8(topic, ""))
		}
		for _, refusal := range report.Refusals {
			r.Refused = withRefusal(r.Refused, refusal, now)
		}
		l.demoteLocked(r)
	}
}

// demoteLocked makes a record the next to be replaced if it has only withheld messages. Those may be intended, and
// must not push out the clients that have lost messages.
func (l *dropLog) demoteLocked(r *dropRecord) {
	if r.Withheld != nil && len(r.Lost)+len(r.Refused) == 0 {
		l.lru.MoveToFront(r.element)
	}
}

// touchLocked returns a client's record as the most recent one. A new record may replace the oldest.
func (l *dropLog) touchLocked(clientID string) *dropRecord {
	r := l.records[clientID]
	if r == nil {
		if l.lru.Len() < maximumDropClients {
			r = &dropRecord{Slot: l.nextSlot}
			r.element = l.lru.PushBack(r)
			l.nextSlot++
		} else {
			r, _ = l.lru.Front().Value.(*dropRecord) // the list holds only records
			delete(l.records, r.ClientID)
		}
		r.ClientDrops = apitypes.ClientDrops{ClientID: clientID, Refused: []apitypes.RefusedRequest{}}
		l.records[clientID] = r
	}
	l.lru.MoveToBack(r.element)
	return r
}

func withDrops(old []apitypes.DropCount, lost map[string]int64, now time.Time) []apitypes.DropCount {
	all := append([]apitypes.DropCount{}, old...)
	for reason, n := range lost {
		if i := slices.IndexFunc(all, func(c apitypes.DropCount) bool { return c.Reason == reason }); i >= 0 {
			all[i].Count, all[i].Last = all[i].Count+n, now
		} else {
			all = append(all, apitypes.DropCount{Reason: reason, Count: n, First: now, Last: now})
		}
	}
	slices.SortFunc(all, func(a, b apitypes.DropCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(a.Reason, b.Reason))
	})
	return all
}

func plusWithheld(old *apitypes.DropCount, n int64, now time.Time) *apitypes.DropCount {
	if n == 0 {
		return old
	}
	sum := &apitypes.DropCount{Reason: "withheld", Count: n, First: now, Last: now}
	if old != nil {
		sum.Count, sum.First = old.Count+n, old.First
	}
	return sum
}

func withTopic(old []string, topic string) []string {
	all := []string{topic}
	for _, o := range old {
		if o != topic && len(all) < maximumRefusals {
			all = append(all, o)
		}
	}
	return all
}

func withRefusal(old []apitypes.RefusedRequest, r mqtt.Refusal, now time.Time) []apitypes.RefusedRequest {
	action := "publish"
	if r.Subscribe {
		action = "subscribe"
	}
	all, alike := []apitypes.RefusedRequest{{Action: action, Topic: strings.ToValidUTF8(r.Topic, ""), Reason: r.Reason, Count: r.Count, Last: now}}, 1
	for _, o := range old {
		switch {
		case o.Action != action:
			all = append(all, o)
		case o.Topic == all[0].Topic:
			all[0].Count += o.Count
		case alike < maximumRefusals:
			all, alike = append(all, o), alike+1
		}
	}
	return all
}

func (l *dropLog) client(clientID string) apitypes.ClientDrops {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := l.records[clientID]; r != nil {
		return r.ClientDrops
	}
	return apitypes.ClientDrops{}
}

func (l *dropLog) totalWithheld() *apitypes.DropCount {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.withheld
}

func (l *dropLog) find(match func(*apitypes.ClientDrops) bool) (totals []apitypes.DropCount, clients []apitypes.ClientDrops) {
	l.mu.Lock()
	defer l.mu.Unlock()
	clients = []apitypes.ClientDrops{}
	for e := l.lru.Back(); e != nil; e = e.Prev() {
		if r, ok := e.Value.(*dropRecord); ok && match(&r.ClientDrops) {
			clients = append(clients, r.ClientDrops)
		}
	}
	slices.SortStableFunc(clients, func(a, b apitypes.ClientDrops) int { return b.Last.Compare(a.Last) }) // some are demoted
	return l.totals, clients
}

func (l *dropLog) forget(match func(clientID string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, r := range l.records {
		if match(id) {
			l.lru.Remove(r.element)
			delete(l.records, id)
			l.freed, l.dirty = append(l.freed, r.Slot), true
		}
	}
}

func (l *dropLog) load(book *mqtt.Notebook) error {
	var stored []*dropRecord
	var withheld *apitypes.DropCount
	totals := []apitypes.DropCount{}
	err := errors.Join(
		readNotes(book, dropPrefix, func(r *dropRecord) { stored = append(stored, r) }),
		readNotes(book, withheldKey, func(c *apitypes.DropCount) { withheld = c }),
		readNotes(book, dropTotalsKey, func(t *[]apitypes.DropCount) { totals = append(totals, *t...) }))
	slices.SortFunc(stored, func(a, b *dropRecord) int { return b.Last.Compare(a.Last) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records, l.totals, l.withheld = make(map[string]*dropRecord, len(stored)), totals, withheld
	for _, r := range stored {
		l.nextSlot = max(l.nextSlot, r.Slot+1)
		if l.records[r.ClientID] == nil { // a crash during a save can leave a client in two slots
			l.records[r.ClientID], r.element = r, l.lru.PushFront(r)
		}
	}
	for _, r := range l.records {
		l.demoteLocked(r)
	}
	return err
}

func (l *dropLog) unsaved() []mqtt.Note {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.dirty {
		return nil
	}
	l.dirty = false
	notes := []mqtt.Note{jsonNote(dropTotalsKey, l.totals)}
	if l.withheld != nil {
		notes = append(notes, jsonNote(withheldKey, l.withheld))
	}
	for _, slot := range l.freed {
		notes = append(notes, mqtt.Note{Key: dropPrefix + strconv.Itoa(slot)})
	}
	l.freed = nil
	for _, r := range l.records {
		if r.dirty {
			r.dirty = false
			notes = append(notes, jsonNote(dropPrefix+strconv.Itoa(r.Slot), r))
		}
	}
	return notes
}
