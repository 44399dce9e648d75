package broker_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/broker"
	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// startLinnet starts a broker and returns its URL.
func startLinnet(t *testing.T) (*mqtttest.Server, string) {
	t.Helper()
	return startLinnetWith(t, nil)
}

func startLinnetWith(t *testing.T, o *mqtt.Options) (*mqtttest.Server, string) {
	t.Helper()
	s, l := mqtttest.NewServerWith(t, o), listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	return s, "mqtt://" + l.Address()
}

// linnetLater starts a broker whose clients wait until accept is called.
func linnetLater(t *testing.T) (s *mqtttest.Server, url string, accept func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s = mqtttest.NewServer(t)
	return s, "mqtt://" + l.Addr().String(), func() {
		if err := s.AddListener(listeners.NewNet("tcp", l)); err != nil {
			t.Fatal(err)
		}
	}
}

// addBridge has a broker share everything with another one.
func addBridge(t *testing.T, s *mqtttest.Server, name, url string, direction broker.Direction) *bridge.Bridge {
	t.Helper()
	return addBridgeWith(t, s, name, 0, quick(url, broker.Topic{Pattern: "#", Direction: direction, QoS: 1}))
}

func addBridgeWith(t *testing.T, s *mqtttest.Server, name string, hops int, o broker.Options) *bridge.Bridge {
	t.Helper()
	o.ClientID, o.NoState = name, false
	target, err := broker.New(o)
	if err != nil {
		t.Fatal(err)
	}
	b, err := bridge.New(bridge.Options{Name: name, Filters: target.Filters(), Target: target, Hops: hops})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.AddHook(b, nil); err != nil {
		t.Fatal(err)
	}
	return b
}

// listen returns what a client of a broker gets of a filter.
func listen(t *testing.T, url, filter string) <-chan *packets.Publish {
	t.Helper()
	got := make(chan *packets.Publish, 100)
	c := bridgetest.Connect(t, url, client.Options{OnMessage: func(pk *packets.Publish) { got <- pk }})
	if _, err := c.Subscribe(t.Context(), packets.Properties{}, packets.Subscription{Filter: filter, QoS: 1, RetainAsPublished: true}); err != nil {
		t.Fatal(err)
	}
	return got
}

// awaitState waits until a bridge says that it is connected.
func awaitState(t *testing.T, url, name string) {
	t.Helper()
	states := listen(t, url, "$SYS/broker/connection/"+name+"/state")
	for string(next(t, states).Payload) != "1" {
	}
}

// Between two brokers, with the same topics both ways, each message comes once.
func TestLinnetToLinnet(t *testing.T) {
	t.Parallel()
	a, urlA := startLinnet(t)
	_, urlB := startLinnet(t)
	addBridge(t, a, "ab", urlB, broker.Both)
	awaitState(t, urlA, "ab")
	awaitState(t, urlB, "ab")
	atA, atB := listen(t, urlA, "#"), listen(t, urlB, "#")
	for i, url := range []string{urlA, urlB} {
		pk := &packets.Publish{Topic: fmt.Sprint("t/", i), Payload: []byte("x"), QoS: 1, Retain: true}
		pk.Properties = packets.Properties{ContentType: "text/plain", User: []packets.UserProperty{{Key: "k", Value: "v"}}}
		if err := bridgetest.Connect(t, url, client.Options{}).Publish(t.Context(), pk); err != nil {
			t.Fatal(err)
		}
		for _, got := range []*packets.Publish{next(t, atA), next(t, atB)} {
			if got.Topic != pk.Topic || !got.Retain || got.Properties.ContentType != "text/plain" || got.Properties.User[0].Value != "v" {
				t.Errorf("got %+v, want %+v", got, pk)
			}
		}
	}
}

// A payload above the limit of the broker that is to get it is dropped, and the rest goes on.
func TestPayloadAboveTheLimit(t *testing.T) {
	t.Parallel()
	for _, direction := range []broker.Direction{broker.Out, broker.In} {
		t.Run(fmt.Sprint("direction ", direction), func(t *testing.T) {
			t.Parallel()
			from, urlFrom := startLinnet(t)
			to, urlTo := startLinnetWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumPayloadSize: 100}})
			at, here, there := from, urlFrom, urlTo
			if direction == broker.In {
				at, here, there = to, urlTo, urlFrom
			}
			b := addBridge(t, at, "limited", there, direction)
			awaitState(t, here, "limited") // the other broker is told before the bridge subscribes
			got, c := listen(t, urlTo, "t"), bridgetest.Connect(t, urlFrom, client.Options{})
			for _, payload := range []string{strings.Repeat("x", 101), "fits"} {
				if err := c.Publish(t.Context(), &packets.Publish{Topic: "t", Payload: []byte(payload), QoS: 1}); err != nil {
					t.Fatal(err)
				}
			}
			if payload := string(next(t, got).Payload); payload != "fits" {
				t.Errorf("got %q", payload)
			}
			if err := at.RemoveHook(b); err != nil { // so that it has read the answer
				t.Error(err)
			}
			if st := b.Status(); st.Dropped["refused"] != 1 {
				t.Errorf("the large one is not counted as refused: %+v", st)
			}
		})
	}
}

