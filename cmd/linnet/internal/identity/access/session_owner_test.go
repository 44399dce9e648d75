package access

import (
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func TestDeviceChangesItsUsername(t *testing.T) {
	t.Parallel()
	const open, file = "access: {anonymous: everybody}", "access: {anonymous: everybody, password_file: DIR/users"
	for _, tt := range []struct {
		name, owner, settings string
		anonymous, accepted   bool
	}{
		{"no authentication", "old", open, false, true},
		{"unknown owner", "old", file + "}", false, true},
		{"unknown to the database too", "old", file + ", user_database: true}", false, true},
		{"disabled owner", "ann", file + ", user_database: true}", false, false},
		{"owner in the file", "joe", file + "}", false, false},
		{"owner may have a token", "old", file + ", jwt: {secret: SECRET}}", false, false},
		{"anonymous successor", "old", file + "}", true, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newConfiguredBroker(t, withListener(open), "")
				device := []func(*packets.Connect){withID("device"), func(pk *packets.Connect) { pk.CleanStart, pk.Properties.SessionExpiryInterval = false, 3600 }}
				old := b.login(tt.owner, "any", device...)
				old.Subscribe("commands", 1)
				if b.login("fay", "any", device...) != nil {
					t.Fatal("a connected client was replaced")
				}
				old.Close()
				synctest.Wait()
				if err := b.server.Publish("commands", []byte("private"), false, 1); err != nil {
					t.Fatal(err)
				}
				setPassword(t, b.expand("DIR/users"), "fay", "secret")
				setPassword(t, b.expand("DIR/users"), "joe", "secret")
				if b.reload(tt.settings); tt.owner == "ann" {
					b.put(&userdb.User{Name: "ann", Disabled: true})
				}
				if tt.anonymous {
					device = append(device, anonymously)
				}
				c := b.login("fay", "secret", device...)
				if c != nil {
					c.Ping() // no message comes first
				}
				if s, _ := b.server.Session("device"); (c != nil) != tt.accepted || (s.Queued == 0) != tt.accepted {
					t.Errorf("accepted %t, session %+v", c != nil, s)
				}
			})
		})
	}
}

// It is not parallel, because a custom build is a property of the process.
func TestUsersOfACustomHookOwnTheirSessions(t *testing.T) {
	verify := func(_ *mqtt.Client, username string, password []byte) bool { return string(password) == username }
	cli.Custom.Hooks = func() []any { return []any{mqtt.HookFuncs{OnLogin: verify}} }
	defer func() { cli.Custom.Hooks = nil }()
	synctest.Test(t, func(t *testing.T) {
		b := newConfiguredBroker(t, withListener("access: {anonymous: everybody}"), "")
		b.login("ann", "ann", withID("device"), func(pk *packets.Connect) { pk.Properties.SessionExpiryInterval = 3600 }).Close()
		synctest.Wait()
		if b.login("fay", "wrong") != nil || b.login("fay", "fay") == nil {
			t.Fatal("the hook does not verify passwords")
		}
		if b.login("fay", "fay", withID("device")) != nil {
			t.Error("another user has replaced the session")
		}
	})
}
