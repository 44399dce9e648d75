package alarms

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	maxClients   = 10_000 // alarms of one source about individual clients; the largest page of sessions
	silenceLimit = time.Minute
	scanInterval = interval - maxStaleness // so that every periodic poll scans
)

// ForSubscribers returns the active alarms as $SYS shows them: the first of each kind, without client IDs, topics and
// payload values. One more entry counts the others.
func ForSubscribers(active []apitypes.Alarm) []apitypes.Alarm {
	shown, sample := []apitypes.Alarm{}, rest.AlarmSample{PerKind: rest.SummarizedAlarms}
	var firstOmitted apitypes.Alarm
	for _, a := range active {
		if !sample.Takes(kindOf(&a)) {
			firstOmitted = cmp.Or(firstOmitted, a)
			continue
		}
		a.Text = rest.RedactedAlarmText(a.Name, a.Subject, a.Text)
		if a.Client || a.Name == "rule_alarm" || a.Name == "silent_client" { // earlier releases stored that alarm without Client
			a.Subject = ""
		}
		shown = append(shown, a)
	}
	if sample.Omitted > 0 {
		shown = append(shown, apitypes.Alarm{Name: firstOmitted.Name, Critical: firstOmitted.Critical, Since: firstOmitted.Since, Text: sample.Remainder(), Help: "run linnet alarms"})
	}
	return shown
}

// cached limits how often a source runs, and how many clients it reports.
func cached(period time.Duration, scan Source) Source {
	return cachedFor(func() time.Duration { return period }, scan)
}

func cachedFor(period func() time.Duration, scan Source) Source {
	var scanned time.Time
	var found []apitypes.Alarm
	return func() []apitypes.Alarm {
		if time.Since(scanned) >= period() {
			scanned, found = time.Now(), scan()
		}
		return slices.Clone(found[:min(len(found), maxClients)])
	}
}

// scanIntervalPerSession stretches the interval of scans beyond 250,000 sessions, so that their share of the CPU stops
// growing. A million sessions are scanned once a minute.
const scanIntervalPerSession = scanInterval / 250_000

type sessionCounter interface{ SessionCount() int }

// sessionScan is like cached for a source that visits all sessions.
func sessionScan(s sessionCounter, period time.Duration, scan Source) Source {
	return cachedFor(func() time.Duration { return max(period, time.Duration(s.SessionCount())*scanIntervalPerSession) }, scan)
}

// firstSessions is like firstPage, but omits the broker's own sessions, which have other alarms. It skips the scan if the
// statistics show that no client is behind.
func firstSessions(s *mqtt.Server, order mqtt.SessionOrder, connected *bool, isAffected func(*mqtt.SessionInfo) bool) []mqtt.SessionInfo {
	if st := s.Stats(); st.Queued == 0 && (st.Inflight == 0 || order == mqtt.SessionsByQueued) {
		return nil
	}
	isDeclared := func(c mqtt.SessionInfo) bool { return strings.HasPrefix(c.ClientID, mqtt.CollectorPrefix) }
	return slices.DeleteFunc(firstPage(s, order, connected, isAffected), isDeclared)
}

// firstPage returns the first page of sessions. The page is small, unless its last session is still affected.
func firstPage(s *mqtt.Server, order mqtt.SessionOrder, connected *bool, isAffected func(*mqtt.SessionInfo) bool) []mqtt.SessionInfo {
	page, _ := s.Sessions(mqtt.SessionQuery{Order: order, Connected: connected}) // only a cursor can be invalid
	if page.Next != "" && isAffected(&page.Sessions[len(page.Sessions)-1]) {
		page, _ = s.Sessions(mqtt.SessionQuery{Order: order, Connected: connected, Limit: maxClients})
	}
	return page.Sessions
}

func isSilent(c *mqtt.SessionInfo) bool { return c.Silence >= silenceLimit }

// Clients reports connected clients that have acknowledged nothing they received for a minute; if
// there are many, those silent the longest.
func Clients(s *mqtt.Server) Source {
	return sessionScan(s, scanInterval, func() (all []apitypes.Alarm) {
		for _, c := range firstSessions(s, mqtt.SessionsBySilence, new(true), isSilent) {
			if isSilent(&c) {
				all = append(all, apitypes.Alarm{
					Name: "silent_client", Subject: c.ClientID, Client: true,
					Text: fmt.Sprintf("a client has not acknowledged a message for %v: %d messages are in flight, %d are queued", c.Silence.Round(time.Second), c.Inflight, c.Queued),
					Help: "check the client; if it is unresponsive, force it to reconnect with linnet clients disconnect",
				})
			}
		}
		return all
	})
}

