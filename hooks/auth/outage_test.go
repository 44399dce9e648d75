package auth_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

// A server that is killed under load and started again: clients stay, logins are never
// refused for their password, and a broker starts without it. The test is not parallel:
// it has the servers of the others for itself.
func TestDatabaseRestart(t *testing.T) { //nolint:paralleltest // see above
	databases.Each(t, func(t *testing.T, d *testdb.Server) {
		must(t, d.Put(testdb.Account{Name: "stay", Password: mustBcrypt(t, "secret"), Filters: map[string]int{"a": 3}}))
		open := func(o directory.Options) *broker {
			o.Refresh = soon
			b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{sourceOf(t, d, o)}})
			return b
		}
		b, lenient := open(directory.Options{}), open(directory.Options{AdmitKnown: time.Hour})
		c := b.dial(t, "", user("c", "stay", "secret"))
		lenient.dial(t, "", user("c", "stay", "secret"))

		var refused atomic.Int64
		var load sync.WaitGroup
		stop := make(chan struct{})
		for i := range 4 {
			load.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
					}
					c := b.dialRefused(t, "", user(fmt.Sprint("load", i), "stay", "secret"))
					c.Close() // thousands are more than a process may have open
					switch code := c.Connack.Code; code {
					case packets.CodeSuccess:
					case packets.ErrServerUnavailable:
						refused.Add(1)
					default:
						t.Errorf("a login while the server comes and goes: %v", code)
						return
					}
				}
			})
		}
		d.Kill()
		eventually(t, "the refusal of logins", func() bool { return refused.Load() > 0 })
		wantCode(t, "publish without the server", publish(t, c, "a"), packets.CodeSuccess)
		wantCode(t, "a known client", lenient.dialRefused(t, "", user("c2", "stay", "secret")).Connack.Code, packets.CodeSuccess)
		wantCode(t, "with another password", lenient.dialRefused(t, "", user("c2", "stay", "wrong")).Connack.Code, packets.ErrServerUnavailable)
		wantCode(t, "an unknown client", lenient.dialRefused(t, "", user("c2", "new", "secret")).Connack.Code, packets.ErrServerUnavailable)
		late := open(directory.Options{})
		wantCode(t, "a broker that starts without it", late.dialRefused(t, "", user("c", "stay", "secret")).Connack.Code, packets.ErrServerUnavailable)

		must(t, d.Start())
		for _, b := range []*broker{b, late} {
			eventually(t, "a login after the restart", func() bool {
				return b.dialRefused(t, "", user("c3", "stay", "secret")).Connack.Code == packets.CodeSuccess
			})
		}
		close(stop)
		load.Wait()
		wantCode(t, "publish after the restart", publish(t, c, "a"), packets.CodeSuccess)
	})
}

// A slow server with one connection holds up nobody for longer than the time limit,
// and does not count as a wrong password.
func TestDatabaseSlow(t *testing.T) {
	t.Parallel()
	d := databases[0]
	d.Use(t)
	source, err := postgresql.New(postgresql.Options{
		URL: d.URL(), Connections: 1, Timeout: 100 * time.Millisecond,
		Users: "SELECT 'x' AS password, pg_sleep(60)::text || ${username} AS salt",
	})
	must(t, err)
	b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			wantCode(t, "a login", b.dialRefused(t, "", user(fmt.Sprint(i), fmt.Sprint("slow", i), "x")).Connack.Code, packets.ErrServerUnavailable)
		})
	}
	all.Wait()
}

// The service of comqtt, with every way to ask it.
func TestHTTP(t *testing.T) {
	t.Parallel()
	const password = `a&b+c%20 d"ü`
	var broken atomic.Bool
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, secret := r.FormValue("user"), r.FormValue("password")
		if r.Header.Get("Content-Type") == "application/json" {
			var q struct{ User, Password string }
			must(t, json.NewDecoder(r.Body).Decode(&q))
			name, secret = q.User, q.Password
		}
		switch {
		case broken.Load():
			w.WriteHeader(http.StatusBadGateway)
		case r.Header.Get("Authorization") != "Bearer x":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/rights" && name == "ann":
			fmt.Fprint(w, `{"a/#":3,"a/secret":0}`)
		case r.URL.Path == "/login" && name == "ann" && secret == password:
			fmt.Fprint(w, "1")
		default:
			fmt.Fprint(w, "0")
		}
	}))
	defer service.Close()
	for name, o := range map[string]httpauth.Options{"JSON": {}, "form": {Form: true}, "GET": {Get: true}} {
		o.LoginURL, o.RightsURL, o.Header = service.URL+"/login", service.URL+"/rights", http.Header{"Authorization": {"Bearer x"}}
		source, err := httpauth.New(o)
		must(t, err)
		b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
		c := b.dial(t, "", user("c", "ann", password))
		wantCode(t, name+": publish", publish(t, c, "a/b"), packets.CodeSuccess)
		wantCode(t, name+": publish what is denied", publish(t, c, "a/secret"), denied)
		wantCode(t, name+": a wrong password", b.dialRefused(t, "", user("c2", "ann", "a")).Connack.Code, packets.ErrBadUsernameOrPassword)
		wantCode(t, name+": another user", b.dialRefused(t, "", user("c2", "eve", password)).Connack.Code, packets.ErrBadUsernameOrPassword)
		broken.Store(true)
		wantCode(t, name+": a broken service", b.dialRefused(t, "", user("c2", "ann", password)).Connack.Code, packets.ErrServerUnavailable)
		broken.Store(false)
	}
}

