package features

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/topics"
)

// listed is a message in the model of a history, which is a plain list.
type listed struct {
	topic, payload string
	at             time.Time
}

// modelReader is a durable client that subscribes with history at each connection.
type modelReader struct {
	id, filter, since string
	client            *mqtttest.Client
	owed              []string // in order
	had               int      // how many of them it has got
	again             int      // how many may come a second time
}

const modelWindow = 4 // its Receive Maximum

func newModelReader(rng *rand.Rand, id string, list []listed) *modelReader {
	r := &modelReader{id: id, filter: []string{"#", "s/#", "s/+/x", "s/1/x", "t/#"}[rng.IntN(5)]}
	last, from := len(list), time.Time{}
	if rng.IntN(3) == 0 {
		last = 1 + rng.IntN(5)
		r.since = strconv.Itoa(last)
	} else {
		age := time.Duration(rng.IntN(300))*time.Second + time.Second/2
		r.since, from = age.String(), time.Now().Add(-age)
	}
	counts := map[string]int{}
	for _, m := range slices.Backward(list) {
		if counts[m.topic]++; topics.Match(r.filter, m.topic) && counts[m.topic] <= last && m.at.After(from) {
			r.owed = append(r.owed, m.payload)
		}
	}
	slices.Reverse(r.owed)
	return r
}

// connect subscribes again. What the session has queued may come before the SUBACK.
func (r *modelReader) connect(sc *testkit.Scenario) {
	r.client, r.again = sc.ConnectLimited(r.id, modelWindow), r.again+modelWindow
	r.client.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: r.filter, QoS: 1}}, Properties: testkit.AskingFor(r.since)})
	for r.receive(sc.T) != packets.TypeSuback {
	}
}

func (r *modelReader) receive(t *testing.T) packets.Type {
	t.Helper()
	got := r.client.Receive()
	pk, ok := got.(*packets.Publish)
	if !ok {
		return got.Type()
	}
	r.client.Send(&packets.Puback{PacketID: pk.PacketID})
	switch i := slices.Index(r.owed, string(pk.Payload)); {
	case i == r.had:
		r.had, r.again = r.had+1, 0
	case i >= 0 && i < r.had && pk.Dup && r.again > 0:
		r.again--
	default:
		t.Fatalf("%s (%s since %s) got %.8q, which is number %d of its messages; it has had %d", r.id, r.filter, r.since, pk.Payload, i, r.had)
	}
	return packets.TypePublish
}

// Random publishing, subscribing, lost connections and crashes give each reader what a plain list has for it: in
// order, without a gap, and twice only what was in flight.
func TestMessageHistoryAgainstAList(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 1, 2, 6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { runAgainstAList(t, rand.New(rand.NewPCG(seed, 44))) })
		})
	}
}

func runAgainstAList(t *testing.T, rng *rand.Rand) {
	options := testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour})
	options.MessageHistories = append(options.MessageHistories, mqtt.MessageHistory{Name: "others", Filters: []string{"t/#", "s/1/x"}})
	sc := testkit.NewScenarioWith(t, packets.V5, options)
	var list []listed
	var readers []*modelReader
	for step := range 200 {
		var r *modelReader
		if len(readers) > 0 {
			r = readers[rng.IntN(len(readers))]
		}
		switch action := rng.IntN(20); {
		case action < 8:
			for range 1 + rng.IntN(8) {
				m := listed{fmt.Sprintf("%c/%d/x", "sst"[rng.IntN(3)], rng.IntN(3)), strconv.Itoa(len(list)), time.Now()}
				if rng.IntN(30) == 0 {
					m.payload += strings.Repeat(" ", 400<<10) // a few fill a page
				}
				if err := sc.Publish(m.topic, []byte(m.payload), false, byte(rng.IntN(3))); err != nil {
					t.Fatal(err)
				}
				list = append(list, m)
				for _, r := range readers {
					if topics.Match(r.filter, m.topic) {
						r.owed = append(r.owed, m.payload)
					}
				}
			}
		case action < 10:
			testkit.Advance(time.Duration(rng.IntN(60)) * time.Second)
		case r == nil || action == 10:
			r = newModelReader(rng, fmt.Sprint("reader", step), list)
			r.connect(sc)
			readers = append(readers, r)
		case action == 11:
			testkit.Advance(time.Second) // for what nobody waits for: QoS 0, and removing what was delivered
			sc.Crash()
			for _, r := range readers {
				r.client = nil
			}
		case r.client == nil:
			r.connect(sc)
		case action < 14:
			testkit.LoseConnection(r.client)
			r.client = nil
		default:
			for n := rng.IntN(30); n > 0 && r.had < len(r.owed); n-- {
				r.receive(t)
			}
		}
	}
	for _, r := range readers {
		for r.connect(sc); r.had < len(r.owed); {
			r.receive(t)
		}
		synctest.Wait()
		for r.client.Send(&packets.Pingreq{}); r.receive(t) != packets.TypePingresp; {
		}
	}
	var all []string
	for _, m := range list {
		all = append(all, m.payload)
	}
	sc.ExpectHistory("#", all...)
}

// Subscribers that join while several publishers are at work get every message once, in its publisher's order.
func TestNoGapBetweenOldAndLiveMessages(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		const publishers, each = 3, 600
		options := testkit.HistoryOptions(mqtt.MessageHistory{})
		options.Capabilities.MaximumQueueMessages = publishers * each
		sc := testkit.NewScenarioWith(t, v, options)
		var wg sync.WaitGroup
		defer wg.Wait()
		progress := make(chan struct{}, each)
		for p := range publishers {
			wg.Go(func() {
				for i := range each {
					if err := sc.Publish(fmt.Sprint("s/", p), []byte(strconv.Itoa(i)), i%50 == 0, byte(p)); err != nil {
						t.Error(err)
					}
					if p == 1 && i%100 == 0 {
						progress <- struct{}{}
					}
				}
			})
		}
		var clients []*mqtttest.Client
		for i := range each / 100 {
			<-progress
			c := []func(string) *mqtttest.Client{sc.ConnectDurable, sc.ConnectClean}[i%2](fmt.Sprint("sub", i))
			testkit.SubscribeSince(c, v, "s/#", "1h", byte(min(i/2, 1)))
			clients = append(clients, c)
		}
		for i, c := range clients {
			next := map[string]int{}
			for range publishers * each {
				pk := c.Message()
				if got := string(pk.Payload); got != strconv.Itoa(next[pk.Topic]) {
					t.Fatalf("subscriber %d got %s of %s, want %d", i, got, pk.Topic, next[pk.Topic])
				}
				next[pk.Topic]++
			}
			testkit.ExpectNothing(t, c)
		}
	})
}
