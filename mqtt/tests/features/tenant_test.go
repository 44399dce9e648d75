package features

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// tenantByUsername makes clients without a username operators.
type tenantByUsername struct{}

func (tenantByUsername) ResolveTenant(c *mqtt.Client) (string, error) { return c.Username(), nil }

// tenantScenario has the tenants a and b, and a history of h/# in each.
type tenantScenario struct{ *testkit.Scenario }

func withTenants(t *testing.T, quotaOfA mqtt.TenantQuota, f func(t *testing.T, sc tenantScenario), hooks ...any) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		sc := tenantScenario{testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{
			Tenants: true, SysTopicResendInterval: -1, Hooks: append(hooks, tenantByUsername{}),
			MessageHistories: []mqtt.MessageHistory{{Name: "h", Filters: []string{"+/h/#"}, MaximumAge: time.Hour}},
		})}
		sc.create("a", quotaOfA)
		sc.create("b", mqtt.TenantQuota{})
		f(t, sc)
	})
}

func (sc tenantScenario) create(name string, quota mqtt.TenantQuota) {
	sc.T.Helper()
	if _, err := sc.Tenants().Create(sc.T.Context(), name, mqtt.TenantSettings{Quota: quota}, false); err != nil {
		sc.T.Fatal(err)
	}
}

func tenantConnect(tenant, clientID string) *packets.Connect {
	pk := testkit.DurableConnect(packets.V5, clientID)
	pk.Username, pk.UsernameFlag, pk.KeepAlive = tenant, tenant != "", 0
	return pk
}

func (sc tenantScenario) login(tenant, clientID string) *mqtttest.Client {
	sc.T.Helper()
	return mqtttest.Dial(sc.T, sc.Server, tenantConnect(tenant, clientID))
}

func (sc tenantScenario) wantRefused(tenant, clientID string, code packets.Code) {
	sc.T.Helper()
	if got := mqtttest.DialRefused(sc.T, sc.Server, tenantConnect(tenant, clientID)).Connack.Code; got != code {
		sc.T.Errorf("CONNACK for %s of %q: %v, want %v", clientID, tenant, got, code)
	}
}

func (sc tenantScenario) usage(tenant string) mqtt.TenantUsage {
	synctest.Wait()
	u := sc.Tenants().Get(tenant).Info().Usage
	u.Messages, u.Bytes = 0, 0
	return u
}

func TestOperatorsSeeFullNames(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
		a, b, operator := sc.login("a", "same"), sc.login("b", "same"), sc.login("", "same")
		operator.Subscribe("+/alarms/#", 0)
		b.Subscribe("#", 0)
		a.Send(&packets.Publish{Topic: "alarms/1", Payload: []byte("x"), Properties: packets.Properties{ResponseTopic: "reply"}})
		if got := testkit.WantMessage(t, operator, "a/alarms/1", "x").Properties.ResponseTopic; got != "a/reply" {
			t.Errorf("the operator's Response Topic is %q", got)
		}
		a.Publish("alarms/2", "plain", 0, false)
		testkit.WantMessage(t, operator, "a/alarms/2", "plain")
		for _, topic := range []string{"b", "b/", "b/$x", "bb/x", "b/x"} {
			operator.Publish(topic, "y", 0, false)
		}
		testkit.WantMessage(t, b, "x", "y")
		testkit.ExpectNothing(t, b)
		if n := sc.Stats().MessagesDropped; n != 0 {
			t.Errorf("%d messages count as dropped", n)
		}
		if page, _ := sc.Sessions(mqtt.SessionQuery{Tenant: "a"}); len(page.Sessions) != 1 || page.Sessions[0].ClientID != "@a/same" {
			t.Errorf("the sessions of a: %+v", page.Sessions)
		}
		if _, err := sc.SubscribeClient("@a/same", []packets.Subscription{{Filter: "b/#"}}, 0); err == nil {
			t.Error("a client was subscribed to another tenant's topics")
		}
		if err := sc.PublishTo("@a/same", &packets.Publish{Topic: "b/x"}); err == nil {
			t.Error("a client was sent another tenant's topic")
		}
		if code := answerTo(a, strings.Repeat("x", 65535), ""); code != packets.ErrTopicNameInvalid {
			t.Errorf("a topic without room for the prefix: %v", code)
		}
		if id := sc.login("a", "").Connack.Properties.AssignedClientID; id == "" || id[0] == '@' {
			t.Errorf("the assigned ClientID is %q", id)
		}
		sc.wantRefused("", "@a/same", packets.ErrClientIdentifierNotValid)
		sc.wantRefused("unknown", "x", packets.ErrNotAuthorized)
	})
}

