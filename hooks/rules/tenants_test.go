package rules_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

type tenantByUsername struct{}

func (tenantByUsername) ResolveTenant(c *mqtt.Client) (string, error) { return c.Username(), nil }

// tenantBroker has the tenants a and b, and a rule from +/in/# to the topic out of the same tenant.
type tenantBroker struct {
	*mqtttest.Server
	t    *testing.T
	disk bridgetest.Disk
	rule rules.HookOptions
	hook *rules.Hook
	out  *listener
}

func withTenantRule(t *testing.T, rule rules.HookOptions, f func(b *tenantBroker)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &tenantBroker{t: t, disk: bridgetest.NewDisk(), rule: rule}
		b.restart()
		b.create("a")
		b.create("b")
		f(b)
	})
}

func (b *tenantBroker) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *tenantBroker) restartWithoutRule() {
	if b.Server != nil {
		b.check(b.Close())
	}
	o := b.disk.Options(b.t)
	o.Tenants, o.SysTopicResendInterval = true, -1
	b.Server = mqtttest.NewServerWith(b.t, o, tenantByUsername{})
}

// options returns the rule with a new target.
func (b *tenantBroker) options() rules.HookOptions {
	b.rule.Name, b.rule.Filters = "r", []string{"+/in/#"}
	b.rule.Target = mustPublisher(b.t, rules.PublisherOptions{
		Rule: "r", Topic: "${topic[0]}/out", Within: []string{"+/out"}, Origin: rules.Origin{Sources: &rules.Sources{Tenants: b.Tenants()}},
	})
	return b.rule
}

func (b *tenantBroker) restart() {
	b.restartWithoutRule()
	b.hook, b.out = mustHook(b.t, b.options()), listen(b.t, b.Server, "+/out")
	b.check(b.AddHook(b.hook, nil))
}

func (b *tenantBroker) create(name string) {
	b.t.Helper()
	_, err := b.Tenants().Create(b.t.Context(), name, mqtt.TenantSettings{}, false)
	b.check(err)
}

func (b *tenantBroker) replace(name string) {
	b.t.Helper()
	<-time.After(time.Second)
	b.check(b.Tenants().Delete(b.t.Context(), name))
	b.create(name)
}

// send publishes from a client that is named after the topic.
func (b *tenantBroker) send(tenant, topic, payload string) {
	mqtttest.Dial(b.t, b.Server, mqtttest.Login(topic, tenant, "")).Publish(topic, payload, 1, false)
	synctest.Wait()
}

func (b *tenantBroker) expect(want string) {
	b.t.Helper()
	if got := b.out.arrived(); got != want {
		b.t.Errorf("got %q, want %q", got, want)
	}
	b.out.got = nil
}

// dropTenantIDs makes the stored state look like that of release 0.4.0.
func (b *tenantBroker) dropTenantIDs() {
	var notes []mqtt.Note
	book, field := b.Notebook("rules"), regexp.MustCompile(`"Tenant":"\w+",`)
	b.check(book.Range("", "", func(key string, value []byte) bool {
		notes = append(notes, mqtt.Note{Key: key, Value: field.ReplaceAll(value, nil)})
		return true
	}))
	b.check(book.Write(b.t.Context(), notes...))
}

func TestStateEndsWithItsTenant(t *testing.T) {
	for name, rule := range map[string]rules.HookOptions{
		"latest":   {Options: rules.Options{Value: `latest(topic[0] + "/in/code") ?? "none"`}},
		"previous": {Options: rules.Options{Value: `previous(payload, "none")`, Per: "topic[1]"}, PerTenant: true},
		"window":   {Options: rules.Options{Value: "window.first(payload)"}, Window: time.Minute},
		"held":     {Options: rules.Options{When: `held(payload != "", "1m")`}},
		"silence":  {Silence: time.Minute},
	} {
		for _, how := range []string{"running", "restarted", "without the rule", "by release 0.4.0"} {
			if name == "silence" && how != "running" || name == "previous" && how == "by release 0.4.0" {
				continue // the one is not stored, and the other has no message that shows its age
			}
			t.Run(name+"/"+how, func(t *testing.T) {
				withTenantRule(t, rule, func(b *tenantBroker) {
					b.send("a", "in/code", "secret")
					b.send("b", "in/code", "stays")
					if how == "running" || how == "restarted" {
						b.replace("a")
					} else {
						b.restartWithoutRule()
						b.replace("a")
					}
					if how == "by release 0.4.0" {
						b.dropTenantIDs()
					}
					if how != "running" {
						b.restart()
					}
					if samples := b.hook.Recent(); len(samples) > 0 {
						b.t.Errorf("samples remain: %+v", samples)
					}
					if used, _ := b.Tenants().Get("b").Resources(b.t.Context()); used["rule_keys"] != 1 || used["memory_bytes"] != b.hook.Stats().StateBytes {
						b.t.Errorf("b is charged %v of %+v", used, b.hook.Stats())
					}
					before := b.out.arrived()
					b.send("a", "in/other", "new")
					b.send("b", "in/other", "new")
					<-time.After(2 * time.Minute)
					if got := strings.TrimPrefix(b.out.arrived(), before); strings.Contains(got, "secret") || !strings.Contains(got, "b/out stays") {
						b.t.Errorf("got %s", got)
					}
				})
			})
		}
	}
}

