package guard_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/ratetest"
)

// The rates are the defaults, as in docs/guides/limits.md.
func TestNoIntervalExceedsALoginRate(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, address, user string // N differs for each attempt
		perSecond           float64
		burst               int
	}{
		{"address", "192.0.2.2", "userN", 5, 50},
		{"IPv6 network", "2001:db8::N", "userN", 5, 50},
		{"user", "2001:db8:N::1", "alice", 0.5, 20},
		{"user at a known address", "192.0.2.1", "alice", 0.5, 10},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := serve(t, guard.Options{Source: new(source), Delay: -1})
				try := func(address, user, password string) packets.Code {
					c := mqtttest.NewClient(t, ratetest.ConnFrom(t, s.Server, address), packets.V5)
					defer c.Close()
					c.Send(mqtttest.Login(fmt.Sprint("c-", ids.Add(1)), user, password))
					return mqtttest.ExpectWithin[*packets.Connack](c, time.Minute).Code
				}
				if code := try("192.0.2.1", "alice", "alice"); code.Failed() {
					t.Fatal(code)
				}
				ratetest.Flood(t, tt.perSecond, tt.burst, func(attempt int) bool {
					vary := strings.NewReplacer("N", strconv.Itoa(attempt)).Replace
					return try(vary(tt.address), vary(tt.user), vary("wrongN")) == packets.ErrBadUsernameOrPassword
				})
			})
		})
	}
}