func TestTenantMessageQuotas(t *testing.T) {
	for _, tc := range []struct {
		name, topic string
		retain      bool
		quota       mqtt.TenantQuota
		release     func(sc tenantScenario)
	}{
		{"messages_per_second", "x/", false, mqtt.TenantQuota{MessagesPerSecond: 3}, func(tenantScenario) { testkit.Advance(time.Second) }},
		{"bytes_per_second", "x/", false, mqtt.TenantQuota{BytesPerSecond: 3500}, func(tenantScenario) { testkit.Advance(time.Second) }},
		{"queued_bytes", "q/", false, mqtt.TenantQuota{QueuedBytes: 3700}, func(sc tenantScenario) { testkit.ReceiveMessages(sc.T, sc.login("a", "sub"), 3) }},
		{"retained_bytes", "x/", true, mqtt.TenantQuota{RetainedBytes: 3500}, func(sc tenantScenario) { sc.login("a", "other").Publish("x/0", "", 1, true) }},
		{"history_bytes", "h/", false, mqtt.TenantQuota{HistoryBytes: 3500}, func(tenantScenario) { testkit.Advance(2 * time.Hour) }},
		{"delayed_bytes", "$delayed/60/", false, mqtt.TenantQuota{DelayedBytes: 3500}, func(tenantScenario) { testkit.Advance(time.Minute) }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withTenants(t, tc.quota, func(t *testing.T, sc tenantScenario) {
				publish := func(tenant string, i int, refused bool) {
					t.Helper()
					synctest.Wait()
					c := sc.login(tenant, fmt.Sprint("pub", i))
					c.Send(&packets.Publish{Topic: fmt.Sprint(tc.topic, i), Payload: make([]byte, 1000), QoS: 1, PacketID: 1, Retain: tc.retain})
					ack := mqtttest.Expect[*packets.Puback](c)
					if ack.Code.Failed() != refused || refused && (ack.Code != packets.ErrQuotaExceeded || !strings.Contains(ack.Properties.ReasonString, tc.name)) {
						t.Fatalf("message %d of %s: %v %q", i, tenant, ack.Code, ack.Properties.ReasonString)
					}
				}
				for _, tenant := range []string{"a", "b"} {
					sub := sc.login(tenant, "sub")
					sub.Subscribe("q/#", 1)
					sub.Disconnect(packets.CodeSuccess)
					for i := range 4 {
						publish(tenant, i, tenant == "a" && i == 3)
					}
				}
				if refused, dropped := sc.Tenants().Get("a").Info().Refused[tc.name], sc.Stats().Dropped["tenant_quota"]; refused != 1 || dropped != 1 {
					t.Errorf("%d refusals and %d drops are counted", refused, dropped)
				}
				if strings.HasSuffix(tc.name, "_bytes") {
					sc.Crash()
				}
				publish("a", 4, true)
				if err := sc.Tenants().Get("a").Publish(&packets.Publish{Topic: tc.topic + "5", Payload: make([]byte, 1000), QoS: 1, Retain: tc.retain}); !errors.Is(err, packets.ErrQuotaExceeded) {
					t.Errorf("Publish at the quota: %v", err)
				}
				tc.release(sc)
				publish("a", 6, false)
			})
		})
	}
}

