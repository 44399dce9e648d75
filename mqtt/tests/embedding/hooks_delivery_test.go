package embedding

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// readACL returns a hook that decides on the topics that clients receive. It calls the server, which would deadlock
// under a session's lock.
func readACL(server **mqtttest.Server, allows func(clientID, topic string) bool) testkit.FnACL {
	return func(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
		if write || strings.HasSuffix(topic, "#") {
			return mqtt.Allow, nil
		}
		(*server).Session(c.ID())
		if allows(c.ID(), topic) {
			return mqtt.Allow, nil
		}
		return mqtt.Deny, nil
	}
}

// payloadsUntilIdle acknowledges and returns what a client receives until the server has nothing more to do.
func payloadsUntilIdle(c *mqtttest.Client) (payloads []string) {
	for idle := false; !idle; {
		<-time.After(2 * time.Second)
		idle = true
		c.Send(new(packets.Pingreq))
		for pk := c.Receive(); pk.Type() != packets.TypePingresp; pk = c.Receive() {
			idle = false
			switch pk := pk.(type) {
			case *packets.Publish:
				payloads = append(payloads, string(pk.Payload))
				switch pk.QoS {
				case 1:
					c.Send(&packets.Puback{PacketID: pk.PacketID})
				case 2:
					c.Send(&packets.Pubrec{PacketID: pk.PacketID})
				}
			case *packets.Pubrel:
				c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
			}
		}
	}
	return payloads
}

// Package test/matrix has the other ways to subscribe.
func TestACLOnDelivery(t *testing.T) {
	t.Parallel()
	for qos := range byte(3) {
		for _, way := range []string{"live", "retained", "queued", "resent"} {
			if qos == 0 && (way == "queued" || way == "resent") {
				continue
			}
			t.Run(fmt.Sprint(way, " at QoS ", qos), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { testACLOnDelivery(t, way, qos) })
			})
		}
	}
}

func testACLOnDelivery(t *testing.T, way string, qos byte) {
	var server *mqtttest.Server
	var denies atomic.Bool
	sc := testkit.NewScenarioWith(t, packets.V5, new(mqtt.Options),
		readACL(&server, func(_, topic string) bool { return topic != "t/secret" || !denies.Load() }))
	server = sc.Server
	publish := func() {
		for _, name := range []string{"first", "secret", "zero"} {
			if err := sc.Publish("t/"+name, []byte(name), way == "retained", qos); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
	}
	c := sc.ConnectDurable("guest")
	if way == "retained" {
		denies.Store(true)
		publish()
	}
	c.Subscribe("t/#", qos)
	switch way {
	case "live":
		publish() // the route is cached, and the permission is withdrawn without RecheckAccess
		if got := payloadsUntilIdle(c); len(got) != 3 {
			t.Fatalf("while all is allowed: %q", got)
		}
		denies.Store(true)
		publish()
	case "queued", "resent":
		if way == "resent" {
			publish()
		}
		c.Close()
		synctest.Wait()
		if way == "queued" {
			publish()
		}
		denies.Store(true)
		c = sc.ConnectDurable("guest")
	}
	if got := slices.Sorted(slices.Values(payloadsUntilIdle(c))); !slices.Equal(got, []string{"first", "zero"}) {
		t.Errorf("received %q", got)
	}
	sc.ExpectAccounted()
}

// Whichever subscriber is chosen first, each message reaches exactly one that may receive it, if there is one.
func TestACLOnDeliveryLosesNoSharedMessage(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { testSharedACLOnDelivery(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func testSharedACLOnDelivery(t *testing.T, random *rand.Rand) {
	const subscribers, topics, messages = 3, 4, 30
	var allowed sync.Map
	var server *mqtttest.Server
	allows := func(clientID, topic string) bool { _, ok := allowed.Load(clientID + topic); return ok }
	hooks, qos := []any{readACL(&server, allows)}, byte(random.IntN(3))
	isGroup, order := random.IntN(2) == 0, mqtt.ConsumerOrder(random.IntN(2))
	if isGroup {
		qos = max(qos, 1)
		hooks = append(hooks, &testkit.GroupDeclaration{Name: "g", Options: mqtt.ConsumerGroupOptions{Filter: "t/#", Order: order}})
	}
	sc := testkit.NewScenarioWith(t, packets.V5, new(mqtt.Options), hooks...)
	server = sc.Server
	clients, readable := map[string]*mqtttest.Client{}, map[string]bool{}
	for i := range subscribers {
		id := fmt.Sprint("w", i)
		for n := range topics {
			if topic := fmt.Sprint("t/", n); random.IntN(3) == 0 {
				allowed.Store(id+topic, true)
				readable[topic] = true
			}
		}
		if random.IntN(2) == 0 {
			clients[id] = sc.ConnectDurable(id)
		} else {
			clients[id] = sc.ConnectClean(id)
		}
		synctest.Wait()
		clients[id].Subscribe(testkit.GroupFilter, qos)
	}
	var want, got []string
	for i := range messages {
		topic := fmt.Sprint("t/", random.IntN(topics))
		payload := fmt.Sprintf("%s %02d", topic, i)
		sc.MustPublish(topic, payload, qos)
		if readable[topic] {
			want = append(want, payload)
		}
	}
	for range subscribers {
		for id, c := range clients {
			for _, payload := range payloadsUntilIdle(c) {
				if topic, _, _ := strings.Cut(payload, " "); !allows(id, topic) {
					t.Errorf("%s received %s", id, payload)
				}
				got = append(got, payload)
			}
		}
	}
	if isGroup && order == mqtt.OrderByTopic {
		slices.SortStableFunc(got, func(a, b string) int { return strings.Compare(a[:3], b[:3]) })
	} else {
		slices.Sort(got)
	}
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("QoS %d, group %t, order %v: received %q, want %q", qos, isGroup, order, got, want)
	}
	sc.ExpectAccounted()
}

type checksDeliveries struct{ testkit.FnACL }

func (checksDeliveries) OnDeliveryCheck(*mqtt.Client, string) func(string) bool { return nil }

type embedsACL struct{ testkit.FnACL }

type onlyForGuest struct{ testkit.FnACL }

func (onlyForGuest) OnlyFor(c *mqtt.Client) bool { return c.ID() == "guest" }

// overridesACL inherits an OnDeliveryCheck that knows nothing of its OnACLCheck.
type overridesACL struct {
	checksDeliveries
	check testkit.FnACL
}

func (h *overridesACL) OnACLCheck(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	return h.check(c, topic, write)
}

// overridesByValue does so with a value receiver, and overridesGeneric in a generic type.
type overridesByValue struct{ checksDeliveries }

func (overridesByValue) OnACLCheck(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	return deniesSecret(c, topic, write)
}

type overridesGeneric[T any] struct{ checksDeliveries }

func (*overridesGeneric[T]) OnACLCheck(c *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	return deniesSecret(c, topic, write)
}

type wrappedSource struct{ auth.Authorizer }

func chainOf(t *testing.T, hook any, wrap bool) *auth.Hook {
	t.Helper()
	source, err := auth.FromHook("mine", hook)
	if err != nil {
		t.Fatal(err)
	}
	if authorizer, ok := source.(auth.Authorizer); ok && wrap {
		source = wrappedSource{authorizer}
	}
	chain, err := auth.New(auth.Options{Sources: []auth.Source{source}, PassUndecided: true})
	if err != nil {
		t.Fatal(err)
	}
	return chain
}

// However a hook is attached, a topic that it denies reaches neither a plain nor a shared subscription.
func TestACLOnDeliveryForEveryAttachment(t *testing.T) {
	t.Parallel()
	for name, wrap := range map[string]func(*testing.T, testkit.FnACL) any{
		"plain":            func(_ *testing.T, acl testkit.FnACL) any { return acl },
		"embedded":         func(_ *testing.T, acl testkit.FnACL) any { return embedsACL{acl} },
		"OnlyFor":          func(_ *testing.T, acl testkit.FnACL) any { return onlyForGuest{acl} },
		"overridden":       func(_ *testing.T, acl testkit.FnACL) any { return &overridesACL{check: acl} },
		"by value":         func(*testing.T, testkit.FnACL) any { return &overridesByValue{} },
		"generic":          func(*testing.T, testkit.FnACL) any { return new(overridesGeneric[int]) },
		"nested":           func(_ *testing.T, acl testkit.FnACL) any { return struct{ *overridesACL }{&overridesACL{check: acl}} },
		"FromHook":         func(t *testing.T, acl testkit.FnACL) any { t.Helper(); return chainOf(t, acl, false) },
		"wrapped FromHook": func(t *testing.T, acl testkit.FnACL) any { t.Helper(); return chainOf(t, acl, true) },
	} {
		for _, when := range []string{"options", "running", "custom"} {
			for _, filter := range []string{"t/#", "$share/g/t/#"} {
				t.Run(fmt.Sprint(name, " ", when, " ", filter), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) { testAttachedACL(t, wrap(t, deniesSecret), when, filter) })
				})
			}
		}
	}
}

