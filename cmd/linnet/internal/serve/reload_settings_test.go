package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
)

// reloading is a broker with a management API, whose settings a test replaces.
type reloading struct {
	*testBroker
	t     *testing.T
	files *installation
}

func newReloading(t *testing.T, settings string) *reloading {
	t.Helper()
	r := &reloading{t: t, files: &installation{dir: t.TempDir()}}
	r.files.set(t, "{data_dir: DIR, admin: {address: '127.0.0.1:0'}, listeners: [{id: a, address: '127.0.0.1:0'}]}")
	r.files.set(t, settings)
	cfg, err := r.files.load()
	r.must(err)
	store, err := stores.OpenScratch(cfg)
	r.must(err)
	r.testBroker, err = newBroker(cfg, slog.New(slog.DiscardHandler), store, managementStage)
	r.must(err)
	t.Cleanup(func() { r.must(errors.Join(r.Close(), r.in.close())) })
	r.must(r.Serve())
	return r
}

func (r *reloading) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *reloading) set(settings string) {
	r.t.Helper()
	r.files.set(r.t, settings)
	done, err := r.reloader(r.in.log, r.files.load).reload(context.Background())
	if err != nil || len(done.WaitingForRestart) > 0 {
		r.t.Fatalf("%s: %+v, %v", settings, done, err)
	}
}

func (r *reloading) connect(listener, id string) *mqtttest.Client {
	r.t.Helper()
	all := r.Listeners()
	conn, err := net.Dial("tcp", all[slices.IndexFunc(all, func(l mqtt.Listener) bool { return l.ID() == listener })].Address())
	r.must(err)
	c := mqtttest.NewClient(r.t, conn, packets.V5)
	c.Send(mqtttest.Connect(id))
	mqtttest.Expect[*packets.Connack](c)
	return c
}

// receiver returns the URL of a server, and a function that waits for a request whose path and body contain a text.
func (r *reloading) receiver() (url string, await func(text string) string) {
	requests := make(chan string, 100)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		requests <- request.URL.Path + " " + string(body)
	}))
	r.t.Cleanup(server.Close)
	return server.URL, func(text string) (all string) {
		for !strings.Contains(all, text) {
			all += <-requests
		}
		return all
	}
}

func TestReloadChangesAListener(t *testing.T) {
	t.Parallel()
	const listeners = "listeners: [{id: a, address: '127.0.0.1:0'}, {id: b, address: '127.0.0.1:0', %s}]"
	r := newReloading(t, fmt.Sprintf(listeners, ""))
	other, own := r.connect("a", "other"), r.connect("b", "own")
	other.Subscribe("#", 0)

	r.set(fmt.Sprintf(listeners, "handshake_timeout: 1m, maximum_qos: 1"))
	if granted := own.Subscribe("a", 2); granted != 1 {
		t.Errorf("the client that stayed connected was granted %v", granted)
	}
	var disconnected sync.WaitGroup
	disconnected.Go(func() {
		own.ExpectDisconnect(packets.ErrAdministrativeAction)
		own.Close()
	})
	r.set(fmt.Sprintf(listeners, "mount_point: site/"))
	disconnected.Wait()
	r.connect("b", "own").Publish("a", "", 1, false)
	if topic := other.Message().Topic; topic != "site/a" {
		t.Errorf("the message has the topic %s", topic)
	}
}

func TestReloadEndsTheLoginsOfChangedAccounts(t *testing.T) {
	t.Parallel()
	const admin = "admin: {address: '127.0.0.1:0', users: [{name: stays, password: a-long-password}, %s]}"
	const colleague = "{name: ann, password: a-long-password}"
	r := newReloading(t, fmt.Sprintf(admin, ""))
	logIn := func(name string) *rest.Login {
		login, err := r.in.api.handler.LogIn(httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/login", nil), name, "a-long-password")
		r.must(err)
		return login
	}
	stays := logIn("stays")
	for _, next := range []string{"", "{name: ann, password: another-password}", "{name: ann, password: a-long-password, scopes: [read]}"} {
		r.set(fmt.Sprintf(admin, colleague))
		ann := logIn("ann")
		if r.set(fmt.Sprintf(admin, next)); ann.Valid() || !stays.Valid() {
			t.Errorf("after %q, the changed login is valid: %t, and the other: %t", next, ann.Valid(), stays.Valid())
		}
	}
}

func TestReloadChangesWebhooks(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{config.Pebble, config.None} {
		r := newReloading(t, "store: {engine: "+engine+"}")
		url, await := r.receiver()
		for _, topics := range [][2]string{{"first", "second"}, {"third", "first"}} {
			r.set(fmt.Sprintf("webhooks: [{url: '%s', events: [published], filters: [%s/#], batch_delay: 1ms}]", url, topics[0]))
			r.must(r.Publish(topics[1]+"/unwanted", nil, false, 1))
			r.must(r.Publish(topics[0], nil, false, 1))
			if got := await(topics[0]); strings.Contains(got, "unwanted") {
				t.Errorf("%s: the webhook sent %s", engine, got)
			}
		}
		r.set("webhooks: []")
	}
}

func TestReloadChangesTracing(t *testing.T) {
	t.Parallel()
	r := newReloading(t, "{}")
	url, await := r.receiver()
	r.set("tracing: {sample_ratio: 1, endpoint: '" + url + "'}")
	c := r.connect("a", "traced")
	c.Publish("a", "", 1, false)
	c.Ping()
	r.set("tracing: {}") // flushes the spans
	await("/v1/traces")
}
