package mqtt

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
)

// A worker with a clean session may also acknowledge a message from an earlier connection, and nothing identifies that
// connection: its ClientID may have been assigned, and it may not have timed out yet. So the loans of all sessions that
// are not stored share one sequence of positions, which map to packet identifiers:
//
//   - A connection starts after the highest position that any has used.
//   - It cycles through loanSpan positions, so that traffic does not advance the sequence. Only connections do.
//   - Once it has acknowledged a message, it follows the highest position, so that the next connection starts far from
//     wrapping around to it.
//   - A restart continues after the positions that are reserved in the store.

const (
	loanSpan = 2 * dispatch.MaximumLoans
	// firstLoanID leaves the low identifiers to the messages of a worker's other subscriptions.
	firstLoanID = 4 * loanSpan
	loanIDCount = allSlots - firstLoanID
	// sharedReservation is the key of the sequence in reservationsNotebook. No session has this number.
	sharedReservation = 0
	// maximumRemembered limits cleanIDs.nextByClient.
	maximumRemembered = 10_000
)

// cleanIDs holds what a server knows about the packet identifiers of workers' earlier sessions.
type cleanIDs struct {
	end      atomic.Uint64 // follows the highest position in use; 0 before the first group starts
	reserved reservation

	mu           sync.Mutex        // a leaf lock
	nextByClient map[string]uint16 // see continueEarlierSession
}

// reserveLoanIDs keeps the stored reservation ahead of the sequence. Loans do not wait for it, so that a full store drains.
func (s *Server) reserveLoanIDs() {
	ids := &s.consumers.cleanIDs
	ids.end.CompareAndSwap(0, loanSpan+rand.Uint64N(loanIDCount))
	r, end := &ids.reserved, ids.end.Load()+2*loanSpan
	store, ok := s.options.Store.(NoteStore)
	if !ok || end-loanSpan <= r.end.Load() || !s.repair.isClean() || s.repair.wasFull.Load() {
		return
	}
	if r.pending.Swap(true) {
		return
	}
	tx := store.Begin()
	putReservation(tx, sharedReservation, binary.BigEndian.AppendUint64(nil, end))
	tx.Commit(StoreWritten, func(err error) {
		if err == nil {
			r.end.Store(end)
		}
		r.pending.Store(false)
	})
}

func loanID(position uint64) uint16 { return uint16(firstLoanID + position%loanIDCount) }

// findLoanID moves w.position to an identifier that is free in the window, and reports whether there is one. s.mu is held.
func (w *worker) findLoanID() bool {
	end, win := w.queue.server.consumers.cleanIDs.end.Load(), &w.session.window
	if w.spanStart == 0 {
		w.spanStart = end
	} else if w.completed > 0 {
		w.spanStart = max(w.spanStart, end-loanSpan)
	}
	win.keepSparse()
	for range loanSpan {
		if w.position < w.spanStart || w.position >= w.spanStart+loanSpan {
			w.position = w.spanStart
		}
		if win.slot(loanID(w.position)).state == unused {
			return true
		}
		w.position++
	}
	return false
}

// takeLoanID returns the identifier that findLoanID has found. s.mu is held.
func (w *worker) takeLoanID() uint16 {
	s, id := w.queue.server, loanID(w.position)
	w.position++
	end := &s.consumers.cleanIDs.end
	for seen := end.Load(); seen < w.position; seen = end.Load() {
		end.CompareAndSwap(seen, w.position)
		s.reserveLoanIDs()
	}
	return id
}

// rememberNextID records where a stored session's identifiers stand when its worker disconnects. s.mu is held.
func (s *session) rememberNextID() {
	ids := &s.server.consumers.cleanIDs
	ids.mu.Lock()
	defer ids.mu.Unlock()
	if ids.nextByClient == nil {
		ids.nextByClient = make(map[string]uint16)
	}
	for clientID := range ids.nextByClient {
		if len(ids.nextByClient) < maximumRemembered {
			break
		}
		delete(ids.nextByClient, clientID)
	}
	ids.nextByClient[s.clientID] = packetIDFor(s.backlog.next)
}

// continueEarlierSession is for a stored session that replaces another, as with Clean Start and a Session Expiry Interval.
// Its identifiers follow its sequence numbers, so before its first loan those skip to where the earlier session stopped,
// or to a random identifier if that is not known. s.mu is held.
func (s *session) continueEarlierSession() {
	ids, b := &s.server.consumers.cleanIDs, s.backlog
	ids.mu.Lock()
	id, known := ids.nextByClient[s.clientID]
	ids.mu.Unlock()
	mayReplaceOne := known || (s.client != nil && s.client.cleanStart)
	isEmpty := b.idle() && s.window.used == 0 && b.stable == b.next
	if !mayReplaceOne || !isEmpty {
		return
	}
	if !known {
		id = packetIDFor(rand.Uint64())
	}
	b.skipToPacketID(id)
}