func deniesSecret(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
	if topic == "t/secret" {
		return mqtt.Deny, nil
	}
	return mqtt.Allow, nil
}

func testAttachedACL(t *testing.T, hook any, when, filter string) {
	options := &mqtt.Options{Hooks: []any{mqtt.HookFuncs{OnLogin: func(*mqtt.Client, string, []byte) bool { return true }}}}
	switch when {
	case "options":
		options.Hooks = append(options.Hooks, hook)
	case "custom":
		options.Hooks = append(options.Hooks, mqtt.CustomHooks(true), hook, mqtt.CustomHooks(false))
	}
	server := mqtttest.NewBareServer(t, options)
	c := mqtttest.Dial(t, server, mqtttest.Login("guest", "guest", "welcome"))
	c.Subscribe(filter, 1)
	exchange := func() []string {
		for qos := range byte(2) {
			for _, name := range []string{"secret", "open"} {
				if err := server.Publish("t/"+name, []byte(name), false, qos); err != nil {
					t.Fatal(err)
				}
			}
		}
		return payloadsUntilIdle(c)
	}
	if when == "running" {
		if got := exchange(); len(got) != 4 {
			t.Fatalf("without the hook: %q", got)
		}
		if err := server.AddHook(hook, nil); err != nil {
			t.Fatal(err)
		}
	}
	if got := exchange(); !slices.Equal(got, []string{"open", "open"}) {
		t.Errorf("received %q", got)
	}
}

func TestOnDeliveryCheckSavesTheCalls(t *testing.T) {
	t.Parallel()
	ledger, err := auth.New(auth.Options{Ledger: new(auth.Ledger)})
	if err != nil {
		t.Fatal(err)
	}
	if mqtttest.NewServer(t, checksDeliveries{notSecret}, struct{ *auth.Hook }{ledger}).DryRun().ChecksEachDelivery() {
		t.Error("OnACLCheck is called for each delivery")
	}
}

func TestWarningAboutRefusedHook(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	s := mqtt.New(&mqtt.Options{
		Hooks:  []any{mqtt.HookFuncs{OnLogin: annsLogin}},
		Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	_ = s.AddHook(misspelledACL{}, nil) // as a careless program does
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	s.Close()
	if got := log.String(); !strings.Contains(got, "AddHook has refused") || strings.Count(got, "\n") != 1 {
		t.Errorf("the log has %q", got)
	}
}
