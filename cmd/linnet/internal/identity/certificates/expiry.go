package certificates

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ExpiryWarningPeriod is how long before a certificate expires the warnings begin.
const ExpiryWarningPeriod = 30 * 24 * time.Hour

// Watch warns of certificates that expire soon, now and once a day, until stop is called.
func (s *Set) Watch(log *slog.Logger) (stop func()) {
	done := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		daily := time.NewTicker(24 * time.Hour)
		defer daily.Stop()
		for {
			s.warn(log)
			select {
			case <-done:
				return
			case <-daily.C:
			}
		}
	})
	return func() {
		close(done)
		watcher.Wait()
	}
}

func (s *Set) warn(log *slog.Logger) {
	for listener, certs := range s.all() {
		for _, end := range certs.current.Load().expiries() {
			left := time.Until(end.NotAfter)
			facts := []any{"listener", listener, "file", end.File, "not_after", end.NotAfter.UTC(), "days", int(left / (24 * time.Hour))}
			switch {
			case left <= 0:
				log.Warn("certificate has expired and clients will reject it; replace it (no restart needed)", facts...)
			case left < ExpiryWarningPeriod:
				log.Warn("certificate expires soon; replace it (no restart needed)", facts...)
			}
		}
	}
}

var certificateRemaining = prometheus.NewDesc("linnet_certificate_remaining_seconds",
	"Seconds until the listener's earliest certificate expiry; negative once it has expired.", []string{"listener"}, nil)

// Describe sends the description.
func (*Set) Describe(c chan<- *prometheus.Desc) {
	c <- certificateRemaining
	c <- crlRemaining
}

// Collect sends the metrics.
func (s *Set) Collect(c chan<- prometheus.Metric) {
	for listener, certs := range s.all() {
		certs.collectCRL(c, listener)
		if end := certs.expiresWithACME(); !end.IsZero() {
			c <- prometheus.MustNewConstMetric(certificateRemaining, prometheus.GaugeValue, time.Until(end).Seconds(), listener)
		}
	}
}

// expires returns the earliest expiry of the certificate files, or the zero time if there are none. An ACME
// certificate has its own alarms.
func (c *Live) expires() (first time.Time) {
	for _, end := range c.current.Load().expiries() {
		if first.IsZero() || end.NotAfter.Before(first) {
			first = end.NotAfter
		}
	}
	return first
}

// Expires returns when the first certificate of a listener expires, the zero time if it
// has none.
func (s *Set) Expires(listener string) time.Time {
	if certs := s.all()[listener]; certs != nil {
		return certs.expiresWithACME()
	}
	return time.Time{}
}

// Alarms names the listeners whose certificates or revocation lists expire soon.
func (s *Set) Alarms() (all []apitypes.Alarm) {
	for listener, certs := range s.all() {
		all = append(all, certs.crlAlarms(listener)...)
		end := certs.expires()
		left := time.Until(end)
		if end.IsZero() || left >= ExpiryWarningPeriod {
			continue
		}
		alarm := apitypes.Alarm{
			Name: "certificate", Subject: listener, Text: fmt.Sprintf("the certificate of listener %s expires on %s", listener, end.Format(time.DateOnly)),
			Help: "replace the certificate; no restart is needed",
		}
		if left <= 0 {
			alarm.Critical, alarm.Text = true, fmt.Sprintf("the certificate of listener %s expired on %s, and clients will reject it", listener, end.Format(time.DateOnly))
		}
		all = append(all, alarm)
	}
	return all
}

// EarliestExpiry returns the earliest expiry of the configured listeners' certificates, the zero time if
// none can be read.
func EarliestExpiry(cfg *config.Config) (first time.Time) {
	for _, l := range append(slices.Clone(cfg.Listeners), cfg.Admin.Listener()) {
		if !l.Secure() {
			continue
		}
		certs, err := New(&l, nil, slog.New(slog.DiscardHandler))
		if err != nil {
			continue
		}
		if end := certs.expires(); !end.IsZero() && (first.IsZero() || end.Before(first)) {
			first = end
		}
	}
	return first
}

// Manage adds the certificates' expiry times to the management API's options.
func (s *Set) Manage(o *rest.Options) { o.Expires = s.Expires }

var _ prometheus.Collector = (*Set)(nil)
