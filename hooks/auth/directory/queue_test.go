package directory

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A right that is taken away counts at once after a reload, also for what waits in a queue,
// and else after Refresh at the latest.
func TestRevokedPermissionAppliesToQueues(t *testing.T) {
	t.Parallel()
	for name, within := range map[string]time.Duration{"reload": 0, "refresh": time.Minute} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				rights := func(filters ...auth.RString) User {
					u := User{Password: "x", Rights: auth.Rights{Filters: auth.Filters{}}}
					for _, filter := range filters {
						u.Rights.Filters[filter] = auth.ReadWrite
					}
					return u
				}
				users := &table{users: map[string]User{"ann": rights("a", "b"), "boss": rights("#")}}
				h := &access{o: auth.Options{Sources: []auth.Source{open(t, users, Options{Refresh: time.Minute})}}}
				s := mqtttest.NewBareServer(t, nil, h)
				boss := dial(t, s, "boss", "boss", "x")
				pk := mqtttest.Connect("c")
				pk.Username, pk.UsernameFlag, pk.Password, pk.PasswordFlag = "ann", true, []byte("x"), true
				pk.Properties.ReceiveMaximum = 1
				pk.Properties.Set(packets.PropReceiveMaximum)
				c := mqtttest.Dial(t, s, pk)
				c.Subscribe("a", 1)
				c.Subscribe("b", 1)
				for _, topic := range []string{"a", "a", "b"} {
					boss.Publish(topic, "x", 1, false)
				}
				first := mqtttest.Expect[*packets.Publish](c) // the others wait for its PUBACK

				<-time.After(time.Second)
				users.put("ann", rights("b"))
				if name == "reload" {
					if err := h.Reload(); err != nil {
						t.Fatal(err)
					}
				}
				<-time.After(within)
				synctest.Wait()
				c.Send(&packets.Puback{PacketID: first.PacketID})
				wantMessage(t, c, "b")
			})
		})
	}
}

// The start names passwords that can be guessed fast.
func TestWeakPasswordsAreNamed(t *testing.T) {
	t.Parallel()
	for hash, weak := range map[string]bool{"md5": true, "plain": true, "bcrypt": false} {
		var log strings.Builder
		if _, err := New(&fake{}, Options{Name: "fake", Format: passwd.Format{Hash: hash}, Logger: slog.New(slog.NewTextHandler(&log, nil))}); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(log.String(), "weak format") != weak || weak && !strings.Contains(log.String(), "source=fake hash="+hash) {
			t.Errorf("%s: the log is %q", hash, log.String())
		}
	}
}

// The password of a user who does not exist is compared with a hash that costs what the
// others do.
func TestUnknownUsersCostTheSame(t *testing.T) {
	t.Parallel()
	s := open(t, &fake{}, Options{})
	if d, _, err := s.Authenticate(t.Context(), request("ann", "ann")); d != mqtt.Allow || err != nil {
		t.Fatal(d, err)
	}
	if s.dummyHash.Load() != s.cached("ann").stored {
		t.Error("unknown users are compared with another hash than the last user's")
	}
	if d, _, err := s.Authenticate(t.Context(), request("nobody", "ann")); d != mqtt.Pass || err != nil {
		t.Errorf("with the password of that user: %v, %v", d, err)
	}
}
