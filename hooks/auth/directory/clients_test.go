package directory

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// table is a Backend whose users change.
type table struct {
	mu    sync.Mutex
	users map[string]User
	err   error // while it is away

	failures int // of the next questions
}

func (*table) Key(r *auth.Request) string { return r.Username }

func (b *table) Lookup(_ context.Context, r *auth.Request) (*User, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failures > 0 {
		b.failures--
		return nil, errors.New("the connection has ended")
	}
	if user, ok := b.users[r.Username]; ok && b.err == nil {
		return &user, nil
	}
	return nil, b.err
}

func (b *table) Ping(context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err
}

func (*table) Close() error { return nil }

func (b *table) put(name string, user User) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.users[name] = user
}

func (b *table) fail(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
}

// access is an auth.Hook with its options.
type access struct {
	auth.Hook
	o auth.Options
}

func (h *access) Init(any) error { return h.Hook.Init(&h.o) }

// serve starts a broker that asks these sources.
func serve(t *testing.T, sources ...auth.Source) *mqtttest.Server {
	t.Helper()
	return mqtttest.NewBareServer(t, nil, &access{o: auth.Options{Sources: sources, PartialSubscriptions: true}})
}

func ledger(t *testing.T, l auth.Ledger) auth.Source {
	t.Helper()
	s, err := auth.NewLedger("ledger", &l)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// everybody is admitted, whoever has the rights.
func everybody(t *testing.T) auth.Source {
	return ledger(t, auth.Ledger{Auth: auth.AuthRules{{Allow: true}}})
}

// dial connects a user with a durable session.
func dial(t *testing.T, s *mqtttest.Server, clientID, name, password string) *mqtttest.Client {
	t.Helper()
	pk := mqtttest.Connect(clientID)
	pk.Username, pk.UsernameFlag = name, true
	pk.Password, pk.PasswordFlag = []byte(password), true
	pk.CleanStart = false
	pk.Properties.SessionExpiryInterval = 3600
	pk.Properties.Set(packets.PropSessionExpiryInterval)
	return mqtttest.Dial(t, s, pk)
}

// wantMessage expects a message of this topic and no more.
func wantMessage(t *testing.T, c *mqtttest.Client, topic string) {
	t.Helper()
	if got := c.Message(); got.Topic != topic {
		t.Errorf("a message of %q, want %q", got.Topic, topic)
	}
	c.Ping()
}

// What a user may receive whom the source does not have is left to the next one, also
// when the client comes back.
func TestUnknownUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, everybody(t), open(t, &table{}, Options{}), ledger(t, auth.Ledger{ACL: auth.ACLRules{
			{Username: "bob", Filters: auth.Filters{"a/b": auth.ReadOnly}},
			{Username: "boss", Filters: auth.Filters{"#": auth.ReadWrite}},
		}}))
		boss := dial(t, s, "boss", "boss", "")
		send := func() {
			boss.Publish("secret/x", "x", 1, false)
			boss.Publish("a/b", "x", 1, false)
		}
		bob := dial(t, s, "c", "bob", "")
		if code := bob.Subscribe("#", 1); code.Failed() {
			t.Fatal(code)
		}
		send()
		wantMessage(t, bob, "a/b")
		bob.Disconnect(packets.CodeSuccess)
		<-time.After(3 * time.Minute) // it is forgotten
		send()
		wantMessage(t, dial(t, s, "c", "bob", ""), "a/b")
	})
}

// A delivery is decided by what is known, without a question to the server, whose locks
// may be held. What is not known is no refusal.
func TestDeliveryToUnread(t *testing.T) {
	t.Parallel()
	b := &fake{}
	s := open(t, b, Options{})
	r := &auth.Request{Username: "bob", Client: mqtt.New(nil).NewClient(nil, "l", "c", false), Action: auth.Receive, Topic: "a"}
	if v, err := s.Authorize(t.Context(), r); !errors.Is(err, packets.ErrServerUnavailable) || b.fetchedAt.Load() != 0 {
		t.Errorf("%+v, %v after %d questions", v, err, b.fetchedAt.Load())
	}
}

// Another password counts for connected clients after Refresh at the latest, and at once
// when somebody comes with it.
func TestPasswordRevoked(t *testing.T) {
	t.Parallel()
	for name, within := range map[string]time.Duration{"refresh": time.Minute, "login": time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				users := &table{users: map[string]User{"ann": {Password: "old"}}}
				s := serve(t, open(t, users, Options{Refresh: time.Minute}))
				<-time.After(31 * time.Second)
				stranger := dial(t, s, "stranger", "ann", "old")
				users.put("ann", User{Password: "new"})
				if name == "login" {
					<-time.After(time.Second)
					dial(t, s, "ann", "ann", "new")
				}
				stranger.ExpectDisconnectWithin(packets.ErrNotAuthorized, within)
			})
		})
	}
}

