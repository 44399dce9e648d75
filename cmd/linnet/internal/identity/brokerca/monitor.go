package brokerca

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	// A scan reads all users. While an alarm is active, there is one after each checkInterval, so that it clears soon.
	scanInterval = time.Hour
	// A scan is followed by a pause of a second, plus scanBackoff times its duration.
	scanBackoff = 20
	// maximumNamed is how many users an alarm names.
	maximumNamed = 5
)

// userList counts users, which are added in order, and keeps the first names.
type userList struct {
	count  int
	quoted []string
	last   string
}

func (l *userList) add(name string) {
	if name == l.last {
		return
	}
	l.count, l.last = l.count+1, name
	if l.count <= maximumNamed {
		l.quoted = append(l.quoted, strconv.Quote(name))
	}
}

func (l *userList) text() string {
	if l.count > maximumNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(l.quoted, ", "), l.count-maximumNamed)
	}
	return strings.Join(l.quoted, ", ")
}

// scanResult counts the certificates. It omits those of disabled users, and expiring ones that have been replaced.
type scanResult struct {
	valid, expiring, expired   int
	first                      string // the user whose certificate ends first, among the last two
	firstEnd                   time.Time
	expiredUsers, refusedUsers userList
}

func (r *scanResult) add(u *userdb.User, logins *loginLog) {
	for _, cert := range u.Certificates {
		switch {
		case u.Disabled:
			continue
		case !isExpiring(cert):
			r.valid++
			continue
		case isReplaced(u, cert, logins.lastUse(u.Name)):
			continue
		case time.Now().After(cert.Expires):
			r.expired++
			r.expiredUsers.add(u.Name)
		default:
			r.expiring++
		}
		if r.first == "" || cert.Expires.Before(r.firstEnd) {
			r.first, r.firstEnd = u.Name, cert.Expires
		}
	}
}

// monitor has the result of the last scan.
type monitor struct {
	last   atomic.Pointer[scanResult] // nil before the first scan
	wanted chan struct{}              // has room for one request
}

// rescan requests a scan.
func (m *monitor) rescan() {
	select {
	case m.wanted <- struct{}{}:
	default:
	}
}

// watch scans until ctx is done.
func (s *Service) watch(ctx context.Context) {
	for ctx.Err() == nil {
		began, interval := time.Now(), checkInterval
		if r, err := s.scan(ctx); err == nil { // the store has its own alarm
			s.monitor.last.Store(r)
			if r.first == "" && r.refusedUsers.count == 0 {
				interval = scanInterval
			}
		}
		retry.Wait(ctx.Done(), time.Second+scanBackoff*time.Since(began))
		select {
		case <-ctx.Done():
		case <-s.monitor.wanted:
		case <-time.After(interval):
		}
	}
}

func (s *Service) scan(ctx context.Context) (*scanResult, error) {
	r := new(scanResult)
	if _, err := s.CA.Certificate(); errors.Is(err, authority.ErrNoCA) {
		return r, nil
	}
	err := s.eachLockout(ctx, "", "", func(l *lockout) bool {
		if l.isAccidental() {
			r.refusedUsers.add(l.Username)
		}
		return true
	})
	if db := s.Users(); db != nil && err == nil {
		err = db.EachCertificateUser(ctx, userdb.Query{}, func(u *userdb.User) bool {
			r.add(u, s.logins)
			return true
		})
	}
	return r, err
}

// Alarms reports the devices that are locked out or soon will be, and the problems of the CA.
func (s *Service) Alarms() []apitypes.Alarm {
	all, r := s.caAlarms(), cmp.Or(s.monitor.last.Load(), new(scanResult))
	if r.first != "" {
		a := apitypes.Alarm{
			Name: "device_certificates",
			Text: fmt.Sprintf("device certificates are running out (%d soon, %d expired); the first is that of user %q, on %s", r.expiring, r.expired, r.first, r.firstEnd.Format(time.DateOnly)),
			Help: "linnet certs list --expiring lists them; issue and install new ones, and let the old ones expire; if a device is retired, revoke its certificate",
		}
		if r.expiredUsers.count > 1 {
			a.Text += "; expired: " + r.expiredUsers.text()
		}
		if s.proxyWarnings(caller{}) != nil {
			a.Help += "; behind a proxy, also revoke the old ones, but only after they have expired"
		}
		all = append(all, a)
	}
	if r.refusedUsers.count > 0 {
		all = append(all, apitypes.Alarm{
			Name: "devices_locked_out", Text: "devices are refused although their certificates were not revoked: " + r.refusedUsers.text(),
			Help: "linnet certs refused shows why; readmit them with linnet certs readmit, replace expired certificates, or revoke those that should stay out",
		})
	}
	return all
}

var (
	certificatesDesc = prometheus.NewDesc("linnet_device_certificates",
		"Unrevoked certificates from the broker's CA whose users are enabled, by state: valid, expiring or expired.", []string{"state"}, nil)
	lockedOutDesc  = prometheus.NewDesc("linnet_devices_locked_out", "Users whose certificate from the broker's CA is refused although it was not revoked.", nil, nil)
	operationsDesc = prometheus.NewDesc("linnet_device_certificate_operations_total",
		"Certificates that the broker's CA has issued, revoked or readmitted, by operation.", []string{"operation"}, nil)
)

// Describe sends the descriptions.
func (*Service) Describe(c chan<- *prometheus.Desc) {
	c <- certificatesDesc
	c <- lockedOutDesc
	c <- operationsDesc
}

// Collect sends the metrics.
func (s *Service) Collect(metrics chan<- prometheus.Metric) {
	if c := s.monitor.last.Load(); c != nil {
		for state, n := range map[string]int{"valid": c.valid, "expiring": c.expiring, "expired": c.expired} {
			metrics <- prometheus.MustNewConstMetric(certificatesDesc, prometheus.GaugeValue, float64(n), state)
		}
		metrics <- prometheus.MustNewConstMetric(lockedOutDesc, prometheus.GaugeValue, float64(c.refusedUsers.count))
	}
	metrics <- prometheus.MustNewConstMetric(operationsDesc, prometheus.CounterValue, float64(s.issued.Load()), "issue")
	metrics <- prometheus.MustNewConstMetric(operationsDesc, prometheus.CounterValue, float64(s.revoked.Load()), "revoke")
	metrics <- prometheus.MustNewConstMetric(operationsDesc, prometheus.CounterValue, float64(s.readmitted.Load()), "readmit")
}

var _ prometheus.Collector = (*Service)(nil)
