package alarms

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// A client that acknowledges nothing has a name within a minute, and one that has nothing to
// acknowledge has none.
func TestSilentClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		look := Clients(s.Server)
		publish := func() {
			t.Helper()
			if err := s.Publish("t", []byte("x"), false, 1); err != nil {
				t.Fatal(err)
			}
		}
		silent := mqtttest.Dial(t, s, mqtttest.Connect("silent"))
		silent.Subscribe("t", 1)
		mqtttest.Dial(t, s, mqtttest.Connect("idle")).Subscribe("other", 1)
		away := mqtttest.Connect("back")
		away.Properties.SessionExpiryInterval, away.CleanStart = 7200, false
		back := mqtttest.Dial(t, s, away)
		back.Subscribe("t", 1)
		back.Close()
		for range 20 {
			publish()
		}
		<-time.After(time.Hour)
		back = mqtttest.Dial(t, s, away)
		for range 19 { // each took an hour, and one is still in flight
			back.Message()
		}
		got := look()
		if len(got) != 1 || got[0].Subject != "silent" || !strings.Contains(got[0].Text, "for 1h0m0s: 20 messages") {
			t.Errorf("got %+v", got)
		}
		silent.Close()
		<-time.After(time.Minute)
		if got := look(); len(got) != 1 || got[0].Subject != "back" {
			t.Errorf("got %+v", got)
		}
	})
}

// The memory budget is an alarm before it is spent.
func TestMemoryBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, MemoryBudget: 1 << 20})
		look := Memory(s.Server)
		if got := look(); len(got) > 0 {
			t.Errorf("%+v while nothing waits", got)
		}
		for i, size := range []int64{850 << 10, 50 << 10} {
			s.CountMemory(size)
			<-time.After(time.Second)
			if got := look(); len(got) != 1 || got[0].Critical != (i == 1) {
				t.Errorf("%+v after %d steps", got, i+1)
			}
		}
		mqtttest.DialRefused(t, s, mqtttest.Connect("new")) // which is what critical means
	})
}

func TestConnections(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumClients: 10}})
	for n := 1; n <= 10; n++ {
		mqtttest.Dial(t, s, mqtttest.Connect(fmt.Sprint(n)))
		if got := Connections(s.Server)(); (len(got) == 1) != (n >= 9) || n >= 9 && got[0].Critical != (n == 10) {
			t.Errorf("%d connections: %+v", n, got)
		}
	}
}

// An election is no alarm.
func TestLeaderless(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		leader, got := "", ""
		look := Leaderless(func() string { return leader })
		for _, leader = range []string{"", "a", "", "b", "", "", "", "a"} {
			got += fmt.Sprint(len(look()))
			<-time.After(interval)
		}
		if got != "00000110" {
			t.Error(got)
		}
	})
}
