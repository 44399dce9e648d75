package features

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// withLimitedTenants runs f on a server with the tenants a and b, which have no quotas.
func withLimitedTenants(t *testing.T, o mqtt.Options, f func(t *testing.T, sc tenantScenario), hooks ...any) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		o.Tenants, o.SysTopicResendInterval, o.Hooks = true, -1, append(hooks, tenantByUsername{})
		sc := tenantScenario{testkit.NewScenarioWith(t, packets.V5, &o)}
		sc.create("a", mqtt.TenantQuota{})
		sc.create("b", mqtt.TenantQuota{})
		f(t, sc)
	})
}

func TestTenantIDIsStableAndNotReused(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
		first := sc.Tenants().Get("a").ID()
		if err := sc.Tenants().Delete(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		sc.create("a", mqtt.TenantQuota{}) // the clock has not advanced
		second := sc.Tenants().Get("a").ID()
		if err := sc.Tenants().Update(t.Context(), "a", func(s *mqtt.TenantSettings) { s.Suspended = true }); err != nil {
			t.Fatal(err)
		}
		sc.Crash()
		if restored := sc.Tenants().Get("a").ID(); first == second || restored != second {
			t.Errorf("IDs: %s, then %s, and %s after a restart", first, second, restored)
		}
	})
}

func TestTenantResources(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
		var calls []string
		ts, failure := sc.Tenants(), testkit.ErrDisk
		unregister := ts.Register(mqtt.TenantResource{
			Name:      "files",
			InUse:     func(context.Context, string) (string, error) { return "files", nil },
			Usage:     func(context.Context, *mqtt.Tenant) (int64, error) { return 7, nil },
			Reconcile: func(context.Context) error { calls = append(calls, "reconcile"); return nil },
			Delete: func(_ context.Context, t *mqtt.Tenant) error {
				calls = append(calls, fmt.Sprint("delete with sessions: ", t.Info().Usage.Sessions))
				return failure
			},
		})
		sc.login("a", "1")
		if got, err := ts.Get("a").Resources(t.Context()); err != nil || got["files"] != 7 || got["sessions"] != 1 {
			t.Errorf("Resources = %v, %v", got, err)
		}
		if _, err := ts.Create(t.Context(), "c", mqtt.TenantSettings{}, false); !errors.Is(err, mqtt.ErrTopicsInUse) {
			t.Errorf("Create: %v", err)
		}
		if err := ts.Delete(t.Context(), "a"); !errors.Is(err, failure) || !ts.Get("a").Deleted() {
			t.Errorf("Delete: %v", err)
		}
		unregister()
		if err := ts.Delete(t.Context(), "a"); err != nil || !slices.Equal(calls, []string{"reconcile", "delete with sessions: 0"}) {
			t.Errorf("Delete: %v; calls: %q", err, calls)
		}
	})
}

func TestTenantAndOperatorDoNotShareSubscriptions(t *testing.T) {
	for _, prefix := range []string{"$share/g/", "$exclusive/"} {
		t.Run(prefix, func(t *testing.T) {
			withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
				filters := map[string]string{"a": prefix + "t", "": prefix + "a/t"}
				for tenant, filter := range filters {
					testkit.Offline(t, sc.Server, tenantConnect(tenant, "1"), filter, 1)
				}
				sc.MustPublish("a/t", "before", 1)
				sc.Crash()
				sc.MustPublish("a/t", "after", 1)
				synctest.Wait() // a message whose commit is still being completed can move ahead of older ones
				for tenant, filter := range filters {
					c := sc.login(tenant, "2")
					if refused := c.Subscribe(filter, 1).Failed(); refused != (prefix == "$exclusive/") {
						t.Fatalf("a second subscriber of %s: refused = %t", filter, refused)
					} else if refused {
						c = sc.login(tenant, "1")
					}
					testkit.Advance(5 * time.Second)
					testkit.ExpectMessages(t, c, "before", "after")
				}
			})
		})
	}
}

