package alarms

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	netmail "net/mail"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// mailServer takes mails as RFC 5321 says, or refuses every sender.
type mailServer struct {
	address string
	mails   chan string
	refuses chan bool // holds the answer to the next sender

	mu       sync.Mutex
	replies  map[string]string // to RCPT, by the command; default 250
	commands []string          // each RCPT that it has accepted
}

func newMailServer(t *testing.T) *mailServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	s := &mailServer{address: l.Addr().String(), mails: make(chan string, 100), refuses: make(chan bool, 100)}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.serve(conn)
		}
	}()
	return s
}

func (s *mailServer) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	say := func(line string) { _, _ = io.WriteString(conn, line+"\r\n") }
	say("220 mail")
	lines := bufio.NewScanner(conn)
	for lines.Scan() {
		switch word, _, _ := strings.Cut(strings.ToUpper(lines.Text()), " "); word {
		case "RCPT":
			say(s.reply(lines.Text()))
		case "MAIL":
			select {
			case <-s.refuses:
				say("451 try again later")
			default:
				say("250 ok")
			}
		case "DATA":
			say("354 go on")
			var mail strings.Builder
			for lines.Scan() && lines.Text() != "." {
				mail.WriteString(lines.Text() + "\r\n")
			}
			s.mails <- mail.String()
			say("250 ok")
		case "QUIT":
			say("221 bye")
			return
		default:
			say("250 ok")
		}
	}
}

func (s *mailServer) reply(command string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if reply := s.replies[command]; reply != "" {
		return reply
	}
	s.commands = append(s.commands, command)
	return "250 ok"
}

// next checks the commands since the last call, and sets how the server continues.
func (s *mailServer) next(t *testing.T, want string, replies map[string]string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := strings.Join(s.commands, ", "); got != want {
		t.Errorf("the server has accepted %q, want %q", got, want)
	}
	s.commands, s.replies = nil, replies
}

func TestMailWithRefusedRecipients(t *testing.T) {
	t.Parallel()
	s := newMailServer(t)
	m, err := newMailer(&config.Mail{Server: s.address, From: "linnet@x", To: []string{"gone@x", "Ann <ann@x>", "busy@x"}}, "box")
	if err != nil {
		t.Fatal(err)
	}
	send := func(text string) error { return m.send(t.Context(), []apitypes.Alarm{{Text: text}}) }
	s.next(t, "", map[string]string{"RCPT TO:<gone@x>": "550 unknown", "RCPT TO:<ann@x>": "451 later", "RCPT TO:<busy@x>": "451 later"})
	if err := send("first"); err == nil {
		t.Fatal("a mail counts as sent that nobody gets")
	}
	s.next(t, "", map[string]string{"RCPT TO:<gone@x>": "550 unknown", "RCPT TO:<busy@x>": "451 later"})
	if err := errors.Join(send("first"), send("second")); err != nil || len(s.mails) != 2 {
		t.Fatalf("%d mails, %v", len(s.mails), err)
	}
	if err := fmt.Sprint(m.followUp(t.Context())); !strings.Contains(err, "gone@x: 550") || !strings.Contains(err, "busy@x: 451") {
		t.Errorf("the log is told %s", err)
	}
	s.next(t, "RCPT TO:<ann@x>, RCPT TO:<ann@x>", nil)
	m.deferred["busy@x"].due = time.Now()
	if err := errors.Join(m.followUp(t.Context()), m.followUp(t.Context())); err != nil {
		t.Fatal(err)
	}
	s.next(t, "RCPT TO:<busy@x>", nil)
	_, _ = <-s.mails, <-s.mails
	if late := <-s.mails; !strings.Contains(late, "first") || !strings.Contains(late, "second") {
		t.Errorf("the late mail lacks an alarm:\n%s", late)
	}
}

