package auth_test

import (
	"log/slog"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A client that may receive a part of what a filter matches gets the subscription and that
// part, on every way that a message may come.
func TestPartialSubscriptions(t *testing.T) {
	t.Parallel()
	t.Run("in memory", func(t *testing.T) { testPartialSubscriptions(t, nil) })
	t.Run("in a store", func(t *testing.T) {
		store, err := memory.NewStore(storage.Options{})
		if err != nil {
			t.Fatal(err)
		}
		testPartialSubscriptions(t, store)
	})
}

func testPartialSubscriptions(t *testing.T, store mqtt.Store) {
	const boss = "allow clientid boss 3 #\n"
	path := file(t, "acl.conf", boss+"allow username joe 2 home/#\n")
	hook, s := new(auth.Hook), mqtt.New(&mqtt.Options{Store: store})
	if err := s.AddHook(hook, &auth.Options{Ledger: everybody(), Sources: []auth.Source{openACL(t, path)}, PartialSubscriptions: true}); err != nil {
		t.Fatal(err)
	}
	b := serve(t, s)
	chief := b.dial(t, "", mqtttest.Connect("boss"))
	chief.Publish("home/kept", "x", 1, true)
	chief.Publish("secret/kept", "x", 1, true)
	send := func() {
		t.Helper()
		for _, topic := range []string{"secret/1", "home/1", "top"} {
			chief.Publish(topic, "x", 1, false)
		}
	}

	pk := user("j", "joe", "")
	pk.CleanStart = false
	pk.Properties.SessionExpiryInterval = 3600
	pk.Properties.Set(packets.PropSessionExpiryInterval)
	joe := b.dial(t, "", pk)
	wantCode(t, "#", joe.Subscribe("#", 1), 1)
	wantTopics(t, joe, "home/kept")
	wantCode(t, "a topic that is denied", joe.Subscribe("secret/1", 1), denied)
	send()
	wantTopics(t, joe, "home/1")

	joe.Disconnect(packets.CodeSuccess)
	joe.ExpectClosed()
	send()
	joe = b.dial(t, "", pk)
	wantTopics(t, joe, "home/1")

	// Nobody else takes what a member of a shared subscription may not have.
	wantCode(t, "shared", joe.Subscribe("$share/g/+/1", 1), 1)
	send()
	wantTopics(t, joe, "home/1", "home/1")

	// What was queued under older rules is asked about again.
	joe.Disconnect(packets.CodeSuccess)
	joe.ExpectClosed()
	send()
	file(t, path, boss+"allow username joe 2 secret/#\n")
	if err := hook.Reload(); err != nil {
		t.Fatal(err)
	}
	joe = b.dial(t, "", pk)
	joe.Ping()
	send()
	wantTopics(t, joe, "secret/1", "secret/1")
}

// As in Mosquitto, its acl_file keeps nobody from a subscription, and nobody gets by that what
// the file does not allow at the time of the message.
func TestMosquittoGrantsSubscriptions(t *testing.T) {
	t.Parallel()
	const boss = "user boss\ntopic #\n"
	path := file(t, "rules", boss+"user joe\ntopic deny closed\n")
	b, hook := startBroker(t, &auth.Options{Ledger: &auth.Ledger{
		Auth: auth.AuthRules{{Allow: true}},
		ACL:  auth.ACLRules{{Username: "joe", Filters: auth.Filters{"ledger": auth.Deny}}},
	}, Sources: []auth.Source{openACL(t, path)}, PartialSubscriptions: true})
	chief, joe := b.dial(t, "", user("b", "boss", "")), b.dial(t, "", user("j", "joe", ""))
	for _, topic := range []string{"news", "closed", "$share/g/shared"} {
		wantCode(t, topic, joe.Subscribe(topic, 1), 1)
	}
	wantCode(t, "what another source denies", joe.Subscribe("ledger", 1), denied)
	send := func() {
		t.Helper()
		for _, topic := range []string{"news", "closed", "shared"} {
			chief.Publish(topic, "x", 1, true)
		}
	}
	reload := func(rules string) {
		t.Helper()
		file(t, path, rules)
		if err := hook.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	send()
	wantTopics(t, joe)
	reload(boss + "user joe\ntopic read news\ntopic read shared\n")
	send()
	wantTopics(t, joe, "news", "shared")
	for _, fewer := range []string{boss, "# no rule\n"} {
		reload(boss + "user joe\ntopic read news\n")
		reload(fewer)
		send()
		wantCode(t, "without a rule", joe.Subscribe("news", 1), 1)
		wantTopics(t, joe)
	}
}

// The log says which rule refuses a subscription.
func TestRefusedSubscriptionIsLogged(t *testing.T) {
	t.Parallel()
	var log logged
	s := mqtt.New(&mqtt.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err := s.AddHook(new(auth.Hook), &auth.Options{Ledger: everybody(), Sources: []auth.Source{mustACL(t, "deny username joe 2 secret/#")}}); err != nil {
		t.Fatal(err)
	}
	c := serve(t, s).dial(t, "", user("j", "joe", ""))
	wantCode(t, "secret/1", c.Subscribe("secret/1", 0), denied)
	wantCode(t, "other", c.Subscribe("other", 0), denied)
	for _, want := range []string{
		`msg="subscription refused" client_id=j username=joe filter=secret/1 err="not authorized: denied by acl.conf:1"`,
		`filter=other err="not authorized: no ACL rule allows this action"`,
	} {
		if log.count(want) != 1 {
			t.Errorf("the log has no line with %s", want)
		}
	}
}
