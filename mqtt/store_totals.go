package mqtt

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

const (
	// crashUncertainty is how long a server may have run after it last stored its totals, if a session depends on that. One that
	// was connected during a crash expires that much later, so that it never expires early.
	crashUncertainty = maintainInterval + time.Second
	// idleTotalsInterval is how often a server stores its totals while no message arrives, and nothing depends on their time.
	idleTotalsInterval = time.Minute
)

// totalsWriter stores the totals periodically. After a crash, their time is when the connected clients were disconnected.
type totalsWriter struct {
	isTimed atomic.Bool // a client has connected whose session or Will is timed from its disconnection

	mu        sync.Mutex
	due       instant // of the next write by an idle server
	publishes int64   // received until the last write
	skipped   bool    // the stored time is older than maintainInterval
}

// tick is called every maintainInterval.
func (w *totalsWriter) tick(s *Server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, publishes := s.clock.Now(), s.stats.receivedPublishes()
	needsTime := w.isTimed.Load() || s.keepsConnections() || s.maximumSessionExpiry.Load() != expiryNever
	if w.skipped = !needsTime && publishes == w.publishes && now < w.due && s.repair.isClean(); !w.skipped {
		w.due, w.publishes = now+instant(idleTotalsInterval), publishes
		s.storeTotals()
	}
}

// beforeConnect brings the stored time up to date, ahead of the record of the first client that depends on it.
func (w *totalsWriter) beforeConnect(s *Server, expiry uint32, will *packets.Will) {
	isTimed := expiry != 0 && expiry != expiryNever || will != nil && will.Properties.WillDelayInterval > 0
	if !isTimed || w.isTimed.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.skipped {
		w.skipped = false
		s.storeTotals()
	}
	w.isTimed.Store(true)
}

// storeTotals stores the statistics and the time at which the server was last alive.
func (s *Server) storeTotals() { s.commitLazily(s.totalsTx()) }

func (s *Server) totalsTx() StoreTx {
	tx := s.options.Store.Begin()
	var totals Stats
	s.stats.fill(&totals)
	tx.PutTotals(s.lastSeen(), &totals)
	return tx
}
