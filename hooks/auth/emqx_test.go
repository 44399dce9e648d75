package auth_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// emqxBroker asks a service whose answers to logins and about topics are made by f.
func emqxBroker(t *testing.T, o httpauth.Options, f func(path string, q map[string]string) (status int, answer string)) (*broker, *auth.Hook) {
	t.Helper()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := map[string]string{}
		for name, values := range r.URL.Query() {
			q[name] = values[0]
		}
		if r.Method == http.MethodPost {
			must(t, json.NewDecoder(r.Body).Decode(&q))
		}
		status, answer := f(r.URL.Path, q)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(answer)) // the test fails if nobody listens
	}))
	t.Cleanup(service.Close)
	o.LoginURL = service.URL + "/authn" + o.LoginURL
	if o.RightsURL != "" {
		o.RightsURL = service.URL + "/authz"
	}
	if o.EMQX == nil {
		o.EMQX = new(httpauth.EMQX)
	}
	source, err := httpauth.New(o)
	must(t, err)
	return startBroker(t, &auth.Options{Sources: []auth.Source{source}})
}

// What a service answers to a login, and whether the client may then publish to a.
func TestEMQXLogin(t *testing.T) {
	t.Parallel()
	const refused, unavailable = packets.ErrBadUsernameOrPassword, packets.ErrServerUnavailable
	for _, tt := range []struct {
		status      int
		answer      string
		want, after packets.Code
	}{
		{200, `{"result": "allow", "is_superuser": true}`, 0, 0},
		{200, `{"result": "allow", "is_superuser": false}`, 0, denied},
		{200, `{"result": "allow", "acl": [{"permission": "allow", "action": "all", "topic": "${username}"}]}`, 0, denied},
		{200, `{"result": "allow", "acl": [{"permission": "allow", "action": "publish", "topics": ["x", "a"]}]}`, 0, 0},
		{200, `{"result": "allow", "acl": [{"permission": "deny", "action": "all", "topic": "a"}, {"permission": "allow", "action": "all", "topic": "#"}]}`, 0, denied},
		{200, `{"result": "allow", "acl": "all"}`, unavailable, 0},
		{200, `{"result": "deny"}`, refused, 0},
		{200, `{"result": "ignore"}`, refused, 0},
		{200, `{}`, refused, 0},
		{200, `allow`, unavailable, 0},
		{204, ``, 0, denied},
		{201, `{"result": "allow"}`, refused, 0},
		{401, `{"result": "allow"}`, refused, 0},
		{404, `{"result": "allow"}`, unavailable, 0},
		{500, `{"result": "allow"}`, unavailable, 0},
		{200, `{"result": "allow", "expire_at": 1000000000}`, refused, 0},
		{200, fmt.Sprintf(`{"result": "allow", "expire_at": %d}`, time.Now().UnixMilli()), unavailable, 0},
		{200, fmt.Sprintf(`{"result": "allow", "expire_at": %d}`, time.Now().Add(time.Hour).Unix()), 0, denied},
	} {
		t.Run(fmt.Sprint(tt.status, tt.answer), func(t *testing.T) {
			t.Parallel()
			b, _ := emqxBroker(t, httpauth.Options{}, func(string, map[string]string) (int, string) { return tt.status, tt.answer })
			c := b.dialRefused(t, "", user("c", "ann", "secret"))
			wantCode(t, "login", c.Connack.Code, tt.want)
			if !c.Connack.Code.Failed() {
				wantCode(t, "publish", publish(t, c, "a"), tt.after)
			}
		})
	}
}

