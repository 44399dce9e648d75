package bridges

import (
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// lagLimit is how long a target may take for the messages that are queued.
const lagLimit = time.Minute

// lag is the history of a queue, back to the last sample that is at least lagLimit old.
type lag []lagSample

type lagSample struct {
	at                time.Time
	forwarded, queued int64
}

// after adds a sample. A target that is down, paused or refusing is not merely slow.
func (l lag) after(s *bridge.Status) lag {
	if !s.Connected || s.Paused || s.Refusing {
		return nil
	}
	return l.next(s.Forwarded, s.Waiting)
}

func (l lag) next(forwarded int64, queued int) lag {
	if queued == 0 {
		return nil
	}
	l = append(l, lagSample{time.Now(), forwarded, int64(queued)})
	for len(l) > 1 && time.Since(l[1].at) >= lagLimit {
		l = l[1:]
	}
	return l
}

// isBehind reports whether the target has accepted some, but not all, of what was queued lagLimit ago.
func (l lag) isBehind() bool {
	if len(l) == 0 || time.Since(l[0].at) < lagLimit {
		return false
	}
	accepted := l[len(l)-1].forwarded - l[0].forwarded
	return accepted > 0 && accepted < l[0].queued
}

// LagAlarms reports the targets of bridges and rules that work, but too slowly. The result is not safe for concurrent use.
func LagAlarms(set *Set, rs *Rules) func() []apitypes.Alarm {
	var lags map[string]lag
	return func() (all []apitypes.Alarm) {
		before := lags
		lags = map[string]lag{}
		check := func(s bridge.Status, alarm, target string) {
			lags[s.Name] = before[s.Name].after(&s)
			if lags[s.Name].isBehind() {
				all = append(all, apitypes.Alarm{
					Name: alarm, Subject: strings.TrimPrefix(s.Name, rules.NamePrefix),
					Text: fmt.Sprintf("%s is more than a minute behind (%d queued)", target, s.Waiting),
					Help: "if the queue is not shrinking, speed up the target or its network, send larger batches, or forward fewer messages",
				})
			}
		}
		for _, b := range set.runningQueues() {
			check(b.hook.Status(), "bridge", "the target of bridge "+b.name)
		}
		for _, r := range rs.running() {
			for _, s := range rs.statuses(r) {
				check(s, "rule_target", "a target of rule "+r.name)
			}
		}
		return all
	}
}
