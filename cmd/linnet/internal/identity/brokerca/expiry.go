package brokerca

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest"
)

const (
	warningPeriod   = 30 * 24 * time.Hour
	expiredPeriod   = 7 * 24 * time.Hour       // how long an expired certificate still counts
	caWarningPeriod = 2 * 365 * 24 * time.Hour // replacing a CA means updating every device
	// A scan reads all users. While the alarm is active, there is one after each checkInterval, so that it clears soon.
	scanInterval = time.Hour
)

// isExpiring reports whether a certificate is near or past its end. A short-lived one is so only in its last quarter.
func isExpiring(c userdb.Certificate) bool {
	return time.Until(c.Expires) < min(warningPeriod, c.Expires.Sub(c.Issued)/4)
}

func isLongExpired(c userdb.Certificate) bool { return time.Since(c.Expires) > expiredPeriod }

// scanResult counts the certificates, but omits those of disabled users.
type scanResult struct {
	at                       time.Time
	valid, expiring, expired int
	first                    string // the user whose certificate ends first, among the last two
	firstEnd                 time.Time
}

func (c *scanResult) add(u *userdb.User) bool {
	for _, cert := range u.Certificates {
		switch {
		case u.Disabled, isLongExpired(cert):
			continue
		case !isExpiring(cert):
			c.valid++
			continue
		case time.Now().After(cert.Expires):
			c.expired++
		default:
			c.expiring++
		}
		if c.first == "" || cert.Expires.Before(c.firstEnd) {
			c.first, c.firstEnd = u.Name, cert.Expires
		}
	}
	return true
}

type expiryMonitor struct {
	last  atomic.Pointer[scanResult] // nil before the first scan
	stale atomic.Bool
}

func (s *Service) scanIfDue(ctx context.Context) {
	m := &s.expiry
	if last := m.last.Load(); !m.stale.Swap(false) && last != nil && last.first == "" && time.Since(last.at) < scanInterval {
		return
	}
	c := &scanResult{at: time.Now()}
	db := s.Users()
	if _, err := s.CA.Certificate(); !errors.Is(err, authority.ErrNoCA) && db != nil {
		if err := db.EachCertificateUser(ctx, userdb.Query{}, c.add); err != nil {
			m.stale.Store(true) // the store has its own alarm
			return
		}
	}
	m.last.Store(c)
}

// Alarms reports the device certificates that expire soon, and the end of the CA.
func (s *Service) Alarms() (all []rest.Alarm) {
	if c := s.expiry.last.Load(); c != nil && c.first != "" {
		revoke := "then revoke the old ones"
		if s.proxyWarnings() != nil {
			revoke = "revoke the old ones only after they have expired, because a proxy cannot tell them apart"
		}
		all = append(all, rest.Alarm{
			Name: "device_certificates",
			Text: fmt.Sprintf("device certificates are running out (%d soon, %d expired); the first is that of user %q, on %s", c.expiring, c.expired, c.first, c.firstEnd.Format(time.DateOnly)),
			Help: "issue and install new certificates, and " + revoke + "; linnet certs list --expiring lists them",
		})
	}
	if served := s.Listeners.Internal(); served != nil && time.Until(served.Root.NotAfter) < caWarningPeriod {
		all = append(all, rest.Alarm{
			Name: "broker_ca", Critical: time.Now().After(served.Root.NotAfter), Text: "the broker's CA is valid only until " + served.Root.NotAfter.Format(time.DateOnly),
			Help: "check the system clock; if it is correct, move the listeners and devices to another CA",
		})
	}
	return all
}

var (
	certificatesDesc = prometheus.NewDesc("linnet_device_certificates",
		"Unrevoked certificates from the broker's CA whose users are enabled, by state: valid, expiring or expired.", []string{"state"}, nil)
	operationsDesc = prometheus.NewDesc("linnet_device_certificate_operations_total",
		"Certificates that the broker's CA has issued or revoked, by operation.", []string{"operation"}, nil)
)

// Describe sends the descriptions.
func (*Service) Describe(c chan<- *prometheus.Desc) {
	c <- certificatesDesc
	c <- operationsDesc
}

// Collect sends the metrics.
func (s *Service) Collect(metrics chan<- prometheus.Metric) {
	if c := s.expiry.last.Load(); c != nil {
		for state, n := range map[string]int{"valid": c.valid, "expiring": c.expiring, "expired": c.expired} {
			metrics <- prometheus.MustNewConstMetric(certificatesDesc, prometheus.GaugeValue, float64(n), state)
		}
	}
	metrics <- prometheus.MustNewConstMetric(operationsDesc, prometheus.CounterValue, float64(s.issued.Load()), "issue")
	metrics <- prometheus.MustNewConstMetric(operationsDesc, prometheus.CounterValue, float64(s.revoked.Load()), "revoke")
}

var _ prometheus.Collector = (*Service)(nil)
