package mqtt_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// slowWill is a hook by which all others come before a Will Message, unless they wait
// for it. It lets no fake time pass, since that stands still while somebody waits for a
// mutex.
type slowWill struct{}

func (slowWill) OnWill(_ *mqtt.Client, w *packets.Will) (*packets.Will, error) {
	for range 1000 {
		runtime.Gosched()
	}
	return w, nil
}

// A device that comes back says "online". The "offline" of its old connection comes
// before that, however the old connection ends [MQTT-3.1.4-3] [MQTT-3.1.2-8].
func TestWillComesBeforeTheNextConnection(t *testing.T) {
	testkit.InVersions(t, testkit.VersionsSince311, func(t *testing.T, v packets.Version) {
		for _, tt := range []struct {
			name        string
			first, next *packets.Connect
		}{
			{"no durable session", testkit.CleanConnect(v, "c"), testkit.CleanConnect(v, "c")},
			{"durable session resumed", testkit.DurableConnect(v, "c"), testkit.DurableConnect(v, "c")},
			{"durable session replaced", testkit.DurableConnect(v, "c"), testkit.CleanConnect(v, "c")},
			{"durable session begins", testkit.CleanConnect(v, "c"), testkit.DurableConnect(v, "c")},
		} {
			for _, end := range []func(*mqtttest.Client){func(*mqtttest.Client) {}, (*mqtttest.Client).Close, testkit.LoseConnection} {
				for kind := range byte(6) {
					tt.first.WillFlag, tt.first.Will = true, packets.Will{Topic: "status", Payload: []byte("offline"), QoS: kind / 2, Retain: kind%2 == 1}
					if !comesBack(t, tt.first, tt.next, end) {
						t.Fatalf("%s, Will of QoS %d, retain %v", tt.name, kind/2, kind%2 == 1)
					}
				}
			}
		}
	})
}

// comesBack connects first, ends that in some way, connects next, which says "online" at
// once, and reports whether others see it after the Will of first.
func comesBack(t *testing.T, first, next *packets.Connect, end func(*mqtttest.Client)) bool {
	t.Helper()
	s := testkit.QuietServer(t, slowWill{})
	w := testkit.Watcher(t, s, "status")
	end(mqtttest.Dial(t, s, first))
	c := mqtttest.NewClient(t, s.Conn(t), next.Version)
	c.Send(next, &packets.Publish{Topic: "status", Payload: []byte("online"), Retain: first.Will.Retain})
	mqtttest.Expect[*packets.Connack](c)
	got := testkit.ReceiveMessages(t, w, 2)
	testkit.ExpectNothing(t, w)
	late := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "late"))
	late.Subscribe("status", 0)
	if first.Will.Retain {
		testkit.WantMessage(t, late, "status", "online")
	}
	testkit.ExpectNothing(t, late)
	return slices.Equal(got, []string{"offline", "online"})
}

// One device connects again and again, in any way and at any time. Of each connection
// others see "online", then "offline" if the Will is due, then the next "online".
func TestWillsOfManyConnections(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 60, 60, 60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { reconnects(t, rand.New(rand.NewPCG(seed, 2))) })
		})
	}
}

func reconnects(t *testing.T, random *rand.Rand) {
	s := testkit.QuietServer(t, slowWill{})
	w := testkit.Watcher(t, s, "status")
	var want []string
	delayed := "" // the Will that waits
	for n := range 30 {
		connect, delay := anyConnect(random)
		connect.WillFlag = true
		connect.Will.Topic, connect.Will.Payload = "status", fmt.Append(nil, "offline ", n)
		if delayed != "" && connect.CleanStart { // which ends the session, and so the delay
			want = append(want, delayed)
		}
		delayed = ""
		want = append(want, fmt.Sprint("online ", n))
		c := mqtttest.NewClient(t, s.Conn(t), connect.Version)
		c.Send(connect, &packets.Publish{Topic: "status", Payload: fmt.Append(nil, "online ", n)})
		mqtttest.Expect[*packets.Connack](c)

		var away time.Duration
		switch random.IntN(4) {
		case 0: // the next one takes over
		case 1:
			c.Close()
		case 2:
			c.Close()
			away = time.Duration(random.IntN(20))*time.Second + 500*time.Millisecond
			testkit.Advance(away)
		case 3:
			c.Disconnect(packets.CodeSuccess)
			continue
		}
		if delay > away {
			delayed = string(connect.Will.Payload)
		} else {
			want = append(want, string(connect.Will.Payload))
		}
	}
	last := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "c"))
	if delayed != "" {
		want = append(want, delayed)
	}
	if got := testkit.ReceiveMessages(t, w, len(want)); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	last.Disconnect(packets.CodeSuccess)
	testkit.Advance(time.Hour)
	testkit.ExpectNothing(t, w)
}

// anyConnect returns a CONNECT with a Will, and how long that is delayed at most.
func anyConnect(random *rand.Rand) (pk *packets.Connect, delay time.Duration) {
	pk = testkit.CleanConnect(testkit.VersionsSince311[random.IntN(len(testkit.VersionsSince311))], "c")
	pk.CleanStart = random.IntN(3) == 0
	pk.Will.QoS, pk.Will.Retain = byte(random.IntN(3)), random.IntN(2) == 0
	if pk.Version != packets.V5 {
		return pk, 0
	}
	expiry, wait := uint32(random.IntN(3)*10), uint32(random.IntN(3)*7)
	pk.Properties.SessionExpiryInterval, pk.Will.Properties.WillDelayInterval = expiry, wait
	return pk, time.Duration(min(expiry, wait)) * time.Second
}
