package alarms

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/linnetmq/linnet/internal/loopback"
)

// dial connects to the mail server and logs in. The connection is closed by hangUp, or when ctx ends.
func (m *mailer) dial(ctx context.Context) (session *smtp.Client, hangUp func(), err error) {
	host, port, err := net.SplitHostPort(m.config.Server)
	if err != nil {
		return nil, nil, err
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return nil, nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", m.config.Server)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // the library honors a context only while it dials
	hangUp = func() {
		stop()
		_ = conn.Close() // the mail is sent, or there is an error already
	}
	transport, policy, local := conn, mail.TLSMandatory, false
	if port == "465" {
		transport, policy = tls.Client(conn, &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}), mail.NoTLS
	} else if local = loopback.Host(host); local {
		policy = mail.NoTLS
	}
	options := []mail.Option{
		mail.WithPort(number), mail.WithTimeout(patience), mail.WithTLSPolicy(policy),
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return transport, nil }),
	}
	client, err := mail.NewClient(host, options...)
	if err == nil {
		session, err = client.DialToSMTPClientWithContext(ctx)
	}
	if err == nil && m.config.Username != "" {
		err = m.logIn(session, host, local)
	}
	if err != nil {
		hangUp()
		return nil, nil, err
	}
	return session, hangUp, nil
}

// logIn uses the strongest mechanism that the server offers. The connection has TLS or is local, so
// that may be one that sends the password itself.
func (m *mailer) logIn(session *smtp.Client, host string, local bool) error {
	offered, _ := session.Extension("AUTH")
	if upgrades, _ := session.Extension("STARTTLS"); local && !offered && upgrades { // RFC 4954, 4
		if err := session.StartTLS(&tls.Config{InsecureSkipVerify: true}); err != nil { //nolint:gosec // a local server is trusted even without TLS
			return err
		}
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
		auth = smtp.PlainAuth("", user, password, host, local)
	case has("LOGIN"):
		auth = smtp.LoginAuth(user, password, host, local)
	default:
		return fmt.Errorf("the mail server offers no supported way to log in (it offers %q): if it needs no login, remove alarms.mail.username", names)
	}
	if err := session.Auth(auth); err != nil {
		return fmt.Errorf("log in at the mail server: %w", err)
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
		err = body.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("send the mail: %w", err)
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