// In a ring of three brokers a message ends.
func TestRingOfThree(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		direction broker.Direction
		most      int // copies that a client may see
	}{{broker.Out, 2}, {broker.In, 2}, {broker.Both, 3}} {
		t.Run(fmt.Sprint("direction ", tt.direction), func(t *testing.T) {
			t.Parallel()
			var servers [3]*mqtttest.Server
			var urls [3]string
			for i := range servers {
				servers[i], urls[i] = startLinnet(t)
			}
			var got [3]<-chan *packets.Publish
			for i, s := range servers {
				name := fmt.Sprint("bridge", i)
				addBridge(t, s, name, urls[(i+1)%3], tt.direction)
				awaitState(t, urls[i], name)
				got[i] = listen(t, urls[i], "ring")
			}
			if err := bridgetest.Connect(t, urls[0], client.Options{}).Publish(t.Context(), &packets.Publish{Topic: "ring", QoS: 1}); err != nil {
				t.Fatal(err)
			}
			for i := range got {
				next(t, got[i])
			}
			for i, copies := 0, [3]int{1, 1, 1}; i < len(got); {
				select {
				case <-got[i]:
					if copies[i]++; copies[i] > tt.most {
						t.Fatalf("a client got it %d times", copies[i])
					}
				case <-time.After(100 * time.Millisecond): // a round takes less than one
					i++
				}
			}
		})
	}
}

// Each of three brokers has a bridge to both others, and a message comes once everywhere.
func TestFullMeshOfThree(t *testing.T) {
	t.Parallel()
	for _, version := range []packets.Version{packets.V311, packets.V5} {
		t.Run(version.String(), func(t *testing.T) {
			t.Parallel()
			var servers [3]*mqtttest.Server
			var urls [3]string
			for i := range servers {
				servers[i], urls[i] = startLinnet(t)
			}
			for i, s := range servers {
				for j := range servers {
					if i != j {
						name := fmt.Sprint(i, "to", j)
						o := quick(urls[j], broker.Topic{Pattern: "x/#", QoS: 1})
						o.Version = version
						addBridgeWith(t, s, name, 1, o)
						awaitState(t, urls[i], name)
					}
				}
			}
			var got [3]<-chan *packets.Publish
			for i, url := range urls {
				got[i] = listen(t, url, "x/#")
			}
			if err := bridgetest.Connect(t, urls[0], client.Options{}).Publish(t.Context(), &packets.Publish{Topic: "x/y", QoS: 1}); err != nil {
				t.Fatal(err)
			}
			for i := range got {
				next(t, got[i])
			}
			for i := range got {
				select {
				case <-got[i]:
					t.Errorf("a client of broker %d got it twice", i)
				case <-time.After(100 * time.Millisecond): // a round takes less than one
				}
			}
		})
	}
}

// Two brokers have a bridge to each other for the same topics. What goes round by MQTT 3 ends
// when that is noticed, and later messages do not even begin to.
func TestTwoBridges(t *testing.T) {
	t.Parallel()
	for _, direction := range []broker.Direction{broker.Out, broker.In, broker.Both} {
		t.Run(fmt.Sprint("direction ", direction), func(t *testing.T) {
			t.Parallel()
			a, urlA, acceptA := linnetLater(t)
			b, urlB, acceptB := linnetLater(t)
			var bridges [2]*bridge.Bridge
			for i, s := range []*mqtttest.Server{a, b} {
				o := quick([]string{urlB, urlA}[i], broker.Topic{Pattern: "t/#", Direction: direction, QoS: 1})
				o.Version = packets.V311
				bridges[i] = addBridgeWith(t, s, fmt.Sprint("bridge", i), 0, o)
			}
			acceptA() // a bridge knows those of other brokers that connect after it was added
			acceptB()
			for i, url := range []string{urlA, urlB} {
				awaitState(t, url, fmt.Sprint("bridge", i))
			}
			got, c := listen(t, urlA, "t/#"), bridgetest.Connect(t, urlA, client.Options{})
			unaware := func(b *bridge.Bridge) bool { return !strings.Contains(b.Status().LastError, "loop") }
			most, copies := map[string]int{"t/first": 1000, "t/second": 3}, map[string]int{}
			for _, topic := range []string{"t/first", "t/second"} {
				if err := c.Publish(t.Context(), &packets.Publish{Topic: topic, QoS: 1}); err != nil {
					t.Fatal(err)
				}
				for began, over := time.Now(), false; !over; {
					select {
					case pk := <-got:
						if copies[pk.Topic]++; copies[pk.Topic] > most[pk.Topic] {
							t.Fatalf("more than %d copies of %s came", most[pk.Topic], pk.Topic)
						}
					case <-time.After(time.Second): // connections are made anew meanwhile
						over = copies[topic] > 0 && !slices.ContainsFunc(bridges[:], unaware) // else the machine is slow
						if !over && time.Since(began) > 30*time.Second {
							t.Fatalf("%s has not come, or a bridge does not tell of the loop: %v, %+v, %+v", topic, copies, bridges[0].Status(), bridges[1].Status())
						}
					}
				}
			}
		})
	}
}
