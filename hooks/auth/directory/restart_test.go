package directory

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// disk outlives the servers that have their store on it.
type disk struct{ *memory.Store }

func (disk) Close() error { return nil }

// serve starts a broker on the disk that asks these sources. It sends one message at a time.
func (d disk) serve(t *testing.T, sources ...auth.Source) *mqtttest.Server {
	t.Helper()
	return d.begin(t, &access{o: auth.Options{Sources: sources}})
}

func (d disk) begin(t *testing.T, h *access) *mqtttest.Server {
	t.Helper()
	store, err := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{Name: "disk"})
	if err != nil {
		t.Fatal(err)
	}
	return mqtttest.NewBareServer(t, &mqtt.Options{Store: store, Capabilities: mqtt.Capabilities{MaximumInflight: 1}}, h)
}

// returning is a CONNECT of a user to a durable session.
func returning(clientID, name, password string, version packets.Version) *packets.Connect {
	pk := mqtttest.Connect(clientID)
	pk.Version, pk.CleanStart = version, false
	pk.Username, pk.UsernameFlag = name, true
	pk.Password, pk.PasswordFlag = []byte(password), true
	if version == packets.V5 {
		pk.Properties.SessionExpiryInterval = 3600
		pk.Properties.Set(packets.PropSessionExpiryInterval)
	}
	return pk
}

// A client whose messages are all decided by rules that are there waits for no source behind them.
func TestRulesThatDecideAlone(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		rights auth.Rights
		want   packets.Code
	}{
		"all of the filter": {auth.Rights{Filters: auth.Filters{"a/#": auth.ReadWrite}}, packets.CodeSuccess},
		"a part is denied":  {auth.Rights{Filters: auth.Filters{"a/#": auth.ReadWrite, "a/secret": auth.Deny}}, packets.CodeSuccess},
		"other rules for deliveries leave a part to others": {auth.Rights{
			Rules: []auth.Right{{Filter: "a/#", Access: auth.ReadOnly}}, Receive: []auth.Right{{Filter: "a/b", Access: auth.ReadOnly}},
		}, packets.ErrServerUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				users, others := &table{users: map[string]User{"bob": {Rights: tt.rights}}}, &table{}
				s := serve(t, everybody(t), open(t, users, Options{}), open(t, others, Options{}))
				bob := dial(t, s, "c", "bob", "")
				if code := bob.Subscribe("a/#", 1); code != 1 {
					t.Fatal(code)
				}
				bob.Disconnect(packets.CodeSuccess)
				<-time.After(3 * time.Minute) // bob is forgotten
				others.fail(errors.New("connection refused"))
				if code := mqtttest.DialRefused(t, s, returning("c", "bob", "", packets.V5)).Connack.Code; code != tt.want {
					t.Errorf("while the other source is away: %v, want %v", code, tt.want)
				}
			})
		})
	}
}

// A Will that was allowed at the login is published though the service is away, which has not been
// asked about it for hours.
func TestWillWhileServiceIsDown(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]bool{"away": true, "it denies by then": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				b := &topical{judge: judge{table{users: map[string]User{"bob": {}}}}}
				s := serve(t, ledger(t, auth.Ledger{
					Auth: auth.AuthRules{{Allow: true}}, ACL: auth.ACLRules{{Username: "boss", Filters: auth.Filters{"#": auth.ReadWrite}}},
				}), open(t, b, Options{}))
				boss := dial(t, s, "boss", "boss", "")
				boss.Subscribe("#", 1)
				pk := returning("c", "bob", "", packets.V5)
				pk.WillFlag, pk.Will.Topic = true, "gone"
				bob := mqtttest.Dial(t, s, pk)
				<-time.After(2 * time.Hour)
				if away {
					b.fail(errors.New("connection refused"))
				} else {
					b.refuses.Store(true)
				}
				<-time.After(3 * time.Minute)
				bob.Publish("gone", "x", 1, false) // is refused, as no Will
				bob.Close()
				synctest.Wait()
				if away {
					wantMessage(t, boss, "gone")
				}
				boss.Ping() // no more comes before the answer
			})
		})
	}
}

// Connected clients whose rights could not be read when a source was added are asked about when it
// answers: none is sent away afterwards.
func TestSourceAddedBeforeItAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		users := &table{users: map[string]User{"bob": {Rights: auth.Rights{Filters: auth.Filters{"#": auth.ReadWrite}}}}}
		users.fail(errors.New("connection refused"))
		s := mqtttest.NewServer(t)
		bob := dial(t, s, "c", "bob", "")
		bob.Subscribe("a/#", 1)
		if err := s.AddHook(&access{o: auth.Options{Sources: []auth.Source{open(t, users, Options{})}}}, nil); err != nil {
			t.Fatal(err)
		}
		s.RecheckAccess()
		<-time.After(time.Minute)
		users.fail(nil)
		<-time.After(2 * retryInterval)
		if err := s.Publish("a/1", []byte("x"), false, 1); err != nil {
			t.Fatal(err)
		}
		wantMessage(t, bob, "a/1")
	})
}

// A broker that starts before the service that knows the rights keeps what waits for a client:
// it is told to come again, whoever admits it, and gets everything in order when the service is up.
func TestServiceStartsAfterBroker(t *testing.T) {
	t.Parallel()
	all := auth.Rights{Filters: auth.Filters{"#": auth.ReadWrite}}
	type service interface {
		Backend
		fail(err error)
	}
	users := func() map[string]User { return map[string]User{"bob": {Rights: all}, "boss": {Rights: all}} }
	for name, begin := range map[string]func() service{
		"a database":                           func() service { return &table{users: users()} },
		"a service that judges":                func() service { return &judge{table{users: users()}} },
		"a service that is asked about topics": func() service { return &topical{judge: judge{table{users: map[string]User{"bob": {}, "boss": {}}}}} },
	} {
		for _, version := range []packets.Version{packets.V311, packets.V5} {
			t.Run(fmt.Sprint(name, " ", version), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					b, d := begin(), disk{memory.New()}
					s := d.serve(t, everybody(t), open(t, b, Options{}))
					bob := mqtttest.Dial(t, s, returning("c", "bob", "", version))
					bob.Subscribe("a/#", 2)
					bob.Close()
					boss := dial(t, s, "boss", "boss", "")
					for i := range 6 {
						boss.Publish(fmt.Sprint("a/", i), "x", byte(1+i%2), false)
					}
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}

					b.fail(errors.New("connection refused"))
					s = d.serve(t, everybody(t), open(t, b, Options{}))
					for range 2 {
						bob = mqtttest.DialRefused(t, s, returning("c", "bob", "", version))
						if bob.Connack.Code != packets.ErrServerUnavailable {
							t.Fatalf("while the service is away: %v", bob.Connack.Code)
						}
					}
					b.fail(nil)
					<-time.After(2 * retryInterval)
					bob = mqtttest.Dial(t, s, returning("c", "bob", "", version))
					for i := range 6 {
						if got := bob.Message(); got.Topic != fmt.Sprint("a/", i) || got.QoS != byte(1+i%2) {
							t.Errorf("message %d is %s with QoS %d", i, got.Topic, got.QoS)
						}
					}
					bob.Ping()
				})
			})
		}
	}
}
