package auth_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Each test of this file tries a known way around access rules, over a real
// socket.

const denied = packets.ErrNotAuthorized

func TestAttackPrefixMatch(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow clientid * 3 hello/world"}, func(t *testing.T, b *broker) {
		c := b.dial(t, "", mqtttest.Connect("c"))
		wantCode(t, "publish the topic", publish(t, c, "hello/world"), packets.CodeSuccess)
		wantCode(t, "publish deeper", publish(t, c, "hello/world/deeper"), denied)
		wantCode(t, "publish longer", publish(t, c, "hello/worlds"), denied)
		wantCode(t, "subscribe deeper", c.Subscribe("hello/world/deeper", 0), denied)
		wantCode(t, "subscribe below", c.Subscribe("hello/world/#", 0), denied)
	})
}

func TestAttackWildcardOverlap(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow clientid c 2 hello/world,room/+/temp", "allow clientid boss 3 #"}, func(t *testing.T, b *broker) {
		c, boss := b.dial(t, "", mqtttest.Connect("c")), b.dial(t, "", mqtttest.Connect("boss"))
		for _, filter := range []string{"+/+", "+/+/#", "hello/+", "hello/#", "#", "+/world", "room/#", "room/+/+", "room/1/#", "/#"} {
			wantCode(t, "subscribe "+filter, c.Subscribe(filter, 0), denied)
		}
		wantCode(t, "subscribe what is covered", c.Subscribe("room/1/temp", 0), packets.CodeSuccess)
		boss.Publish("room/1/door", "x", 1, false)
		boss.Publish("room/1/temp", "x", 1, false)
		wantTopics(t, c, "room/1/temp")
	})
}

func TestAttackIdentityWithWildcards(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow clientid * 3 own/%c/#", "allow clientid * 3 user/%u", "allow clientid * 2 %c/#"}, func(t *testing.T, b *broker) {
		for _, id := range []string{"#", "+", "a/b", "+/x", "$SYS", "$share"} {
			c := b.dial(t, "", user(id, id, ""))
			for _, filter := range []string{"#", "own/#", "own/+/#", "own/a/b/#", "own/a/b", "own/#/#", "user/+", "user/#", "user/a/b", "$SYS/#", "$SYS/broker/uptime"} {
				if code := c.Subscribe(filter, 0); !code.Failed() {
					t.Errorf("client %q may subscribe %s", id, filter)
				}
			}
			wantCode(t, id+" publishes", publish(t, c, "own/a/b"), denied)
			wantCode(t, id+" publishes to another", publish(t, c, "user/x"), denied)
		}
		c := b.dial(t, "", user("plain", "joe", ""))
		wantCode(t, "a plain identity", c.Subscribe("own/plain/#", 0), packets.CodeSuccess)
		wantCode(t, "a plain user", publish(t, c, "user/joe"), packets.CodeSuccess)
	})
}

func TestAttackTopicAlias(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow clientid * 3 open/#"}, func(t *testing.T, b *broker) {
		c := b.dial(t, "", mqtttest.Connect("c"))
		alias := func(topic string) packets.Code {
			pk := &packets.Publish{Topic: topic, QoS: 1, PacketID: c.PacketID()}
			pk.Properties.TopicAlias = 1
			c.Send(pk)
			return mqtttest.Expect[*packets.Puback](c).Code
		}
		wantCode(t, "allowed topic gets the alias", alias("open/a"), packets.CodeSuccess)
		wantCode(t, "by the alias", alias(""), packets.CodeSuccess)
		wantCode(t, "the alias moves to a denied topic", alias("secret/a"), denied)
		wantCode(t, "by the alias of the denied topic", alias(""), denied)
	})
}

func TestAttackShare(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"deny clientid * 2 open/secret", "allow clientid * 3 open/#", "allow clientid boss 3 #"}, func(t *testing.T, b *broker) {
		c, boss := b.dial(t, "", mqtttest.Connect("c")), b.dial(t, "", mqtttest.Connect("boss"))
		for _, filter := range []string{"$share/g/secret/#", "$share/g/#", "$share/g/$SYS/#", "$share/open/#"} {
			wantCode(t, "subscribe "+filter, c.Subscribe(filter, 0), denied)
		}
		wantCode(t, "nested", c.Subscribe("$share/g/$share/g/open/#", 0), packets.ErrTopicFilterInvalid)
		wantCode(t, "what is allowed", c.Subscribe("$share/g/open/#", 1), packets.CodeSuccess)
		boss.Publish("open/secret", "x", 1, false)
		boss.Publish("open/news", "x", 1, false)
		wantTopics(t, c, "open/news")
		wantCode(t, "publish to $share", publish(t, c, "$share/g/open/x"), denied)
	})
}