// A client that comes while the Backend is away, and is forgotten, gets its messages when the
// Backend is back. Who returns to no session may come in.
func TestReturnWhileDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		all := auth.Rights{Filters: auth.Filters{"#": auth.ReadWrite}}
		users := &table{users: map[string]User{"bob": {Rights: all}, "boss": {Rights: all}}}
		s := serve(t, everybody(t), open(t, users, Options{}))
		boss, bob := dial(t, s, "boss", "boss", ""), dial(t, s, "c", "bob", "")
		bob.Subscribe("a", 1)
		bob.Disconnect(packets.CodeSuccess)
		boss.Publish("b", "x", 1, false)
		<-time.After(3 * time.Minute) // bob is forgotten
		users.fail(errors.New("away"))
		boss.Publish("a", "x", 1, false)
		if code := mqtttest.DialRefused(t, s, returning("c", "bob", "", packets.V5)).Connack.Code; code != packets.ErrServerUnavailable {
			t.Errorf("while the Backend is away: %v", code)
		}
		dial(t, s, "new", "bob", "").Disconnect(packets.CodeSuccess)
		users.fail(nil)
		<-time.After(2 * retryInterval)
		wantMessage(t, dial(t, s, "c", "bob", ""), "a")
	})
}

// judge is a Backend that compares passwords itself.
type judge struct{ table }

func (b *judge) Login(ctx context.Context, r *auth.Request) (*User, error) {
	user, err := b.Lookup(ctx, r)
	if user != nil && user.Password != string(r.Password) {
		return nil, nil
	}
	return user, err
}

// What a Judge has said of a password counts for AdmitKnown, not when it was asked about
// rights.
func TestAdmitKnownByJudge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &judge{table{users: map[string]User{"ann": {Password: "ann"}}}}
		s := open(t, b, Options{AdmitKnown: time.Hour})
		login := func(want mqtt.Decision) {
			t.Helper()
			if d, _, err := s.Authenticate(t.Context(), request("ann", "ann")); d != want {
				t.Errorf("%v, %v, want %v", d, err, want)
			}
		}
		login(mqtt.Allow)
		<-time.After(50 * time.Minute)
		if _, err := s.read(t.Context(), "ann", request("ann", "")); err != nil {
			t.Fatal(err)
		}
		b.fail(errors.New("away"))
		login(mqtt.Allow)
		<-time.After(11 * time.Minute)
		login(mqtt.Deny)

		b.fail(nil)
		<-time.After(retryInterval)
		login(mqtt.Allow)
		b.put("ann", User{Password: "new"})
		login(mqtt.Pass)
		b.fail(errors.New("away"))
		login(mqtt.Deny)
	})
}

func TestAdmitKnownLimitsGuesses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &judge{table{users: map[string]User{"ann": {Password: "ann"}}}}
		s := open(t, b, Options{AdmitKnown: time.Hour})
		login := func(times int, from, password string, want mqtt.Decision) {
			t.Helper()
			r := request("ann", password)
			r.Remote.AddrPort = netip.MustParseAddrPort(from + ":1")
			for range times {
				if d, _, err := s.Authenticate(t.Context(), r); d != want {
					t.Fatalf("%q from %s: %v, %v, want %v", password, from, d, err, want)
				}
			}
		}
		const home, stranger = "192.0.2.1", "192.0.2.2"
		login(1, home, "ann", mqtt.Allow)
		b.fail(errors.New("away"))
		login(30, stranger, "guess", mqtt.Deny)
		login(1, stranger, "ann", mqtt.Deny)
		login(30, home, "ann", mqtt.Allow)
		<-time.After(3 * time.Second)
		login(1, stranger, "ann", mqtt.Allow)
	})
}

// topical is a Judge that is asked about each topic.
type topical struct {
	judge
	refuses atomic.Bool
}

func (b *topical) Decide(context.Context, *auth.Request) (auth.Verdict, error) {
	if b.refuses.Load() {
		return auth.Verdict{Decision: mqtt.Deny}, nil
	}
	return auth.Verdict{Decision: mqtt.Allow}, nil
}

func (*topical) Wildcards() bool { return true }

// rechecks counts how often clients are asked about again.
type rechecks struct{ atomic.Int64 }

func (*rechecks) ID() string { return "rechecks" }

func (n *rechecks) OnReadmit(*mqtt.Client) error {
	n.Add(1)
	return nil
}

// A client that comes back to its subscriptions is no change for others. It is one if a
// right has gone since, also when the login comes to nothing.
func TestReturnIsNoChange(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &topical{judge: judge{table{users: map[string]User{"ann": {Password: "ann"}, "boss": {Password: "boss"}}}}}
		source := open(t, b, Options{Refresh: time.Hour})
		n := new(rechecks)
		s := mqtttest.NewBareServer(t, nil, &access{o: auth.Options{Sources: []auth.Source{source}}}, n)
		boss, ann := dial(t, s, "boss", "boss", "boss"), dial(t, s, "c", "ann", "ann")
		if code := ann.Subscribe("a", 1); code.Failed() {
			t.Fatal(code)
		}
		ann.Disconnect(packets.CodeSuccess)
		synctest.Wait()
		before := n.Load()
		ann = dial(t, s, "c", "ann", "ann")
		synctest.Wait()
		if n := n.Load() - before; n != 0 {
			t.Errorf("%d clients were asked about again", n)
		}

		b.refuses.Store(true)
		r := request("ann", "ann")
		r.ClientID = "c"
		if d, _, err := source.Authenticate(t.Context(), r); d != mqtt.Allow || err != nil {
			t.Fatal(d, err)
		}
		synctest.Wait()
		if err := s.Publish("a", []byte("x"), false, 1); err != nil {
			t.Fatal(err)
		}
		ann.Ping() // no message comes before the answer
		boss.Ping()
	})
}
