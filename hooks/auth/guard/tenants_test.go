package guard_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// tenantInClientID reads the tenant from ClientIDs such as 1@acme.
type tenantInClientID struct{}

func (tenantInClientID) Claimed(cl *mqtt.Client, _ string) string {
	_, tenant, _ := strings.Cut(cl.ID(), "@")
	return tenant
}

func (tenantInClientID) OfUser(*mqtt.Client) string { return "" }

// beginLogin sends a CONNECT, and returns a function that waits for the result.
func beginLogin(t *testing.T, s *mqtttest.Server, clientID, username, password string) func() packets.Code {
	t.Helper()
	c := mqtttest.NewClient(t, s.Conn(t), packets.V5)
	c.Send(mqtttest.Login(clientID, username, password))
	synctest.Wait()
	return func() packets.Code { return mqtttest.ExpectWithin[*packets.Connack](c, time.Hour).Code }
}

func TestFailuresOfOthersDoNotLockOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, g := serve(t, guard.Options{Source: new(source), Delay: -1})
		g.SetTenants(tenantInClientID{})
		const ok, wrong, limited = packets.CodeSuccess, packets.ErrBadUsernameOrPassword, packets.ErrQuotaExceeded
		for i, step := range []struct {
			clientID, password string // an empty password is a new guess each time
			times              int
			last               packets.Code
		}{
			{"1@a", "", 25, limited},
			{"1@c", "", 25, limited},
			{"1@d", "", 25, limited},
			{"1@a", "fleet", 1, limited},
			{"1@b", "fleet", 1, ok}, // the same username and address in another tenant
			{"2@b", "", 25, limited},
			{"3@b", "fleet", 1, limited},
			{"1@b", "fleet", 1, ok}, // it has logged in before
			{"1@b", "old", 5, wrong},
			{"1@b", "fleet", 1, ok}, // its password was updated
			{"1@b", "guess 1", 1, wrong},
			{"1@b", "guess 2", 1, wrong},
			{"1@b", "guess 3", 1, wrong},
			{"1@b", "fleet", 1, limited},
		} {
			var got packets.Code
			for range step.times {
				got = beginLogin(t, s, step.clientID, "fleet", cmp.Or(step.password, guess()))()
			}
			if got != step.last {
				t.Errorf("step %d, %+v: got %v", i, step, got)
			}
		}
	})
}

func TestFailingFleetWaitsBehindOthers(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, tenant string
		rounds       int
	}{{"another tenant's first attempts", "@deleted", 1}, {"repeated failures", "", 2}} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				src := &source{takes: 100 * time.Millisecond}
				s, g := serve(t, guard.Options{Source: src, Workers: 1, Delay: -1})
				g.SetTenants(tenantInClientID{})
				begin := func(n int, name func(i int) (username, password string), tenant string) (wait func(packets.Code)) {
					var results []func() packets.Code
					for i := range n {
						username, password := name(i)
						results = append(results, beginLogin(t, s, username+tenant, username, password))
						<-time.After(50 * time.Millisecond)
					}
					return func(want packets.Code) {
						for _, result := range results {
							if got := result(); got != want {
								t.Errorf("got %v, want %v", got, want)
							}
						}
					}
				}
				awaitFleet := func(packets.Code) {}
				for range tc.rounds {
					awaitFleet(packets.ErrBadUsernameOrPassword)
					awaitFleet = begin(40, func(i int) (string, string) { return fmt.Sprint("device", i), "old" }, tc.tenant)
				}
				before := src.calls.Load()
				begin(32, func(i int) (string, string) { return fmt.Sprint("good", i), fmt.Sprint("good", i) }, "")(packets.CodeSuccess)
				if ahead := src.calls.Load() - before - 32; ahead < 1 || ahead > 3 {
					t.Errorf("%d wrong passwords were hashed during 32 correct logins, want one in 16", ahead)
				}
				awaitFleet(packets.ErrBadUsernameOrPassword)
			})
		})
	}
}