func TestAttackWill(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow clientid boss 3 #", "allow clientid * 3 open/#"}, func(t *testing.T, b *broker) {
		boss := b.dial(t, "", mqtttest.Connect("boss"))
		boss.Subscribe("#", 0)
		boss.Subscribe("$SYS/#", 0)
		for _, topic := range []string{"secret/will", "$SYS/broker/uptime", "open/will"} {
			pk := mqtttest.Connect("c")
			pk.WillFlag = true
			pk.Will = packets.Will{Topic: topic, Payload: []byte("x"), Retain: true}
			b.dial(t, "", pk).Disconnect(packets.CodeDisconnectWithWill)
		}
		wantTopics(t, boss, "open/will")
	})
}

func TestAttackRetained(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow clientid boss 3 #", "deny clientid * 2 plan/secret/#", "allow clientid * 2 plan/#"}, func(t *testing.T, b *broker) {
		boss := b.dial(t, "", mqtttest.Connect("boss"))
		boss.Publish("plan/secret/1", "x", 1, true)
		boss.Publish("plan/open", "x", 1, true)
		c := b.dial(t, "", mqtttest.Connect("c"))
		wantCode(t, "subscribe the secret", c.Subscribe("plan/secret/1", 0), denied)
		wantCode(t, "subscribe around it", c.Subscribe("plan/#", 1), packets.CodeSuccess)
		wantTopics(t, c, "plan/open")
		wantCode(t, "leave a retained message", publishRetained(t, c, "plan/open"), denied)
		late := b.dial(t, "", mqtttest.Connect("boss2"))
		wantCode(t, "the other one", late.Subscribe("plan/open", 0), packets.CodeSuccess)
		if got := late.Message(); string(got.Payload) != "x" {
			t.Errorf("the retained message is %q", got.Payload)
		}
	})
}

func publishRetained(t testing.TB, c *mqtttest.Client, topic string) packets.Code {
	t.Helper()
	c.Send(&packets.Publish{Topic: topic, Payload: []byte("forged"), QoS: 1, Retain: true, PacketID: c.PacketID()})
	return mqtttest.Expect[*packets.Puback](c).Code
}

// A narrower deny holds for every way a message may come.
func TestAttackNarrowerDeny(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow clientid boss 3 #", "deny username joe 2 plan/secret/#", "allow username * 3 #"}, func(t *testing.T, b *broker) {
		boss, joe, ann := b.dial(t, "", mqtttest.Connect("boss")), b.dial(t, "", user("j", "joe", "")), b.dial(t, "", user("a", "ann", ""))
		for _, filter := range []string{"#", "plan/+/1", "+/secret/+"} {
			wantCode(t, "joe subscribes "+filter, joe.Subscribe(filter, 0), packets.CodeSuccess)
		}
		ann.Subscribe("#", 0)
		for qos := range byte(3) {
			boss.Publish("plan/secret/1", "x", qos, false)
		}
		boss.Publish("plan/open", "x", 0, false)
		wantTopics(t, joe, "plan/open")
		wantTopics(t, ann, "plan/secret/1", "plan/secret/1", "plan/secret/1", "plan/open")
	})
}

func TestAttackSYS(t *testing.T) {
	t.Parallel()
	everySource(t, []string{"allow ip 127.0.0.1 2 $SYS/#", "allow clientid * 3 #", "allow clientid * 1 $SYS/#"}, func(t *testing.T, b *broker) {
		far := b.dial(t, "192.0.2.7", mqtttest.Connect("far"))
		for _, filter := range []string{"$SYS/#", "$SYS/broker/uptime", "$share/g/$SYS/#", "$SYS/+/uptime"} {
			wantCode(t, "subscribe "+filter, far.Subscribe(filter, 0), denied)
		}
		wantCode(t, "publish, though a rule allows it", publish(t, far, "$SYS/broker/uptime"), denied)
		wantCode(t, "# is not $SYS", far.Subscribe("#", 0), packets.CodeSuccess)
		far.Ping()
		near := b.dial(t, "", mqtttest.Connect("near"))
		wantCode(t, "near", near.Subscribe("$SYS/broker/uptime", 0), packets.CodeSuccess)
	})
}

