package access

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/accessext"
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
					} else if err := b.tryReload(text); errors.Is(err, accessext.ErrEmptied) != refused {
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