// An answer to a question that was not understood is none about a password.
func TestHTTPFaults(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]packets.Code{
		http.StatusUnauthorized:         packets.ErrBadUsernameOrPassword,
		http.StatusForbidden:            packets.ErrBadUsernameOrPassword,
		http.StatusNotFound:             packets.ErrServerUnavailable,
		http.StatusMethodNotAllowed:     packets.ErrServerUnavailable,
		http.StatusRequestTimeout:       packets.ErrServerUnavailable,
		http.StatusUnsupportedMediaType: packets.ErrServerUnavailable,
	} {
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(service.Close)
		source, err := httpauth.New(httpauth.Options{LoginURL: service.URL})
		must(t, err)
		b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
		wantCode(t, http.StatusText(status), b.dialRefused(t, "", user("c", "ann", "x")).Connack.Code, want)
	}
}

// disk outlives the servers that have their store on it.
type disk struct{ *memory.Store }

func (disk) Close() error { return nil }

// serve starts a broker on the disk, which sends one message at a time.
func (d disk) serve(t *testing.T, o *auth.Options) *broker {
	t.Helper()
	store, err := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{Name: "disk"})
	must(t, err)
	s := mqtt.New(&mqtt.Options{Store: store, Capabilities: mqtt.Capabilities{MaximumInflight: 1}})
	must(t, s.AddHook(new(auth.Hook), o))
	return serve(t, s)
}

// service is one that knows users and rights, and can be stopped.
type service struct {
	name        string
	stop, start func()
	source      func() auth.Source
}

// services are the databases, with user dev who may do everything, and an HTTP service.
func services(t *testing.T) []service {
	t.Helper()
	var all []service
	for _, d := range databases {
		d.Use(t)
		must(t, d.Put(testdb.Account{Name: "dev", Password: mustBcrypt(t, "secret"), Filters: map[string]int{"#": 3}}))
		all = append(all, service{d.Name, d.Kill, func() { must(t, d.Start()) }, func() auth.Source { return sourceOf(t, d, directory.Options{}) }})
	}
	var away atomic.Bool
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case away.Load():
			panic(http.ErrAbortHandler) // the connection ends
		case r.URL.Path == "/rights":
			_, _ = io.WriteString(w, `{"#":3}`) // the test fails if nobody listens
		default:
			_, _ = io.WriteString(w, "1")
		}
	}))
	t.Cleanup(web.Close)
	return append(all, service{"http", func() { away.Store(true) }, func() { away.Store(false) }, func() auth.Source {
		s, err := httpauth.New(httpauth.Options{LoginURL: web.URL + "/login", RightsURL: web.URL + "/rights"})
		must(t, err)
		return s
	}})
}

// A broker that is up before the service with the rights sends devices away until the service
// answers, whoever knows their passwords. Then they get all that was acknowledged, in order.
// The test is not parallel, as it stops the servers of others.
func TestBrokerStartsBeforeDatabase(t *testing.T) { //nolint:paralleltest // see above
	for _, x := range services(t) {
		for _, admits := range []string{"the service", "a ledger"} {
			t.Run(x.name+", admitted by "+admits, func(t *testing.T) {
				d := disk{memory.New()}
				start := func() *broker {
					o := &auth.Options{Sources: []auth.Source{x.source()}}
					if admits == "a ledger" {
						l, err := auth.NewLedger("ledger", &auth.Ledger{Users: auth.Users{"dev": {Password: "secret"}}})
						must(t, err)
						o.Sources = append([]auth.Source{l}, o.Sources...)
					}
					return d.serve(t, o)
				}
				device := user("device", "dev", "secret")
				device.CleanStart, device.Properties.SessionExpiryInterval = false, 3600
				device.Properties.Set(packets.PropSessionExpiryInterval)
				b := start()
				c, boss := b.dial(t, "", device), b.dial(t, "", user("boss", "dev", "secret"))
				wantCode(t, "subscribe", c.Subscribe("a/+", 2), 2)
				c.Close()
				want := []string{"a/0", "a/1", "a/2", "a/3", "a/4", "a/5"}
				for i, topic := range want {
					boss.Publish(topic, "x", byte(1+i%2), false)
				}
				must(t, b.Close())

				x.stop()
				b = start()
				for range 3 {
					wantCode(t, "while the service is away", b.dialRefused(t, "", device).Connack.Code, packets.ErrServerUnavailable)
				}
				x.start()
				eventually(t, "the return", func() bool {
					c = b.dialRefused(t, "", device)
					return c.Connack.Code == packets.CodeSuccess
				})
				wantTopics(t, c, want...)
			})
		}
	}
}
