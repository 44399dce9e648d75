package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// newStoreTarget reports a new store to its target, as the executable does.
type newStoreTarget struct {
	*broker.Target

	isNew bool
	lost  *atomic.Int64
}

func (t newStoreTarget) Open(link bridge.Link) error {
	return t.Target.Open(newStoreLink{link, t})
}

type newStoreLink struct {
	bridge.Link

	target newStoreTarget
}

func (l newStoreLink) HasNewStore() bool { return l.target.isNew }

func (l newStoreLink) ReportNoSubscriber() { l.target.lost.Add(1) }

// replace continues with the same configuration and an empty store.
func (s *site) replace() {
	s.newStore, s.lost = true, new(atomic.Int64)
	s.restore(memory.New())
	s.newStore = false
}

// replacementHistory has a device for each of its topics. Their subscriptions survive a restart.
type replacementHistory struct {
	*testing.T
	*rand.Rand
	cloud      *node
	site       *site
	subscribed []string
	sent       map[string][]string

	mu       sync.Mutex
	received map[string][]string
}

var deviceTopics = []string{"in/0", "in/1", "both/2"}

// These histories check the promise for a replaced broker in docs/dev/mqtt-bridge.md.
func TestBridgeHistoriesOfReplacements(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]broker.Options{
		"MQTT5": {Version: packets.V5}, "MQTT3": {Version: packets.V311}, "small window": {Version: packets.V5, ReceiveMaximum: 3},
	} {
		for _, seed := range need.Seeds(t, 2, 6, 300) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					h := &replacementHistory{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), cloud: newCloud(t), sent: map[string][]string{}, received: map[string][]string{}}
					h.site = newSite(t, h.cloud.dial, o)
					h.site.reconnect()
					h.site.replace()
					for range 8 {
						h.command()
						h.disturb()
						h.site.reconnect()
						h.checkMeanwhile()
						h.returnDevice()
					}
					wait(3 * time.Minute)
					h.checkEnd()
				})
			})
		}
	}
}

func (h *replacementHistory) command() {
	for i, topic := range deviceTopics {
		payload := fmt.Sprint(len(h.sent[topic]))
		h.sent[topic] = append(h.sent[topic], payload)
		h.cloud.send(topic, payload, byte(1+i%2))
	}
	wait(time.Second)
}

func (h *replacementHistory) disturb() {
	switch fault := h.IntN(6); fault {
	case 0, 1:
		h.site.restart(fault == 1)
		for _, topic := range h.subscribed {
			h.subscribe(topic)
		}
	case 2:
		h.site.reload()
	case 3:
		h.site.outage()
		wait(5 * time.Minute)
	default:
		stop, err := h.site.server.Load().SubscribeFunc("#", func(*packets.Publish) {}) // the owner takes a look
		must(h.T, err)
		wait(5 * time.Second)
		stop()
	}
}

func (h *replacementHistory) returnDevice() {
	topic := deviceTopics[h.IntN(len(deviceTopics))]
	if h.IntN(2) == 0 && !slices.Contains(h.subscribed, topic) {
		h.subscribed = append(h.subscribed, topic)
		h.subscribe(topic)
	}
	wait(5 * time.Second)
}

func (h *replacementHistory) subscribe(topic string) {
	_, err := h.site.server.Load().SubscribeFunc(topic, func(pk *packets.Publish) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.received[topic] = append(h.received[topic], string(pk.Payload))
	})
	must(h.T, err)
}

func (h *replacementHistory) checkDevices() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, topic := range h.subscribed {
		if !slices.Equal(h.received[topic], h.sent[topic]) {
			h.Errorf("%s received %q, want %q", topic, h.received[topic], h.sent[topic])
		}
	}
}

func (h *replacementHistory) checkMeanwhile() {
	h.site.send("out/reading", fmt.Sprint(len(h.sent["in/0"])-1), 1)
	wait(time.Second)
	h.cloud.expect("out/reading", h.sent["in/0"]...)
	if h.site.options.ReceiveMaximum == 0 {
		h.checkDevices()
	}
	st := h.site.bridge.Status()
	reported := st.Degraded && strings.Contains(st.LastError, "new store")
	if reported != (len(h.subscribed) < len(deviceTopics)) {
		h.Errorf("with subscribers for %q, the status is %+v", h.subscribed, st)
	}
}

func (h *replacementHistory) checkEnd() {
	h.checkDevices()
	wait(time.Minute)
	h.cloud.send("in/unused", "ordinary", 1)
	wait(time.Second)
	h.site.expect("in/unused", "ordinary")
	lost := int64((len(deviceTopics) - len(h.subscribed)) * len(h.sent["in/0"]))
	if st := h.site.bridge.Status(); !st.Connected || st.Dropped["refused"] != lost {
		h.Errorf("%d commands are lost, but the status is %+v", lost, st)
	}
	if got := h.site.lost.Load(); got != lost {
		h.Errorf("%d commands are lost, but the alarm counts %d", lost, got)
	}
	if got := h.cloud.refused(); h.site.options.Version == packets.V5 && got != lost {
		h.Errorf("%d commands are lost, but the remote broker counts %d", lost, got)
	}
}

func TestOnlyAReplacementWaitsForSubscribers(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(s *site, cloud *node){
		"bridge added to an old store": func(s *site, _ *node) { s.restore(memory.New()) },
		"first connection": func(s *site, cloud *node) {
			s.loseSession(cloud)
			s.replace()
			s.reconnect()
			s.newStore = true
			s.restart(true)
		},
		"restart after the wait": func(s *site, _ *node) {
			s.replace()
			s.repair()
			wait(5 * time.Minute)
			s.restart(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, broker.Options{Version: packets.V5}, func(t *testing.T, s *site, cloud *node) {
				s.reconnect()
				event(s, cloud)
				cloud.send("in/0", "a", 1)
				s.reconnect()
				s.expect("in/0", "a")
				if n := cloud.refused(); n != 0 {
					t.Errorf("%d messages were refused", n)
				}
			})
		})
	}
}

func TestLimitsOfTheWaitForSubscribers(t *testing.T) {
	t.Parallel()
	withSite(t, broker.Options{Version: packets.V5}, func(t *testing.T, s *site, cloud *node) {
		s.reconnect()
		s.replace()
		cloud.write("in/state", "a", 1)
		cloud.sendExpiring("in/expired", 1, 3)
		cloud.send("in/0", "b", 1)
		s.reconnect()
		s.expect("in/state", "a")
		s.expect("in/0")
		for _, size := range []int{2 << 20, 14 << 20} {
			cloud.send("in/large", strings.Repeat("x", size), 1)
			wait(latency)
		}
		wait(5 * time.Second)
		s.expect("in/0", "b")
		s.expect("in/expired")
		if n := cloud.refused(); n != 4 {
			t.Errorf("%d messages were refused, want 4", n)
		}
	})
}
