package access

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/userfiles"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

// ownersModel is what the operator has granted, by username. It knows nothing about hashes.
type ownersModel struct {
	*userBroker
	now         *policy
	file, ofAPI map[string]string // the passwords
	deployed    string
	verified    map[string]verifiedHash // by username
}

// verifiedHash is the hash of a user, and whether each password that was tried matches it.
type verifiedHash struct {
	hash    string
	matches map[string]bool
}

// accepts tries each password once for as long as the user's hash stays the same, because the API's hashes are slow.
func (m *ownersModel) accepts(name, password string) bool {
	file := m.now.generalFile().file
	hash := file.Encoded(name)
	if v, ok := m.verified[name]; !ok || v.hash != hash {
		m.verified[name] = verifiedHash{hash, map[string]bool{}}
	}
	matches := m.verified[name].matches
	if _, ok := matches[password]; !ok {
		matches[password], _, _ = file.Verify(name, []byte(password))
	}
	return matches[password]
}

// regenerate writes the file as a deployment tool does: with new salts.
func (m *ownersModel) regenerate() {
	m.deployed = "# generated\n"
	for _, name := range slices.Sorted(maps.Keys(m.file)) {
		m.deployed += name + ":" + quickHash(m.t, m.file[name]) + "\n"
	}
	m.deploy("users", m.deployed)
	m.now.ReloadPasswords()
}

// callAPI sets a password, or deletes the user for "". Only a call that succeeds grants or removes anything.
func (m *ownersModel) callAPI(name, password string) (err error) {
	users := currentUsers{m.now.Access}
	refused := m.file[name] != "" && (m.ofAPI[name] == "" || password == "")
	if password == "" {
		_, err = users.Delete(name)
	} else {
		_, err = users.Set(name, password)
	}
	switch {
	case refused && (err == nil || !strings.Contains(err.Error(), m.expand("DIR/users")+":")):
		return errors.Join(errors.New("want a refusal that names the line"), err)
	case refused:
		return nil
	}
	m.ofAPI[name] = password
	return err
}

// repeat sets the password that a user of the API has. A new hash would disconnect its clients.
func (m *ownersModel) repeat(name string) error {
	if m.ofAPI[name] == "" {
		return nil
	}
	before, _ := m.now.generalFile().file.HashFor(name)
	err := m.callAPI(name, m.ofAPI[name])
	if after, _ := m.now.generalFile().file.HashFor(name); after != before {
		return errors.New("the hash has changed")
	}
	return err
}

// A password that its owner has removed or replaced never works again, the others always do, and the file is never written.
func TestLoginsHaveOneOwner(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	for seed := range uint64(need.Quick(t, 1, 3)) {
		b := newConfiguredBroker(t, withListener("access: {password_file: DIR/users}"), "")
		m := &ownersModel{userBroker: b, now: b.policy, file: map[string]string{"ann": "first"}, ofAPI: map[string]string{}, verified: map[string]verifiedHash{}}
		random, used, history := rand.New(rand.NewPCG(seed, 0)), map[string][]string{"ann": {"first"}}, ""
		m.regenerate()
		for step := range 24 {
			name, password := []string{"ann", "bob"}[random.IntN(2)], fmt.Sprint("password", step)
			event := []string{"file sets", "file removes", "API sets", "API deletes", "regenerate", "restart"}[random.IntN(6)]
			history += event + " " + name + "; "
			var err error
			switch event {
			case "file sets":
				m.file[name] = password
				used[name] = append(used[name], password)
				m.regenerate()
			case "file removes":
				delete(m.file, name)
				m.regenerate()
			case "API sets":
				used[name] = append(used[name], password)
				err = errors.Join(m.callAPI(name, password), m.repeat(name))
			case "API deletes":
				err = m.callAPI(name, "")
			case "regenerate":
				m.regenerate()
			default:
				m.now = b.restart()
			}
			if text, _ := os.ReadFile(b.expand("DIR/users")); err != nil || string(text) != m.deployed {
				t.Fatalf("%s%v; the file has %q", history, err, text)
			}
			for name, passwords := range used {
				want := m.ofAPI[name]
				if want == "" {
					want = m.file[name]
				}
				for _, password := range append(slices.Clone(passwords[max(0, len(passwords)-2):]), want) {
					if ok := m.accepts(name, password); ok != (password == want && want != "") {
						t.Fatalf("%s%s logs in with %q: %t", history, name, password, ok)
					}
				}
			}
		}
	}
}

// After a conversion, the API's users exist only in the database, so no deleted one returns with the password file.
func TestConversionTakesTheUsersOfTheAPI(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, withListener("access: {password_file: DIR/users}"), "")
	setup := &DatabaseSetup{
		Access: b.Access, Config: func() *config.Config { return b.config }, ReadFiles: userfiles.Files,
		Change: func(map[string]string) (apitypes.Reloaded, error) { return apitypes.Reloaded{}, nil },
	}
	if _, err := (currentUsers{b.Access}).Set("zed", "a password"); err != nil {
		t.Fatal(err)
	}
	for _, dryRun := range []bool{true, false} {
		done, err := setup.convert(t.Context(), dryRun)
		if inFile := b.restart().generalFileKnows("zed"); err != nil || done.Users != 2 || inFile != dryRun {
			t.Errorf("dry run %t: %+v, %v; the password file has the user: %t", dryRun, done, err, inFile)
		}
	}
}
