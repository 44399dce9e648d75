package storage

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sort"
	"sync"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// Load implements mqtt.Store. Of several sessions with one ClientID, left by a
// crash or by damage, the one with the highest number is returned and the others
// are deleted, except that a Will's record does not replace a session. Sessions
// without a ClientID have ended; all of them are returned.
func (s *Store) Load() (*mqtt.StoredState, error) {
	var state *mqtt.StoredState
	var retained chunkedList[mqtt.StoredBody]
	err := s.LoadParts(
		func(rest *mqtt.StoredState) { state = rest },
		func(body *mqtt.StoredBody) { retained.add(*body) })
	if err != nil {
		return nil, err
	}
	state.Retained = joined(retained)
	return state, nil
}

// LoadParts implements mqtt.StorePartsLoader.
func (s *Store) LoadParts(rest func(*mqtt.StoredState), retained func(*mqtt.StoredBody)) error {
	l := loader{store: s, state: new(mqtt.StoredState)}
	// Retained messages are independent of sessions, and there may be many of both.
	var failed error
	var wg sync.WaitGroup
	wg.Go(func() { failed = l.loadRetained(retained) })
	err := runSteps(l.loadSessions, l.checkMemberQueues, l.loadSubscriptions, l.loadReceived, l.loadTotals, l.loadMark)
	if err == nil {
		rest(l.state)
	}
	wg.Wait()
	if err = cmp.Or(err, failed); err != nil {
		return fmt.Errorf("load store %s: %w", s.opts.Name, err)
	}
	s.deleteSessions(l.stale)
	s.counters.sessions.Store(int64(len(l.state.Sessions)))
	return nil
}