func TestEndedSessionsMessagesStayWithTheirGroup(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
		join := func(id string) {
			testkit.Offline(t, sc.Server, tenantConnect("a", id), "$share/g/t", 1)
			testkit.Offline(t, sc.Server, tenantConnect("", id), "$share/g/a/t", 1)
		}
		join("ends")
		join("stays")
		sc.MustPublish("a/t", "stored", 1) // one for each subscriber
		sc.MustPublish("a/t", "stored", 1)
		testkit.Advance(time.Second)
		sc.Fail(kv.ErrNoSpace)
		sc.MustEndSession("ends")
		sc.MustEndSession("@a/ends")
		testkit.Advance(time.Second)
		store := sc.Store(t)
		sc.Fail(nil)
		o := *sc.StartOptions
		o.Store = store
		sc.Server = mqtttest.NewServerWith(t, &o)
		testkit.Advance(time.Second)
		testkit.ExpectMessages(t, sc.login("a", "stays"), "stored", "stored")
		testkit.ExpectMessages(t, sc.login("", "stays"), "stored", "stored")
	})
}

func TestPropertiesCountAgainstQuotas(t *testing.T) {
	large := strings.Repeat("x", 5000)
	for name, properties := range map[string]packets.Properties{
		"user": {User: []packets.UserProperty{{Key: "k", Value: large}}}, "empty": {User: make([]packets.UserProperty, 1000)},
		"correlation": {CorrelationData: []byte(large)}, "content type": {ContentType: large}, "response": {ResponseTopic: large},
	} {
		t.Run(name, func(t *testing.T) {
			withTenants(t, mqtt.TenantQuota{BytesPerSecond: 8000, DelayedBytes: 1000}, func(t *testing.T, sc tenantScenario) {
				c := sc.login("a", "1")
				for _, topic := range []string{"$delayed/60/x", "x"} {
					c.Send(&packets.Publish{Topic: topic, QoS: 1, PacketID: c.PacketID(), Properties: properties})
					mqtttest.Expect[*packets.Puback](c)
				}
				a := sc.Tenants().Get("a")
				_ = a.Publish(&packets.Publish{Topic: "x", Properties: properties})
				if refused := a.Info().Refused; refused["delayed_bytes"] != 1 || refused["bytes_per_second"] != 2 {
					t.Errorf("refused: %v", refused)
				}
			})
		})
	}
}

func TestCountsAfterRestart(t *testing.T) {
	o := mqtt.Options{MessageHistories: []mqtt.MessageHistory{{Name: "h", Filters: []string{"#"}}}}
	o.Capabilities.MaximumDurableQueueMessages, o.Capabilities.QueuePolicy = 20, mqtt.DropOldest
	withLimitedTenants(t, o, func(t *testing.T, sc tenantScenario) {
		for tenant, filter := range map[string]string{"a": "t", "": "a/t"} {
			testkit.Offline(t, sc.Server, tenantConnect(tenant, "without gaps"), filter, 1)
		}
		c := sc.login("a", "with gaps")
		c.Subscribe("t", 1)
		for i := range 3 { // only the second is acknowledged
			sc.MustPublish("a/t", "in flight", 1)
			if pk := mqtttest.Expect[*packets.Publish](c); i == 1 {
				c.Send(&packets.Puback{PacketID: pk.PacketID})
			}
		}
		testkit.ExpectNothing(t, c)
		c.Close()
		synctest.Wait()
		for i := range 100 {
			sc.MustPublish("a/t", strings.Repeat("x", 1000+i), 1)
		}
		want := sc.usage("a")
		sc.StopServer()
		sc.StartServer()
		if got, _ := sc.Tenants().Get("a").Resources(t.Context()); got["history_bytes"] != want.HistoryBytes {
			t.Errorf("history_bytes is %d, want %d", got["history_bytes"], want.HistoryBytes)
		}
		if got, queued := sc.usage("a"), sc.Stats().Queued; got != want || queued != 62 {
			t.Errorf("usage %+v, want %+v; %d messages are queued, want 62", got, want, queued)
		}
		sc.StopServer()
		sc.StartServer()
		page, _ := sc.Sessions(mqtt.SessionQuery{Order: mqtt.SessionsByQueued})
		for i, want := range []int{22, 20, 20} {
			if got := page.Sessions[i]; got.Queued != want {
				t.Errorf("%s is listed with %d messages, want %d", got.ClientID, got.Queued, want)
			}
		}
		testkit.ReceiveMessages(t, sc.login("a", "with gaps"), 22)
		testkit.ReceiveMessages(t, sc.login("a", "without gaps"), 20)
		if got := sc.usage("a").QueuedBytes; got != 0 {
			t.Errorf("%d bytes remain", got)
		}
		sc.ExpectAccounted()
	})
}

