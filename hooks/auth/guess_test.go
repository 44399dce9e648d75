package auth_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// hashes is a password file that counts its work.
type hashes struct {
	*passwd.File
	n atomic.Int64
}

func (h *hashes) Verify(username string, password []byte) (ok, known bool, err error) {
	h.n.Add(1)
	return h.File.Verify(username, password)
}

// fileAndLedger are the options of a chain with the user file in a password file
// and the user ledger in a ledger, whose password are their names.
func fileAndLedger(t testing.TB, o guard.Options) (*auth.Options, *hashes) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "passwd")
	hash, err := bcrypt.GenerateFromPassword([]byte("file"), bcrypt.MinCost)
	if err == nil {
		_, err = passwd.Set(path, "file", string(hash))
	}
	if err != nil {
		t.Fatal(err)
	}
	users := new(hashes)
	if users.File, err = passwd.Open(path, nil); err != nil {
		t.Fatal(err)
	}
	o.Source = users
	login, err := guard.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return &auth.Options{
		Sources: []auth.Source{auth.FromPasswords("passwd", login, users)},
		Ledger: &auth.Ledger{
			Users: auth.Users{"ledger": {Password: "ledger"}, "out": {Disallow: true}},
			Auth:  auth.AuthRules{{Username: "rule", Password: "rule", Allow: true}, {Client: "open", Allow: true}},
		},
	}, users
}

// Wrong passwords of a ledger are counted as those of a file, so that nobody gets
// to try many.
func TestAttackGuessLedger(t *testing.T) {
	t.Parallel()
	few := guard.Options{PerUser: guard.Rate{Burst: 3, Every: time.Hour}, Delay: -1}
	alone, err := guard.New(few)
	if err != nil {
		t.Fatal(err)
	}
	both, _ := fileAndLedger(t, few)
	for name, opts := range map[string]*auth.Options{
		"ledger and file": both, "ledger alone": {Guard: alone, Ledger: both.Ledger},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, _ := startBroker(t, opts)
			for _, name := range []string{"ledger", "rule"} {
				for i := range 5 {
					want := packets.ErrBadUsernameOrPassword
					if i >= 3 {
						want = packets.ErrQuotaExceeded
					}
					wantCode(t, "a wrong password", b.dialRefused(t, "", user("c", name, fmt.Sprint("guess", i))).Connack.Code, want)
				}
				wantCode(t, "the right one, too late", b.dialRefused(t, "", user("c", name, name)).Connack.Code, packets.ErrQuotaExceeded)
			}
		})
	}
}

// Who was let in by a rule that asks for no password is no known user of that
// address, whose password could be tried more often.
func TestAttackGuessAfterOpenRule(t *testing.T) {
	t.Parallel()
	opts, _ := fileAndLedger(t, guard.Options{
		PerUser: guard.Rate{Burst: 1, Every: time.Hour}, PerPair: guard.Rate{Burst: 9, Every: time.Hour}, Delay: -1,
	})
	b, _ := startBroker(t, opts)
	b.dial(t, "", user("open", "rule", "any"))
	wantCode(t, "first guess", b.dialRefused(t, "", user("c", "rule", "wrong")).Connack.Code, packets.ErrBadUsernameOrPassword)
	wantCode(t, "second guess", b.dialRefused(t, "", user("c", "rule", "false")).Connack.Code, packets.ErrQuotaExceeded)
}

// Neither the answer nor the work that a refusal costs tells which user is known,
// and where.
func TestAttackEnumerateUsers(t *testing.T) {
	t.Parallel()
	opts, users := fileAndLedger(t, guard.Options{Delay: -1, Workers: 20}) // one for each login: they rest after wrong passwords
	b, _ := startBroker(t, opts)
	b.dial(t, "", user("1", "file", "file")) // its password is remembered now
	b.dial(t, "", user("2", "ledger", "ledger"))
	for _, version := range []packets.Version{packets.V311, packets.V5} {
		var first string
		for _, name := range []string{"file", "ledger", "out", "rule", "nobody"} {
			pk := user("c", name, "wrong")
			pk.Version = version
			before := users.n.Load()
			c := b.dialRefused(t, "", pk)
			answer := fmt.Sprintf("%v %q after %d hashes", c.Connack.Code, c.Connack.Properties.ReasonString, users.n.Load()-before)
			if first == "" {
				first = answer
			}
			if answer != first || !strings.HasSuffix(answer, " after 1 hashes") {
				t.Errorf("%v: %s gets %s, a user of the file %s", version, name, answer, first)
			}
		}
	}
}

// TestGuardIsAttached: it learns the server's time for connecting from the chain.
func TestGuardIsAttached(t *testing.T) {
	t.Parallel()
	g := new(attached)
	startBroker(t, &auth.Options{Guard: g, Ledger: everybody()})
	if g.server == nil {
		t.Error("the guard has not got the server")
	}
}

type attached struct {
	auth.LoginGuard
	server *mqtt.Server
}

func (a *attached) Attach(s *mqtt.Server) { a.server = s }
