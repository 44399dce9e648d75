package library

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/metrics"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// Each test begins with what its program has to write; what follows the empty line tries that.

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect has a client connect over conn.
func connect(t *testing.T, conn net.Conn, pk *packets.Connect) *mqtttest.Client {
	t.Helper()
	t.Cleanup(func() { conn.Close() })
	c := mqtttest.NewClient(t, conn, packets.V5)
	c.Send(pk)
	c.Connack = mqtttest.Expect[*packets.Connack](c)
	return c
}

func dial(t *testing.T, address string) *mqtttest.Client {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	check(t, err)
	return connect(t, conn, mqtttest.Connect("c"))
}

func echo(t *testing.T, c *mqtttest.Client) {
	t.Helper()
	c.Subscribe("echo", 1)
	c.Publish("echo", "hello", 1, false)
	if got := c.Message(); string(got.Payload) != "hello" {
		t.Errorf("got %q", got.Payload)
	}
}

func TestABrokerInATest(t *testing.T) {
	t.Parallel()
	server := mqtttest.NewServer(t)
	url := server.URL(t)

	if !strings.HasPrefix(url, "tcp://") || server.URL(t) != url {
		t.Fatalf("the URL is %s, and then %s", url, server.URL(t))
	}
	echo(t, dial(t, strings.TrimPrefix(url, "tcp://")))
}

func TestOwnLogins(t *testing.T) {
	t.Parallel()
	login := mqtt.HookFuncs{OnLogin: func(_ *mqtt.Client, username string, password []byte) bool {
		return username == "ann" && string(password) == "right"
	}}

	for _, server := range []*mqtttest.Server{mqtttest.NewServer(t, login), mqtttest.NewBareServer(t, nil, login)} {
		if !mqtttest.DialRefused(t, server, mqtttest.Login("c", "ann", "wrong")).Connack.Code.Failed() {
			t.Error("a wrong password is admitted")
		}
		echo(t, mqtttest.Dial(t, server, mqtttest.Login("c", "ann", "right")))
	}
}

type recorder struct{ devices []string }

func (r *recorder) OnPublished(_ *mqtt.Client, pk *packets.Publish) {
	r.devices = append(r.devices, pk.Properties.User[0].Value)
}

func TestAHookThatStores(t *testing.T) {
	t.Parallel()
	hook := new(recorder)

	c := dial(t, strings.TrimPrefix(mqtttest.NewServer(t, hook).URL(t), "tcp://"))
	var want []string
	for i := range 10 {
		want = append(want, fmt.Sprint("device-", i))
		c.Send(&packets.Publish{Topic: "t", Properties: packets.Properties{User: []packets.UserProperty{{Key: "device", Value: want[i]}}}})
		c.Ping()
	}
	if !slices.Equal(hook.devices, want) {
		t.Errorf("stored %q", hook.devices)
	}
}

func TestAHookThatStoresThroughAnOutage(t *testing.T) {
	t.Parallel()
	rows, away := make(chan string, 3), 2
	hook, err := bridge.New(bridge.Options{Name: "db", Filters: []string{"sensors/#"}, Target: bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
		if away--; away >= 0 {
			return errors.New("the database is away")
		}
		rows <- string(m.Payload)
		return nil
	})})
	check(t, err)

	server := mqtttest.NewServerWith(t, &mqtt.Options{Hooks: []any{hook}})
	for _, payload := range []string{"1", "2", "3"} {
		check(t, server.Publish("sensors/1", []byte(payload), false, 1))
	}
	if got := <-rows + <-rows + <-rows; got != "123" {
		t.Errorf("stored %s", got)
	}
}

func TestPublishingAndSubscribingInside(t *testing.T) {
	t.Parallel()
	server := mqtttest.NewServer(t)
	got := 0
	for range 2 { // parts of the program that know nothing of each other
		stop, err := server.SubscribeFunc("sensors/#", func(*packets.Publish) { got++ })
		check(t, err)
		defer stop()
	}
	check(t, server.Publish("sensors/1", []byte("21.5"), false, 1))

	if got != 2 {
		t.Errorf("%d of 2 got the message", got)
	}
}

func TestALimitPerUser(t *testing.T) {
	t.Parallel()
	limit, err := limits.New(limits.Options{ConnectionsPerUser: 1})
	check(t, err)

	server := mqtttest.NewServer(t, limit)
	mqtttest.Dial(t, server, mqtttest.Login("a1", "ann", "")).Ping()
	mqtttest.Dial(t, server, mqtttest.Login("b1", "bob", ""))
	if code := mqtttest.DialRefused(t, server, mqtttest.Login("a2", "ann", "")).Connack.Code; code != packets.ErrQuotaExceeded {
		t.Errorf("the second connection of a user: %v", code)
	}
}

func TestOnAnOwnHTTPServer(t *testing.T) {
	t.Parallel()
	web := listeners.NewWebsocketHandler("web", nil)
	server := mqtt.New(&mqtt.Options{Hooks: []any{new(auth.AllowHook)}, Listeners: []mqtt.Listener{web}})
	mux := http.NewServeMux()
	mux.Handle("/mqtt", web)

	check(t, server.Serve())
	defer server.Close()
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		site := start(mux)
		c := connect(t, dialWebsocket(t, site, "/mqtt"), mqtttest.Connect(site.URL))
		site.Close()
		echo(t, c)
		c.Disconnect(0)
	}
}

func TestShutdown(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context()) // or signal.NotifyContext
	defer interrupt()
	tcp, started, ended := listeners.NewTCP("tcp", "127.0.0.1:0", nil), make(starting), make(chan error)
	server := mqtt.New(&mqtt.Options{Hooks: []any{new(auth.AllowHook), started}, Listeners: []mqtt.Listener{tcp}})
	go func() { ended <- server.Run(ctx) }()

	<-started
	c := dial(t, tcp.Address())
	c.Subscribe("last", 1)
	check(t, server.Publish("last", nil, false, 1))
	interrupt()
	c.Message()
	c.ExpectDisconnect(packets.ErrServerShuttingDown)
	c.Close()
	check(t, <-ended)
}

type starting chan struct{}

func (s starting) OnStarted() { close(s) }

func TestOwnMetrics(t *testing.T) {
	t.Parallel()
	server := mqtttest.NewServer(t)
	page, err := metrics.Handler(server.Server, "1.0", prometheus.NewCounter(prometheus.CounterOpts{Name: "orders_total"}))
	check(t, err)
	p99 := func() float64 { return server.Timings().Hooks["OnConnectAuthenticate"].Quantile(0.99).Seconds() }

	mqtttest.Dial(t, server, mqtttest.Connect("c"))
	answer := httptest.NewRecorder()
	page.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if text := answer.Body.String(); !strings.Contains(text, "orders_total 0") || !strings.Contains(text, "linnet_") || p99() <= 0 {
		t.Errorf("p99 is %v, the page:\n%s", p99(), text)
	}
}

func TestCountingWhatWaits(t *testing.T) {
	t.Parallel()
	server := mqtttest.NewServer(t)
	waiting := func(clientID string) (its int, all int64) {
		session, _ := server.Session(clientID)
		return session.Queued, server.Stats().Queued
	}

	pk := mqtttest.Connect("away")
	pk.Properties.SessionExpiryInterval = 1000
	c := mqtttest.Dial(t, server, pk)
	c.Subscribe("a", 1)
	c.Disconnect(0)
	for range 5 {
		check(t, server.Publish("a", nil, false, 1))
	}
	if its, all := waiting("away"); its != 5 || all != 5 {
		t.Errorf("%d messages wait for it, %d in all", its, all)
	}
}