// SlowSubscribers reports connected clients that lag by at least limit, except for those that Clients reports. It also
// reports the backlogs that such clients lose when their sessions end.
func SlowSubscribers(s *mqtt.Server, limit func() time.Duration) Source {
	var source Source
	var current time.Duration
	return func() []apitypes.Alarm {
		if next := limit(); next != current {
			current, source = next, slowSubscribers(s, next)
		}
		return source()
	}
}

func slowSubscribers(s *mqtt.Server, limit time.Duration) Source {
	var known map[string]queueProgress
	var backlogs lostBacklogs
	return sessionScan(s, min(scanInterval, limit), func() []apitypes.Alarm {
		all := backlogs.check(s)
		before := known
		known = make(map[string]queueProgress)
		lags := func(c *mqtt.SessionInfo) bool { return c.Lag >= limit }
		for _, c := range append(firstSessions(s, mqtt.SessionsByLag, new(true), lags), firstSessions(s, mqtt.SessionsByQueued, new(true), lags)...) {
			if _, seen := known[c.ClientID]; seen {
				continue
			}
			progress := before[c.ClientID]
			lag := max(c.Lag, progress.update(&c, limit))
			known[c.ClientID] = progress
			if lag >= limit {
				backlogs.lagging[c.ClientID] = c.ConnectedAt
			}
			if lag >= limit && !isSilent(&c) {
				all = append(all, apitypes.Alarm{
					Name: "slow_subscriber", Subject: c.ClientID, Client: true,
					Text: fmt.Sprintf("a subscriber is at least %v behind: %d messages are in flight, %d are queued", lag.Round(time.Second), c.Inflight, c.Queued),
					Help: "speed up the client, narrow its subscriptions, or spread the load with a shared subscription",
				})
			}
		}
		return all
	})
}

// lostBacklogs detects a lagging subscriber that disconnects and loses its session. Messages that are dropped at the
// end of other sessions are normal, and raise no alarm.
type lostBacklogs struct {
	lagging map[string]time.Time // when the clients that lagged at the last scan had connected
	dropped int64                // at the end of any session, until the last scan
	events  int64
	recent  recentCounter
}

// check returns the alarm, if there is one, and empties lagging.
func (b *lostBacklogs) check(s *mqtt.Server) []apitypes.Alarm {
	reason := mqtt.DropSessionEnded.String()
	dropped := s.Stats().Dropped[reason]
	for id, connected := range b.lagging {
		now, exists := s.Session(id)
		replaced := (now.CleanStart || now.SessionExpiryInterval == 0) && !now.ConnectedAt.Equal(connected)
		if dropped > b.dropped && (!exists || replaced) {
			b.events++
		}
	}
	b.lagging, b.dropped = map[string]time.Time{}, dropped
	if b.recent.update(b.events) == 0 {
		return nil
	}
	return []apitypes.Alarm{{
		Name: "messages_lost", Subject: reason, Text: "a slow subscriber recently lost its backlog because its session ended",
		Help: "run linnet drops to see the client; speed it up, or give it a durable session",
	}}
}

// queueProgress times a session's queue across scans. SessionInfo.Lag is too low for a long queue in the
// store, whose messages are timed from when they are read.
type queueProgress []queueEnd

// queueEnd is the last queued message at the time of a scan.
type queueEnd struct {
	at   time.Time
	sent int64 // the connection's MessagesSent when that message has been sent
}

// update adds a scan, and returns a lower bound for how long the next message has been queued.
func (p *queueProgress) update(c *mqtt.SessionInfo, limit time.Duration) time.Duration {
	const maxEnds = 256
	ends := slices.DeleteFunc(*p, func(e queueEnd) bool { return c.Queued == 0 || e.sent <= c.MessagesSent || e.at.Before(c.ConnectedAt) })
	if n := len(ends); n == 0 || n < maxEnds && time.Since(ends[n-1].at) >= limit/4 {
		ends = append(ends, queueEnd{time.Now(), c.MessagesSent + int64(c.Queued)})
	}
	*p = ends
	return time.Since(ends[0].at)
}