func TestStateOfEarlierReleaseIsKept(t *testing.T) {
	for _, per := range []string{"", "topic[0]", "topic[2]"} {
		withTenantRule(t, rules.HookOptions{Value: "previous(payload, 0)", Per: per}, func(b *tenantBroker) {
			b.send("a", "in/x", "1")
			b.restartWithoutRule()
			b.dropTenantIDs()
			b.rule.PerTenant = true
			b.restart()
			b.send("a", "in/x", "2")
			b.send("b", "in/x", "3")
			b.expect("a/out 1, b/out 0")
		})
	}
}

func TestTotalOfAllTenants(t *testing.T) {
	withTenantRule(t, rules.HookOptions{Value: "window.sum(payload)", Per: `"all"`, Window: time.Minute}, func(b *tenantBroker) {
		b.send("a", "in/x", "1")
		b.send("b", "in/x", "2")
		b.replace("a")
		<-time.After(2 * time.Minute)
		b.expect("b/out 3")
	})
}

func TestLargestTenantIsRefusedKeysFirst(t *testing.T) {
	rule := rules.Options{When: `topic[0] == "b"`, Value: "previous(payload, 0)", State: rules.StateOptions{MaximumKeys: 20, IdleTimeout: time.Minute}}
	withTenantRule(t, rules.HookOptions{Options: rule}, func(b *tenantBroker) {
		b.send("b", "in/idle", "1")
		<-time.After(2 * time.Minute)
		for i := range 40 {
			b.send("a", fmt.Sprint("in/", i), "1")
		}
		b.restart()
		b.send("a", "in/more", "1")
		b.send("b", "in/new", "2")
		b.send("b", "in/idle", "2")
		b.expect("b/out 0, b/out 1")
		if keys := b.hook.Stats().Keys; keys != 21 {
			b.t.Errorf("the rule has %d keys", keys)
		}
	})
}

func TestNewTenantDoesNotGetEarlierMessages(t *testing.T) {
	withTenantRule(t, rules.HookOptions{When: "changed(payload)"}, func(b *tenantBroker) {
		b.hook.Pause()
		b.send("a", "in/x", "secret")
		b.send("b", "in/x", "stays")
		b.replace("a")
		b.hook.Resume()
		b.expect("b/out stays")
		b.send("", "c/in/x", "of an operator")
		if _, err := b.Tenants().Create(b.t.Context(), "c", mqtt.TenantSettings{}, false); !errors.Is(err, mqtt.ErrTopicsInUse) {
			b.t.Errorf("creating a tenant over rule state: %v", err)
		}
	})
}

func TestTenantCannotSkipRules(t *testing.T) {
	withTenantRule(t, rules.HookOptions{}, func(b *tenantBroker) {
		b.check(b.AddHook(mustHook(b.t, publishing(b.t, "second", "+/out", "${topic[0]}/in/receipt", rules.Options{})), nil))
		c := mqtttest.Dial(b.t, b.Server, mqtttest.Login("c", "a", ""))
		c.Subscribe("in/receipt", 0)
		c.Publish("in/x", "1", 0, false)
		c.Send(&packets.Publish{Topic: "in/x", Payload: []byte("2"), Properties: c.Message().Properties})
		if got := string(c.Message().Payload); got != "2" {
			b.t.Errorf("the second rule published %q", got)
		}
		b.expect("a/out 1, a/out 2") // the cycle of the two rules is still broken
	})
}

func TestRepublishedRouteOfATenantIsNotTrusted(t *testing.T) {
	withTenantRule(t, rules.HookOptions{}, func(b *tenantBroker) {
		c := mqtttest.Dial(b.t, b.Server, mqtttest.Login("c", "a", ""))
		c.Subscribe("out", 0)
		route := packets.UserProperty{Key: routemark.Property, Value: "own"}
		c.Send(&packets.Publish{Topic: "in/x", Payload: []byte("1"), Properties: packets.Properties{User: []packets.UserProperty{route, route}}})
		if user := c.Message().Properties.User; routemark.Has(user, "", "own") || !bridge.Passed(user, "own") {
			b.t.Errorf("got %v, want the mark kept but not trusted", user)
		}
		b.expect("a/out 1")
	})
}

