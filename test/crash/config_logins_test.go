package crash

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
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

// No deployment, edit, restart or election changes a user whom it does not name.
func TestConfigurationModelOfUsers(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	s, random := newConfigSite(t, 3, 0o600), rand.New(rand.NewPCG(1, 0))
	password, hash, err := passwd.NewSecret()
	s.must(err)
	var present, deleted, ofAPI []string
	add := func() string {
		present = append(present, fmt.Sprint("user", len(present)+len(deleted), "x"))
		return present[len(present)-1]
	}
	addByAPI := func() {
		ofAPI = append(ofAPI, add())
		s.call(s.nodes[random.IntN(len(s.nodes))], http.MethodPut, "users/"+ofAPI[len(ofAPI)-1], map[string]string{"password": password})
	}
	remove := func() string {
		name := ofAPI[0]
		ofAPI = ofAPI[1:]
		deleted = append(deleted, name)
		present = slices.DeleteFunc(present, func(other string) bool { return other == name })
		return name
	}
	line := func() string { return add() + ":" + hash + "\n" }
	anyNode := func() *configNode { return s.nodes[random.IntN(len(s.nodes))] }
	deployed := line() + line() + line()
	for _, n := range s.nodes {
		s.write(n, "users", deployed)
		s.write(n, yamlFile, "access: {password_file: users}")
		s.must(n.launch())
	}
	deploy := func(n *configNode, more string) {
		s.must(n.End())
		deployed += more
		s.write(n, "users", deployed)
		s.must(n.launch())
		s.awaitReady()
		s.call(n, http.MethodPost, "reload?override=true", nil) // the node may have missed a deployment
	}
	s.awaitReady()
	addByAPI()
	s.shuffled(random, need.Size(2, 10), []configStep{
		{"the API adds a user", addByAPI},
		{"the API deletes a user", func() { s.set(anyNode(), "users/"+remove(), 0) }},
		{"deploy another user to one node", func() { deploy(anyNode(), line()) }},
		{"deploy an unchanged file", func() { deploy(anyNode(), "") }},
		{"elect", func() { s.elect(anyNode()) }},
	}, func() {
		var list struct{ Users []struct{ Username string } }
		if s.get(anyNode(), "users", &list); len(list.Users) != len(present) {
			t.Fatalf("the users are %v, want %v", list.Users, present)
		}
		for _, user := range present {
			s.expectLogin(anyNode(), user, password, true)
		}
		if len(deleted) > 0 { // more failures would be throttled
			s.expectLogin(anyNode(), deleted[len(deleted)-1], password, false)
		}
	})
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
