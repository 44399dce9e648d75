package access

import (
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/logbuffer"
)

// TestEmptiedFileKeepsItsEntries tries each change between a full, an empty and a commented file, with and without a reload.
func TestEmptiedFileKeepsItsEntries(t *testing.T) {
	t.Parallel()
	const text = "access: {password_file: DIR/users, acl_file: DIR/acl}"
	for name, full := range map[string]string{"users": "fay:" + fileHash + "\nann:" + fileHash + "\n", "acl": "user fay\ntopic a\n"} {
		for _, reload := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				b, want := newConfiguredBroker(t, withListener(text), ""), false
				for i, content := range []string{full, "", "\n", full, "", "# none\n", "", full, "# none\n", full} {
					refused := want && len(content) <= 1
					want = refused || content == full
					if err := os.WriteFile(b.expand("DIR/"+name), []byte(content), 0o600); err != nil {
						t.Fatal(err)
					}
					if !reload {
						<-time.After(5 * time.Second)
					} else if err := b.tryReload(text); errors.Is(err, revisions.ErrEmptied) != refused {
						t.Errorf("%s, step %d: reload: %v", name, i, err)
					}
					got := b.passwords.has("fay")
					if name == "acl" {
						v, _ := b.aclFiles.general.Authorize(t.Context(), &auth.Request{Username: "fay", Action: auth.Publish, Topic: "a"})
						got = v.Decision == mqtt.Allow
					}
					if alarms := b.Alarms(); got != want || (len(alarms) > 0) != refused {
						t.Errorf("%s, reload %t, step %d: has entries: %t, alarms: %v", name, reload, i, got, alarms)
					}
				}
			})
		}
	}
}

func TestDeletingAllUsersAtOnceTakesEffect(t *testing.T) {
	t.Parallel()
	const text = "access: {password_file: DIR/users}"
	b := newConfiguredBroker(t, withListener(text), "")
	path := b.expand("DIR/users")
	_, err := passwd.Set(path, "ann", fileHash)
	err = errors.Join(err, b.tryReload(text), passwd.Delete(path, "ann"), passwd.Delete(path, "fay"), b.tryReload(text))
	if err != nil || b.passwords.has("fay") {
		t.Errorf("the user exists: %t; %v", b.passwords.has("fay"), err)
	}
}

// restart opens the files of a broker again, as a new process would.
func (b *userBroker) restart() *policy {
	b.t.Helper()
	server := mqtt.New(nil)
	p, err := addPolicy(server, b.config, slog.New(slog.DiscardHandler))
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { server.Close(); p.Close() })
	return p
}

func (b *userBroker) deploy(name, content string) {
	b.t.Helper()
	if err := os.WriteFile(b.expand("DIR/"+name), []byte(content), 0o600); err != nil {
		b.t.Fatal(err)
	}
}

func TestRestartKeepsTheEntriesOfEmptiedFiles(t *testing.T) {
	t.Parallel()
	const text = "access: {password_file: DIR/users, acl_file: DIR/acl}"
	b := newConfiguredBroker(t, withListener(text), "user fay\ntopic a\n")
	b.deploy("users", "fay:"+fileHash+"\nann:"+fileHash+"\n")
	b.ReloadPasswords()
	b.deploy("users", "")
	b.deploy("acl", "")
	p := b.restart()
	allows := func() bool {
		v, _ := p.aclFiles.general.Authorize(t.Context(), &auth.Request{Username: "fay", Action: auth.Publish, Topic: "a"})
		return v.Decision == mqtt.Allow
	}
	if !p.passwords.has("ann") || !allows() || len(p.Alarms()) != 2 {
		t.Errorf("has the user: %t; has the rule: %t; alarms: %v", p.passwords.has("ann"), allows(), p.Alarms())
	}
	if _, err := (currentUsers{p.Access}).Set("eve", "password"); !errors.Is(err, revisions.ErrEmptied) {
		t.Errorf("adding a user would replace the others: %v", err)
	}
	r, err := p.PrepareOverride(p.config)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Release()
	if err := r.Commit(); err != nil || p.passwords.has("ann") || allows() || len(p.Alarms()) > 0 {
		t.Errorf("after an override: %v; alarms: %v", err, p.Alarms())
	}
}

func TestNewPasswordFileKeepsOnlyUsersFromTheAPI(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, withListener("access: {password_file: DIR/users}"), "")
	_, ofAPI := currentUsers{b.Access}.Set("eve", "password")
	_, byHand := passwd.Set(b.expand("DIR/users"), "bob", fileHash)
	b.ReloadPasswords()
	if err := errors.Join(ofAPI, byHand, b.server.Close()); err != nil || !b.passwords.has("bob") {
		t.Fatalf("bob exists: %t; %v", b.passwords.has("bob"), err)
	}
	b.deploy("users", "ann:"+fileHash+"\n")
	var log logbuffer.Buffer
	server := mqtt.New(nil)
	p, err := addPolicy(server, b.config, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close(); p.Close() })
	for name, want := range map[string]bool{"ann": true, "eve": true, "bob": false, "fay": false} {
		if p.passwords.has(name) != want {
			t.Errorf("%s exists: %t", name, !want)
		}
	}
	if text := log.String(); !strings.Contains(text, "users=[eve]") || !strings.Contains(text, "linnet users delete") {
		t.Errorf("the log has no warning about eve:\n%s", text)
	}
}

// Package revisions searches the sequences of events. This test has the files and the API.
func TestRedeployingThePasswordFileKeepsChanges(t *testing.T) {
	t.Parallel()
	b := newConfiguredBroker(t, withListener("access: {password_file: DIR/users}"), "")
	line := func(name string) string { return name + ":" + fileHash + "\n" }
	expect := func(p *policy, want string) {
		t.Helper()
		hashes, err := passwd.Hashes(b.expand("DIR/users"))
		active := slices.DeleteFunc([]string{"ann", "bob", "eve", "fay"}, func(name string) bool { return !p.passwords.has(name) })
		if inFile := slices.Sorted(maps.Keys(hashes)); err != nil || strings.Join(active, " ") != want || !slices.Equal(active, inFile) {
			t.Errorf("in effect: %v; in the file: %v, %v; want %s", active, inFile, err, want)
		}
	}
	b.deploy("users", line("fay")+line("bob"))
	_, ofDelete := currentUsers{b.Access}.Delete("bob")
	_, ofSet := currentUsers{b.Access}.Set("eve", "password")
	if err := errors.Join(ofDelete, ofSet); err != nil {
		t.Fatal(err)
	}
	b.deploy("users", line("fay")+line("bob"))
	b.ReloadPasswords()
	expect(b.policy, "eve fay")
	if err := b.server.Close(); err != nil {
		t.Fatal(err)
	}
	b.deploy("users", line("ann")+line("bob"))
	p := b.restart()
	expect(p, "ann eve")
	if _, err := passwd.Set(b.expand("DIR/users"), "bob", fileHash); err != nil {
		t.Fatal(err)
	}
	p.ReloadPasswords()
	expect(p, "ann bob eve")
}