// stall connects subscribers that do not read, and sends each of them messages of 16 KiB.
func (sc tenantScenario) stall(tenant string, subscribers, messages int, pause time.Duration) (last *mqtttest.Client) {
	for i := range subscribers {
		last = sc.login(tenant, fmt.Sprint("stalled", i))
		last.Subscribe("video", 0)
	}
	testkit.Advance(time.Millisecond) // so that the memory budget is not checked at the same instant
	for range messages {
		sc.MustPublish(tenant+"/video", strings.Repeat("x", 16<<10), 0)
		testkit.Advance(pause)
	}
	testkit.Advance(time.Second)
	return last
}

func TestLargestTenantIsRefusedMemoryFirst(t *testing.T) {
	for _, pause := range []time.Duration{100 * time.Millisecond, 0} { // without pauses, it exceeds the budget between two checks
		t.Run(pause.String(), func(t *testing.T) {
			withLimitedTenants(t, mqtt.Options{MemoryBudget: 8 << 20}, func(t *testing.T, sc tenantScenario) {
				sc.stall("a", 20, 50, pause)
				sc.login("a", "new") // backlogs lock nobody out
				a, b := sc.Tenants().Get("a"), sc.Tenants().Get("b")
				if used, _ := a.Resources(t.Context()); used["memory_bytes"] < 7<<20 || !a.Info().Restricted || b.Info().Restricted {
					t.Errorf("a is charged %d bytes, and should be the only restricted tenant", used["memory_bytes"])
				}
				if err := sc.Crowded(); err != nil || sc.ReserveMemory(a, 1000) || !sc.ReserveMemory(b, 1000) || a.HasMemoryFor(1) || !b.HasMemoryFor(1) {
					t.Errorf("memory is refused to the wrong tenant; Crowded: %v", err)
				}
				sc.login("", "operator")
				testkit.ReceiveMessages(t, sc.stall("b", 1, 20, 0), 20)
				testkit.Offline(t, sc.Server, tenantConnect("b", "offline"), "t", 1)
				for _, topic := range []string{"t", "t", "$delayed/1/t"} {
					sc.login("b", "publisher").Publish(topic, strings.Repeat("x", 100<<10), 1, true)
				}
				testkit.Advance(2 * time.Second)
				testkit.ReceiveMessages(t, sc.login("b", "offline"), 3)
			})
		})
	}
}

func TestLargestTenantIsRefusedConnectionsFirst(t *testing.T) {
	withLimitedTenants(t, mqtt.Options{MemoryBudget: 8 << 20}, func(_ *testing.T, sc tenantScenario) {
		sc.login("a", "first")
		sc.Tenants().Get("a").CountMemory(7 << 20)
		testkit.Advance(time.Second)
		sc.wantRefused("a", "new", packets.ErrQuotaExceeded)
		sc.login("b", "new")
	})
}

func TestStalledClientsOfTheLargestTenantMakeRoom(t *testing.T) {
	withLimitedTenants(t, mqtt.Options{MemoryBudget: 8 << 20}, func(t *testing.T, sc tenantScenario) {
		sc.stall("b", 4, 40, 0)
		sc.stall("a", 20, 50, 0)
		sc.login("b", "new")
		before := sc.Tenants().Get("b").Info().Restricted
		testkit.Advance(2 * time.Second)
		if after := sc.Tenants().Get("b").Info().Restricted; !before || after {
			t.Errorf("b is restricted at first: %t, and afterward: %t", before, after)
		}
		if a, b := sc.usage("a").Connections, sc.usage("b").Connections; a == 0 || a == 20 || b != 5 {
			t.Errorf("a has %d connections, and b has %d", a, b)
		}
	})
}

