// Package rulewarning logs the rules from databases, services and tokens that probably never match.
package rulewarning

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/topictemplate"
)

// Rules are read at every login, so each warning is logged once per interval, and only that many different ones.
const (
	interval = time.Hour
	maximum  = 20
)

// Limiter logs the warnings of one backend. The zero value is ready to use.
type Limiter struct {
	mu     sync.Mutex
	since  time.Time
	logged []string
}

// Check logs the warnings about a user's rules; where names the backend and the user.
func (l *Limiter) Check(log *slog.Logger, where string, rights *auth.Rights) {
	check := func(filter string) {
		warning := topictemplate.New(filter, topictemplate.Percent).Warning(topictemplate.UsePercent)
		if warning == "" {
			return
		}
		if warning = fmt.Sprintf("%.400s", warning); l.allows(warning) {
			log.Warn("an ACL rule may not work as intended", "rule", where, "why", warning)
		}
	}
	for filter := range rights.Filters {
		check(string(filter))
	}
	for _, rules := range [][]auth.Right{rights.Rules, rights.Receive} {
		for _, rule := range rules {
			if !rule.Exact {
				check(rule.Filter)
			}
		}
	}
}

func (l *Limiter) allows(warning string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= interval {
		l.since, l.logged = time.Now(), nil
	}
	if len(l.logged) == maximum || slices.Contains(l.logged, warning) {
		return false
	}
	l.logged = append(l.logged, warning)
	return true
}
