package delivery

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// doubtful is a hook that decides about topics below a/, and cannot tell for a while.
type doubtful struct{ away, denies atomic.Bool }

func (h *doubtful) OnDeliveryCheck(c *mqtt.Client, _ string) func(topic string) bool {
	return func(topic string) bool {
		if !strings.HasPrefix(topic, "a/") {
			return true
		}
		if h.away.Load() {
			c.HoldBack(fmt.Errorf("%w: the list is away", packets.ErrServerUnavailable))
			return true
		}
		return !h.denies.Load()
	}
}

// What a hook cannot decide about stays in the session, whatever way it takes, and its client
// is told to come again. Then the hook decides.
func TestHoldBack(t *testing.T) {
	t.Parallel()
	type parties struct {
		s       *mqtttest.Server
		boss, c *mqtttest.Client
	}
	publish := func(p parties) {
		p.boss.Publish("a/0", "x", 0, false)
		p.boss.Publish("a/1", "x", 1, false)
		p.boss.Publish("a/2", "x", 2, false)
	}
	for name, tt := range map[string]struct {
		filter string
		before []string      // is published while the hook can tell; the first one stays in flight
		come   func(parties) // while it cannot
		want   string
		where  []bool // in a store
	}{
		"published":             {"a/+", nil, publish, "[a/1 a/2]", []bool{false, true}},
		"a shared subscription": {"$share/g/a/+", nil, publish, "[a/1 a/2]", []bool{false, true}},
		"queued":                {"+/+", []string{"b/1", "a/1"}, func(p parties) { p.s.RecheckAccess() }, "[a/1]", []bool{false, true}},
		"next in the store": {"+/+", []string{"b/1", "a/1"}, func(p parties) {
			p.c.Send(&packets.Puback{PacketID: mqtttest.Expect[*packets.Publish](p.c).PacketID})
		}, "[a/1]", []bool{true}},
		"retained": {"b/+", nil, func(p parties) {
			p.boss.Publish("a/1", "x", 1, true)
			p.c.Send(&packets.Subscribe{PacketID: 9, Subscriptions: []packets.Subscription{{Filter: "a/#", QoS: 1}}})
		}, "[a/1]", []bool{false, true}},
	} {
		for _, stored := range tt.where {
			for i, version := range []packets.Version{packets.V311, packets.V5, packets.V311, packets.V5} {
				denied := i >= 2
				t.Run(fmt.Sprint(name, " ", version, " stored ", stored, " then denied ", denied), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						h := new(doubtful)
						s := testkit.NewDisk().ServeIf(t, stored, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumInflight: 1}}, h)
						p := parties{s, mqtttest.Dial(t, s, mqtttest.Connect("boss")), testkit.Dial(t, s, version, "c")}
						p.c.Subscribe(tt.filter, 2)
						for _, topic := range tt.before {
							p.boss.Publish(topic, "x", 1, false)
						}
						s.RecheckAccess()
						h.away.Store(true)
						tt.come(p)
						for _, pk := range p.c.ReceiveUntilClosed() {
							if pk, ok := pk.(*packets.Disconnect); ok && pk.Code != packets.ErrServerBusy { // 0x88 is for CONNACK
								t.Errorf("told %v", pk.Code)
							}
							if pk, ok := pk.(*packets.Publish); ok && strings.HasPrefix(pk.Topic, "a/") {
								t.Errorf("%s came though nobody could tell", pk.Topic)
							}
						}
						h.denies.Store(denied)
						h.away.Store(false)
						want := tt.want
						if denied {
							want = "[]"
						}
						if got := receiveBelowA(testkit.Dial(t, s, version, "c")); got != want {
							t.Errorf("%s, want %s", got, want)
						}
					})
				})
			}
		}
	}
}

// receiveBelowA acknowledges what comes, and returns the topics below a/.
func receiveBelowA(c *mqtttest.Client) string {
	got := []string{}
	for quiet := 0; quiet < 2; {
		synctest.Wait() // the store is read
		c.Send(&packets.Pingreq{})
		quiet++
		for answered := false; !answered; {
			switch pk := c.Receive().(type) {
			case *packets.Pingresp:
				answered = true
			case *packets.Publish:
				quiet = 0
				if strings.HasPrefix(pk.Topic, "a/") {
					got = append(got, pk.Topic)
				}
				if pk.QoS == 1 {
					c.Send(&packets.Puback{PacketID: pk.PacketID})
				} else {
					c.Send(&packets.Pubrec{PacketID: pk.PacketID})
				}
			case *packets.Pubrel:
				quiet = 0
				c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
			}
		}
	}
	return fmt.Sprint(got)
}

// A CONNECT that a hook holds back is answered with the reason.
func TestHoldBackAtConnect(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		reason error
		want   packets.Code
	}{
		"a Reason Code": {fmt.Errorf("%w: it is away", packets.ErrServerUnavailable), packets.ErrServerUnavailable},
		"none":          {errors.New("it is odd"), packets.ErrImplementationSpecific},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := mqtttest.NewServer(t, holdsBack{tt.reason})
			c := mqtttest.DialRefused(t, s, mqtttest.Connect("c"))
			if c.Connack.Code != tt.want {
				t.Errorf("%v, want %v", c.Connack.Code, tt.want)
			}
			c.ExpectClosed()
		})
	}
}

type holdsBack struct{ reason error }

func (h holdsBack) OnSessionEstablish(c *mqtt.Client, _ *packets.Connect) { c.HoldBack(h.reason) }