func TestOneTenantCannotUseUpAServerLimit(t *testing.T) {
	publishes := func(topic string, retain bool) func(tenantScenario, string, int) bool {
		return func(sc tenantScenario, tenant string, i int) bool {
			c := sc.login(tenant, "publisher")
			c.Send(&packets.Publish{Topic: fmt.Sprint(topic, i), Payload: make([]byte, 10_000), QoS: 1, PacketID: 1, Retain: retain})
			return !mqtttest.Expect[*packets.Puback](c).Code.Failed()
		}
	}
	for name, tc := range map[string]struct {
		options mqtt.Options
		use     func(sc tenantScenario, tenant string, i int) bool
	}{
		"retained":         {mqtt.Options{MemoryBudget: 680_000}, publishes("r/", true)},
		"delayed messages": {mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDelayedMessages: 50}}, publishes("$delayed/60/", false)},
		"a rule's delayed results": {mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDelayedMessages: 50}}, func(sc tenantScenario, tenant string, i int) bool {
			if tenant == "a" && i == 0 {
				sc.addRule("+/raw/+", "$delayed/60/outside")
			}
			before := sc.DelayedStats().Messages
			publishes("raw/", false)(sc, tenant, i)
			testkit.Advance(100 * time.Millisecond)
			return sc.DelayedStats().Messages > before
		}},
		"delayed bytes": {mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDelayedBytes: 505_000}}, publishes("$delayed/60/", false)},
		"queued":        {mqtt.Options{Capabilities: mqtt.Capabilities{MaximumQueuedMessages: 50, QueuePolicy: mqtt.RejectPublish}}, publishes("q/", false)},
		"connections": {mqtt.Options{Capabilities: mqtt.Capabilities{MaximumClients: 50}}, func(sc tenantScenario, tenant string, i int) bool {
			c := mqtttest.NewClient(sc.T, sc.Conn(sc.T), packets.V5)
			c.Send(tenantConnect(tenant, fmt.Sprint(i)))
			defer synctest.Wait()
			return !mqtttest.Expect[*packets.Connack](c).Code.Failed()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withLimitedTenants(t, tc.options, func(t *testing.T, sc tenantScenario) {
				accepted := map[string]int{}
				for _, tenant := range []string{"a", "b"} {
					testkit.Offline(t, sc.Server, tenantConnect(tenant, "offline"), "q/#", 1)
					for accepted[tenant] < 60 && tc.use(sc, tenant, accepted[tenant]) {
						accepted[tenant]++
					}
				}
				if accepted["a"] != 45 || accepted["b"] < 2 || accepted["b"] > 3 {
					t.Errorf("accepted of 50: %v", accepted)
				}
			})
			withLimitedTenants(t, tc.options, func(t *testing.T, sc tenantScenario) {
				if err := sc.Tenants().Delete(t.Context(), "b"); err != nil {
					t.Fatal(err)
				}
				testkit.Offline(t, sc.Server, tenantConnect("a", "offline"), "q/#", 1)
				for i := range 50 {
					if !tc.use(sc, "a", i) {
						t.Fatalf("the only tenant gets %d of 50", i)
					}
				}
			})
		})
	}
}

// addRule adds an operator's rule that republishes the messages of all tenants.
func (sc tenantScenario) addRule(filter, topic string) {
	sc.T.Helper()
	sources := &rules.Sources{Tenants: sc.Tenants()}
	target, err := rules.NewPublisher(rules.PublisherOptions{Rule: "r", Topic: topic, QoS: 1, Origin: rules.Origin{Sources: sources}})
	if err != nil {
		sc.T.Fatal(err)
	}
	hook, err := rules.NewHook(rules.HookOptions{Name: "r", Filters: []string{filter}, Sources: sources, Target: target})
	if err == nil {
		err = sc.AddHook(hook, nil)
	}
	if err != nil {
		sc.T.Fatal(err)
	}
	synctest.Wait()
}