func TestRejectedRecipientRaisesAnAlarm(t *testing.T) {
	t.Parallel()
	s := newMailServer(t)
	channels, err := Channels(&config.Config{Mail: config.Mail{Server: s.address, From: "linnet@x", To: []string{"gone@x", "ann@x"}}}, "box")
	if err != nil {
		t.Fatal(err)
	}
	l, changes := new(List), []apitypes.Alarm{{Text: "hot"}}
	l.SetChannels(channels)
	s.next(t, "", map[string]string{"RCPT TO:<gone@x>": "550 unknown"})
	err = channels[0].Send(t.Context(), changes)
	if found := l.channelAlarms(); err != nil || len(found) != 1 || !strings.Contains(found[0].Text, "rejects 1 of the recipients") {
		t.Errorf("the alarms are %+v, %v", found, err)
	}
	s.next(t, "RCPT TO:<ann@x>", nil)
	err = channels[0].test(t.Context(), changes)
	if found := l.channelAlarms(); err != nil || len(found) != 0 {
		t.Errorf("after the repair, the alarms are %+v, %v", found, err)
	}
}

func TestMailReachesADeferredRecipientWhileAllOthersAreRefused(t *testing.T) {
	t.Parallel()
	s := newMailServer(t)
	m, err := newMailer(&config.Mail{Server: s.address, From: "linnet@x", To: []string{"ann@x", "busy@x"}}, "box")
	if err != nil {
		t.Fatal(err)
	}
	send := func(text string) error { return m.send(t.Context(), []apitypes.Alarm{{Text: text}}) }
	s.next(t, "", map[string]string{"RCPT TO:<busy@x>": "451 later"})
	if err := send("first"); err != nil {
		t.Fatal(err)
	}
	s.next(t, "RCPT TO:<ann@x>", map[string]string{"RCPT TO:<ann@x>": "550 unknown"})
	m.deferred["busy@x"].due = time.Now()
	if err := send("second"); err == nil {
		t.Fatal("a mail counts as sent that nobody gets")
	}
	if err := send("second"); err != nil {
		t.Fatal(err)
	}
	s.next(t, "RCPT TO:<busy@x>, RCPT TO:<busy@x>", nil)
}

// A mail names what began and what ended, and users' text breaks nothing.
func TestMail(t *testing.T) {
	t.Parallel()
	s := newMailServer(t)
	m, err := newMailer(&config.Mail{Server: s.address, From: "linnet@example.com", To: []string{"a@example.com", "b@example.com"}}, "box")
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	changes := []apitypes.Alarm{
		{Name: "bridge", Text: "the target says:\r\nBcc: c@example.com\r\n\r\nüber", Help: "mend it", Since: began},
		{Name: "silent_client", Subject: "x\r\n.\r\n", Text: "a client is silent", Since: began, Ended: began.Add(time.Hour)},
	}
	s.refuses <- true
	if err := m.send(t.Context(), changes); err == nil || len(s.mails) > 0 {
		t.Fatal("a mail counts as sent that was refused")
	}
	if err := m.send(t.Context(), changes); err != nil {
		t.Fatal(err)
	}
	mail, err := netmail.ReadMessage(strings.NewReader(<-s.mails))
	if err != nil {
		t.Fatal(err)
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(mail.Header.Get("Subject"))
	if want := "Linnet box: the target says: Bcc: c@example.com über (and 1 more)"; err != nil || subject != want || mail.Header.Get("Bcc") != "" {
		t.Errorf("subject %q, want %q; %v", subject, want, err)
	}
	body, err := io.ReadAll(mail.Body)
	text := strings.ReplaceAll(string(body), "=\r\n", "")
	for _, want := range []string{"Suggested action: mend it", "Resolved at", "after 1h0m0s: a client is silent (\"x\\r\\n.\\r\\n\")"} {
		if err != nil || !strings.Contains(text, want) {
			t.Errorf("%q is not in the mail: %v\n%s", want, err, text)
		}
	}
}
