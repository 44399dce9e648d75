package alarms

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testcert"
)

var (
	mailCA          = testcert.Authority("mail")
	mailCertificate = mailCA.Issue(testcert.ForHosts("mail.example", "localhost"))
	selfSigned      = (*testcert.Certificate)(nil).Issue(testcert.ForHosts("mail.example", "localhost"))
)

// submissionServer is an SMTP server with TLS (RFC 3207, RFC 8314) and logins (RFC 4954). It refuses the
// recipient gone@x.
type submissionServer struct {
	implicitTLS   bool
	certificate   *testcert.Certificate // nil means mailCertificate
	plain, secure string                // the extensions that it offers without and with TLS, separated by commas
	replies       map[string]string     // by command, while there is no TLS
	hangsAt       string                // a command, "greeting", "handshake" or "."
	hanging       func()                // called when it begins to hang; may be nil

	events []string // handshakes, logins, accepted recipients and mails
}

// smtpConn is a connection of a submissionServer.
type smtpConn struct {
	*submissionServer
	conn net.Conn
	text *textproto.Conn
}

func (s *submissionServer) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	c := &smtpConn{s, conn, textproto.NewConn(conn)}
	if s.implicitTLS && !c.handshake() || c.hangs("greeting") {
		return
	}
	for reply := "220 mail"; reply != ""; {
		line := c.ask(reply)
		command, argument, _ := strings.Cut(line, " ")
		if command == "STARTTLS" && s.replies[command] == "" {
			if c.say("220 ready"); !c.handshake() {
				return
			}
			command, argument, _ = strings.Cut(c.read(), " ")
		}
		if command == "" || c.hangs(command) {
			return
		}
		reply = c.handle(command, argument)
	}
}

func (c *smtpConn) say(reply string) { _ = c.text.PrintfLine("%s", reply) }

func (c *smtpConn) read() string {
	line, _ := c.text.ReadLine()
	return line
}

func (c *smtpConn) ask(reply string) string {
	c.say(reply)
	return c.read()
}

// hangs stays silent until the client closes the connection, if this is the step for that.
func (c *smtpConn) hangs(step string) bool {
	if c.hangsAt != step {
		return false
	}
	if c.hanging != nil {
		c.hanging()
	}
	_, _ = io.Copy(io.Discard, c.conn)
	return true
}

func (c *smtpConn) handshake() bool {
	secure := tls.Server(c.conn, &tls.Config{Certificates: []tls.Certificate{cmp.Or(c.certificate, mailCertificate).TLS()}})
	if c.hangs("handshake") || secure.Handshake() != nil {
		return false
	}
	c.conn, c.text, c.events = secure, textproto.NewConn(secure), append(c.events, "TLS")
	return true
}

// handle returns the reply to a command, "" if there is none.
func (c *smtpConn) handle(command, argument string) string {
	extensions := c.secure
	if _, secure := c.conn.(*tls.Conn); !secure {
		if extensions = c.plain; c.replies[command] != "" {
			return c.replies[command]
		}
	}
	switch command {
	case "EHLO":
		return strings.ReplaceAll(strings.TrimSuffix("250-mail,"+extensions, ","), ",", "\r\n250-") + "\r\n250 SIZE"
	case "AUTH":
		return c.logIn(argument)
	case "RCPT":
		if argument == "TO:<gone@x>" {
			return "550 unknown"
		}
		c.events = append(c.events, argument)
	case "DATA":
		c.say("354 continue")
		if _, err := c.text.ReadDotBytes(); err != nil || c.hangs(".") {
			return ""
		}
		c.events = append(c.events, "mail")
	case "*":
		return "501 canceled"
	case "QUIT":
		return "221 bye"
	}
	return "250 ok"
}

func (c *smtpConn) logIn(argument string) string {
	decode := func(s string) string {
		b, _ := base64.StdEncoding.DecodeString(s)
		return string(b)
	}
	mechanism, response, _ := strings.Cut(argument, " ")
	login := strings.ReplaceAll(decode(response), "\x00", " ")
	if mechanism == "LOGIN" {
		login = " " + decode(c.ask("334 VXNlcm5hbWU6")) + " " + decode(c.ask("334 UGFzc3dvcmQ6"))
	}
	if c.events = append(c.events, mechanism+login); login != " ann secret" {
		return "535 wrong password"
	}
	return "235 ok"
}

