package access

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// changing is a password file that is changed while a password is verified, which
// takes so long that the file is looked at again.
type changing struct {
	guard.Source
	change func()
}

func (c *changing) Verify(username string, password []byte) (ok, known bool, err error) {
	ok, known, err = c.Source.Verify(username, password)
	c.change()
	<-time.After(time.Minute)
	return ok, known, err
}

// Who logs in while the file changes may be the one who notices it. The login counts
// unless it is about a user who is lost.
func TestPasswordChangesDuringLogin(t *testing.T) {
	t.Parallel()
	for user, want := range map[string]mqtt.Decision{"joe": mqtt.Deny, "ann": mqtt.Allow} {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			testChangeDuringLogin(t, user, want)
		})
	}
}

// testChangeDuringLogin wants a decision about joe after the password of a user has changed.
func testChangeDuringLogin(t *testing.T, user string, want mqtt.Decision) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "users")
		setPassword(t, path, "joe", "old")
		setPassword(t, path, "ann", "old")
		rechecks := 0
		cfg := config.Default()
		cfg.Access.PasswordFile = path
		p, err := openGuarded(cfg, func([]string) { rechecks++ })
		if err != nil {
			t.Fatal(err)
		}
		p.guard, err = guard.New(guard.Options{Source: &changing{p, func() { setPassword(t, path, user, "new") }}})
		if err != nil {
			t.Fatal(err)
		}
		r := loginOfJoe("old")
		if d, _, err := p.Authenticate(t.Context(), r); d != mqtt.Allow || err != nil {
			t.Fatalf("%v, %v: the password was right when it was asked about", d, err)
		}
		if d, _, _ := p.Recheck(r); d != want || rechecks != 1 {
			t.Errorf("%v after %d rechecks, want %v", d, rechecks, want)
		}
	})
}

func loginOfJoe(password string) *auth.Request {
	return &auth.Request{
		Username: "joe", Secret: auth.NewSecret([]byte(password)), Client: mqtt.New(nil).NewClient(nil, "local", "c", true),
		Packet: &packets.Connect{UsernameFlag: true, Username: "joe", PasswordFlag: true, Password: []byte(password)},
	}
}

// Who comes first with a new password is the one who notices that the file has changed.
func TestFirstLoginWithNewPassword(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "users")
		setPassword(t, path, "joe", "old")
		cfg := config.Default()
		cfg.Access.PasswordFile = path
		p, err := openGuarded(cfg, func([]string) {})
		if err != nil {
			t.Fatal(err)
		}
		setPassword(t, path, "joe", "new")
		<-time.After(time.Minute) // the file is looked at again
		r := loginOfJoe("new")
		if d, _, err := p.Authenticate(t.Context(), r); d != mqtt.Allow || err != nil {
			t.Fatalf("%v, %v: the new password is right", d, err)
		}
		if d, why, _ := p.Recheck(r); d != mqtt.Allow {
			t.Errorf("%v after the login: %s", d, why)
		}
	})
}

// New users do not void what is remembered of the others.
func TestNewUsersLeaveOthersRemembered(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "users")
	setPassword(t, path, "joe", "old")
	cfg := config.Default()
	cfg.Access.PasswordFile = path
	p, err := openGuarded(cfg, func([]string) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		user string
		more uint64
	}{{"ann", 0}, {"joe", 1}} {
		before := p.Generation()
		setPassword(t, path, tt.user, "new")
		if err := p.general.file.Reload(); err != nil {
			t.Fatal(err)
		}
		if got := p.Generation() - before; got != tt.more || !p.Knows(tt.user) {
			t.Errorf("a password for %s: the generation grew by %d, want %d", tt.user, got, tt.more)
		}
	}
}

// quickHash returns a fast hash of a password, with a new salt.
func quickHash(t *testing.T, password string) string {
	t.Helper()
	salt := rand.Text()
	hash, err := (&passwd.Format{Hash: "sha256"}).Line(fmt.Sprintf("%x", sha256.Sum256([]byte(salt+password))), salt)
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

// setPassword writes a user into a file, which was changed now by the clock of the test's bubble.
func setPassword(t *testing.T, path, user, password string) {
	t.Helper()
	_, err := passwd.Set(path, user, quickHash(t, password))
	if now := time.Now(); err == nil {
		err = os.Chtimes(path, now, now)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Who may only read is told for each listener by the file that counts there.
func TestReadersByListener(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := config.Default()
	cfg.Access.PasswordFile, cfg.Listeners[1].PasswordFile = filepath.Join(dir, "general"), filepath.Join(dir, "own")
	setPassword(t, cfg.Access.PasswordFile, "ann", "a")
	_, hash, err := passwd.NewSecret()
	if err == nil {
		_, err = passwd.Set(cfg.Listeners[1].PasswordFile, "ann", passwd.ReadOnly(hash))
	}
	if err != nil {
		t.Fatal(err)
	}
	p, err := openGuarded(cfg, func([]string) {})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []mqtt.Decision{mqtt.Pass, mqtt.Deny} {
		v, err := p.Authorize(t.Context(), &auth.Request{Listener: cfg.Listeners[i].ID, Username: "ann", Action: auth.Publish, Topic: "a"})
		if err != nil || v.Decision != want || v.NoRules == (want == mqtt.Deny) {
			t.Errorf("%s: %+v, %v, want %v", cfg.Listeners[i].ID, v, err, want)
		}
	}
}

func openGuarded(cfg *config.Config, lost func([]string)) (*passwords, error) {
	p, err := newPasswordLogins(lost, slog.New(slog.DiscardHandler)).open(cfg, nil)
	if err == nil {
		p.guard, err = guard.New(guard.Options{Source: p, Account: p.accountOf})
	}
	return p, err
}
