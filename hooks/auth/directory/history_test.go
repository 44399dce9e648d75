package directory

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/topics"
)

// moody is a service whose users may do everything below a/. It is away, slow or at a loss
// from time to time.
type moody struct {
	table
	takes time.Duration
}

func (b *moody) Lookup(ctx context.Context, r *auth.Request) (*User, error) {
	if err := b.wait(ctx); err != nil {
		return nil, err
	}
	return b.table.Lookup(ctx, r)
}

func (b *moody) wait(ctx context.Context) error {
	b.mu.Lock()
	takes := b.takes
	b.mu.Unlock()
	select {
	case <-time.After(takes):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (b *moody) be(takes time.Duration, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.takes, b.err = takes, err
}

// moodyDecider is asked about each topic.
type moodyDecider struct{ moody }

func (b *moodyDecider) Decide(ctx context.Context, r *auth.Request) (v auth.Verdict, err error) {
	if err := b.wait(ctx); err != nil {
		return v, err
	}
	if v.Decision = mqtt.Deny; topics.Covers("a/#", r.Topic) {
		v.Decision = mqtt.Allow
	}
	return v, b.Ping(ctx)
}

func (*moodyDecider) Wildcards() bool { return true }

// Whatever becomes of the service, the broker and the connections: in the end every device
// has each message that was acknowledged and that it may have, and no other.
func TestNothingAcknowledgedIsLost(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 6, 6, 6) {
		for _, kind := range []string{"database", "service asked about topics"} {
			t.Run(fmt.Sprint(kind, " ", seed), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { newHistory(t, seed, kind).run() })
			})
		}
	}
}

// history is a random one.
type history struct {
	t       *testing.T
	random  *rand.Rand
	service interface {
		Backend
		be(takes time.Duration, err error)
	}
	disk    disk
	hook    *access
	server  *mqtttest.Server
	boss    *party
	devices []*party
	steps   []string
	sent    int
}

func newHistory(t *testing.T, seed uint64, kind string) *history {
	h := &history{t: t, random: rand.New(rand.NewPCG(seed, 1)), disk: disk{memory.New()}}
	mine := auth.Rights{Filters: auth.Filters{"a/#": auth.ReadWrite}}
	if kind == "database" {
		h.service = &moody{users: map[string]User{"dev": {Rights: mine}, "boss": {}}}
	} else {
		h.service = &moodyDecider{moody{users: map[string]User{"dev": {}, "boss": {}}}}
	}
	h.boss = &party{h: h, id: "boss", user: "boss"}
	for i, filters := range [][]string{{"a/+"}, {"a/#", "#"}, {"$share/g/a/+"}, {"$share/g/a/+"}} {
		h.devices = append(h.devices, &party{h: h, id: fmt.Sprint("c", i), user: "dev", filters: filters})
	}
	h.start()
	for _, c := range append(h.devices, h.boss) {
		c.connect()
		synctest.Wait()
		for i, filter := range c.filters {
			c.send(&packets.Subscribe{PacketID: uint16(i + 1), Subscriptions: []packets.Subscription{{Filter: filter, QoS: 2}}})
		}
	}
	synctest.Wait()
	return h
}

// start starts a broker on the disk. The devices come with a password of another source.
func (h *history) start() {
	h.hook = &access{o: auth.Options{PartialSubscriptions: true, Sources: []auth.Source{
		ledger(h.t, auth.Ledger{Auth: auth.AuthRules{{Allow: true}}, ACL: auth.ACLRules{{Username: "boss", Filters: auth.Filters{"#": auth.ReadWrite}}}}),
		open(h.t, h.service, Options{}),
	}}}
	h.server = h.disk.begin(h.t, h.hook)
}

func (h *history) run() {
	for range 120 {
		h.step()
		synctest.Wait()
	}
	h.service.be(0, nil)
	for range 10 { // those that are sent away come again
		for _, c := range h.devices {
			if !c.isConnected() {
				c.connect()
			}
		}
		<-time.After(time.Minute)
	}
	h.check()
	for _, c := range append(h.devices, h.boss) {
		c.leave()
	}
}

func (h *history) step() {
	c := h.devices[h.random.IntN(len(h.devices))]
	name := ""
	switch n := h.random.IntN(100); {
	case n < 15:
		name = "wait"
		<-time.After(time.Duration(h.random.IntN(100)) * time.Second)
	case n < 19:
		name = "away"
		h.service.be(0, errors.New("connection refused"))
	case n < 22:
		name = "at a loss"
		h.service.be(0, fmt.Errorf("%w: out of memory", ErrNoAnswer))
	case n < 25:
		name = "slow"
		h.service.be(time.Duration(h.random.IntN(8))*time.Second, nil)
	case n < 32:
		name = "back"
		h.service.be(0, nil)
	case n < 35:
		name = "reload"
		if err := h.hook.Reload(); err != nil {
			h.t.Fatal(err)
		}
	case n < 38:
		name = "restart"
		if err := h.server.Close(); err != nil {
			h.t.Fatal(err)
		}
		h.start()
	case n < 60 && !c.isConnected():
		name = "connect " + c.id
		c.connect()
	case n < 60:
		name = "leave " + c.id
		c.leave()
	default:
		name = "publish"
		h.publish()
	}
	h.steps = append(h.steps, name)
}

