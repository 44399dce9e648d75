package sites

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"strings"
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
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// disk outlives its servers.
type disk struct{ *memory.Store }

func (disk) Close() error { return nil }

// center is a broker with a list. A client's username is its tenant.
type center struct {
	t      *testing.T
	disk   disk
	server *mqtt.Server
	list   *List
	api    *rest.Handler
	stop   func()
}

func (*center) ResolveTenant(cl *mqtt.Client) (string, error) { return cl.Username(), nil }

func newCenter(t *testing.T) *center {
	c := &center{t: t, disk: disk{memory.New()}}
	c.start()
	_, err := c.server.Tenants().Create(t.Context(), "acme", mqtt.TenantSettings{}, false)
	must(t, err)
	t.Cleanup(func() { c.stop() })
	return c
}

func (c *center) start() {
	store, err := storage.New(func() (kv.KV, error) { return c.disk, nil }, storage.Options{})
	must(c.t, err)
	quiet := slog.New(slog.DiscardHandler)
	c.server = mqtt.New(&mqtt.Options{Store: store, Tenants: true, Logger: quiet, Hooks: []any{c, new(auth.AllowHook)}})
	c.list = New(c.server, quiet)
	c.server.Tenants().Register(c.list.TenantResource())
	must(c.t, c.server.AddHook(c.list, nil))
	o := rest.Options{
		Server: c.server, Secret: "secret", Logger: quiet, Audit: quiet,
		Accounts: []rest.Account{{Name: "acme", Password: "secret", Scopes: []apitypes.Scope{apitypes.ScopeAdmin}, Tenant: "acme"}},
	}
	c.list.Manage(&o)
	c.api, err = rest.New(o)
	must(c.t, err)
	must(c.t, c.server.Serve())
	stopSaving := c.list.Start()
	c.stop = func() {
		stopSaving()
		c.api.Close()
		must(c.t, c.server.Close())
	}
}

// connect connects the client with a full ID, and publishes its state if it is a bridge.
func (c *center) connect(id string, isBridge bool, report ...packets.UserProperty) *mqtttest.Client {
	tenant, name := mqtt.SplitClientID(id)
	pk, topic := mqtttest.Connect(name), "$SYS/broker/connection/"+name+"/state"
	pk.KeepAlive, pk.Username, pk.UsernameFlag = 0, tenant, tenant != ""
	pk.WillFlag, pk.Will = true, packets.Will{Topic: topic, Payload: []byte("1")} // which must not count
	near, far := net.Pipe()
	go c.server.EstablishConnection("pipe", far)
	client := mqtttest.NewClient(c.t, near, packets.V5)
	client.Send(pk)
	mqtttest.Expect[*packets.Connack](client)
	if isBridge {
		client.Send(&packets.Publish{Topic: topic, Payload: []byte("1"), Retain: true, Properties: packets.Properties{User: report}})
	}
	client.Ping()
	return client
}

func (c *center) call(login, method, path, body string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequestWithContext(c.t.Context(), method, "/api/v1"+path, strings.NewReader(body)), httptest.NewRecorder()
	r.SetBasicAuth(cmp.Or(login, "admin"), "secret")
	r.Header.Set("Content-Type", "application/json")
	c.api.ServeHTTP(w, r)
	return w
}

// sites reads all pages.
func (c *center) sites(login string) (all []apitypes.Site) {
	for cursor := ""; ; {
		var page apitypes.SiteList
		w := c.call(login, http.MethodGet, "/sites?limit=2&cursor="+url.QueryEscape(cursor), "")
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != http.StatusOK {
			c.t.Fatalf("%d %s", w.Code, w.Body)
		}
		if all, cursor = append(all, page.Sites...), page.Next; cursor == "" {
			return all
		}
	}
}

func (c *center) alarms(endReason string) (subjects []string) {
	for _, a := range c.list.Alarms() {
		if a.EndReason == endReason {
			subjects = append(subjects, a.Subject)
		}
	}
	return subjects
}

// ignoreDisconnects reads the last packets of clients, which may be nil.
func ignoreDisconnects(clients ...*mqtttest.Client) {
	for _, c := range clients {
		if c != nil {
			go c.ReceiveUntilClosed()
		}
	}
}