// Another user cannot take over a session, with what is queued in it, by its
// ClientID, nor disconnect its client.
func TestAttackTakeover(t *testing.T) {
	t.Parallel()
	b, _ := startBroker(t, &auth.Options{Ledger: &auth.Ledger{
		Users: auth.Users{"ann": {Password: "a"}, "eve": {Password: "e"}},
	}})
	pk := user("device", "ann", "a")
	pk.Properties.SessionExpiryInterval = 3600
	pk.Properties.Set(packets.PropSessionExpiryInterval)
	ann := b.dial(t, "", pk)
	for _, clean := range []bool{false, true} {
		theft := user("device", "eve", "e")
		theft.CleanStart = clean
		wantCode(t, "takeover", b.dialRefused(t, "", theft).Connack.Code, denied)
	}
	wantCode(t, "takeover without a name", b.dialRefused(t, "", mqtttest.Connect("device")).Connack.Code, packets.ErrBadUsernameOrPassword)
	ann.Ping()
}

// The address that counts is the one the PROXY protocol names, so that clients
// behind a proxy on this machine are not taken for local ones.
func TestAttackLocalProxy(t *testing.T) {
	t.Parallel()
	b, _ := startBroker(t, &auth.Options{Ledger: peaches()})
	wantCode(t, "far", b.dialRefused(t, "192.0.2.7", mqtttest.Connect("c")).Connack.Code, packets.ErrBadUsernameOrPassword)
	wantCode(t, "far by IPv6", b.dialRefused(t, "2001:db8::1", mqtttest.Connect("c")).Connack.Code, packets.ErrBadUsernameOrPassword)
	b.dial(t, "127.0.0.1", mqtttest.Connect("c"))
	b.dial(t, "::1", mqtttest.Connect("c"))
	b.dial(t, "192.0.2.7", user("p", "peach", "password1"))
}

// A page in a browser of this machine, and a request that a proxy of this machine
// forwards, come from a loopback address and are not local. Nor is any other request
// unless the operator says that proxies there name their clients.
func TestAttackLocalWebsocket(t *testing.T) {
	t.Parallel()
	s := mqtt.New(nil)
	if err := s.AddHook(new(auth.Hook), &auth.Options{Ledger: peaches()}); err != nil {
		t.Fatal(err)
	}
	l := listeners.NewWebsocket("ws", "127.0.0.1:0", &listeners.Config{WebsocketOrigins: []string{"*"}})
	trusted := listeners.NewWebsocket("trusted", "127.0.0.1:0", &listeners.Config{
		WebsocketOrigins: []string{"*"}, ProxyTrusted: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
	})
	if err := errors.Join(s.AddListener(l), s.AddListener(trusted)); err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	for _, tt := range []struct {
		name, header string
		want         packets.Code
	}{
		{"a program", "X-Other: 1", packets.CodeSuccess},
		{"a page of this machine", "Origin: http://localhost:8083", packets.CodeSuccess},
		{"a page from elsewhere", "Origin: https://evil.example.com", packets.ErrBadUsernameOrPassword},
		{"a page by DNS rebinding", "Origin: http://evil.example.com:8083", packets.ErrBadUsernameOrPassword},
		{"forwarded", "X-Forwarded-For: 203.0.113.7", packets.ErrBadUsernameOrPassword},
		{"a name that a proxy keeps", "Host: app.example.com", packets.ErrBadUsernameOrPassword},
		{"forwarded from here, it says", "X-Forwarded-For: 127.0.0.1", packets.ErrBadUsernameOrPassword},
	} {
		t.Run(tt.name, func(t *testing.T) {
			wantCode(t, "CONNACK", connectWebsocket(t, trusted.Address(), tt.header), tt.want)
			wantCode(t, "CONNACK without trust", connectWebsocket(t, l.Address(), tt.header), packets.ErrBadUsernameOrPassword)
		})
	}
}

// connectWebsocket connects with a header line and returns the answer.
func connectWebsocket(t *testing.T, address, header string) packets.Code {
	t.Helper()
	d := ws.Dialer{Protocols: []string{"mqtt"}}
	if host, ok := strings.CutPrefix(header, "Host: "); ok {
		d.Host = host
	} else {
		d.Header = ws.HandshakeHeaderString(header + "\r\n")
	}
	conn, _, _, err := d.Dial(t.Context(), "ws://"+address+"/mqtt")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	connect, err := mqtttest.Connect("c").Append(nil, packets.V5)
	if err != nil {
		t.Fatal(err)
	}
	if err := wsutil.WriteClientBinary(conn, connect); err != nil {
		t.Fatal(err)
	}
	answer, err := wsutil.ReadServerBinary(conn)
	if err != nil {
		t.Fatal(err)
	}
	return packets.Code(answer[3])
}