// Rights come from the answer to the login, and the service is asked about what that
// leaves open.
func TestEMQXTopics(t *testing.T) {
	t.Parallel()
	var asked atomic.Int64
	answer := func(path string, q map[string]string) (int, string) {
		if path == "/authn" {
			return 200, `{"result": "allow", "acl": [{"permission": "deny", "action": "all", "topic": "a/secret"}, {"permission": "allow", "action": "subscribe", "topic": "own/${clientid}/#"}]}`
		}
		asked.Add(1)
		if q["username"] != "ann" || q["clientid"] != "c" || q["peerhost"] != "127.0.0.1" {
			t.Errorf("it is asked with %v", q)
		}
		if _, given := q["password"]; given {
			t.Error("it is asked with the password")
		}
		switch q["action"] + " " + q["topic"] {
		case "publish a/up", "subscribe a/#", "subscribe a/down":
			return 200, `{"result": "allow"}`
		case "publish none":
			return 204, ""
		case "publish broken":
			return 502, ""
		case "publish ignored":
			return 200, `{"result": "ignore"}`
		case "publish unknown":
			return 403, ""
		}
		return 200, `{"result": "deny"}`
	}
	b, hook := emqxBroker(t, httpauth.Options{RightsURL: "/"}, answer)
	c := b.dial(t, "", user("c", "ann", "secret"))
	wantCode(t, "a filter of the login", c.Subscribe("own/c/#", 0), packets.CodeSuccess)
	wantCode(t, "a topic that it denies", publish(t, c, "a/secret"), denied)
	if n := asked.Load(); n != 0 {
		t.Errorf("%d questions about what the login has answered", n)
	}
	for range 3 {
		wantCode(t, "allow", publish(t, c, "a/up"), packets.CodeSuccess)
	}
	if n := asked.Load(); n != 1 {
		t.Errorf("%d questions about the same topic", n)
	}
	wantCode(t, "204", publish(t, c, "none"), packets.CodeSuccess)
	wantCode(t, "deny", publish(t, c, "other"), denied)
	wantCode(t, "ignore", publish(t, c, "ignored"), denied)
	wantCode(t, "403", publish(t, c, "unknown"), denied)
	wantCode(t, "502", publish(t, c, "broken"), packets.ErrImplementationSpecific)
	wantCode(t, "a filter", c.Subscribe("a/down", 0), packets.CodeSuccess)
	wantCode(t, "a filter with a wildcard", c.Subscribe("a/#", 0), denied)
	e, err := hook.Explain(&auth.Request{ClientID: "c", Username: "ann", Action: auth.Publish, Topic: "other"})
	must(t, err)
	if last := e.Steps[len(e.Steps)-1]; last.Why != "not allowed by the backend" || !strings.Contains(e.Steps[0].Why, "queried for each topic") {
		t.Errorf("explained as %+v", e.Steps)
	}
	pk := user("c", "ann", "secret")
	pk.Version = packets.V311
	old := b.dial(t, "", pk) // its message is not acknowledged, as if it had been taken
	old.Send(&packets.Publish{Topic: "broken", QoS: 1, PacketID: old.PacketID()})
	old.ExpectClosed()

	// With wildcards: what the login denies stays denied.
	b, _ = emqxBroker(t, httpauth.Options{RightsURL: "/", Wildcards: true}, answer)
	c = b.dial(t, "", user("c", "ann", "secret"))
	wantCode(t, "a filter with a wildcard", c.Subscribe("a/#", 0), packets.CodeSuccess)
	b.Publish("a/secret", []byte("x"), false, 0)
	b.Publish("a/b", []byte("x"), false, 0)
	wantTopics(t, c, "a/b")
}

// Parameters have the names that the service wants, and values that stay values.
func TestEMQXParameters(t *testing.T) {
	t.Parallel()
	const name, password = "ann&x=${password}", `a&b+c%20 d"ü`
	for _, get := range []bool{false, true} {
		b, _ := emqxBroker(t, httpauth.Options{
			LoginURL: "?who=${username}&from=linnet", Get: get,
			EMQX: &httpauth.EMQX{Parameters: map[string]string{"secret": "${password}", "topic": "${topic}", "id": "mqtt:${clientid}"}},
		}, func(_ string, q map[string]string) (int, string) {
			if !get {
				delete(q, "who") // it is in the query
				delete(q, "from")
				q["who"], q["from"] = name, "linnet"
			}
			if len(q) != 4 || q["who"] != name || q["from"] != "linnet" || q["secret"] != password || q["id"] != "mqtt:c" {
				t.Errorf("it is asked with %v", q)
			}
			return 204, ""
		})
		b.dial(t, "", user("c", name, password))
	}
	for want, o := range map[string]httpauth.Options{
		"only in the query string": {LoginURL: "http://127.0.0.1/${username}", EMQX: &httpauth.EMQX{}},
		"${cert} is not supported": {LoginURL: "http://127.0.0.1/?a=${cert}", EMQX: &httpauth.EMQX{}},
		"${qos} is not supported":  {LoginURL: "http://127.0.0.1/", EMQX: &httpauth.EMQX{Parameters: map[string]string{"qos": "${qos}"}}},
		"are both set":             {LoginURL: "http://127.0.0.1/", EMQX: &httpauth.EMQX{}, GoAuth: &httpauth.GoAuth{}},
	} {
		if _, err := httpauth.New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// The service is told of a certificate, and each is a question of its own.
func TestEMQXCertificate(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("cn") != "pump" || r.URL.Query().Get("dn") != "CN=pump" {
			w.WriteHeader(http.StatusUnauthorized)
		} else {
			w.WriteHeader(http.StatusNoContent)
		}
	}))
	t.Cleanup(service.Close)
	source, err := httpauth.New(httpauth.Options{LoginURL: service.URL + "?dn=${cert_subject}", Get: true, EMQX: &httpauth.EMQX{Parameters: map[string]string{"cn": "${cert_common_name}"}}})
	must(t, err)
	for name, want := range map[string]mqtt.Decision{"pump": mqtt.Allow, "other": mqtt.Pass, "": mqtt.Pass} {
		r := &auth.Request{ClientID: "c", Username: "ann", Password: []byte("x"), Secret: auth.NewSecret([]byte("x"))}
		if name != "" {
			subject := pkix.Name{CommonName: name}
			raw, err := asn1.Marshal(subject.ToRDNSequence())
			must(t, err)
			r.Certificate = &x509.Certificate{Subject: subject, RawSubject: raw}
		}
		if d, _, err := source.Authenticate(t.Context(), r); d != want || err != nil {
			t.Errorf("%q: %v, %v, want %v", name, d, err, want)
		}
	}
}