func TestHistories(t *testing.T) {
	t.Parallel()
	ids := []string{"@acme/a", "a", "b"} // sorted
	for _, seed := range need.Seeds(t, 3, 10, 200) {
		synctest.Test(t, func(t *testing.T) {
			c, random := newCenter(t), rand.New(rand.NewPCG(seed, 0))
			clients, listed, left := map[string]*mqtttest.Client{}, map[string]bool{}, map[string]time.Time{}
			var history []string
			for range 40 {
				id := ids[random.IntN(len(ids))]
				event := []string{"bridge", "bridge", "client", "leave", "leave", "leave", "wait", "wait", "retire", "restart", "delete tenant"}[random.IntN(11)]
				switch history = append(history, event+" "+id); event {
				case "bridge", "client":
					ignoreDisconnects(clients[id])
					clients[id], listed[id] = c.connect(id, event == "bridge"), listed[id] || event == "bridge"
				case "leave":
					if clients[id] != nil {
						clients[id].Close()
						clients[id], left[id] = nil, time.Now()
					}
				case "wait":
					faketime.Wait(40 * time.Second)
				case "retire":
					w := c.call("", http.MethodDelete, "/sites/"+url.PathEscape(id), "")
					if (w.Code == http.StatusNoContent) != (listed[id] && clients[id] == nil) || (w.Code == http.StatusNotFound) == listed[id] {
						t.Fatalf("seed %d: %d %s after %q", seed, w.Code, w.Body, history)
					}
					listed[id] = listed[id] && clients[id] != nil
				case "restart":
					ignoreDisconnects(clients[ids[0]], clients[ids[1]], clients[ids[2]])
					c.stop()
					faketime.Wait(time.Hour)
					c.start()
					for id, client := range clients {
						if client != nil {
							clients[id], left[id] = nil, time.Now()
						}
					}
				case "delete tenant":
					ignoreDisconnects(clients[ids[0]])
					must(t, c.server.Tenants().Delete(t.Context(), "acme"))
					_, err := c.server.Tenants().Create(t.Context(), "acme", mqtt.TenantSettings{}, false)
					must(t, err)
					clients[ids[0]], listed[ids[0]] = nil, false
				}
				synctest.Wait()
				var want, got, wantAlarms []string
				for _, id := range ids {
					if listed[id] {
						want = append(want, fmt.Sprint(id, " ", clients[id] != nil))
					}
					if listed[id] && clients[id] == nil && time.Since(left[id]) >= time.Minute {
						wantAlarms = append(wantAlarms, id)
					}
				}
				for _, s := range c.sites("") {
					got = append(got, fmt.Sprint(s.ClientID, " ", s.Connected))
				}
				if !slices.Equal(got, want) || !slices.Equal(c.alarms(""), wantAlarms) {
					t.Fatalf("seed %d: got %q with alarms for %q, want %q and %q, after %q", seed, got, c.alarms(""), want, wantAlarms, history)
				}
			}
		})
	}
}

func TestTenantSeesAndRetiresOnlyItsSites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCenter(t)
		for _, id := range []string{"a", "b", "@acme/a"} {
			c.connect(id, true).Close()
		}
		faketime.Wait(time.Minute + time.Second)
		if got := c.sites("acme"); len(got) != 1 || got[0].ClientID != "a" || got[0].Username != "acme" {
			t.Errorf("the tenant sees %+v", got)
		}
		for name, want := range map[string]int{"a": 204, "b": 404, "@acme%2Fa": 404} {
			if w := c.call("acme", http.MethodDelete, "/sites/"+name, ""); w.Code != want {
				t.Errorf("%s: %d %s", name, w.Code, w.Body)
			}
		}
		if w := c.call("", http.MethodPost, "/clients/b/retirement", `{"user":"keep"}`); w.Code >= 300 {
			t.Errorf("retiring the client: %d %s", w.Code, w.Body)
		}
		active, withdrawn := c.alarms(""), c.alarms(apitypes.AlarmWithdrawn)
		if !slices.Equal(active, []string{"a"}) || !slices.Equal(withdrawn, []string{"@acme/a", "b"}) {
			t.Errorf("the alarms of %q are active, and those of %q withdrawn", active, withdrawn)
		}
	})
}

func TestTenantCannotCrowdOutOtherSites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCenter(t)
		for i := range maximumTenantSites + 1 {
			c.connect(fmt.Sprint("@acme/", i), true).Close()
		}
		c.connect(strings.Repeat("x", maximumName+1), true)
		c.connect("a", true)
		if n := len(c.list.selected(func(*site) bool { return true })); n != maximumTenantSites+1 || c.list.unlisted != 2 {
			t.Errorf("%d sites are listed, and %d are not", n, c.list.unlisted)
		}
	})
}

func TestReportOutlastsTheConnectionAndARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCenter(t)
		want := &apitypes.SiteReport{At: time.Now().UTC(), Queued: 300_000, QueuedBytes: 1 << 33, Alarms: []string{"disk_space", "bridge"}, OnDemand: true}
		want.BacklogRate, want.RemainingSeconds = 45.5, 6600
		c.connect("a", true, Properties(want)...).Close()
		faketime.Wait(time.Hour)
		c.stop()
		c.start()
		got := c.sites("")[0].Report
		if got.At = got.At.UTC(); !reflect.DeepEqual(got, want) || c.alarms("") != nil {
			t.Errorf("got %+v with alarms for %q, want %+v and none", got, c.alarms(""), want)
		}
	})
}

func TestInvalidReport(t *testing.T) {
	t.Parallel()
	got := parseReport([]packets.UserProperty{
		{Key: queuedProperty, Value: "-1"},
		{Key: bytesProperty, Value: "1e300"},
		{Key: rateProperty, Value: "NaN"},
		{Key: remainingProperty, Value: "soon"},
		{Key: alarmsProperty, Value: "a\x1bb <b> " + strings.Repeat("x", 41) + strings.Repeat(" ok", 30)},
	})
	if want := (&apitypes.SiteReport{At: got.At, Alarms: slices.Repeat([]string{"ok"}, maximumAlarms)}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}
