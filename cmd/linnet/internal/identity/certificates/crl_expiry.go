package certificates

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/listeners/tlsconf"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const renewCRL = "renew the list with linnet certs crl, or get a new one from the CA; no restart is needed"

var crlRemaining = prometheus.NewDesc("linnet_crl_remaining_seconds",
	"Seconds until the listener's earliest certificate revocation list expires; negative once it has expired.", []string{"listener"}, nil)

// expiringCRL returns the first revocation list that is due for renewal. Many CAs issue lists for a week or
// less, so the warning period is at most a quarter of a list's validity.
func expiringCRL(s *tlsconf.Source) (tlsconf.CRL, bool) {
	for _, l := range s.CRLs() {
		if time.Until(l.NextUpdate) < min(ExpiryWarningPeriod, l.NextUpdate.Sub(l.ThisUpdate)/4) {
			return l, true
		}
	}
	return tlsconf.CRL{}, false
}

// CheckCRLs returns an error if a revocation list has expired or is due for renewal.
func CheckCRLs(s *tlsconf.Source) error {
	if l, due := expiringCRL(s); due && time.Now().Before(l.NextUpdate) {
		return fmt.Errorf("the revocation list of %q expires at %s; %s", l.Issuer, l.NextUpdate.Format(time.RFC3339), renewCRL)
	}
	return s.Outdated()
}

func (c *Live) crlAlarms(listener string) []apitypes.Alarm {
	all := c.crlExpiryAlarms(listener)
	if c.current.Load().KeepsPreviousCRL() {
		until := "the broker restarts"
		if c.savedCRLs != "" {
			until = "you delete " + c.savedCRLs + " and restart"
		}
		all = append(all, apitypes.Alarm{
			Name: "revocation_list_outdated", Subject: listener, Help: "install the CA's current list in crl_file",
			Text: "the revocation list of listener " + listener + " was replaced by an older or expired one; the previous list applies until " + until,
		})
	}
	return all
}

func (c *Live) crlExpiryAlarms(listener string) []apitypes.Alarm {
	l, due := expiringCRL(c.current.Load().Source)
	if !due {
		return nil
	}
	expired, format := time.Now().After(l.NextUpdate), "the revocation list of listener %s expires at %s; clients with certificates from %q will then be refused"
	if expired {
		format = "the revocation list of listener %s expired at %s; clients with certificates from %q are refused"
	}
	text := fmt.Sprintf(format, listener, l.NextUpdate.Format(time.RFC3339), l.Issuer)
	return []apitypes.Alarm{{Name: "revocation_list", Subject: listener, Critical: expired, Text: text, Help: renewCRL}}
}

func (c *Live) collectCRL(metrics chan<- prometheus.Metric, listener string) {
	if lists := c.current.Load().CRLs(); len(lists) > 0 {
		metrics <- prometheus.MustNewConstMetric(crlRemaining, prometheus.GaugeValue, time.Until(lists[0].NextUpdate).Seconds(), listener)
	}
}