// The quota is reached while the second message is being delivered.
func TestAcknowledgedMessageReachesAllQueuesOfATenant(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{QueuedBytes: 6000}, func(t *testing.T, sc tenantScenario) {
		ids := []string{"1", "2", "3", "4"}
		for _, id := range ids {
			sub := sc.login("a", id)
			sub.Subscribe("q", 1)
			sub.Disconnect(packets.CodeSuccess)
		}
		synctest.Wait()
		pub, payload := sc.login("a", "pub"), strings.Repeat("x", 1000)
		for i, want := range []packets.Code{packets.CodeSuccess, packets.CodeSuccess, packets.ErrQuotaExceeded} {
			if got := answerTo(pub, "q", payload); got != want {
				t.Fatalf("message %d: %v, want %v", i, got, want)
			}
		}
		for _, id := range ids {
			testkit.ExpectMessages(t, sc.login("a", id), payload, payload)
		}
	})
}

func TestExpiredMessagesFreeTheQueueQuota(t *testing.T) {
	for _, restart := range []bool{false, true} {
		withTenants(t, mqtt.TenantQuota{QueuedBytes: 3700}, func(t *testing.T, sc tenantScenario) {
			sub, pub := sc.login("a", "sub"), sc.login("a", "pub")
			sub.Subscribe("q", 1)
			sub.Disconnect(packets.CodeSuccess)
			synctest.Wait()
			for _, seconds := range []uint32{30, 30, 3600} {
				pub.Send(&packets.Publish{
					Topic: "q", Payload: make([]byte, 1000), QoS: 1, PacketID: 1,
					Properties: packets.Properties{MessageExpiryInterval: seconds},
				})
				mqtttest.Expect[*packets.Puback](pub)
			}
			full := sc.usage("a").QueuedBytes
			if restart {
				sc.Crash()
			}
			before := sc.usage("a").QueuedBytes
			testkit.Advance(time.Minute)
			if after := sc.usage("a").QueuedBytes; before != full || after != full/3 {
				t.Errorf("restart %t: of %d bytes, %d count before the expiry and %d after it", restart, full, before, after)
			}
			testkit.ReceiveMessages(t, sc.login("a", "sub"), 1)
		})
	}
}

func TestFullTenantStillDeliversQoS0(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{RetainedBytes: 1, HistoryBytes: 1}, func(t *testing.T, sc tenantScenario) {
		c := sc.login("a", "c")
		c.Subscribe("#", 0)
		c.Publish("h/1", "x", 0, true)
		testkit.WantMessage(t, c, "h/1", "x")
		if u := sc.usage("a"); u.RetainedBytes+u.HistoryBytes != 0 {
			t.Errorf("it was stored: %+v", u)
		}
	})
}

func TestFullTenantKeepsNoOutdatedRetainedMessage(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{RetainedBytes: 1000}, func(t *testing.T, sc tenantScenario) {
		c := sc.login("a", "c")
		for i, payload := range []string{"old", strings.Repeat("x", 1000)} {
			c.Publish("state", payload, 0, true)
			c.Ping()
			if used := sc.usage("a").RetainedBytes; (used > 0) != (i == 0) {
				t.Errorf("%d bytes are retained after message %d", used, i)
			}
		}
	})
}

type reserveBilling struct{}

func (reserveBilling) OnStarting() {} // a hook needs a public method

func (reserveBilling) IsReserved(topic string) bool { return topic == "h/billing" }

func TestFullTenantCannotBlockReservedTopics(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{RetainedBytes: 1000, HistoryBytes: 1000, DelayedBytes: 1000}, func(t *testing.T, sc tenantScenario) {
		large := strings.Repeat("x", 2000)
		operator := mqtttest.Dial(t, sc.Server, testkit.CleanConnect(packets.V311, "operator"))
		operator.Publish("a/h/billing", "old", 1, true)
		operator.Publish("a/h/billing", large, 1, true)
		operator.Publish("$delayed/60/a/h/billing", large, 1, false)
		before := sc.usage("a")
		if min(before.RetainedBytes, before.HistoryBytes, before.DelayedBytes) < 2000 {
			t.Errorf("the operator's messages were not stored: %+v", before)
		}
		operator.Publish("a/h/open", large, 1, true)
		c := sc.login("a", "c")
		c.Publish("h/billing", large+large, 0, false) // a rule with a placeholder may allow it
		c.Ping()
		if after := sc.usage("a"); after.RetainedBytes != before.RetainedBytes || after.HistoryBytes != before.HistoryBytes {
			t.Errorf("other messages passed the quotas: %+v, then %+v", before, after)
		}
		c.Subscribe("h/billing", 0)
		testkit.WantMessage(t, c, "h/billing", large)
	}, reserveBilling{})
}

