package tenants_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/hooks/tenants"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func login(t *testing.T, s *mqtttest.Server, clientID, user string, filters ...string) *mqtttest.Client {
	t.Helper()
	c := mqtttest.Dial(t, s, mqtttest.Login(clientID, user, ""))
	for _, filter := range filters {
		if code := c.Subscribe(filter, 0); code.Failed() {
			t.Fatalf("subscribe to %s: %v", filter, code)
		}
	}
	return c
}

// expect expects messages with these topics, and no others.
func expect(t *testing.T, c *mqtttest.Client, topics ...string) {
	t.Helper()
	for _, want := range topics {
		if got := c.Message().Topic; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	c.Ping()
}

func TestMessagesStayWithTheirTenant(t *testing.T) {
	t.Parallel()
	for _, v := range []packets.Version{packets.V311, packets.V5} {
		s := mqtttest.NewServer(t, new(tenants.Hook))
		pk := mqtttest.Login("sender", "ann", "")
		pk.Version = v
		sender := mqtttest.Dial(t, s, pk)
		ann, bob := login(t, s, "a", "ann", "#"), login(t, s, "b", "bob", "#", "ann/#", "+/t")
		annShared, bobShared := login(t, s, "as", "ann", "$share/g/t"), login(t, s, "bs", "bob", "$share/g/t")
		sender.Publish("t", "1", 1, true)
		sender.Publish("t", "2", 2, false)
		sender.Publish("bob/t", "3", 1, false)
		expect(t, ann, "t", "t", "bob/t")
		expect(t, annShared, "t", "t")
		expect(t, bob)
		expect(t, bobShared)
		expect(t, login(t, s, "a2", "ann", "#"), "t") // retained
		expect(t, login(t, s, "b2", "bob", "#"))

		for filter, c := range map[string]*mqtttest.Client{"#": ann, "$share/g/t": annShared} {
			c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{filter}})
			if code := mqtttest.Expect[*packets.Unsuback](c).Codes[0]; code != packets.CodeSuccess {
				t.Errorf("unsubscribe from %s: %v", filter, code)
			}
		}
		sender.Publish("t", "4", 1, false)
		expect(t, ann)
		expect(t, annShared)
	}
}

func TestTopicAliases(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t, new(tenants.Hook))
	pk := mqtttest.Login("a", "ann", "")
	pk.Properties.TopicAliasMaximum = 5
	ann := mqtttest.Dial(t, s, pk)
	ann.Subscribe("#", 0)
	alias := packets.Properties{TopicAlias: 1}
	ann.Send(&packets.Publish{Topic: "t", Properties: alias}, &packets.Publish{Properties: alias})
	expect(t, ann, "t", "t")
}

func TestTheProgramAndOperatorsUseLongNames(t *testing.T) {
	t.Parallel()
	hook, _ := tenants.New(tenants.Options{
		Of:     func(c *mqtt.Client) string { _, domain, _ := strings.Cut(c.Username(), "@"); return domain },
		Except: func(c *mqtt.Client) bool { return c.Username() == "operator" },
	})
	s := mqtttest.NewServer(t, hook)
	s.SubscribeFunc("+/ask", func(pk *packets.Publish) {
		s.PublishPacket(&packets.Publish{Topic: pk.Properties.ResponseTopic, Properties: packets.Properties{ResponseTopic: "acme/more"}})
	})
	ann, bob := login(t, s, "a", "ann@acme", "answer"), login(t, s, "b", "bob@other", "answer")
	operator := login(t, s, "o", "operator", "+/answer")
	ann.Send(&packets.Publish{Topic: "ask", Properties: packets.Properties{ResponseTopic: "answer"}})
	if pk := ann.Message(); pk.Topic != "answer" || pk.Properties.ResponseTopic != "more" {
		t.Errorf("the answer is to %q, with the Response Topic %q", pk.Topic, pk.Properties.ResponseTopic)
	}
	expect(t, operator, "acme/answer")
	expect(t, bob)
	for clientID, want := range map[string]string{"a": "acme", "o": ""} {
		if c, _ := s.Client(clientID); hook.Tenant(c) != want {
			t.Errorf("the tenant of %s is %q", clientID, hook.Tenant(c))
		}
	}
}

