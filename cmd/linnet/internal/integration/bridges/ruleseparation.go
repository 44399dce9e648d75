package bridges

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

// A pause holds only the messages for the paused bridge. A rule whose targets share a queue therefore runs as if it had
// separate_queues, from the start of the pause until the pause has ended and those queues are empty. That must neither
// lower the rule's counters nor leave messages behind.

const (
	// separatedNotebook has a record for each such rule, by name, so that its queues are drained after a restart too.
	separatedNotebook = "separated-rules"
	mergeInterval     = 5 * time.Second
)

// ruleNames is a set that is replaced instead of modified.
type ruleNames map[string]bool

// separation is the hook that merges the queues of those rules again.
type separation struct {
	mu    sync.Mutex // held while rules are changed
	names ruleNames

	cancel  context.CancelFunc
	merging sync.WaitGroup
}

func (s *separation) current() ruleNames {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.names
}

// OnStopped stops merging.
func (s *separation) OnStopped() {
	s.cancel()
	s.merging.Wait()
}

// startSeparation must run before the first rule is added.
func (rs *Rules) startSeparation() error {
	s := &rs.separation
	s.names = ruleNames{}
	err := rs.server.Notebook(separatedNotebook).Range("", "", func(name string, _ []byte) bool {
		s.names[name] = true
		return true
	})
	if err != nil {
		rs.log.Warn("cannot read which rules have messages from a pause; set separate_queues to deliver them", "err", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	if err := rs.server.AddHook(s, nil); err != nil {
		return err
	}
	s.merging.Go(func() {
		for retry.Wait(ctx.Done(), mergeInterval) {
			if rs.server.Ready(ctx) == nil { // until then, the queues look empty
				rs.mergeDrained()
			}
		}
	})
	return nil
}

// recordSeparated adds the rules that a pause would hold up, and reports whether there were any. The caller holds
// separation.mu.
func (rs *Rules) recordSeparated(cfg *config.Config) (added bool) {
	next := ruleNames{}
	var records []mqtt.Note
	for i := range cfg.Rules {
		if r := &cfg.Rules[i]; !rs.separation.names[r.Name] && r.SharesQueue() && rs.sendsToPaused(r) {
			next[r.Name], records = true, append(records, mqtt.Note{Key: r.Name, Value: []byte("{}")})
		}
	}
	if len(records) == 0 {
		return false
	}
	if err := rs.writeSeparated(records...); err != nil {
		rs.log.Warn(notSeparated, "err", err)
		return false
	}
	maps.Copy(next, rs.separation.names)
	rs.separation.names = next
	return true
}

const notSeparated = "cannot give a paused bridge its own queue; rules that send to it hold the messages for their other targets too"

func (rs *Rules) writeSeparated(records ...mqtt.Note) error {
	ctx, cancel := context.WithTimeout(context.Background(), hostWriteTimeout)
	defer cancel()
	return rs.server.Notebook(separatedNotebook).Write(ctx, records...)
}

// separatePaused gives separate queues to the running rules that a pause would hold up.
func (rs *Rules) separatePaused() {
	rs.separation.mu.Lock()
	defer rs.separation.mu.Unlock()
	if cfg := rs.config.Load(); cfg != nil && rs.recordSeparated(cfg) {
		if err := rs.rebuild(rs.separation.names); err != nil {
			rs.log.Warn(notSeparated, "err", err)
		}
	}
}

// mergeDrained returns rules to their configured queues when the others are no longer needed. A rule that is not running
// keeps its record, since its queues may have messages.
func (rs *Rules) mergeDrained() {
	s := &rs.separation
	s.mu.Lock()
	defer s.mu.Unlock()
	for name := range s.names {
		r := rs.named(name)
		if r == nil || rs.needsQueues(r) {
			continue
		}
		next := maps.Clone(s.names)
		delete(next, name)
		if rs.rebuild(next) == nil { // otherwise the rule keeps working with separate queues
			s.names = next
			_ = rs.writeSeparated(mqtt.Note{Key: name}) // the next start removes a leftover record
		}
	}
}

// needsQueues reports whether removing a rule's separate queues would hold up a target, or lose messages or the stored
// count of dropped ones.
func (rs *Rules) needsQueues(r *namedHook[config.Rule, *rules.Hook]) bool {
	for _, s := range rs.statuses(r)[1:] {
		for _, dropped := range s.TotalDropped {
			if dropped > 0 {
				return true
			}
		}
	}
	return rs.sendsToPaused(&r.config) || rs.checkDrained(&config.Rule{Name: r.name, To: r.config.To}) != nil
}

// rebuild applies the current configuration with another set of separated rules. The caller holds separation.mu.
func (rs *Rules) rebuild(separated ruleNames) error {
	apply, err := rs.prepareRules(rs.config.Load(), separated)
	if err != nil {
		return err
	}
	return apply()
}