func TestTenantMemoryCannotBlockReservedTopics(t *testing.T) {
	t.Parallel()
	withLimitedTenants(t, mqtt.Options{MemoryBudget: 8 << 20}, func(t *testing.T, sc tenantScenario) {
		sc.login("b", "c")
		sc.Tenants().Get("a").CountMemory(5500 << 10)
		retain := func(topic string) error {
			return sc.PublishExternal(&packets.Publish{Topic: topic, Payload: make([]byte, 50<<10), QoS: 1, Retain: true})
		}
		if open, reserved := retain("a/h/open"), retain("a/h/billing"); !errors.Is(open, packets.ErrQuotaExceeded) || reserved != nil {
			t.Errorf("got %v and %v, want only the first refused", open, reserved)
		}
	}, reserveBilling{})
}

func TestFullQueueQuotaCannotBlockReservedTopics(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{QueuedBytes: 1}, func(t *testing.T, sc tenantScenario) {
		_, err := sc.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Tenant: "a", Filter: "h/#", QueuePolicy: mqtt.RejectPublish})
		if err != nil {
			t.Fatal(err)
		}
		c := sc.login("a", "c")
		c.Subscribe("h/#", 1)
		c.Disconnect(packets.CodeSuccess)
		synctest.Wait()
		publish := func(topic string) error {
			return sc.PublishExternal(&packets.Publish{Topic: topic, Payload: []byte("x"), QoS: 1})
		}
		if first, second := publish("a/h/open"), publish("a/h/open"); first != nil || !errors.Is(second, packets.ErrQuotaExceeded) {
			t.Fatalf("got %v and %v, want only the second refused", first, second)
		}
		if err := publish("a/h/billing"); err != nil {
			t.Fatal(err)
		}
		mqtttest.Dial(t, sc.Server, testkit.CleanConnect(packets.V311, "operator")).Publish("a/h/billing", "y", 1, false)
		if err := sc.Tenants().Update(t.Context(), "a", func(s *mqtt.TenantSettings) { s.Quota.QueuedBytes = -1 }); err != nil {
			t.Fatal(err)
		}
		c = sc.login("a", "c")
		testkit.WantMessage(t, c, "h/open", "x")
		testkit.WantMessage(t, c, "h/billing", "x")
		testkit.WantMessage(t, c, "h/billing", "y")
	}, reserveBilling{})
}

func TestTenantCannotFillOperatorsGroup(t *testing.T) {
	for _, policy := range []mqtt.QueuePolicy{mqtt.RejectPublish, mqtt.DropNewest} {
		withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
			group, err := sc.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Filter: "+/job", MaximumBytes: 50_000, QueuePolicy: policy})
			if err != nil {
				t.Fatal(err)
			}
			publish := func(tenant string, qos byte) error {
				return sc.Tenants().Get(tenant).Publish(&packets.Publish{Topic: "job", Payload: make([]byte, 500), QoS: qos})
			}
			// The second round finds the reserve free again.
			for range 2 {
				for i := range 300 {
					if err := publish("a", byte(i%2)); err != nil && (policy != mqtt.RejectPublish || !errors.Is(err, mqtt.ErrTenantLimit)) {
						t.Fatal(err)
					}
				}
				if err := publish("b", 1); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				queued, byTopic := group.Info().Messages, map[string]int{}
				worker := mqtttest.Dial(t, sc.Server, testkit.CleanConnect(packets.V5, "worker"))
				worker.Subscribe("$share/g/+/job", 1)
				for range queued {
					m := mqtttest.Expect[*packets.Publish](worker)
					if m.QoS > 0 {
						worker.Send(&packets.Puback{PacketID: m.PacketID})
					}
					byTopic[m.Topic]++
				}
				if byTopic["a/job"] < 70 || byTopic["b/job"] != 1 {
					t.Errorf("the queue had %v", byTopic)
				}
				worker.Disconnect(packets.CodeSuccess)
				synctest.Wait()
			}
		})
	}
}