// asked notes what access rules are asked about.
type asked struct {
	mu     sync.Mutex
	topics []string
}

func (a *asked) OnACLCheck(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.topics = append(a.topics, topic)
	return mqtt.Pass, nil
}

func withWill(pk *packets.Connect) *packets.Connect {
	pk.Will = packets.Will{Topic: "t", Properties: packets.Properties{ResponseTopic: "r"}}
	return pk
}

func TestAccessRulesSeeOneName(t *testing.T) {
	t.Parallel()
	rules := new(asked)
	s := mqtttest.NewServer(t, rules, new(tenants.Hook))
	ann := login(t, s, "a", "ann", "t", "$share/g/t")
	sender := mqtttest.Dial(t, s, withWill(mqtttest.Login("sender", "ann", "")))
	sender.Publish("t", "", 1, false)
	expect(t, ann, "t", "t")
	sender.Close()
	if will := ann.Message(); will.Topic != "t" || will.Properties.ResponseTopic != "r" {
		t.Errorf("the Will is %+v", will)
	}
	s.Close()
	if want := slices.Repeat([]string{"ann/t"}, 4); !slices.Equal(rules.topics, want) {
		t.Errorf("rules were asked about %q", rules.topics)
	}
}

// lasting is a disk that is there for the next server.
type lasting struct{ *memory.Store }

func (lasting) Close() error { return nil }

func TestWillAfterARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := lasting{memory.New()}
		start := func() *mqtttest.Server {
			store, err := storage.New(func() (kv.KV, error) { return disk, nil }, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			return mqtttest.NewServerWith(t, &mqtt.Options{Store: store}, new(tenants.Hook))
		}
		s := start()
		mqtttest.Dial(t, s, withWill(mqtttest.Login("sender", "ann", ""))).Ping()
		s.Close()
		s = start()
		ann, bob := login(t, s, "a", "ann", "#"), login(t, s, "b", "bob", "#")
		if will := mqtttest.ExpectWithin[*packets.Publish](ann, time.Hour); will.Topic != "t" {
			t.Errorf("the Will is to %q", will.Topic)
		}
		expect(t, bob)
	})
}

func TestASessionThatChangesItsTenant(t *testing.T) {
	t.Parallel()
	tenant := make(chan string, 2)
	hook, _ := tenants.New(tenants.Options{Of: func(*mqtt.Client) string { return <-tenant }})
	s := mqtttest.NewServer(t, hook)
	pk := mqtttest.Login("c", "ann", "")
	pk.CleanStart, pk.Properties.SessionExpiryInterval = false, 60
	tenant <- "old"
	c := mqtttest.Dial(t, s, pk)
	c.Subscribe("#", 1)
	c.Disconnect(0)
	s.Publish("old/queued", nil, false, 1)
	tenant <- "new"
	c = mqtttest.Dial(t, s, pk)
	c.Ping()
	s.Publish("old/later", nil, false, 1)
	expect(t, c)
}

// Where the tenant does not follow from the username, the server's owner of a session is no help.
func TestTenantsWithTheSameUserAndClientID(t *testing.T) {
	t.Parallel()
	for _, user := range []string{"admin", ""} {
		synctest.Test(t, func(t *testing.T) {
			tenant := make(chan string, 1)
			hook, _ := tenants.New(tenants.Options{Of: func(*mqtt.Client) string { return <-tenant }})
			s := mqtttest.NewServer(t, hook)
			as := func(name string) *packets.Connect {
				synctest.Wait()
				tenant <- name
				pk := mqtttest.Login("c", user, "")
				pk.CleanStart, pk.Properties.SessionExpiryInterval = false, 60
				return pk
			}
			ann := mqtttest.Dial(t, s, as("ann"))
			ann.Subscribe("#", 1)
			s.Publish("ann/secret", nil, false, 1)
			mqtttest.Expect[*packets.Publish](ann) // and it stays in flight
			if code := mqtttest.DialRefused(t, s, as("bob")).Connack.Code; code != packets.ErrNotAuthorized {
				t.Errorf("while ann is connected: %v", code)
			}
			ann.Ping()
			ann.Close()

			ann = mqtttest.Dial(t, s, as("ann"))
			if pk := mqtttest.Expect[*packets.Publish](ann); pk.Topic != "secret" {
				t.Errorf("ann is sent %q again", pk.Topic)
			}
			ann.Close()

			bob := mqtttest.Dial(t, s, as("bob"))
			expect(t, bob)
			if bob.Connack.SessionPresent {
				t.Error("bob has ann's session")
			}
		})
	}
}

func TestAnotherUserLeavesASessionAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t, new(tenants.Hook))
		pk := mqtttest.Login("c", "ann", "")
		pk.CleanStart, pk.Properties.SessionExpiryInterval = false, 60
		ann := mqtttest.Dial(t, s, pk)
		ann.Subscribe("#", 1)
		ann.Close()
		synctest.Wait()
		s.Publish("ann/queued", nil, false, 1)
		mqtttest.DialRefused(t, s, mqtttest.Login("c", "bob", ""))
		expect(t, mqtttest.Dial(t, s, pk), "queued")
	})
}

type clearsWillFlag struct{}

func (clearsWillFlag) OnConnect(_ *mqtt.Client, pk *packets.Connect) error {
	pk.WillFlag = false
	return nil
}

func TestAWillWithoutItsFlagStaysWithItsTenant(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t, clearsWillFlag{}, new(tenants.Hook))
		bob := login(t, s, "b", "bob", "#")
		pk := mqtttest.Login("a", "ann", "")
		pk.Will.Topic = "bob/t"
		mqtttest.Dial(t, s, pk).Close()
		synctest.Wait()
		expect(t, bob)
	})
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t, new(tenants.Hook))
	for _, name := range []string{"", "ann/x", "+", "#", "$SYS", "$share"} {
		if code := mqtttest.DialRefused(t, s, withWill(mqtttest.Login("c", name, ""))).Connack.Code; code != packets.ErrNotAuthorized {
			t.Errorf("the tenant %q: %v", name, code)
		}
	}
	longest := strings.Repeat("x", 65535)
	ann := login(t, s, "a", "ann", "#")
	for _, filter := range []string{"$share/g", "$share//t", longest} {
		if code := ann.Subscribe(filter, 0); code != packets.ErrTopicFilterInvalid {
			t.Errorf("the filter %.20q: %v", filter, code)
		}
	}
	ann.Send(&packets.Publish{Topic: "$SYS/x", QoS: 1, PacketID: 1})
	if code := mqtttest.Expect[*packets.Puback](ann).Code; code != packets.ErrNotAuthorized {
		t.Errorf("publishing to $SYS: %v", code)
	}
	s.Publish("ann", nil, false, 0) // which ann/# matches
	s.Publish("ann/", nil, false, 0)
	expect(t, ann)
	ann.Send(&packets.Publish{Topic: longest})
	ann.ExpectDisconnect(packets.ErrTopicNameInvalid)
}

func TestPrefixesStayInFront(t *testing.T) {
	t.Parallel()
	store, err := memory.NewStore(storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := mqtttest.NewServerWith(t, &mqtt.Options{
		Store: store, MessageHistories: []mqtt.MessageHistory{{Name: "all", Filters: []string{"+/past"}}},
	}, new(tenants.Hook))
	ann, bob := login(t, s, "a", "ann", "$exclusive/jobs"), login(t, s, "b", "bob", "$exclusive/jobs")
	ann.Publish("$delayed/0/jobs", "", 1, false)
	expect(t, ann, "jobs")
	ann.Publish("past", "", 1, false)
	for _, c := range []*mqtttest.Client{bob, ann} {
		c.Subscribe("$history/1h/#", 0)
	}
	expect(t, ann, "past")
	expect(t, bob)
	ann.Send(&packets.Publish{Topic: "$delayed/0/$SYS/x", QoS: 1, PacketID: 1})
	if code := mqtttest.Expect[*packets.Puback](ann).Code; code != packets.ErrNotAuthorized {
		t.Errorf("a delayed message to $SYS: %v", code)
	}
}
