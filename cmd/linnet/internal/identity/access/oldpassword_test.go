package access

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

// rotation is the model of one user's passwords, which are identified by their index.
type rotation struct {
	current, old int // -1 for none
	until        time.Time
	disabled     bool
}

func (m *rotation) accepts(password int) bool {
	return !m.disabled && (password == m.current || (password == m.old && time.Now().Before(m.until)))
}

// set models a write of a password. keep is negative if the write does not mention the old one.
func (m *rotation) set(password int, keep time.Duration) {
	until := time.Now().Add(keep)
	switch {
	case password != m.current:
		m.old, m.current, m.until = m.current, password, until
	case keep >= 0 && until.Before(m.until):
		m.until = until
	}
}

// An old password is valid only as long as the write that replaced it has specified, for logins and for connected clients.
func TestOldPasswordHistories(t *testing.T) {
	t.Parallel()
	var passwords, hashes [3]string
	for i := range passwords {
		passwords[i], hashes[i], _ = passwd.NewSecret()
	}
	for _, seed := range need.Seeds(t, 2, 8, 100) {
		synctest.Test(t, func(t *testing.T) {
			const path = " /user-database/users/site"
			b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {user_database: true, password_file: DIR/users}", "")
			random, m := rand.New(rand.NewPCG(seed, 0)), rotation{current: -1, old: -1}
			var connected [len(passwords)]bool
			var history []string
			for range 25 {
				next, keep := random.IntN(len(passwords)), time.Duration(random.IntN(5)-1)*time.Hour
				fields := fmt.Sprintf(`"username":"site","disabled":%t`, m.disabled)
				event := []string{"rotate", "rotate", "rotate", "rotate", "limit", "wait", "wait", "toggle", "import", "delete"}[random.IntN(10)]
				if keep >= 0 {
					fields += fmt.Sprintf(`,"keep_old_password_seconds":%d`, keep/time.Second)
				}
				switch event {
				case "rotate":
					b.call("PUT"+path, fmt.Sprintf(`{%s,"password_hash":%q}`, fields, hashes[next]))
					m.set(next, keep)
				case "limit":
					b.call("PUT"+path, "{"+fields+"}")
					m.set(m.current, keep)
				case "wait":
					faketime.Wait(time.Hour)
				case "toggle":
					m.disabled = !m.disabled
					b.call("PUT"+path, fmt.Sprintf(`{"username":"site","disabled":%t,"old_password_until":"2999-01-01T00:00:00Z"}`, m.disabled))
				case "import":
					b.call("POST /user-database/import", "username,password_hash\nsite,"+hashes[next]+"\n")
					m.set(next, -1)
				case "delete":
					b.call("DELETE"+path, "")
					m = rotation{current: -1, old: -1}
				}
				history = append(history, fmt.Sprint(event, " ", next, " ", keep))
				faketime.Wait(37 * time.Second) // keeps the logins away from an expiry, and within the limits on failures
				for i, password := range passwords {
					id := fmt.Sprint("client", i)
					if got := b.isConnected(id); got != (connected[i] && m.accepts(i)) {
						t.Fatalf("seed %d: the client with password %d is connected: %t, after %q", seed, i, got, history)
					}
					connected[i] = b.login("site", password, func(pk *packets.Connect) { pk.ClientID = id }) != nil
					if connected[i] != m.accepts(i) {
						t.Fatalf("seed %d: password %d is accepted: %t, after %q", seed, i, connected[i], history)
					}
				}
			}
		})
	}
}

func TestOldPasswordIsLimitedAndNotExported(t *testing.T) {
	t.Parallel()
	const path = " /user-database/users/site"
	b := newConfiguredBroker(t, "listeners: [{id: memory}]\naccess: {user_database: true}", "")
	put := func(hash string, seconds int) string {
		return fmt.Sprintf(`{"username":"site","password_hash":%q,"keep_old_password_seconds":%d}`, hash, seconds)
	}
	b.call("PUT"+path, put(databaseHash, 0))
	b.expect("PUT"+path, put(fileHash, 91*24*3600), "keep_old_password_seconds")
	b.call("PUT"+path, put(fileHash, 3600))
	b.expect("GET"+path, "", `"old_password_until"`)
	b.expect("GET /user-database/export", "", fmt.Sprintf(`{"user":{"username":"site","password_hash":%q}}`, fileHash))
}
