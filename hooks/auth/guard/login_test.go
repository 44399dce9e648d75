package guard_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// chain asks the source of its guard, then admits the user plain with the password
// "plain", client c with the password "of c", and client open as anybody.
type chain struct {
	g     *guard.Guard
	takes func(pk *packets.Connect) time.Duration // nil: no time
}

func (c *chain) OnConnectAuthenticate(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	return c.g.Login(cl, pk, func() (mqtt.Decision, bool, error) {
		if c.takes != nil {
			<-time.After(c.takes(pk))
		}
		if d, err := c.g.Verify(cl, pk); d != mqtt.Pass || err != nil {
			return d, true, err
		}
		switch {
		case pk.Username == "plain" && string(pk.Password) == "plain", cl.ID() == "c" && string(pk.Password) == "of c":
			return mqtt.Allow, true, nil
		case cl.ID() == "open":
			return mqtt.Allow, false, nil
		case pk.Username == "plain":
			return mqtt.Deny, false, nil
		}
		return mqtt.Deny, false, fmt.Errorf("%w: nobody knows it", packets.ErrBadUsernameOrPassword)
	})
}

// serveChain starts a broker with a chain.
func serveChain(t *testing.T, o guard.Options) (*mqtttest.Server, *chain) {
	t.Helper()
	g, err := guard.New(o)
	if err != nil {
		t.Fatal(err)
	}
	c := &chain{g: g}
	return mqtttest.NewBareServer(t, &mqtt.Options{SysTopicResendInterval: -1}, c), c
}

// TestChainDoesNotTellWhoIsKnownWhere: a refusal is the same and costs the same,
// whoever of the chain knows the user, or nobody.
func TestChainDoesNotTellWhoIsKnownWhere(t *testing.T) {
	t.Parallel()
	for _, busy := range []bool{false, true} {
		for _, username := range []string{"alice", "plain", "ghost"} {
			t.Run(fmt.Sprintf("%s busy %t", username, busy), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					src := &source{users: []string{"alice", "bob"}, takes: 300 * time.Millisecond}
					want, wantCalls := packets.ErrBadUsernameOrPassword, int64(1)
					s, _ := serveChain(t, guard.Options{Source: src, Workers: 1, Wait: time.Second})
					if busy { // another login takes the only turn
						src.takes, want = time.Minute, packets.ErrServerBusy
						other := mqtttest.NewClient(t, s.Conn(t), packets.V5)
						other.Send(&packets.Connect{Version: packets.V5, CleanStart: true, Username: "bob", UsernameFlag: true})
						synctest.Wait()
					}
					ack, took := login(t, s, packets.V5, username, "wrong")
					if ack.Code != want || ack.Properties.ReasonString != "" && ack.Properties.ReasonString != want.Error() && !busy {
						t.Errorf("code %v, reason %q, want %v", ack.Code, ack.Properties.ReasonString, want)
					}
					if took != time.Second || src.calls.Load() != wantCalls {
						t.Errorf("took %v and %d verifications, want 1s and %d", took, src.calls.Load(), wantCalls)
					}
				})
			})
		}
	}
}

// TestChainAdmits: the right password is nobody's loss of time.
func TestChainAdmits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		src := &source{users: []string{"alice"}}
		s, _ := serveChain(t, guard.Options{Source: src})
		for _, username := range []string{"alice", "plain", "alice", "plain"} {
			if ack, took := login(t, s, packets.V5, username, username); ack.Code != packets.CodeSuccess || took != 0 {
				t.Errorf("%s: code %v after %v", username, ack.Code, took)
			}
		}
		if n := src.calls.Load(); n != 1 {
			t.Errorf("%d verifications, want the one of alice's first login", n)
		}
	})
}

// TestGuessingAPasswordOfAChain tries to guess one that the source does not have.
func TestGuessingAPasswordOfAChain(t *testing.T) {
	t.Parallel()
	for name, src := range map[string]*source{"with a source": {users: []string{"alice"}}, "without": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				o := guard.Options{PerUser: guard.Rate{Burst: 3, Every: time.Minute}}
				if src != nil {
					o.Source = src
				}
				s, c := serveChain(t, o)
				for i := range 6 {
					want, wantTook := packets.ErrBadUsernameOrPassword, time.Second
					if i >= 3 {
						want, wantTook = packets.ErrQuotaExceeded, 0
					}
					if ack, took := login(t, s, packets.V5, "plain", guess()); ack.Code != want || took != wantTook {
						t.Errorf("attempt %d: %v after %v, want %v after %v", i, ack.Code, took, want, wantTook)
					}
				}
				if ack, _ := login(t, s, packets.V5, "plain", "plain"); ack.Code != packets.ErrQuotaExceeded {
					t.Errorf("the right password after too many wrong ones: %v", ack.Code)
				}
				if src != nil && src.calls.Load() != 3 {
					t.Errorf("%d verifications, want 3", src.calls.Load())
				}
				if got := c.g.Stats(); got.Wrong != 3 || got.Limited != 4 {
					t.Errorf("have %+v", got)
				}
			})
		})
	}
}