// runSteps runs steps in order until one fails.
func runSteps(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// Used reports whether a server has used the store or an import was completed, that is, whether PutTotals has
// been committed.
func (s *Store) Used() (bool, error) {
	_, err := s.committer.Get(keyTotals, nil)
	if errors.Is(err, kv.ErrNotFound) {
		return false, nil
	}
	if _, damaged := errors.AsType[*kv.CorruptError](err); damaged {
		return true, nil
	}
	return err == nil, err
}

// Empty reports whether the store has neither sessions nor retained messages.
func (s *Store) Empty() (bool, error) {
	for _, prefix := range []byte{prefixSession, prefixRetained} {
		from, to := prefixRange(prefix)
		if key, err := s.records.lastKey(from, to); key != nil || err != nil {
			return false, err
		}
	}
	return true, nil
}

// loader holds the state of a Load.
type loader struct {
	store *Store
	state *mqtt.StoredState
	stale []uint64
	mark  uint64
}

// scan visits all records under a prefix.
func (l *loader) scan(prefix byte, f func(key []byte, d decoder) error) error {
	from, to := prefixRange(prefix)
	return l.store.records.scan(from, to, func(key []byte, d decoder) (bool, error) {
		return true, f(key, d)
	})
}

// scanBySession collects the records under a prefix whose keys begin with a session's number, in order. It uses all cores.
func scanBySession[T any](l *loader, prefix byte, f func(key []byte, d decoder, list *chunkedList[T]) error) ([]T, error) {
	mark, _ := l.storedMark() // it only divides the work; loadMark reports an error
	n := min(mark/chunkSize+1, uint64(partsPerCore*runtime.GOMAXPROCS(0)))
	lists, errs := make([]chunkedList[T], n), make([]error, n)
	var wg sync.WaitGroup
	for i := range n {
		from, to := prefixRange(prefix)
		if i > 0 {
			from = appendNumberKey(nil, prefix, mark/n*i)
		}
		if i < n-1 {
			to = appendNumberKey(nil, prefix, mark/n*(i+1))
		}
		wg.Go(func() {
			var list chunkedList[T]
			errs[i] = l.store.records.scan(from, to, func(key []byte, d decoder) (bool, error) { return true, f(key, d, &list) })
			lists[i] = list
		})
	}
	wg.Wait()
	return joined(lists...), cmp.Or(errs...)
}

// partsPerCore allows for numbers that are used unevenly.
const partsPerCore = 4

func (l *loader) loadSessions() error {
	all, err := scanBySession(l, prefixSession, func(key []byte, d decoder, list *chunkedList[mqtt.StoredSession]) error {
		if len(key) != numberKeySize {
			return errKeyShape
		}
		session := mqtt.StoredSession{Session: numberIn(key)}
		if err := d.session(&session); err != nil {
			return err
		}
		list.add(session)
		return nil
	})
	if l.state.Sessions = l.dropReplaced(all); len(all) > 0 {
		l.mark = all[len(all)-1].Session + 1
	}
	return err
}

// session returns the loaded session with a number, or nil.
func (l *loader) session(number uint64) *mqtt.StoredSession {
	list := l.state.Sessions
	if i, found := sort.Find(len(list), func(i int) int { return cmp.Compare(number, list[i].Session) }); found {
		return &list[i]
	}
	return nil
}

// dropReplaced removes the records that a later one with their ClientID replaces, and adds them to l.stale.
func (l *loader) dropReplaced(ascending []mqtt.StoredSession) []mqtt.StoredSession {
	hasOnlyWill := make(map[string]bool, len(ascending)) // by the ClientIDs of the later records
	first := len(ascending)
	for _, record := range slices.Backward(ascending) {
		onlyWill, hasLater := hasOnlyWill[record.ClientID]
		isKept := !hasLater || record.ClientID == "" || (onlyWill && !record.IsWillRecord())
		if !isKept {
			l.stale = append(l.stale, record.Session)
			continue
		}
		hasOnlyWill[record.ClientID] = record.IsWillRecord()
		first--
		ascending[first] = record
	}
	return ascending[first:]
}

func (l *loader) loadSubscriptions() (err error) {
	l.state.Subscriptions, err = scanBySession(l, prefixSubscription, func(key []byte, d decoder, list *chunkedList[mqtt.StoredSubscription]) error {
		if len(key) < numberKeySize {
			return errKeyShape
		}
		sub := mqtt.StoredSubscription{Session: numberIn(key)}
		if err := d.subscription(&sub); err != nil {
			return err
		}
		if session := l.session(sub.Session); session != nil {
			sub.ClientID = session.ClientID
			list.add(sub)
		}
		return nil
	})
	return err
}

func (l *loader) loadReceived() error {
	return l.scan(prefixReceived, func(key []byte, d decoder) error {
		if len(key) != receivedKeySize {
			return errKeyShape
		}
		r := mqtt.StoredReceived{Session: numberIn(key), PacketID: packetIDIn(key)}
		if l.session(r.Session) != nil {
			l.state.Received = append(l.state.Received, r)
		}
		return d.end()
	})
}

// loadRetained runs concurrently with the other steps.
func (l *loader) loadRetained(f func(*mqtt.StoredBody)) error {
	var body mqtt.StoredBody
	return l.scan(prefixRetained, func(_ []byte, d decoder) error {
		body = mqtt.StoredBody{}
		err := d.body(&body)
		if err == nil {
			stamp, properties := cutStamp(body.Properties)
			body.Properties, body.PublishedAt = properties, stamp*stampUnit
			f(&body)
		}
		return err
	})
}

// chunkedList collects a list of unknown length in chunks. Copying a large slice repeatedly as it grew took
// most of the load time.
type chunkedList[T any] struct {
	full [][]T
	last []T
}

const chunkSize = 1024

func (p *chunkedList[T]) add(x T) {
	if len(p.last) == cap(p.last) {
		p.full = append(p.full, p.last)
		p.last = make([]T, 0, min(2*len(p.last)+1, chunkSize))
	}
	p.last = append(p.last, x)
}

func joined[T any](lists ...chunkedList[T]) []T {
	var chunks [][]T
	for _, p := range lists {
		chunks = append(append(chunks, p.full...), p.last)
	}
	return slices.Concat(chunks...)
}

func (l *loader) loadTotals() error {
	return l.scan(prefixTotals, func(_ []byte, d decoder) (err error) {
		l.state.At, l.state.Totals, err = d.totals()
		return err
	})
}

// markSafetyGap is added to the highest session number if the high-water mark is damaged.
const markSafetyGap = 1 << 32

func (l *loader) loadMark() error {
	mark, err := l.storedMark()
	if damage, ok := errors.AsType[*damagedMarkError](err); ok {
		l.store.damaged(keySessions, damage.error)
		l.mark += markSafetyGap
	} else if err != nil {
		return err
	}
	l.state.NextSession = max(1, l.mark, mark)
	l.store.markMu.Lock()
	defer l.store.markMu.Unlock()
	l.store.highestMark = max(l.store.highestMark, l.state.NextSession)
	l.store.sessionMark.Store(mark)
	return nil
}

// damagedMarkError means that the high-water mark exists but cannot be read.
type damagedMarkError struct{ error }

// storedMark returns the high-water mark of session numbers, or 0 if there is none.
func (l *loader) storedMark() (mark uint64, err error) {
	value, err := l.store.committer.Get(keySessions, nil)
	if errors.Is(err, kv.ErrNotFound) {
		return 0, nil
	}
	if _, damaged := errors.AsType[*kv.CorruptError](err); err != nil && !damaged {
		return 0, err
	}
	if err == nil {
		var d decoder
		if d, err = openRecord(value); err == nil {
			mark, err = d.uvarint(), d.end()
		}
	}
	if err != nil {
		return 0, &damagedMarkError{err}
	}
	return mark, nil
}

// deleteSessions deletes sessions that newer ones have replaced.
func (s *Store) deleteSessions(stale []uint64) {
	for part := range slices.Chunk(stale, 1000) {
		t := s.Begin()
		for _, session := range part {
			t.DeleteSession(session)
		}
		t.Commit(mqtt.StoreLazy, nil)
	}
}
