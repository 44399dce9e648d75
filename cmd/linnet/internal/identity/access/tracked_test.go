package access

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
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
	if _, err := (currentUsers{p.Access}).Set("eve", "password"); err != nil || !p.passwords.has("ann") {
		t.Errorf("adding a user: %v; the others exist: %t", err, p.passwords.has("ann"))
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
