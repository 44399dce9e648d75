package sites

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	alarmName   = "site_offline"
	offlineTime = time.Minute
	// withdrawalTime is how long the end of a retired site's alarm is reported. The alarms are polled more often.
	withdrawalTime = 45 * time.Second
)

// isMissing reports whether a site has an alarm.
func (s *site) isMissing() bool {
	isOnDemand := s.Report != nil && s.Report.OnDemand
	return !s.Connected && !isOnDemand && time.Since(s.Since) >= offlineTime
}

// Alarms reports the sites that stay offline. The alarm of one that is retired is withdrawn, since nothing was resolved.
func (l *List) Alarms() (all []apitypes.Alarm) {
	alarm := func(clientID string) apitypes.Alarm {
		return apitypes.Alarm{
			Name: alarmName, Subject: clientID, Client: true, Text: "the site has been offline for more than a minute",
			Help: "check its power and uplink, and look for it in linnet connections --refused; if it is gone permanently, run linnet sites retire",
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sites {
		if s.isMissing() {
			all = append(all, alarm(s.ClientID))
		}
	}
	for clientID, at := range l.retired {
		if time.Since(at) > withdrawalTime {
			delete(l.retired, clientID)
			continue
		}
		a := alarm(clientID)
		a.EndReason, a.Ended = apitypes.AlarmWithdrawn, at
		all = append(all, a)
	}
	slices.SortFunc(all, func(a, b apitypes.Alarm) int { return strings.Compare(a.Subject, b.Subject) })
	return all
}

var (
	bySite        = []string{"site"}
	connectedDesc = prometheus.NewDesc("linnet_site_connected", "Whether a site is connected.", bySite, nil)
	queuedDesc    = prometheus.NewDesc("linnet_site_queued_messages", "The backlog that a site last reported.", bySite, nil)
	alarmsDesc    = prometheus.NewDesc("linnet_site_alarms", "The kinds of active alarms that a site last reported.", bySite, nil)
	unlistedDesc  = prometheus.NewDesc("linnet_sites_unlisted_total", "Connections of sites that are not listed because there are too many.", nil, nil)
)

// Describe implements prometheus.Collector.
func (*List) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{connectedDesc, queuedDesc, alarmsDesc, unlistedDesc} {
		out <- desc
	}
}

// Collect implements prometheus.Collector. A broker without sites has none of these metrics.
func (l *List) Collect(out chan<- prometheus.Metric) {
	all := l.selected(func(*site) bool { return true })
	for i := range all {
		s, connected := &all[i], 0.0
		if s.Connected {
			connected = 1
		}
		out <- prometheus.MustNewConstMetric(connectedDesc, prometheus.GaugeValue, connected, s.ClientID)
		if r := s.Report; r != nil {
			out <- prometheus.MustNewConstMetric(queuedDesc, prometheus.GaugeValue, float64(r.Queued), s.ClientID)
			out <- prometheus.MustNewConstMetric(alarmsDesc, prometheus.GaugeValue, float64(len(r.Alarms)), s.ClientID)
		}
	}
	l.mu.Lock()
	unlisted := l.unlisted
	l.mu.Unlock()
	if len(all) > 0 {
		out <- prometheus.MustNewConstMetric(unlistedDesc, prometheus.CounterValue, float64(unlisted))
	}
}
