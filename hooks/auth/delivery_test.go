package auth_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// list is a source from Go that allows what is below a/, unless it fails.
type list struct{ failure atomic.Pointer[error] }

func (*list) Name() string { return "list" }

func (s *list) fail(err error) { s.failure.Store(&err) }

func (s *list) Authorize(_ context.Context, r *auth.Request) (v auth.Verdict, err error) {
	if failure := s.failure.Load(); failure != nil && *failure != nil {
		return v, *failure
	}
	if r.Topic == "a/#" || r.Username == "boss" {
		v.Decision, v.Narrower = mqtt.Allow, r.Username != "boss" // it wants to be asked about each message
	} else if r.Action == auth.Receive && r.Topic[:2] == "a/" {
		v.Decision = mqtt.Allow
	}
	return v, nil
}

// mayReturn is a CONNECT to a durable session.
func mayReturn(clientID, name string, version packets.Version) *packets.Connect {
	pk := user(clientID, name, "")
	pk.Version, pk.CleanStart = version, false
	if version == packets.V5 {
		pk.Properties.SessionExpiryInterval = 3600
		pk.Properties.Set(packets.PropSessionExpiryInterval)
	}
	return pk
}

// publishersOnly restricts no subscriber, but has no OnDeliveryCheck to say so.
type publishersOnly struct{}

func (publishersOnly) OnACLCheck(*mqtt.Client, string, bool) (mqtt.Decision, error) {
	return mqtt.Pass, nil
}

// Another hook makes the server check each delivery. That is no subscription to its topic, and an outage loses nothing.
func TestDeliveryBesideAnACLHook(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source := new(list)
		s := mqtttest.NewBareServer(t, nil, publishersOnly{}, &configured{o: auth.Options{Sources: []auth.Source{source}, Ledger: everybody()}})
		for _, name := range []string{"ann", "boss"} {
			c := mqtttest.Dial(t, s, mayReturn(name, name, packets.V5))
			wantCode(t, "subscribe", c.Subscribe("a/#", 1), 1)
			for _, topic := range []string{"a/1", "a/2"} {
				if err := s.Publish(topic, []byte("x"), false, 1); err != nil {
					t.Fatal(err)
				}
				if topic == "a/1" {
					wantTopics(t, c, topic)
					source.fail(errors.New("connection refused"))
				}
			}
			c.ReceiveUntilClosed()
			source.fail(nil)
			c = mqtttest.Dial(t, s, mayReturn(name, name, packets.V5))
			wantTopics(t, c, "a/2")
			c.Close()
		}
	})
}

// An error of a source drops messages only if it says that it refuses them.
func TestErrorAboutADelivery(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		err  error
		lost bool
	}{
		"without a Reason Code": {errors.New("connection refused"), false},
		"server unavailable":    {fmt.Errorf("%w: it is away", packets.ErrServerUnavailable), false},
		"server busy":           {packets.ErrServerBusy, false},
		"not authorized":        {fmt.Errorf("%w: it is a secret", packets.ErrNotAuthorized), true},
	} {
		for _, version := range []packets.Version{packets.V311, packets.V5} {
			t.Run(fmt.Sprint(name, " ", version), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					source := new(list)
					s := mqtttest.NewBareServer(t, nil, &configured{o: auth.Options{Sources: []auth.Source{source}, Ledger: everybody()}})
					boss, c := mqtttest.Dial(t, s, user("boss", "boss", "")), mqtttest.Dial(t, s, mayReturn("c", "ann", version))
					wantCode(t, "subscribe", c.Subscribe("a/#", 1), 1)
					boss.Publish("a/1", "x", 1, false)
					wantTopics(t, c, "a/1")

					source.fail(tt.err)
					if err := s.Publish("a/2", []byte("x"), false, 1); err != nil {
						t.Fatal(err)
					}
					if tt.lost {
						c.Ping()
						source.fail(nil)
						wantTopics(t, c)
						return
					}
					c.ReceiveUntilClosed()
					if code := mqtttest.DialRefused(t, s, mayReturn("c", "ann", version)).Connack.Code; code != packets.ErrServerUnavailable {
						t.Errorf("CONNECT while it cannot tell: %v", code)
					}
					source.fail(nil)
					wantTopics(t, mqtttest.Dial(t, s, mayReturn("c", "ann", version)), "a/2")
				})
			})
		}
	}
}

// Rules that are added while clients are connected, from a source that cannot tell yet, drop
// nothing that waits.
func TestSourceAddedWhileItIsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		pk := mayReturn("c", "ann", packets.V5)
		pk.Properties.ReceiveMaximum = 1
		c := mqtttest.Dial(t, s, pk)
		c.Subscribe("a/#", 1)
		for _, topic := range []string{"a/1", "a/2"} {
			if err := s.Publish(topic, []byte("x"), false, 1); err != nil {
				t.Fatal(err)
			}
		}
		source := new(list)
		source.fail(errors.New("connection refused"))
		if err := s.AddHook(&configured{o: auth.Options{Sources: []auth.Source{source}}}, nil); err != nil {
			t.Fatal(err)
		}
		s.RecheckAccess()
		if err := s.Publish("a/3", []byte("x"), false, 1); err != nil {
			t.Fatal(err)
		}
		c.ReceiveUntilClosed()
		source.fail(nil)
		wantTopics(t, mqtttest.Dial(t, s, pk), "a/1", "a/2", "a/3")
	})
}