// What a refused client is told does not say why.
func TestRefusalLeaksNothing(t *testing.T) {
	t.Parallel()
	b, _ := startBroker(t, &auth.Options{Ledger: &auth.Ledger{Users: auth.Users{"ann": {Password: "a"}, "out": {Disallow: true}}}})
	var first string
	for _, pk := range []*packets.Connect{user("c", "ann", "b"), user("c", "out", "b"), user("c", "nobody", "b"), mqtttest.Connect("c")} {
		c := b.dialRefused(t, "", pk)
		got := c.Connack.Code.Error() + "|" + c.Connack.Properties.ReasonString
		if first == "" {
			first = got
		}
		wantCode(t, "CONNACK", c.Connack.Code, packets.ErrBadUsernameOrPassword)
		if got != first {
			t.Errorf("%q is told %q, others %q", pk.Username, got, first)
		}
	}
}

// Nor do the details of an error, whoever refuses.
func TestRefusalLeaksNoDetails(t *testing.T) {
	t.Parallel()
	for _, code := range []packets.Code{packets.ErrBadUsernameOrPassword, packets.ErrNotAuthorized, packets.ErrBanned} {
		b := serve(t, mqtt.New(nil), refuser{code})
		c := b.dialRefused(t, "", mqtttest.Connect("c"))
		wantCode(t, "CONNACK", c.Connack.Code, code)
		if reason := c.Connack.Properties.ReasonString; strings.Contains(reason, "rule 7") {
			t.Errorf("%v: the client is told %q", code, reason)
		}
	}
}

// refuser refuses everybody, with details for the log.
type refuser struct{ code packets.Code }

func (r refuser) OnConnectAuthenticate(*mqtt.Client, *packets.Connect) (mqtt.Decision, error) {
	return mqtt.Deny, &packets.Error{Code: r.code, Detail: "rule 7 of acl.conf"}
}

// 3.x clients are refused as their versions can.
func TestRefusalOfVersion3(t *testing.T) {
	t.Parallel()
	b := aclBroker(t, "allow clientid * 1 open/#")
	for _, v := range []packets.Version{packets.V31, packets.V311} {
		pk := mqtttest.Connect("c")
		pk.Version = v
		c := b.dial(t, "", pk)
		refused := packets.ErrUnspecified
		if v == packets.V31 {
			refused = packets.CodeGrantedQoS0 // it has no word for it
		}
		if code := c.Subscribe("open/#", 0); code != refused {
			t.Errorf("%v: SUBACK %v, want %v", v, code, refused)
		}
		c.Publish("open/a", "x", 0, false) // nobody's, whatever the SUBACK says
		c.Publish("secret", "x", 1, false) // acknowledged, and goes nowhere
		c.Ping()
	}
}

// The rules at the time of a Will's publication decide, not those at the time
// of the CONNECT that left it.
func TestAttackWillOfOldRules(t *testing.T) {
	t.Parallel()
	path := file(t, "acl.conf", "allow clientid boss 3 #\nallow clientid * 3 open/#\n")
	b, hook := startBroker(t, &auth.Options{Ledger: everybody(), Sources: []auth.Source{openACL(t, path)}})
	boss := b.dial(t, "", mqtttest.Connect("boss"))
	boss.Subscribe("#", 0)
	var clients []*mqtttest.Client
	for _, topic := range []string{"open/a", "open/b"} {
		pk := mqtttest.Connect(topic)
		pk.WillFlag = true
		pk.Will = packets.Will{Topic: topic, Payload: []byte("x"), Retain: true}
		clients = append(clients, b.dial(t, "", pk))
	}
	file(t, path, "allow clientid boss 3 #\nallow clientid * 3 open/b\n")
	if err := hook.Reload(); err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		c.Disconnect(packets.CodeDisconnectWithWill)
	}
	wantTopics(t, boss, "open/b")
}

// stored brings back what an earlier run of the server left.
type stored []mqtt.StoredClient

func (s stored) StoredClients() ([]mqtt.StoredClient, error) { return s, nil }

// Whose Will an earlier run left is where it was then. If nobody knows where, it is
// not taken for a client of this machine.
func TestAttackWillAfterRestart(t *testing.T) {
	t.Parallel()
	rules := mustACL(t, "allow clientid boss 3 #\nallow ip localhost 1 local/#\nallow clientid * 1 open/#")
	var left stored
	for topic, from := range map[string]string{"local/unknown": "", "local/far": "192.0.2.1:5", "local/near": "127.0.0.1:5", "open/far": "192.0.2.1:5", "open/unknown": ""} {
		remote, _ := mqtt.ParseRemote(from)
		will := &packets.Will{Topic: topic, Payload: []byte("x"), Retain: true}
		left = append(left, mqtt.StoredClient{ClientID: topic, Will: will, Remote: remote})
	}
	b, _ := startBroker(t, &auth.Options{Ledger: everybody(), Sources: []auth.Source{rules}}, left)
	boss := b.dial(t, "", mqtttest.Connect("boss"))
	boss.Subscribe("#", 0)
	wantTopics(t, boss, "local/near", "open/far", "open/unknown")
}
