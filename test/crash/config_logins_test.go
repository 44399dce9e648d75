package crash

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// expectLogin repeats a login until the broker has decided it, which it cannot during an election.
func (s *configSite) expectLogin(n *configNode, user, password string, want bool) {
	s.t.Helper()
	s.eventually(func() error {
		conn, err := new(net.Dialer).DialContext(s.ctx, "tcp", n.Address)
		if err != nil {
			return err
		}
		l := newLink(conn, 0, packets.V5)
		defer l.close()
		sent := l.send(&packets.Connect{Version: packets.V5, CleanStart: true, UsernameFlag: true, Username: user, PasswordFlag: true, Password: []byte(password)})
		pk, err := l.receive()
		ack, ok := pk.(*packets.Connack)
		if !ok || want && ack.Code.Failed() || ack.Code == packets.ErrServerUnavailable {
			return fmt.Errorf("%s cannot log in: %+v, %w", user, pk, errors.Join(sent, err))
		}
		if !want && !ack.Code.Failed() {
			s.must(fmt.Errorf("%s is admitted", user))
		}
		return nil
	})
}

// shuffled runs each step once in each round, and verifies the site after it.
func (s *configSite) shuffled(random *rand.Rand, rounds int, steps []configStep, verify func()) {
	for range rounds {
		for _, i := range random.Perm(len(steps)) {
			s.t.Log(steps[i].name)
			steps[i].do()
			s.awaitReady()
			verify()
		}
	}
}

// Nothing but its own setting turns off the user database.
func TestConfigurationModelOfAuthentication(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "replacing read-only files")
	s := newConfigSite(t, 1, 0o400)
	n, attempts := s.nodes[0], 0
	restartWith := func(text string) {
		s.must(n.End())
		s.write(n, yamlFile, text)
		s.must(n.launch())
		s.awaitReady()
	}
	reloadWith := func(text string, want int) {
		s.write(n, yamlFile, text)
		if status, answer := s.request(n, http.MethodPost, "reload", nil); status != want {
			t.Fatalf("a reload of %q: %d %s", text, status, answer)
		}
	}
	const enabled, plain = "access: {user_database: true}", "# no settings"
	restartWith(enabled)
	s.set(n, "users/a", 1)
	s.shuffled(rand.New(rand.NewPCG(1, 0)), need.Size(1, 4), []configStep{
		{"start without the setting", func() { restartWith(enabled); restartWith(plain) }},
		{"reload without the setting", func() { reloadWith(enabled, http.StatusOK); reloadWith(plain, http.StatusOK) }},
		{"reload an empty file", func() { reloadWith("", http.StatusConflict); reloadWith(plain, http.StatusOK) }},
		{"reset", func() { s.must(s.run(n, "config", "reset", "--all")) }},
		{"restore only the store", func() {
			backup := filepath.Join(t.TempDir(), "b")
			s.must(errors.Join(s.run(n, "backup", "b"), n.End(), os.Rename(filepath.Join(n.Dir, "backups", "b"), backup), os.RemoveAll(n.Dir)))
			s.must(s.run(n, "store", "restore", backup))
			restartWith(plain)
		}},
	}, func() {
		attempts++
		s.expectLogin(n, "a", "a password", true)
		s.expectLogin(n, fmt.Sprint("unknown", attempts), "wrong", false)
	})
	reloadWith("access: {user_database: false}", http.StatusOK)
	restartWith(plain)
	s.expectLogin(n, "anybody", "wrong", true)
}