func mailerFor(t *testing.T, server, username, password string) *mailer {
	t.Helper()
	caFile, _ := mailCA.Write(t.TempDir(), "ca")
	m, err := newMailer(&config.Mail{Server: server, TLS: config.ClientTLS{CAFile: caFile}, From: "linnet@x", To: []string{"gone@x", "bob@x"}, Username: username}, "box")
	if err != nil {
		t.Fatal(err)
	}
	m.password = password
	return m
}

// remoteConn is a connection that appears to lead to another host.
type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

func TestMailTLSAndLogin(t *testing.T) {
	t.Parallel()
	const (
		sent      = "TO:<bob@x>, mail"
		plain     = "PLAIN ann secret, " + sent
		untrusted = "the system must trust its CA"
		offers    = "STARTTLS,AUTH LOGIN PLAIN"
	)
	otherName := mailCA.Issue(testcert.ForHosts("other.example"))
	type s = submissionServer
	for _, tt := range []struct {
		name, address    string
		server           s
		events, err      string
		password         string // "" means the right one
		noLogin, foreign bool
	}{
		{name: "STARTTLS and PLAIN", address: "mail.example:587", server: s{plain: "STARTTLS", secure: "AUTH LOGIN PLAIN"}, events: "TLS, " + plain},
		{name: "STARTTLS and LOGIN", address: "mail.example:587", server: s{plain: offers, secure: "AUTH LOGIN"}, events: "TLS, LOGIN ann secret, " + sent},
		{name: "STARTTLS without a login", address: "mail.example:25", server: s{plain: "STARTTLS"}, noLogin: true, events: "TLS, " + sent},
		{name: "465 and PLAIN", address: "mail.example:465", server: s{implicitTLS: true, secure: "AUTH PLAIN"}, events: "TLS, " + plain},
		{name: "465 and LOGIN", address: "mail.example:465", server: s{implicitTLS: true, secure: "AUTH XOAUTH2 LOGIN"}, events: "TLS, LOGIN ann secret, " + sent},
		{name: "wrong password", address: "mail.example:587", server: s{plain: offers, secure: "AUTH PLAIN"}, password: "x", events: "TLS, PLAIN ann x", err: "log in to the mail server: 535"},
		{name: "no mechanism", address: "mail.example:587", server: s{plain: offers, secure: "AUTH XOAUTH2"}, events: "TLS", err: `it offers "XOAUTH2"`},

		{name: "STARTTLS and an unknown CA", address: "mail.example:587", server: s{plain: offers, certificate: selfSigned}, err: untrusted},
		{name: "STARTTLS and another name", address: "mail.example:587", server: s{plain: offers, certificate: otherName}, err: untrusted},
		{name: "465 and an unknown CA", address: "mail.example:465", server: s{implicitTLS: true, certificate: selfSigned}, err: untrusted},
		{name: "465 and another name", address: "mail.example:465", server: s{implicitTLS: true, certificate: otherName}, err: untrusted},
		{name: "465 without TLS", address: "mail.example:465", server: s{plain: offers}, err: "does not look like a TLS handshake"},
		{name: "no STARTTLS", address: "mail.example:587", server: s{plain: "AUTH PLAIN"}, err: "does not offer STARTTLS"},
		{name: "no STARTTLS and no login", address: "mail.example:25", noLogin: true, err: "does not offer STARTTLS"},
		{name: "STARTTLS is refused", address: "mail.example:587", server: s{plain: offers, replies: map[string]string{"STARTTLS": "454 not now"}}, err: "STARTTLS: 454"},

		{name: "localhost skips TLS", address: "localhost:25", server: s{plain: offers}, events: plain},
		{name: "localhost and LOGIN", address: "127.0.0.2:25", server: s{plain: "AUTH LOGIN"}, events: "LOGIN ann secret, " + sent},
		{name: "localhost and a wrong password", address: "localhost:25", server: s{plain: offers}, password: "x", events: "PLAIN ann x", err: "535"},
		{name: "localhost has no mechanism", address: "localhost:25", server: s{plain: "AUTH XOAUTH2"}, err: `it offers "XOAUTH2"`},
		{name: "localhost has a mechanism after TLS", address: "localhost:25", server: s{plain: "STARTTLS,AUTH GSSAPI", secure: "AUTH PLAIN", certificate: selfSigned}, events: "TLS, " + plain},
		{name: "localhost requires TLS to log in", address: "localhost:25", server: s{plain: offers, secure: "AUTH PLAIN", replies: map[string]string{"AUTH": "538 TLS first"}}, events: "TLS, " + plain},
		{name: "localhost requires TLS to send", address: "localhost:25", server: s{plain: offers, replies: map[string]string{"MAIL": "530 TLS first"}}, noLogin: true, events: "TLS, " + sent},
		{name: "localhost and 465", address: "localhost:465", server: s{implicitTLS: true, certificate: selfSigned}, err: untrusted},
		{name: "a name under localhost that leads elsewhere", address: "mail.localhost:25", server: s{plain: "AUTH PLAIN"}, foreign: true, err: "does not offer STARTTLS"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			var serving sync.WaitGroup
			serving.Go(func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					tt.server.serve(conn)
				}
			})
			m := mailerFor(t, tt.address, "ann", cmp.Or(tt.password, "secret"))
			if tt.noLogin {
				m.config.Username = ""
			}
			dial := m.dial
			m.dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
				conn, err := dial(ctx, network, l.Addr().String())
				if tt.foreign {
					conn = remoteConn{conn}
				}
				return conn, err
			}
			err = m.send(t.Context(), []apitypes.Alarm{{Text: "x"}})
			_ = l.Close()
			serving.Wait()
			if (err != nil) != (tt.err != "") || !strings.Contains(fmt.Sprint(err), tt.err) {
				t.Errorf("got the error %v, want %q", err, tt.err)
			}
			if got := strings.Join(tt.server.events, ", "); got != tt.events {
				t.Errorf("the server got %q, want %q", got, tt.events)
			}
			if refusal := m.followUp(t.Context()); err == nil && !strings.Contains(fmt.Sprint(refusal), "gone@x: 550") {
				t.Errorf("the refused recipient is reported as %v", refusal)
			}
		})
	}
}