// TestGuessingAllAtOnce has a thousand attempts under way before the first is
// answered. The right one among them must not be told from the others.
func TestGuessingAllAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, c := serveChain(t, guard.Options{PerUser: guard.Rate{Burst: 3, Every: time.Hour}, PerAddress: guard.Rate{Burst: 100, Every: time.Hour}})
		c.takes = func(pk *packets.Connect) time.Duration {
			if string(pk.Password) == "plain" {
				return 2 * time.Second // the others are answered before
			}
			return time.Second
		}
		var mu sync.Mutex
		codes := map[packets.Code]int{}
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				ack, _ := login(t, s, packets.V5, "plain", guess())
				mu.Lock()
				defer mu.Unlock()
				codes[ack.Code]++
			})
		}
		if ack, _ := login(t, s, packets.V5, "plain", "plain"); ack.Code != packets.ErrQuotaExceeded {
			t.Errorf("the right one: %v", ack.Code)
		}
		wg.Wait()
		if codes[packets.ErrBadUsernameOrPassword] != 3 || codes[packets.ErrQuotaExceeded] != 17 {
			t.Errorf("%v", codes)
		}
	})
}

// TestPasswordOfAClientID is one that comes without a username.
func TestPasswordOfAClientID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := serveChain(t, guard.Options{PerUser: guard.Rate{Burst: 2, Every: time.Minute}})
		for i, tt := range []struct {
			clientID, password string
			want               packets.Code
		}{
			{"c", guess(), packets.ErrBadUsernameOrPassword},
			{"c", guess(), packets.ErrBadUsernameOrPassword},
			{"c", "of c", packets.ErrQuotaExceeded},
			{"d", "wrong", packets.ErrBadUsernameOrPassword}, // another's count
		} {
			conn := mqtttest.NewClient(t, s.Conn(t), packets.V5)
			conn.Send(&packets.Connect{Version: packets.V5, CleanStart: true, ClientID: tt.clientID, Password: []byte(tt.password), PasswordFlag: true})
			if ack := mqtttest.ExpectWithin[*packets.Connack](conn, time.Minute); ack.Code != tt.want {
				t.Errorf("attempt %d of %s: %v, want %v", i, tt.clientID, ack.Code, tt.want)
			}
		}
	})
}

// TestAdmissionWithoutProof: who was admitted without a password has shown nothing,
// and gets no count of its own by which the password could be guessed.
func TestAdmissionWithoutProof(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		clientID, password string         // of the first login
		want               []packets.Code // to wrong passwords after it
	}{
		{"open", "any", []packets.Code{packets.ErrBadUsernameOrPassword, packets.ErrQuotaExceeded}},
		{"", "plain", []packets.Code{packets.ErrBadUsernameOrPassword, packets.ErrBadUsernameOrPassword}},
	} {
		t.Run(tt.clientID+tt.password, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s, _ := serveChain(t, guard.Options{
					PerUser: guard.Rate{Burst: 1, Every: time.Hour}, PerPair: guard.Rate{Burst: 2, Every: time.Hour},
				})
				first := mqtttest.NewClient(t, s.Conn(t), packets.V5)
				first.Send(&packets.Connect{
					Version: packets.V5, CleanStart: true, ClientID: tt.clientID,
					Username: "plain", UsernameFlag: true, Password: []byte(tt.password), PasswordFlag: true,
				})
				if ack := mqtttest.Expect[*packets.Connack](first); ack.Code != packets.CodeSuccess {
					t.Fatalf("the first login: %v", ack.Code)
				}
				for i, want := range tt.want {
					if ack, _ := login(t, s, packets.V5, "plain", guess()); ack.Code != want {
						t.Errorf("guess %d: %v, want %v", i, ack.Code, want)
					}
				}
			})
		})
	}
}
