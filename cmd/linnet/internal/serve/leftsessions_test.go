package serve

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/packets"
)

// logLines are the lines of a log, for who waits for one.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// await returns the first line that contains a text.
func (l logLines) await(t *testing.T, text string) string {
	t.Helper()
	for end := time.After(patience); ; {
		select {
		case line := <-l:
			if strings.Contains(line, text) {
				return line
			}
		case <-end:
			t.Fatalf("the log does not say %q", text)
		}
	}
}

// Who takes a user out of a file is told of the sessions that stay, which nobody ends by that.
func TestSessionsOfDeletedUsers(t *testing.T) {
	t.Parallel()
	for key, with := range map[string]func(t *testing.T, path string, users ...string){
		"password_file": func(t *testing.T, path string, users ...string) {
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
			for _, name := range users {
				setPassword(t, path, name, "secret")
			}
		},
		"ledger_file": func(t *testing.T, path string, users ...string) {
			text := "users: {" + strings.Join(users, ": {password: secret}, ") + ": {password: secret}}\n"
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "users")
			with(t, path, "ann", "bob", "joe")
			cfg, err := config.Parse("f", []byte("access: {"+key+": "+path+"}\nlisteners: [{address: '127.0.0.1:0'}]"))
			if err != nil {
				t.Fatal(err)
			}
			cfg.DataDir = t.TempDir()
			log := make(logLines, 1000) // more than there are
			b := serving(t, cfg, slog.New(slog.NewTextHandler(log, nil)))
			address := b.Listeners()[0].Address()
			for id, user := range map[string]string{"ann-1": "ann", "joe-1": "joe", "joe-2": "joe"} {
				pk := &packets.Connect{ClientID: id, UsernameFlag: true, Username: user, PasswordFlag: true, Password: []byte("secret")}
				pk.Properties.SessionExpiryInterval = 3600
				if code := present(t, address, pk).Connack.Code; code != packets.CodeSuccess {
					t.Fatal(code)
				}
			}
			login(t, address, "joe-3", "joe", "secret") // its session ends with the connection
			with(t, path, "ann")
			if line := log.await(t, "sessions of deleted users"); !strings.Contains(line, "users=[joe] sessions=2") {
				t.Error(line)
			}
			if _, stays := b.Session("joe-1"); !stays {
				t.Error("the session was ended")
			}
		})
	}
}
