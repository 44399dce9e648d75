package spec

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestWillIsPublished(t *testing.T) {
	// [MQTT31-3.1-12]
	// [MQTT-3.1.2-7] [MQTT-3.1.2-8] [MQTT-3.1.2-14] [MQTT-3.1.2-15] [MQTT311-3.1.2-8]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		for qos := range byte(3) {
			for _, retain := range []bool{false, true} {
				s := testkit.QuietServer(t)
				w := testkit.Watcher(t, s, "#")
				connect := testkit.WithWill(testkit.CleanConnect(v, "c"), "gone")
				connect.Will.QoS, connect.Will.Retain = qos, retain
				c := mqtttest.Dial(t, s, connect)
				testkit.ExpectNothing(t, w)
				testkit.LoseConnection(c)
				got := testkit.WantMessage(t, w, "will", "gone")
				if got.QoS != qos || got.Retain != retain {
					t.Errorf("a will of QoS %d, retain %v came as QoS %d, retain %v", qos, retain, got.QoS, got.Retain)
				}
				late := mqtttest.Dial(t, s, testkit.CleanConnect(v, "watcher-late"))
				late.Subscribe("#", 2)
				if retain {
					testkit.WantMessage(t, late, "will", "gone")
				}
				testkit.ExpectNothing(t, late)
				testkit.ExpectNothing(t, w)
			}
		}
	})
}

func TestWillProperties(t *testing.T) {
	// [MQTT-3.1.3-10]
	testkit.InVersions(t, testkit.Versions5, func(t *testing.T, v packets.Version) {
		s := testkit.QuietServer(t)
		w := testkit.Watcher(t, s, "#")
		connect := testkit.WithWill(testkit.CleanConnect(v, "c"), "gone")
		sent := packets.Properties{
			PayloadFormatIndicator: 1, ContentType: "text/plain", ResponseTopic: "re", CorrelationData: []byte{0, 1},
			MessageExpiryInterval: 77,
			User:                  []packets.UserProperty{{Key: "b", Value: "1"}, {Key: "a", Value: "2"}, {Key: "b", Value: "0"}},
		}
		connect.Will.Properties = sent
		testkit.LoseConnection(mqtttest.Dial(t, s, connect))
		got := testkit.WantMessage(t, w, "will", "gone").Properties
		if !slices.Equal(got.User, sent.User) {
			t.Errorf("user properties %v, want %v", got.User, sent.User)
		}
		if got.PayloadFormatIndicator != 1 || got.ContentType != "text/plain" || got.ResponseTopic != "re" ||
			!slices.Equal(got.CorrelationData, sent.CorrelationData) || got.MessageExpiryInterval != 77 {
			t.Errorf("got %+v, want %+v", got, sent)
		}
	})
}

func TestWillIsWithdrawn(t *testing.T) {
	// [MQTT31-3.14-1]
	// [MQTT-3.1.2-8] [MQTT-3.1.2-10] [MQTT311-3.1.2-8]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		for _, connect := range []*packets.Connect{testkit.CleanConnect(v, "c"), testkit.DurableConnect(v, "c")} {
			s := testkit.QuietServer(t)
			w := testkit.Watcher(t, s, "#")
			c := mqtttest.Dial(t, s, testkit.WithWill(connect, "gone"))
			c.Disconnect(packets.CodeSuccess)
			testkit.ExpectNothing(t, w)
			again := *connect
			again.Will, again.WillFlag = packets.Will{}, false
			testkit.LoseConnection(mqtttest.Dial(t, s, &again)) // the will is not part of the session any more
			testkit.Advance(2 * time.Hour)
			testkit.ExpectNothing(t, w)
		}
	})
}

func TestWillIsPublishedOnce(t *testing.T) {
	// [MQTT-3.1.2-10]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := testkit.QuietServer(t)
		w := testkit.Watcher(t, s, "#")
		testkit.LoseConnection(mqtttest.Dial(t, s, testkit.WithWill(testkit.DurableConnect(v, "c"), "gone")))
		testkit.WantMessage(t, w, "will", "gone")
		testkit.LoseConnection(mqtttest.Dial(t, s, testkit.DurableConnect(v, "c")))
		testkit.Advance(2 * time.Hour)
		testkit.ExpectNothing(t, w)
	})
}

func TestNoWill(t *testing.T) {
	// [MQTT311-3.1.2-12]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		s := testkit.QuietServer(t)
		w := testkit.Watcher(t, s, "#")
		testkit.LoseConnection(mqtttest.Dial(t, s, testkit.CleanConnect(v, "c")))
		testkit.LoseConnection(mqtttest.Dial(t, s, testkit.DurableConnect(v, "c")))
		testkit.Advance(2 * time.Hour)
		testkit.ExpectNothing(t, w)
	})
}