// A rule that is edited to serve another tenant does not report the first one's topics.
func TestSilenceAfterItsConditionSelectsAnotherTenant(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ when, value, want string }{
		{`topic[0] != "b"`, "", "a/out 1"},
		{`topic[0] != "b"`, `"silent"`, "a/out silent"},
		{`payload > 0`, "", "a/out 1"},
		{`topic[0] == "b"`, "", ""},
		{`payload == 1`, "payload + 1", ""},
		{`topic[0] != "b"`, "payload + 1", "a/out 2"},
		{`payload == 2`, "", ""},
		{`payload > 0 && topic[0] == "a"`, "", "a/out 1"},
		{`payload > 0 && topic[0] == "b"`, "payload + 1", ""},
		{`changed(payload) && topic[0] == "b"`, "", ""},
	} {
		rule := rules.HookOptions{Silence: time.Minute, When: `topic[0] == "a"`, Value: tt.value}
		for _, restarts := range []bool{false, true} {
			withTenantRule(t, rule, func(b *tenantBroker) {
				b.send("a", "in/x", "1")
				for _, b.rule.When = range []string{`topic[0] == "mistyped"`, tt.when} {
					if restarts {
						b.restart()
					} else {
						b.check(b.hook.Change(b.options()))
					}
				}
				<-time.After(2 * time.Minute)
				if got := b.out.arrived(); got != tt.want {
					b.t.Errorf("%s, restarts %t: got %q, want %q", tt.when, restarts, got, tt.want)
				}
			})
		}
	}
}

func TestTenantsLimitDeadLettersOnlyItsResults(t *testing.T) {
	withTenantRule(t, rules.HookOptions{}, func(b *tenantBroker) {
		b.rule.Filters, b.rule.Name = []string{"+/in/#"}, "r"
		b.rule.Target = mustPublisher(t, rules.PublisherOptions{Rule: "r", Topic: "${topic[0]}/out", Within: []string{"+/out"}, QoS: 1})
		b.check(b.hook.Change(b.rule))
		_, err := b.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Tenant: "a", Filter: "out", MaximumBytes: 1, QueuePolicy: mqtt.RejectPublish})
		b.check(err)
		for range 300 {
			b.check(b.Publish("a/in/x", []byte("x"), false, 1))
		}
		b.send("b", "in/x", "passes")
		b.expect("a/out x, b/out passes")
		<-time.After(time.Second)
		if st := b.hook.Status(); st.Waiting != 0 || st.Refused != 299 {
			t.Errorf("want 299 dead letters: %+v", st)
		}
	})
}

// An operator's subscriber outlives a tenant. The next tenant gets the receipts for its own commands, and no others.
func TestReceiptsOfAnOperatorsSubscriber(t *testing.T) {
	for _, how := range []string{"connected", "offline", "restart"} {
		t.Run(how, func(t *testing.T) {
			withTenantRule(t, rules.HookOptions{}, func(b *tenantBroker) {
				b.check(b.RemoveHook(b.hook))
				addRule := func() {
					sources := &rules.Sources{Tenants: b.Tenants()}
					b.check(b.AddHook(mustHook(t, rules.HookOptions{
						Name: "receipts", Filters: []string{"+/cmd"}, Events: []string{"acknowledged"}, PerTenant: true,
						Value: `string(payload) + " by:" + receiver`, Sources: sources,
						Target: mustPublisher(t, rules.PublisherOptions{Rule: "receipts", Topic: "${topic[0]}/out", Within: []string{"+/out"}, Origin: rules.Origin{Sources: sources}}),
					}), nil))
				}
				addRule()
				connect := mqtttest.Connect("archive")
				connect.CleanStart, connect.Properties.SessionExpiryInterval = false, 3600
				archive := mqtttest.Dial(b.t, b.Server, connect)
				archive.Subscribe("+/cmd", 1)
				if how != "connected" {
					archive.Close()
				}
				b.send("a", "cmd", "old")
				b.replace("a")
				<-time.After(time.Second)
				b.send("a", "cmd", "new")
				if how == "restart" {
					record := []byte(`{"at":"2000-01-01T00:00:01Z"}`) // as the binary writes it
					b.check(b.Notebook(mqtt.DeletedTenantsNotebook).Write(b.t.Context(), mqtt.Note{Key: "a", Value: record}))
					<-time.After(time.Second)
					b.restartWithoutRule()
					b.out = listen(b.t, b.Server, "+/out")
					addRule()
				}
				if how != "connected" {
					archive = mqtttest.Dial(b.t, b.Server, connect)
				}
				archive.Message()
				archive.Message()
				<-time.After(time.Second)
				b.expect("a/out new by:")
			})
		})
	}
}
