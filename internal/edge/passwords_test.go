package edge_test

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/edgetest"
)

func TestPasswordsAreHashedAtTheEdge(t *testing.T) {
	t.Parallel()
	secret, encoded, err := passwd.NewSecret()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "passwords")
	if err := os.WriteFile(path, []byte("ann:"+encoded+"\nreader:"+passwd.ReadOnly(encoded)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, supported := range []bool{true, false} {
		file, err := passwd.Open(path, nil)
		if err != nil {
			t.Fatal(err)
		}
		g, err := guard.New(guard.Options{Source: file, Delay: -1})
		if err != nil {
			t.Fatal(err)
		}
		var hashed atomic.Int32
		match := func(encoded string, password []byte) (bool, error) {
			if !supported {
				return false, errors.New("unknown kind of hash")
			}
			stored, err := new(passwd.Format).Read(encoded, "")
			if err != nil {
				return false, err
			}
			hashed.Add(1)
			return stored.Matches(password), nil
		}
		s, _ := linked(t, edgetest.Options{MatchPassword: match}, g)
		logins := []struct {
			user, password string
			ok             bool
		}{{"ann", "wrong", false}, {"ann", secret, true}, {"reader", secret, true}, {"unknown", secret, false}}
		for _, l := range logins {
			if code := mqtttest.DialRefused(t, s, mqtttest.Login("", l.user, l.password)).Connack.Code; code.Failed() == l.ok {
				t.Errorf("the edge supports the hash: %t; %s got %v", supported, l.user, code)
			}
		}
		if supported && int(hashed.Load()) != len(logins) {
			t.Errorf("the edge computed %d hashes for %d logins", hashed.Load(), len(logins))
		}
	}
}