func TestOperatorsWillDoesNotReachTheNextTenant(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
		connect := func(clientID, topic string) *mqtttest.Client {
			pk := tenantConnect("", clientID)
			pk.WillFlag, pk.Will = true, packets.Will{Topic: topic, Payload: []byte(clientID), Retain: true}
			return mqtttest.Dial(t, sc.Server, pk)
		}
		old, delayed, early := connect("old", "a/will"), connect("delayed", "$delayed/1/a/will"), connect("early", "c/will")
		testkit.Advance(time.Second)
		if err := sc.Tenants().Delete(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		sc.create("a", mqtt.TenantQuota{})
		sc.create("c", mqtt.TenantQuota{})
		a, c := sc.login("a", "device"), sc.login("c", "device")
		a.Subscribe("#", 0)
		c.Subscribe("#", 0)
		old.Close()
		delayed.Close()
		testkit.Advance(2 * time.Second)
		testkit.ExpectNothing(t, a)
		if u := sc.usage("a"); u.RetainedBytes != 0 {
			t.Errorf("the Will was retained: %+v", u)
		}
		early.Close()
		testkit.WantMessage(t, c, "will", "early")
		connect("new", "a/will").Close()
		testkit.WantMessage(t, a, "will", "new")
	})
}

func TestStoredWillKeepsItsDate(t *testing.T) {
	for _, expiry := range []uint32{0, 3600} {
		withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
			connect := func(clientID string) {
				pk := tenantConnect("", clientID)
				pk.Properties.SessionExpiryInterval = expiry
				pk.WillFlag, pk.Will = true, packets.Will{Topic: "a/" + clientID, Payload: []byte("gone"), Retain: true}
				mqtttest.Dial(t, sc.Server, pk)
				testkit.Advance(2 * time.Second)
			}
			connect("old")
			deletion := mqtt.Note{Key: "a", Value: fmt.Appendf(nil, `{"at":%q}`, time.Now().Format(time.RFC3339))} // as the binary records it
			if err := errors.Join(sc.Tenants().Delete(t.Context(), "a"), sc.Notebook(mqtt.DeletedTenantsNotebook).Write(t.Context(), deletion)); err != nil {
				t.Fatal(err)
			}
			sc.create("a", mqtt.TenantQuota{})
			connect("new")
			sc.Crash()
			testkit.Advance(10 * time.Minute)
			c := sc.login("a", "device")
			c.Subscribe("#", 0)
			testkit.WantMessage(t, c, "new", "gone")
			testkit.ExpectNothing(t, c)
		})
	}
}