func (h *history) publish() {
	if !h.boss.isConnected() {
		h.boss.connect()
		<-time.After(20 * time.Second)
	}
	for range 1 + h.random.IntN(3) {
		h.sent += 1 + h.random.IntN(2)
		topic := topicOf(uint16(h.sent))
		h.boss.send(&packets.Publish{Topic: topic, QoS: byte(1 + h.random.IntN(2)), PacketID: uint16(h.sent), Payload: []byte(topic)})
	}
}

// topicOf is the topic of a publication with a packet identifier.
func topicOf(id uint16) string { return fmt.Sprint([]string{"a/", "b/"}[id%2], id) }

func (h *history) check() {
	acknowledged := h.boss.seen()
	together := map[string]bool{} // what members of the shared subscription have
	for _, c := range h.devices {
		got := c.seen()
		for topic := range got {
			if strings.HasPrefix(topic, "b/") {
				h.t.Errorf("%s has %s, which it may not", c.id, topic)
			}
		}
		if strings.HasPrefix(c.filters[0], "$share") {
			for topic := range got {
				together[topic] = true
			}
			continue
		}
		h.wantAll(c.id, acknowledged, got)
	}
	h.wantAll("the shared subscription", acknowledged, together)
	if len(acknowledged) == 0 {
		h.t.Error("nothing was acknowledged")
	}
	if h.t.Failed() {
		h.t.Log(strings.Join(h.steps, ", "))
	}
}

func (h *history) wantAll(who string, want, got map[string]bool) {
	for topic := range want {
		if strings.HasPrefix(topic, "a/") && !got[topic] {
			h.t.Errorf("%s lacks %s", who, topic)
		}
	}
}

// party is a device, or who publishes.
type party struct {
	h        *history
	id, user string
	filters  []string

	mu     sync.Mutex
	conn   net.Conn        // nil without a connection
	topics map[string]bool // of a device what it has received, else what was acknowledged
}

func (c *party) seen() map[string]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.topics
}

func (c *party) isConnected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conn != nil
}

// connect comes when no question of the last connection is under way: whoever waits for its
// end holds a lock, which keeps time from passing here.
func (c *party) connect() {
	<-time.After(10 * time.Second)
	conn := c.h.server.Conn(c.h.t)
	c.mu.Lock()
	c.conn = conn
	c.mu.Unlock()
	go c.read(conn)
	pk := returning(c.id, c.user, "", packets.V5)
	pk.Properties.SessionExpiryInterval = 0xFFFFFFFF
	c.send(pk)
}

func (c *party) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil {
		_ = c.conn.Close() // the server may have closed it
		c.conn = nil
	}
}

func (c *party) send(pk packets.Packet) {
	b, err := pk.Append(nil, packets.V5)
	if err != nil {
		c.h.t.Error(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil {
		_, _ = c.conn.Write(b) // it may be closed
	}
}

// read answers what comes on a connection, until its end.
func (c *party) read(conn net.Conn) {
	r := packets.NewReader(conn, 0)
	r.SetVersion(packets.V5)
	for {
		pk, err := r.ReadPacket()
		if err != nil {
			break
		}
		switch pk := pk.(type) {
		case *packets.Publish:
			c.record(pk.Topic)
			if pk.QoS == 1 {
				c.send(&packets.Puback{PacketID: pk.PacketID})
			} else {
				c.send(&packets.Pubrec{PacketID: pk.PacketID})
			}
		case *packets.Pubrel:
			c.send(&packets.Pubcomp{PacketID: pk.PacketID})
		case *packets.Puback:
			c.acknowledged(pk.PacketID, pk.Code)
		case *packets.Pubrec:
			if c.acknowledged(pk.PacketID, pk.Code); !pk.Code.Failed() {
				c.send(&packets.Pubrel{PacketID: pk.PacketID})
			}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == conn {
		c.conn = nil
	}
	_ = conn.Close() // the server may have closed it
}

func (c *party) acknowledged(id uint16, code packets.Code) {
	if !code.Failed() {
		c.record(topicOf(id))
	}
}

func (c *party) record(topic string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics == nil {
		c.topics = map[string]bool{}
	}
	c.topics[topic] = true
}
