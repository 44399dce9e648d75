package alarms

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/textproto"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wneessen/go-mail"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// mailer sends notifications by email. A recipient that the server refuses does not keep them from the
// others (RFC 5321, 3.3). It belongs to the goroutine of its channel.
type mailer struct {
	config   *config.Mail
	password string
	broker   string
	dial     func(ctx context.Context, network, address string) (net.Conn, error)
	secure   *tls.Config

	refusals []error              // of single recipients, for followUp to report
	deferred map[string]*deferral // by recipient
	rejected atomic.Int64         // recipients that were refused permanently in the last mail that reached anyone
}

// deferral has the alarms for a recipient that the server has refused temporarily.
type deferral struct {
	alarms  []apitypes.Alarm
	backoff retry.Backoff
	due     time.Time
}

// maxDeferred is how many alarms are kept, in memory, for such a recipient.
const maxDeferred = 2 * maxEnded

func newMailer(cfg *config.Mail, broker string) (*mailer, error) {
	password, err := cfg.Password.Reveal()
	if err != nil {
		return nil, fmt.Errorf("alarms.mail.password: %w", err)
	}
	secure, err := cfg.TLS.Load()
	if err != nil {
		return nil, fmt.Errorf("alarms.mail.%w", err)
	}
	return &mailer{config: cfg, secure: secure, password: password, broker: broker, dial: new(net.Dialer).DialContext, deferred: map[string]*deferral{}}, nil
}

// send returns an error only if nobody has received the mail.
func (m *mailer) send(ctx context.Context, changes []apitypes.Alarm) error {
	to := slices.DeleteFunc(slices.Clone(m.config.To), func(recipient string) bool { return m.deferred[recipient] != nil })
	refused, err := m.deliver(ctx, to, changes)
	if err != nil {
		if errors.Is(err, errContentRefused) {
			return err
		}
		return errors.Join(err, withoutCause(m.followUp(ctx))) // or a deferred recipient would wait for as long as all others are refused
	}
	m.countRejected(refused)
	for recipient, err := range refused {
		if m.refusals = append(m.refusals, err); !isPermanent(err) {
			d := &deferral{backoff: retry.Backoff{First: interval, Longest: 10 * time.Minute}}
			d.due, m.deferred[recipient] = time.Now().Add(d.backoff.Next()), d
		}
	}
	for recipient, d := range m.deferred {
		if d.alarms = append(d.alarms, changes...); len(d.alarms) > maxDeferred {
			m.refusals = append(m.refusals, fmt.Errorf("more than %d alarms are queued for %s: dropping the oldest", maxDeferred, recipient))
			d.alarms = d.alarms[len(d.alarms)-maxDeferred:]
		}
	}
	return nil
}

// followUp retries the recipients that are due, and reports those that were refused since its last call.
func (m *mailer) followUp(ctx context.Context) error {
	all := m.refusals
	m.refusals = nil
	for _, recipient := range slices.Sorted(maps.Keys(m.deferred)) {
		d := m.deferred[recipient]
		if time.Now().Before(d.due) {
			continue
		}
		_, err := m.deliver(ctx, []string{recipient}, d.alarms)
		if all, d.due = append(all, err), time.Now().Add(d.backoff.Next()); err == nil || isPermanent(err) && !errors.Is(err, errContentRefused) {
			delete(m.deferred, recipient)
		}
	}
	return errors.Join(all...)
}

// withoutCause keeps the refusal of an earlier mail from being taken for that of the current one.
func withoutCause(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(err.Error())
}

// test sends a mail to all recipients, without retries. Any goroutine may call it.
func (m *mailer) test(ctx context.Context, changes []apitypes.Alarm) error {
	refused, err := m.deliver(ctx, m.config.To, changes)
	if err == nil {
		m.countRejected(refused)
	}
	return errors.Join(append(slices.Collect(maps.Values(refused)), err)...)
}

// isPermanent reports whether an error is a 5yz reply (RFC 5321, 4.2.1).
func isPermanent(err error) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	return ok && reply.Code >= 500
}

// deliver sends one mail, and returns why the server has refused some of the recipients. It returns an
// error if it has refused all.
func (m *mailer) deliver(ctx context.Context, to []string, changes []apitypes.Alarm) (refused map[string]error, err error) {
	msg := mail.NewMsg()
	if err := errors.Join(msg.From(m.config.From), msg.To(m.config.To...)); err != nil {
		return nil, err
	}
	msg.Subject(headline(m.broker, changes))
	msg.SetDate()
	msg.SetMessageID()
	msg.SetBodyString(mail.TypeTextPlain, report(changes))
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return m.submit(ctx, msg, to)
}

// countRejected records the result of a mail that has reached somebody.
func (m *mailer) countRejected(refused map[string]error) {
	var n int64
	for _, err := range refused {
		if isPermanent(err) {
			n++
		}
	}
	m.rejected.Store(n)
}
