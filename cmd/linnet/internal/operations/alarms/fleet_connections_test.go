package alarms

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestOutageOfANewFleet(t *testing.T) {
	t.Parallel()
	const size = 12
	cut := (*mqtttest.Client).Close
	shutDown := func(c *mqtttest.Client) { c.Disconnect(packets.CodeSuccess) }
	for _, tt := range []struct {
		name      string
		users     int
		isKnown   bool
		keepAlive uint16
		stay      time.Duration
		leave     func(*mqtttest.Client)
		want      string
	}{
		{name: "after a minute", users: size, stay: time.Minute, leave: cut, want: fallAlarm},
		{name: "after four minutes", users: size, stay: 4 * time.Minute, leave: cut, want: fallAlarm},
		{name: "just before there is a baseline", users: size, stay: 7*time.Minute - interval, leave: cut, want: fallAlarm},
		{name: "just after there is a baseline", users: size, stay: 7 * time.Minute, leave: cut, want: fallAlarm},
		{name: "a shutdown", users: size, stay: 4 * time.Minute, leave: shutDown},
		{name: "a benchmark is killed", users: 1, stay: 4 * time.Minute, leave: cut},
		{name: "one-shot clients", users: size, stay: 3 * interval, leave: cut},
		{name: "one-shot clients that time out", users: size, keepAlive: 120, stay: 4 * time.Minute, leave: cut},
		{name: "a recurring job", users: size, isKnown: true, stay: 4 * time.Minute, leave: cut},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := new(Fleet)
				s := mqtttest.NewServerWith(t, nil, f)
				f.server = s.Server
				expectNoneFor := func(d time.Duration) {
					for range d / interval {
						expect(t, f.connectionAlarms, interval, "")
					}
				}
				connectFor := func(d time.Duration) {
					var clients []*mqtttest.Client
					for i := range size {
						pk := mqtttest.Login(strconv.Itoa(i), strconv.Itoa(i%tt.users), "password")
						pk.KeepAlive = tt.keepAlive
						clients = append(clients, mqtttest.Dial(t, s, pk))
					}
					expectNoneFor(d)
					for _, c := range clients {
						tt.leave(c)
					}
				}
				if tt.isKnown {
					connectFor(interval)
				}
				expectNoneFor(10 * time.Minute)
				connectFor(tt.stay)
				expectNoneFor(fallDelay)
				expect(t, f.connectionAlarms, interval, tt.want)
				connectFor(interval)
			})
		})
	}
}