// Who comes with a Will, or asks by MQTT 3.x, is sent away while a source cannot tell whether it
// may: it would not learn that it has to try again.
func TestQuestionsThatCannotWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source := new(list)
		source.fail(errors.New("connection refused"))
		s := mqtttest.NewBareServer(t, nil, &configured{o: auth.Options{Sources: []auth.Source{source}, Ledger: everybody()}})
		will := user("w", "ann", "")
		will.Will.Topic = "gone"
		if code := mqtttest.DialRefused(t, s, will).Connack.Code; code != packets.ErrServerUnavailable {
			t.Errorf("CONNECT with a Will: %v", code)
		}
		for _, version := range []packets.Version{packets.V31, packets.V311} {
			for _, question := range []packets.Packet{
				&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "a/#"}}},
				&packets.Publish{PacketID: 1, QoS: 1, Topic: "a/1"},
			} {
				pk := user("old", "ann", "")
				pk.Version = version
				c := mqtttest.Dial(t, s, pk)
				c.Send(question)
				c.ExpectClosed()
			}
		}
		c := mqtttest.Dial(t, s, user("new", "ann", ""))
		wantCode(t, "SUBSCRIBE of MQTT 5.0", c.Subscribe("a/#", 1), packets.ErrImplementationSpecific)
		wantCode(t, "PUBLISH of MQTT 5.0", publish(t, c, "a/1"), packets.ErrImplementationSpecific)
	})
}

// A Will from before a restart was allowed when it came: it is published though nobody can
// tell now, unless a rule denies it.
func TestWillWhileASourceIsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store, err := memory.NewStore(storage.Options{})
		must(t, err)
		tx := store.Begin()
		for i, name := range []string{"ann", "joe"} {
			tx.PutSession(&mqtt.StoredSession{
				Session: uint64(i + 1), ClientID: name, Username: name, Version: packets.V5, Will: &packets.Will{Topic: "will/" + name}, Remote: mqtt.Remote{Local: true},
			})
		}
		stored := make(chan error, 1)
		tx.Commit(mqtt.StoreSynced, func(err error) { stored <- err })
		must(t, <-stored)
		source := new(list)
		source.fail(errors.New("connection refused"))
		s := mqtttest.NewBareServer(t, &mqtt.Options{Store: store}, &configured{o: auth.Options{
			Sources: []auth.Source{mustACL(t, "allow clientid boss 3 #"), source, mustACL(t, "deny username joe 3 #")}, Ledger: everybody(),
		}})
		boss := mqtttest.Dial(t, s, mqtttest.Connect("boss"))
		boss.Subscribe("will/+", 0)
		<-time.After(2 * time.Minute)
		wantTopics(t, boss, "will/ann")
	})
}

// Who needs no source that is away is not held up by it, whoever has admitted the client.
func TestOtherRulesSuffice(t *testing.T) {
	t.Parallel()
	for name, hooks := range map[string][]any{"admitted here": nil, "admitted by another hook": {admits{}}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				source, connects := new(list), new(connects)
				s := mqtttest.NewBareServer(t, nil, append(hooks, connects, &configured{o: auth.Options{
					Sources: []auth.Source{mustACL(t, "allow username ann 3 a/#"), source}, Ledger: everybody(),
				}})...)
				for _, name := range []string{"ann", "joe"} {
					c := mqtttest.Dial(t, s, mayReturn(name, name, packets.V5))
					wantCode(t, "subscribe", c.Subscribe("a/#", 1), 1)
					c.Disconnect(packets.CodeSuccess)
				}
				if err := s.Publish("a/1", []byte("x"), false, 1); err != nil {
					t.Fatal(err)
				}
				source.fail(errors.New("connection refused"))
				wantTopics(t, mqtttest.Dial(t, s, mayReturn("ann", "ann", packets.V5)), "a/1")
				before := connects.Load()
				if code := mqtttest.DialRefused(t, s, mayReturn("joe", "joe", packets.V5)).Connack.Code; code != packets.ErrServerUnavailable {
					t.Errorf("whose rights are in the source: %v", code)
				}
				if hooks == nil && connects.Load() != before {
					t.Error("a client that is refused counts for limits of connections")
				}
				source.fail(nil)
				wantTopics(t, mqtttest.Dial(t, s, mayReturn("joe", "joe", packets.V5)), "a/1")
			})
		})
	}
}

// connects counts clients as package limits does.
type connects struct{ atomic.Int64 }

func (n *connects) OnSessionEstablish(*mqtt.Client, *packets.Connect) { n.Add(1) }

// admits is a hook that admits everybody and leaves rights to others.
type admits struct{}

func (admits) OnConnectAuthenticate(*mqtt.Client, *packets.Connect) (mqtt.Decision, error) {
	return mqtt.Allow, nil
}
