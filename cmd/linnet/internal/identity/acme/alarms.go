package acme

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	protocol "github.com/mholt/acmez/v3/acme"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	// rootAlarmPeriod is how long the alarm stays active after a change of the root.
	rootAlarmPeriod = 7 * 24 * time.Hour
	firstOrderTime  = 30 * time.Second // how long a listener may lack a certificate without an alarm
	maxErrorLength  = 700              // in an alarm; the CA's response can be a whole web page
)

// Alarms reports failing orders, changed roots, and a state that cannot be saved.
func (m *Manager) Alarms() []apitypes.Alarm { return m.alarmsAt(time.Now()) }

func (m *Manager) alarmsAt(now time.Time) (all []apitypes.Alarm) {
	v := m.view()
	for _, r := range v.requests {
		e := v.state.Certificates[r.id]
		if alarm, failing := m.orderAlarm(r, e, now); failing {
			all = append(all, alarm)
		}
		if e != nil && now.Before(e.RootChange.At.Add(rootAlarmPeriod)) && !e.RootChange.acceptedBy(r) {
			all = append(all, rootAlarm(r, e))
		} else if e != nil && e.hasNoPreferredChain(r) {
			all = append(all, chainAlarm(r, e.Current))
		}
	}
	if err := m.status.saveError(); err != nil {
		all = append(all, apitypes.Alarm{
			Name: "acme", Text: "the ACME account and certificates cannot be saved, and would be lost at a restart: " + err.Error(),
			Help: "free disk space, and make the data directory writable",
		})
	}
	return all
}

func (r *Request) subject() string { return r.names() + " (" + r.KeyType + ")" }

func (m *Manager) orderAlarm(r *Request, e *entry, now time.Time) (alarm apitypes.Alarm, failing bool) {
	err := m.status.progressOf(r).err
	help := advice(r, err) + "; then run linnet reload to retry"
	if unbound := m.status.bindError(r.HTTPAddress); unbound != nil && r.Challenge() == config.HTTP01 {
		err, help = unbound, "free the port and allow the broker to bind it (CAP_NET_BIND_SERVICE), or forward port 80 to another http_address"
	}
	v := m.view()
	if served := v.serving(r); err == nil && now.Sub(v.since) > firstOrderTime && (served == nil || now.After(served.Current.expires())) {
		err, help = errors.New("the order has not finished, and TLS clients cannot connect until it does"), "wait for dns_wait and the CA; this alarm shows the error if the order fails"
	}
	if err == nil {
		return alarm, false
	}
	alarm = apitypes.Alarm{Name: "acme", Subject: r.subject(), Critical: e == nil || now.After(e.Current.expires()), Help: help}
	problem := "cannot be obtained"
	if e != nil {
		problem = "is valid until " + formatTime(e.Current.expires()) + " and cannot be renewed"
	}
	alarm.Text = fmt.Sprintf("the certificate for %s %s: %.*s", r.names(), problem, maxErrorLength, strings.Join(strings.Fields(err.Error()), " "))
	return alarm, true
}

func rootAlarm(r *Request, e *entry) apitypes.Alarm {
	verb, c := "changed", e.RootChange
	if e.Next != nil {
		verb = "will change"
	}
	return apitypes.Alarm{
		Name: "acme_root", Subject: r.subject(),
		Text: fmt.Sprintf("the root CA of the certificate for %s %s from %q to %q on %s", r.names(), verb, c.From, c.To, formatTime(c.At)),
		Help: fmt.Sprintf("install the new root on devices that trust only the old one; then set preferred_chain: %q to accept it", c.To),
	}
}

// chainAlarm reports a preferred_chain that matches no chain.
func chainAlarm(r *Request, c *certificate) apitypes.Alarm {
	var roots []string
	offered, _ := c.withEachChain() // they were parsed before they were stored
	for _, other := range offered {
		roots = append(roots, other.rootName())
	}
	return apitypes.Alarm{
		Name: "acme_root", Subject: r.subject(), Help: fmt.Sprintf("set preferred_chain to one of %q, or remove it", roots),
		Text: fmt.Sprintf("the CA offered no chain to %q for %s, so the root is %q", r.PreferredChain, r.names(), c.rootName()),
	}
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

// advice returns the most likely fix for a failed order.
func advice(r *Request, err error) string {
	switch problemType(err) {
	case protocol.ProblemTypeRateLimited:
		return "wait for the CA's rate limit, and keep the data directory across restarts"
	case protocol.ProblemTypeExternalAccountRequired:
		return "set eab_key_id and eab_hmac_key to the values from the CA"
	case protocol.ProblemTypeRejectedIdentifier, protocol.ProblemTypeUnsupportedIdentifier, protocol.ProblemTypeCAA:
		return "list only domains that this CA issues certificates for, and check their CAA records"
	case protocol.ProblemTypeInvalidContact, protocol.ProblemTypeUnsupportedContact:
		return "correct the email setting"
	}
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "set ca_file to the CA of the server at directory_url, and check the system clock"
	case isUnreachable(err):
		return "check directory_url, and that this host can connect to it"
	case errors.Is(err, errAccount):
		return "check the account at the CA; a new account may need a new eab_key_id and eab_hmac_key"
	case errors.Is(err, errResumable), errors.Is(err, errMustWait), errors.Is(err, errOrderEnded), problemType(err) == protocol.ProblemTypeServerInternal:
		return "check the CA's status, or wait for the next automatic attempt"
	case errors.Is(err, errClock):
		return errClock.Error()
	case r.Challenge() == config.DNS01:
		return "check that dns_command creates the TXT record, and that dns_wait is long enough"
	case r.Challenge() == config.TLSALPN01:
		return "check that each domain resolves to this broker, and that port 443 reaches one of its TLS listeners"
	}
	return "check that each domain resolves to this broker, and that port 80 reaches " + r.HTTPAddress
}