// An inbound bridge or a source would have to wait, and the other tenants with it.
func TestQuotasDoNotRefuseRelayedMessages(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{QueuedBytes: 1, RetainedBytes: 1, HistoryBytes: 1}, func(t *testing.T, sc tenantScenario) {
		c := sc.login("a", "c")
		c.Subscribe("h/#", 1)
		c.Disconnect(packets.CodeSuccess)
		synctest.Wait()
		err := sc.Notebook("source").Publish(sc.NewClient(nil, "local", "source", true), func(b *mqtt.Batch) []mqtt.Note {
			for range 2 {
				if err := b.Publish(&packets.Publish{Topic: "a/h/x", Payload: []byte("x"), QoS: 1, Retain: true}); err != nil {
					t.Error(err)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if u := sc.usage("a"); u.RetainedBytes != 0 || u.HistoryBytes != 0 || u.QueuedBytes == 0 {
			t.Errorf("want only one message queued: %+v", u)
		}
	})
}

func TestTenantSessionQuotas(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{Connections: 2, Sessions: 3}, func(t *testing.T, sc tenantScenario) {
		sc.Tenants().SetDefaultQuota(mqtt.TenantQuota{Connections: 1, Subscriptions: 2})
		sc.login("a", "offline").Disconnect(packets.CodeSuccess)
		sc.login("a", "1")
		second := sc.login("a", "2")
		sc.wantRefused("a", "offline", packets.ErrQuotaExceeded)
		first := sc.login("a", "1") // a takeover needs no room
		second.Subscribe("x", 0)
		codes := first.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "y"}, packets.Subscription{Filter: "y"}, packets.Subscription{Filter: "z"})
		if codes[0].Failed() || codes[1].Failed() || codes[2] != packets.ErrQuotaExceeded || second.Subscribe("x", 1).Failed() {
			t.Errorf("SUBACK: %v", codes)
		}
		sc.login("b", "1")
		sc.wantRefused("b", "2", packets.ErrQuotaExceeded)
		sc.Crash()
		if got, want := sc.usage("a"), (mqtt.TenantUsage{Sessions: 3, Subscriptions: 2}); got != want {
			t.Errorf("usage after a restart: %+v, want %+v", got, want)
		}
		sc.wantRefused("a", "new", packets.ErrQuotaExceeded)
		sc.MustEndSession("@a/1")
		sc.login("a", "new")
	})
}

func TestSuspendTenant(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
		suspend := func(on bool) {
			if err := sc.Tenants().Update(t.Context(), "a", func(s *mqtt.TenantSettings) { s.Suspended = on }); err != nil {
				t.Fatal(err)
			}
		}
		a, b := sc.login("a", "c"), sc.login("b", "c")
		a.Subscribe("x", 1)
		suspend(true)
		a.ExpectDisconnect(packets.ErrAdministrativeAction)
		b.Ping()
		sc.MustPublish("a/x", "kept", 1)
		sc.Crash()
		sc.wantRefused("a", "c", packets.ErrNotAuthorized)
		suspend(false)
		testkit.WantMessage(t, sc.login("a", "c"), "x", "kept")
	})
}

func TestDeleteTenant(t *testing.T) {
	for _, trouble := range []string{"none", "interrupted", "full store"} {
		t.Run(trouble, func(t *testing.T) {
			withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
				for _, tenant := range []string{"a", "b"} {
					pk := testkit.WithWill(tenantConnect(tenant, "c"), "gone")
					pk.Will.Retain = tenant == "a"
					c := mqtttest.Dial(t, sc.Server, pk)
					c.Subscribe("$exclusive/q", 1)
					for _, topic := range []string{"h/1", "$own", "$delayed/600/x"} {
						c.Publish(topic, "x", 1, true)
					}
				}
				sc.login("", "operator").Publish("a", "not the tenant's", 1, true)
				want := sc.usage("b")
				switch trouble {
				case "interrupted":
					sc.Tenants().OnDelete(func(context.Context, string) error { return testkit.ErrDisk })
					if err := sc.Tenants().Delete(t.Context(), "a"); !errors.Is(err, testkit.ErrDisk) {
						t.Fatal(err)
					}
					sc.Crash()
					sc.wantRefused("a", "c", packets.ErrNotAuthorized)
				case "full store":
					sc.FailNow(kv.ErrNoSpace)
				}
				if err := sc.Tenants().Delete(t.Context(), "a"); err != nil {
					t.Fatal(err)
				}
				sc.Fail(nil)
				sc.Crash()
				sc.create("a", mqtt.TenantQuota{})
				testkit.Advance(2 * time.Minute)
				want.Connections = 0
				if _, kept := sc.RetainedMessage("a"); !kept || sc.usage("a") != (mqtt.TenantUsage{}) || sc.usage("b") != want {
					t.Errorf("the topic a is kept: %t; a has %+v; b has %+v, want %+v", kept, sc.usage("a"), sc.usage("b"), want)
				}
			})
		})
	}
}

