package alarms

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"slices"
	"strings"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/linnetmq/linnet/internal/loopback"
)

// implicitTLSPort is where TLS begins before SMTP does (RFC 8314, 3.3).
const implicitTLSPort = "465"

var (
	errNoSTARTTLS = errors.New("the mail server does not offer STARTTLS, which is required except on localhost: " +
		"set alarms.mail.server to a port with TLS, usually 587 or 465")
	errNoMechanism = errors.New("the mail server offers no supported authentication mechanism")
	errMailLogin   = errors.New("log in to the mail server")
)

// submit sends a mail, and returns what deliver does. A server on localhost is first tried without TLS, and
// again with STARTTLS if it insists.
func (m *mailer) submit(ctx context.Context, msg *mail.Msg, to []string) (refused map[string]error, err error) {
	for _, requireTLS := range []bool{false, true} {
		var canUpgrade bool
		err = m.withSession(ctx, requireTLS, func(session *smtp.Client, host string) (err error) {
			if _, secure := session.TLSConnectionState(); !secure {
				canUpgrade, _ = session.Extension("STARTTLS")
			}
			if err = m.logIn(session, host); err == nil {
				refused, err = transact(session, msg, to)
			}
			return err
		})
		if !canUpgrade || !mayNeedTLS(err) {
			break
		}
	}
	return refused, err
}

// mayNeedTLS reports whether an error is one with which a server demands STARTTLS: it withholds its login
// mechanisms (RFC 4954, 4), or replies 530 (RFC 3207, 4) or 538 (RFC 4954, 6).
func mayNeedTLS(err error) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	return errors.Is(err, errNoMechanism) || ok && (reply.Code == 530 || reply.Code == 538)
}

// withSession calls use with a session that has TLS, or is to localhost. The connection is closed when
// use returns or ctx ends.
func (m *mailer) withSession(ctx context.Context, localTLS bool, use func(session *smtp.Client, host string) error) error {
	host, port, err := net.SplitHostPort(m.config.Server)
	if err != nil {
		return err
	}
	conn, err := m.dial(ctx, "tcp", m.config.Server)
	if err != nil {
		return err
	}
	hangUp := func() { _ = conn.Close() } // the mail is sent, or there is an error already
	defer hangUp()
	defer context.AfterFunc(ctx, hangUp)() // the library takes no context

	local := loopback.Host(host) && loopback.End(conn.RemoteAddr()) // DNS may resolve a name under localhost to any address
	config := m.secure.Clone()
	config.ServerName = host
	var session *smtp.Client
	if port == implicitTLSPort {
		session, err = sendEHLO(tls.Client(conn, config), host)
	} else if session, err = sendEHLO(conn, host); err == nil && (!local || localTLS) {
		config.InsecureSkipVerify = local //nolint:gosec // a local server is trusted even without TLS
		err = startTLS(session, config)
	}
	if err == nil {
		err = use(session, host)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		if session == nil && port != implicitTLSPort {
			err = fmt.Errorf("%w; if the server expects implicit TLS, use port %s", err, implicitTLSPort)
		}
		return fmt.Errorf("the mail server did not respond within %v: %w", sendTimeout, err)
	}
	return explainCertificate(err)
}

// sendEHLO reads the server's greeting and sends EHLO.
func sendEHLO(conn net.Conn, host string) (*smtp.Client, error) {
	name, err := os.Hostname()
	if err != nil {
		return nil, fmt.Errorf("get the host name for EHLO: %w", err)
	}
	session, err := smtp.NewClient(conn, host)
	if err == nil {
		err = session.Hello(name)
	}
	if err != nil {
		return nil, fmt.Errorf("SMTP handshake: %w", err)
	}
	return session, nil
}

func startTLS(session *smtp.Client, config *tls.Config) error {
	if offered, _ := session.Extension("STARTTLS"); !offered {
		return errNoSTARTTLS
	}
	if err := session.StartTLS(config); err != nil {
		return fmt.Errorf("STARTTLS: %w", err)
	}
	return nil
}

// explainCertificate adds the remedy to the error of a certificate that does not verify.
func explainCertificate(err error) error {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w: alarms.mail.server must be a name in the certificate, and the system must trust its CA", err)
	}
	return err
}

// logIn uses the strongest mechanism that the server offers, if there is a username. The session has TLS or
// is local, so the mechanism may be one that sends the password itself.
func (m *mailer) logIn(session *smtp.Client, host string) error {
	if m.config.Username == "" {
		return nil
	}
	_, names := session.Extension("AUTH")
	has := func(name string) bool { return slices.Contains(strings.Fields(strings.ToUpper(names)), name) }
	state, secure := session.TLSConnectionState()
	user, password := m.config.Username, m.password
	var auth smtp.Auth
	switch {
	case secure && has("SCRAM-SHA-256-PLUS"):
		auth = smtp.ScramSHA256PlusAuth(user, password, &state)
	case has("SCRAM-SHA-256"):
		auth = smtp.ScramSHA256Auth(user, password)
	case secure && has("SCRAM-SHA-1-PLUS"):
		auth = smtp.ScramSHA1PlusAuth(user, password, &state)
	case has("SCRAM-SHA-1"):
		auth = smtp.ScramSHA1Auth(user, password)
	case has("CRAM-MD5"):
		auth = smtp.CRAMMD5Auth(user, password)
	case has("PLAIN"):
		auth = smtp.PlainAuth("", user, password, host, !secure)
	case has("LOGIN"):
		auth = smtp.LoginAuth(user, password, host, !secure)
	default:
		return fmt.Errorf("%w (it offers %q); if it does not require authentication, remove alarms.mail.username", errNoMechanism, names)
	}
	if err := session.Auth(auth); err != nil {
		return fmt.Errorf("%w: %w", errMailLogin, err)
	}
	return nil
}

// transact is the mail transaction of mailer.deliver. The library's own gives up after any refused recipient.
func transact(session *smtp.Client, msg *mail.Msg, to []string) (refused map[string]error, err error) {
	from, err := msg.GetSender(false)
	if err == nil {
		err = session.Mail(from)
	}
	if err != nil {
		return nil, fmt.Errorf("sender %s: %w", from, err)
	}
	refused = map[string]error{}
	var all []error
	for _, recipient := range to {
		if err := addRecipient(session, recipient); err != nil {
			refused[recipient] = fmt.Errorf("recipient %s: %w", recipient, err)
			all = append(all, refused[recipient])
		}
	}
	if len(all) == len(to) {
		return nil, errors.Join(all...)
	}
	body, err := session.Data()
	if err == nil {
		_, err = msg.WriteTo(body)
	}
	if err == nil {
		if err = body.Close(); isPermanent(err) { // its size, or a spam filter
			err = fmt.Errorf("%w: %w", errContentRefused, err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("send email: %w", err)
	}
	_ = session.Quit() // the server has the mail
	return refused, nil
}

// addRecipient sends RCPT for an address that may have a display name.
func addRecipient(session *smtp.Client, recipient string) error {
	parsed := mail.NewMsg()
	if err := parsed.To(recipient); err != nil {
		return err
	}
	addresses, err := parsed.GetRecipients()
	if err != nil {
		return err
	}
	return session.Rcpt(addresses[0])
}