// Wherever the server hangs, sending ends after the timeout, or at once at a shutdown. No goroutine may remain.
func TestMailServerHangs(t *testing.T) {
	t.Parallel()
	for _, port := range []string{"587", implicitTLSPort} {
		for _, step := range []string{"greeting", "EHLO", "handshake", "AUTH", "MAIL", "RCPT", "DATA", ".", "QUIT"} {
			for ending, want := range map[string]time.Duration{"timeout": sendTimeout, "shutdown": 0} {
				t.Run(port+" "+step+" "+ending, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						ctx, cancel := context.WithCancel(t.Context())
						defer cancel()
						s := &submissionServer{implicitTLS: port == implicitTLSPort, plain: "STARTTLS", secure: "AUTH PLAIN", hangsAt: step}
						if ending == "shutdown" {
							s.hanging = cancel
						}
						m := mailerFor(t, "mail.example:"+port, "ann", "secret")
						m.dial = func(context.Context, string, string) (net.Conn, error) {
							client, server := net.Pipe()
							go s.serve(server)
							return client, nil
						}
						began := time.Now()
						err := m.send(ctx, []apitypes.Alarm{{Text: "x"}})
						if took := time.Since(began); took != want {
							t.Errorf("sending took %v, want %v", took, want)
						}
						if accepted := step == "QUIT"; accepted != (err == nil) {
							t.Errorf("got the error %v", err)
						} else if !accepted && ending == "timeout" && !strings.Contains(err.Error(), "did not respond within 30s") {
							t.Errorf("the error does not name the cause: %v", err)
						}
						wantHint := ending == "timeout" && !s.implicitTLS && (step == "greeting" || step == "EHLO")
						if strings.Contains(fmt.Sprint(err), "use port 465") != wantHint {
							t.Errorf("got the error %v, want a hint at port 465: %v", err, wantHint)
						}
					})
				})
			}
		}
	}
}