func TestTenantOverExistingTopics(t *testing.T) {
	withTenants(t, mqtt.TenantQuota{}, func(t *testing.T, sc tenantScenario) {
		c := sc.login("", "old")
		c.Publish("retained/x", "x", 1, true)
		c.Publish("history/h/x", "x", 1, false)
		c.Publish("$delayed/60/delayed/x", "x", 1, false)
		c.Subscribe("subscriptions/x/#", 1)
		for _, name := range []string{"retained", "history", "delayed", "subscriptions"} {
			if _, err := sc.Tenants().Create(t.Context(), name, mqtt.TenantSettings{}, false); !errors.Is(err, mqtt.ErrTopicsInUse) {
				t.Errorf("%s: %v", name, err)
			}
			if _, err := sc.Tenants().Create(t.Context(), name, mqtt.TenantSettings{}, true); err != nil {
				t.Error(err)
			}
		}
		if sc.usage("retained").RetainedBytes*sc.usage("history").HistoryBytes*sc.usage("delayed").DelayedBytes == 0 {
			t.Error("adopted messages do not count")
		}
		for _, name := range []string{"", "a", "a/b", "+", "$SYS", ".", "a b", "é", "spBv1.0", strings.Repeat("x", 65)} {
			if _, err := sc.Tenants().Create(t.Context(), name, mqtt.TenantSettings{}, true); err == nil {
				t.Errorf("tenant %q was created", name)
			}
		}
	})
}

func TestSessionsFromBeforeTenantsStayWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sc := tenantScenario{testkit.NewScenario(t, packets.V5)}
		sc.Offline("c", "#", 1)
		sc.MustPublish("x", "old", 1)
		sc.StartOptions = &mqtt.Options{Tenants: true, Hooks: []any{tenantByUsername{}}}
		sc.Crash()
		sc.create("a", mqtt.TenantQuota{})
		testkit.ExpectPresent(t, sc.login("a", "c"), false)
		sc.Expect("c", "old")
	})
}

// mountByUsername mounts each client under its username. The ACL sees the mount points that begin with v.
type mountByUsername struct{}

func (mountByUsername) MountPoint(c *mqtt.Client) (string, bool, error) {
	return c.Username(), strings.HasPrefix(c.Username(), "v"), nil
}

func TestMountPoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		acl := testkit.FnACL(func(c *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
			if topic == "local" || topic == "v/full" || strings.HasPrefix(topic, "m/") && c.ID() != "all" {
				return mqtt.Deny, nil
			}
			return mqtt.Allow, nil
		})
		sc := tenantScenario{testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{SessionsOpenToAnyUser: true, Hooks: []any{mountByUsername{}, acl}})}
		m, v, raw := mqtttest.Dial(t, sc.Server, testkit.WithWill(tenantConnect("m/n/", "m"), "gone")), sc.login("v/", "v"), sc.login("raw", "raw")
		if !answerTo(m, "local", "").Failed() || answerTo(v, "local", "").Failed() || !answerTo(v, "full", "").Failed() || !v.Subscribe("$share/g/full", 0).Failed() {
			t.Error("the ACL sees the wrong names")
		}
		if !raw.Subscribe("#", 0).Failed() || raw.Subscribe("/#", 1).Failed() {
			t.Error("without a slash, the prefix is not simply prepended")
		}
		sc.MustPublish("raw/x", "in flight", 1)
		testkit.ExpectPublish(t, raw, "in flight")
		testkit.ExpectNothing(t, sc.login("other/", "raw")) // the same session

		sc.Offline("all", "#", 1)
		m.Publish("$delayed/10/x", "later", 1, false)
		sc.Crash()
		all := sc.login("", "all")
		testkit.Advance(2 * time.Minute)
		testkit.WantMessage(t, all, "m/n/x", "later")
		if got := all.Message(); !strings.HasPrefix(got.Topic, "m/n/") || string(got.Payload) != "gone" {
			t.Errorf("the Will: %+v", got)
		}
	})
}