// The connection ends when the service has said, and its Will is published. Until then
// what the login told holds, though it cannot be asked for again.
func TestEMQXExpires(t *testing.T) {
	t.Parallel()
	web := httptest.NewServer(http.NotFoundHandler()) // only for the health check, which dials without the transport
	t.Cleanup(web.Close)
	synctest.Test(t, func(t *testing.T) {
		const lifetime = 2 * time.Second
		service := inMemoryService(func(w http.ResponseWriter, r *http.Request) {
			var q map[string]string
			must(t, json.NewDecoder(r.Body).Decode(&q))
			expires := time.Now().Add(time.Hour)
			if q["clientid"] == "dev" {
				expires = time.Now().Add(lifetime)
			}
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"result": "allow", "is_superuser": true, "expire_at": %d}`, expires.Unix())
		})
		source, err := httpauth.New(httpauth.Options{
			LoginURL: web.URL, EMQX: new(httpauth.EMQX), Transport: service, Refresh: soon,
		})
		must(t, err)
		s := mqtttest.NewBareServer(t, nil, &configured{o: auth.Options{Sources: []auth.Source{source}}})
		boss := mqtttest.Dial(t, s, user("boss", "boss", "x"))
		boss.Subscribe("gone", 0)
		pk := user("dev", "ann", "x")
		pk.WillFlag, pk.Will = true, packets.Will{Topic: "gone", Payload: []byte("x")}
		began := time.Now()
		mqtttest.Dial(t, s, pk).ExpectDisconnect(packets.ErrMaximumConnectTime)
		if took := time.Since(began); took != lifetime {
			t.Errorf("disconnected after %v, want %v", took, lifetime)
		}
		wantTopics(t, boss, "gone")
		wantCode(t, "publish", publish(t, boss, "a"), packets.CodeSuccess)
	})
}

// inMemoryService is an HTTP transport that calls a handler without a network, so that it works in fake time.
type inMemoryService http.HandlerFunc

func (f inMemoryService) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f(w, r)
	return w.Result(), nil
}

// A service that takes connections and fails is away until it answers, and the log says
// each once.
func TestBrokenServiceIsLoggedOnce(t *testing.T) {
	t.Parallel()
	var log logged
	var broken atomic.Bool
	broken.Store(true)
	b, _ := emqxBroker(t, httpauth.Options{Refresh: soon, Logger: slog.New(slog.NewTextHandler(&log, nil))},
		func(_ string, q map[string]string) (int, string) {
			if broken.Load() || q["username"] == "odd" {
				return 502, ""
			}
			return 204, ""
		})
	login := func(name string) packets.Code { return b.dialRefused(t, "", user("c", name, "x")).Connack.Code }
	wantCode(t, "a login", login("ann"), packets.ErrServerUnavailable)
	eventually(t, "the outage", func() bool { return log.count("authentication backend unavailable") == 1 })
	for range 100 {
		wantCode(t, "a login", login("ann"), packets.ErrServerUnavailable)
	}
	broken.Store(false)
	eventually(t, "the end of the outage", func() bool { return login("ann") == packets.CodeSuccess })
	wantCode(t, "a question that fails", login("odd"), packets.ErrServerUnavailable)
	wantCode(t, "another one", login("ann"), packets.CodeSuccess)
	if away, back := log.count("authentication backend unavailable"), log.count("authentication backend available"); away != 1 || back > 2 { // one of them from the start
		t.Errorf("%d times away, %d times back", away, back)
	}
}

// A client whose subscriptions the service cannot be asked about has to come again, and
// loses nothing.
func TestEMQXReturnWithoutAnswer(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	b, _ := emqxBroker(t, httpauth.Options{RightsURL: "/"}, func(path string, _ map[string]string) (int, string) {
		if path == "/authz" && broken.Load() {
			return 500, ""
		}
		return 204, ""
	})
	pk := user("c", "ann", "secret")
	pk.CleanStart = false
	pk.Properties.SessionExpiryInterval = 3600
	pk.Properties.Set(packets.PropSessionExpiryInterval)
	c := b.dial(t, "", pk)
	wantCode(t, "a", c.Subscribe("a", 1), packets.CodeSuccess)
	c.Disconnect(packets.CodeSuccess)
	c.ExpectClosed()
	b.Publish("a", []byte("x"), false, 1)
	broken.Store(true)
	wantCode(t, "a login", b.dialRefused(t, "", pk).Connack.Code, packets.ErrServerUnavailable)
	broken.Store(false)
	wantTopics(t, b.dial(t, "", pk), "a")
}
