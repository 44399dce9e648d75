package guard_test

import (
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/proxytest"
)

func TestFailuresOfOneAddress(t *testing.T) {
	t.Parallel()
	for _, v := range proxytest.Visitors {
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			g, err := guard.New(guard.Options{Source: new(source), PerAddress: guard.Rate{Burst: 1, Every: time.Hour}, Delay: -1})
			if err != nil {
				t.Fatal(err)
			}
			s := mqtt.New(nil)
			if err := s.AddHook(g, nil); err != nil {
				t.Fatal(err)
			}
			b := proxytest.Serve(t, s)
			login := func(from, username, password string) packets.Code {
				return b.Connect(t, from, &packets.Connect{
					Version: packets.V5, CleanStart: true, ClientID: username,
					Username: username, UsernameFlag: true, Password: []byte(password), PasswordFlag: true,
				}).Connack.Code
			}
			if code := login(v.First, "ann", "wrong"); code != packets.ErrBadUsernameOrPassword {
				t.Errorf("a wrong password: %v", code)
			}
			want := packets.CodeSuccess
			if v.One {
				want = packets.ErrQuotaExceeded
			}
			if code := login(v.Second, "bob", "bob"); code != want {
				t.Errorf("a right one after it: %v, want %v", code, want)
			}
		})
	}
}