func TestDisconnectWithWill(t *testing.T) {
	// [MQTT-3.1.2-8]
	testkit.InVersions(t, testkit.Versions5, func(t *testing.T, v packets.Version) {
		for _, code := range []packets.Code{packets.CodeDisconnectWithWill, packets.ErrUnspecified, packets.ErrQuotaExceeded} {
			s := testkit.QuietServer(t)
			w := testkit.Watcher(t, s, "#")
			mqtttest.Dial(t, s, testkit.WithWill(testkit.CleanConnect(v, "c"), "gone")).Disconnect(code)
			testkit.WantMessage(t, w, "will", "gone")
		}
	})
}

// delayedWill is a CONNECT whose will waits, and whose session lives, for so
// many seconds.
func delayedWill(delay, expiry uint32) *packets.Connect {
	pk := testkit.WithWill(testkit.CleanConnect(packets.V5, "c"), "gone")
	pk.Will.Properties.WillDelayInterval = delay
	pk.Properties.SessionExpiryInterval = expiry
	return pk
}

func TestWillDelay(t *testing.T) {
	// [MQTT-3.1.2-8] [MQTT-3.1.2-7]
	t.Parallel()
	tests := []struct {
		name          string
		delay, expiry uint32
		want          time.Duration
	}{
		{"no delay", 0, 60, 0},
		{"delay within the session", 30, 60, 30 * time.Second},
		{"session ends first", 60, 30, 30 * time.Second},
		{"session ends with its connection", 60, 0, 0},
		{"session never ends", 100_000, 0xffffffff, 100_000 * time.Second},
		{"delay never ends, session does", 0xffffffff, 50, 50 * time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := testkit.QuietServer(t)
				w := testkit.Watcher(t, s, "#")
				c := mqtttest.Dial(t, s, delayedWill(tt.delay, tt.expiry))
				start := time.Now()
				testkit.LoseConnection(c)
				got := mqtttest.ExpectWithin[*packets.Publish](w, 48*time.Hour)
				if string(got.Payload) != "gone" || time.Since(start) != tt.want {
					t.Errorf("%q came after %v, want %v", got.Payload, time.Since(start), tt.want)
				}
				if got.Properties.Has(packets.PropWillDelayInterval) {
					t.Error("the Will Delay Interval was forwarded")
				}
				testkit.Advance(time.Hour)
				testkit.ExpectNothing(t, w)
			})
		})
	}
}

func TestWillDelayIsCancelled(t *testing.T) {
	// [MQTT-3.1.3-9]
	testkit.InVersions(t, testkit.Versions5, func(t *testing.T, v packets.Version) {
		for _, takeover := range []bool{false, true} {
			s := testkit.QuietServer(t)
			w := testkit.Watcher(t, s, "#")
			c := mqtttest.Dial(t, s, delayedWill(30, 600))
			if !takeover {
				testkit.LoseConnection(c)
				testkit.Advance(29 * time.Second)
			}
			back := testkit.DurableConnect(v, "c")
			c = mqtttest.Dial(t, s, back)
			testkit.PresentIs(t, c, v, true)
			testkit.Advance(2 * time.Hour)
			testkit.ExpectNothing(t, w)
			mqtttest.Dial(t, s, testkit.CleanConnect(v, "c")) // which ends the session
			testkit.Advance(time.Hour)
			testkit.ExpectNothing(t, w)
		}
	})
}

func TestWillDelayEndsWithCleanStart(t *testing.T) {
	// Clean Start ends the session, and so the delay. [MQTT-3.1.2-8]
	testkit.InVersions(t, testkit.Versions5, func(t *testing.T, v packets.Version) {
		for _, takeover := range []bool{false, true} {
			s := testkit.QuietServer(t)
			w := testkit.Watcher(t, s, "#")
			c := mqtttest.Dial(t, s, delayedWill(30, 600))
			if !takeover {
				testkit.LoseConnection(c)
			}
			mqtttest.Dial(t, s, testkit.CleanConnect(v, "c"))
			synctest.Wait()
			testkit.WantMessage(t, w, "will", "gone")
			testkit.Advance(time.Hour)
			testkit.ExpectNothing(t, w)
		}
	})
}

func TestWillOnTakeover(t *testing.T) {
	// [MQTT-3.1.2-8] [MQTT-3.1.4-3]
	testkit.InVersions(t, testkit.AllVersions, func(t *testing.T, v packets.Version) {
		for _, cleanStart := range []bool{false, true} {
			s := testkit.QuietServer(t)
			w := testkit.Watcher(t, s, "#")
			connect := testkit.WithWill(testkit.DurableConnect(v, "c"), "first")
			connect.CleanStart = cleanStart
			mqtttest.Dial(t, s, connect)
			second := testkit.WithWill(testkit.DurableConnect(v, "c"), "second")
			second.CleanStart = cleanStart
			c := mqtttest.Dial(t, s, second)
			testkit.WantMessage(t, w, "will", "first")
			testkit.ExpectNothing(t, w)
			testkit.LoseConnection(c)
			testkit.WantMessage(t, w, "will", "second")
		}
	})
}
