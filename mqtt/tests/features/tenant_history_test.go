package features

import (
	"fmt"
	"math/rand/v2"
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

// The names of the tenants are also topic levels, and one is a prefix of another.
var historyTenants = []string{"a", "ab", "b"}

// Each tenant's clients must receive exactly the packets that they would on a broker without tenants or other clients.
func TestTenantsSeeTheirOwnBroker(t *testing.T) {
	for _, seed := range need.Seeds(t, 1, 2, 500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			shared := playTenants(t, seed, historyTenants...)
			for _, tenant := range historyTenants {
				got, want := shared[tenant], playTenants(t, seed, tenant)[tenant]
				if len(want) < 50 {
					t.Fatalf("%s received only %d packets", tenant, len(want))
				}
				for i := range max(len(got), len(want)) {
					if i >= min(len(got), len(want)) || got[i] != want[i] {
						t.Fatalf("%s received\n%q\nbut alone\n%q", tenant, got[i:min(i+3, len(got))], want[i:min(i+3, len(want))])
					}
				}
			}
		})
	}
}

type tenantClient struct{ tenant, id string }

// tenantPlayer plays the steps of some tenants. With only one, the server has no tenants.
type tenantPlayer struct {
	tenantScenario
	clients  map[tenantClient]*mqtttest.Client
	aliases  map[tenantAlias]string
	step     int
	received map[string][]string // by tenant
}

func playTenants(t *testing.T, seed uint64, tenants ...string) map[string][]string {
	p := &tenantPlayer{clients: map[tenantClient]*mqtttest.Client{}, aliases: map[tenantAlias]string{}, received: map[string][]string{}}
	synctest.Test(t, func(t *testing.T) {
		o := &mqtt.Options{SysTopicResendInterval: -1, MessageHistories: []mqtt.MessageHistory{{Name: "h", Filters: []string{"#", "$own/#"}}}}
		o.Tenants, o.Hooks = len(tenants) > 1, []any{tenantByUsername{}}
		o.Capabilities.TopicAliasMaximum = 5
		if seed%2 == 1 { // these hooks select the slow paths
			o.Hooks = append(o.Hooks, testkit.FnSent(func(*mqtt.Client, packets.Packet, []byte) {}), testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
				if pk.Topic == "b" {
					pk.Topic = "b/x"
				}
				return pk, nil
			}))
		}
		p.Scenario = testkit.NewScenarioWith(t, packets.V5, o)
		for _, name := range tenants {
			if o.Tenants {
				p.create(name, mqtt.TenantQuota{})
			}
		}
		for p.step = range 400 {
			r := rand.New(rand.NewPCG(seed, uint64(p.step)))
			switch who, n := (tenantClient{anyOf(r, historyTenants...), anyOf(r, "1", "2", "3")}), r.IntN(100); {
			case n < 1:
				p.StopServer()
				clear(p.clients)
				p.StartServer()
			case n < 8:
				testkit.Advance(7 * time.Second)
			case slices.Contains(tenants, who.tenant):
				p.act(r, who)
			}
			testkit.Advance(time.Millisecond)
			p.collect()
		}
		p.ExpectAccounted()
	})
	for _, lines := range p.received {
		slices.Sort(lines) // by step; within one, timers may fire in any order
	}
	return p.received
}

func anyOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (p *tenantPlayer) record(who tenantClient, what ...any) {
	p.received[who.tenant] = append(p.received[who.tenant], fmt.Sprintf("step %03d, client %s: %v", p.step, who.id, what))
}

func (p *tenantPlayer) act(r *rand.Rand, who tenantClient) {
	c, payload := p.clients[who], fmt.Append(nil, who.tenant, p.step)
	topic := anyOf(r, "x", "a", "b", "a/x", "b/x", "/", "$own/x", "$SYS/x", "$delayed/10/x", "$delayed/20/b/x", "$delayed/5/$SYS/x", "$delayed/5")
	filter := anyOf(r, "", "", "", "$share/g"+who.id+"/", "$exclusive/", "$history/1h/", "$history/1/") + anyOf(r, "#", "+", "+/x", "x", "b/#", "$own/#", "$exclusive/x")
	switch n := r.IntN(20); {
	case c == nil || n == 0:
		pk := anyOf(r, testkit.CleanConnect, testkit.DurableConnect, testkit.DurableConnect)(anyOf(r, packets.V311, packets.V5, packets.V5), who.id)
		pk.Username, pk.UsernameFlag, pk.KeepAlive = who.tenant, true, 0
		pk.Properties.TopicAliasMaximum = uint16(r.IntN(2) * 50)
		if pk.WillFlag = r.IntN(2) == 0; pk.WillFlag {
			pk.Will = packets.Will{Topic: who.id + "/x", Payload: payload, QoS: 1, Retain: true, Properties: packets.Properties{ResponseTopic: topic}}
		}
		p.clients[who] = mqtttest.Dial(p.T, p.Server, pk)
		p.record(who, "CONNACK", p.clients[who].Connack.SessionPresent)
	case n < 3:
		c.Close()
		delete(p.clients, who)
	case n < 8:
		p.record(who, "SUBSCRIBE", filter)
		c.Send(&packets.Subscribe{PacketID: c.PacketID(), Subscriptions: []packets.Subscription{{Filter: filter, QoS: byte(r.IntN(3))}}})
	case n < 10:
		c.Send(&packets.Unsubscribe{PacketID: c.PacketID(), Filters: []string{filter}})
	default:
		pk := &packets.Publish{Topic: topic, Payload: anyOf(r, payload, payload, payload, nil), QoS: byte(r.IntN(3)), Retain: r.IntN(3) == 0}
		pk.Properties.ResponseTopic, pk.Properties.TopicAlias = anyOf(r, "", "", "", "x", "a/x"), anyOf[uint16](r, 0, 0, 1)
		if pk.QoS > 0 {
			pk.PacketID = c.PacketID()
		}
		c.Send(pk)
	}
}

// collect records and acknowledges packets until no client receives any more.
func (p *tenantPlayer) collect() {
	for more := true; more; {
		more = false
		synctest.Wait()
		for who, c := range p.clients {
			c.Send(&packets.Pingreq{})
			for pk := c.Receive(); pk.Type() != packets.TypePingresp; pk = c.Receive() {
				more = true
				p.handle(who, c, pk)
			}
		}
	}
}

func (p *tenantPlayer) handle(who tenantClient, c *mqtttest.Client, pk packets.Packet) {
	switch pk := pk.(type) {
	case *packets.Publish:
		alias := tenantAlias{c, pk.Properties.TopicAlias}
		if pk.Topic != "" {
			p.aliases[alias] = pk.Topic
		}
		p.record(who, p.aliases[alias], string(pk.Payload), pk.QoS, pk.Retain, pk.Properties.ResponseTopic)
		switch pk.QoS {
		case 1:
			c.Send(&packets.Puback{PacketID: pk.PacketID})
		case 2:
			c.Send(&packets.Pubrec{PacketID: pk.PacketID})
		}
	case *packets.Pubrel:
		c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
	case *packets.Pubrec:
		if p.record(who, "PUBREC", pk.Code, pk.Properties.ReasonString); !pk.Code.Failed() {
			c.Send(&packets.Pubrel{PacketID: pk.PacketID})
		}
	default:
		encoded, err := pk.Append(nil, packets.V5)
		p.record(who, pk.Type(), string(encoded), err)
	}
}

type tenantAlias struct {
	client *mqtttest.Client
	alias  uint16
}
