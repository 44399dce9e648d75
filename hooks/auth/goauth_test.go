package auth_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// goAuthService answers as a service for mosquitto-go-auth does, in every way.
type goAuthService struct {
	*httptest.Server
	mu     sync.Mutex
	rights map[string]int // bits of acc by topic
	broken bool
	asked  map[string]int // questions by topic
}

func newGoAuthService(t *testing.T, answer string, rights map[string]int) *goAuthService {
	s := &goAuthService{rights: rights, asked: map[string]int{}}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := struct {
			Username, Password, ClientID, Topic string
			Acc                                 int
		}{r.FormValue("username"), r.FormValue("password"), r.FormValue("clientid"), r.FormValue("topic"), 0}
		_, _ = fmt.Sscan(r.FormValue("acc"), &q.Acc) // there is none in a login
		if r.Header.Get("Content-Type") == "application/json" {
			must(t, json.NewDecoder(r.Body).Decode(&q))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		ok := false
		switch r.URL.Path {
		case "/user":
			ok = q.Password == `a&b "ü` && q.ClientID != ""
		case "/admin":
			ok = q.Username == "root"
		case "/acl":
			s.asked[q.Topic]++
			ok = q.Username == "ann" && q.ClientID != "" && s.rights[q.Topic]&q.Acc == q.Acc
		}
		switch {
		case s.broken:
			w.WriteHeader(http.StatusBadGateway)
		case answer == "json":
			fmt.Fprintf(w, `{"Ok": %v, "Error": "no"}`, ok)
		case answer == "text":
			fmt.Fprint(w, map[bool]string{true: "ok", false: "no"}[ok])
		case !ok:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *goAuthService) set(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *goAuthService) source(t *testing.T, o httpauth.Options) *directory.Source {
	t.Helper()
	o.LoginURL, o.RightsURL, o.GoAuth.SuperuserURL = s.URL+"/user", s.URL+"/acl", s.URL+"/admin"
	source, err := httpauth.New(o)
	must(t, err)
	return source
}

const goAuthPassword = `a&b "ü`

// Every way to ask and to answer.
func TestGoAuthService(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, answer string
		o            httpauth.Options
	}{
		{"JSON and status", "status", httpauth.Options{}},
		{"form and JSON", "json", httpauth.Options{Form: true}},
		{"PUT and text", "text", httpauth.Options{Put: true}},
		{"GET with a body", "status", httpauth.Options{Get: true}},
		{"GET with a query", "json", httpauth.Options{Get: true, Form: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			service := newGoAuthService(t, tt.answer, map[string]int{"up": 2, "down": 5, "half": 4, "a/+": 5, "all": 7})
			tt.o.GoAuth = &httpauth.GoAuth{Answer: tt.answer}
			b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{service.source(t, tt.o)}})
			c := b.dial(t, "", user("c", "ann", goAuthPassword))
			wantCode(t, "a wrong password", b.dialRefused(t, "", user("c2", "ann", "a")).Connack.Code, packets.ErrBadUsernameOrPassword)
			wantCode(t, "publish", publish(t, c, "up"), packets.CodeSuccess)
			wantCode(t, "publish what may be read", publish(t, c, "down"), denied)
			wantCode(t, "subscribe", c.Subscribe("down", 0), packets.CodeSuccess)
			wantCode(t, "subscribe shared", c.Subscribe("$share/g/down", 0), packets.CodeSuccess)
			wantCode(t, "subscribe what may not be read", c.Subscribe("half", 0), denied)
			wantCode(t, "subscribe what may be written", c.Subscribe("up", 0), denied)
			wantCode(t, "subscribe with a wildcard", c.Subscribe("a/+", 0), denied)
			root := b.dial(t, "", user("r", "root", goAuthPassword))
			wantCode(t, "an administrator", root.Subscribe("#", 0), packets.CodeSuccess)
			service.set(func() {
				if n := service.asked["a/+"]; n != 0 {
					t.Errorf("%d questions about a wildcard", n)
				}
			})
		})
	}
}

// A service that judges wildcards decides about them.
func TestGoAuthWildcards(t *testing.T) {
	t.Parallel()
	service := newGoAuthService(t, "json", map[string]int{"a/+": 5, "b/#": 4})
	source := service.source(t, httpauth.Options{GoAuth: &httpauth.GoAuth{Answer: "json"}, Wildcards: true})
	b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
	c := b.dial(t, "", user("c", "ann", goAuthPassword))
	wantCode(t, "a/+", c.Subscribe("a/+", 0), packets.CodeSuccess)
	wantCode(t, "b/#", c.Subscribe("b/#", 0), denied)
	b.Publish("a/1", []byte("x"), false, 0)
	wantTopics(t, c, "a/1")
}

// With PartialSubscriptions a filter that the service does not allow delivers nothing.
func TestGoAuthPartialSubscriptions(t *testing.T) {
	t.Parallel()
	service := newGoAuthService(t, "json", map[string]int{"a/1": 5})
	source := service.source(t, httpauth.Options{GoAuth: &httpauth.GoAuth{Answer: "json"}, Refresh: soon})
	b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}, PartialSubscriptions: true})
	c := b.dial(t, "", user("c", "ann", goAuthPassword))
	wantCode(t, "#", c.Subscribe("#", 0), packets.CodeSuccess)
	b.Publish("a/1", []byte("x"), false, 0)
	wantTopics(t, c)
	wantCode(t, "a/1", c.Subscribe("a/1", 0), packets.CodeSuccess)
	b.Publish("a/1", []byte("x"), false, 0)
	b.Publish("a/2", []byte("x"), false, 0)
	wantTopics(t, c, "a/1")
}

// What was answered is remembered, also while the service is away, and asked for again:
// a right that is taken away ends publishing and deliveries.
func TestGoAuthChanges(t *testing.T) {
	t.Parallel()
	service := newGoAuthService(t, "status", map[string]int{"up": 2, "down": 5, "keep": 5, "new": 2})
	source := service.source(t, httpauth.Options{GoAuth: &httpauth.GoAuth{Answer: "status"}, Refresh: 10 * soon})
	b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
	pk := user("c", "ann", goAuthPassword)
	pk.CleanStart = false
	pk.Properties.SessionExpiryInterval = 3600
	pk.Properties.Set(packets.PropSessionExpiryInterval)
	c := b.dial(t, "", pk)
	for _, filter := range []string{"down", "keep"} {
		wantCode(t, filter, c.Subscribe(filter, 1), packets.CodeSuccess)
	}
	wantCode(t, "publish", publish(t, c, "up"), packets.CodeSuccess)

	service.set(func() { service.broken = true })
	eventually(t, "the failure", func() bool { return source.Stats().Failures > 0 })
	wantCode(t, "publish what was not asked about", publish(t, c, "new"), packets.ErrImplementationSpecific)
	b.Publish("down", []byte("x"), false, 1)
	wantTopics(t, c, "down")
	service.set(func() { service.broken = false })
	eventually(t, "the answer", func() bool { return publish(t, c, "new") == packets.CodeNoMatchingSubscribers })

	service.set(func() { service.rights = map[string]int{"keep": 5} })
	eventually(t, "the refusal", func() bool { return publish(t, c, "up") == denied })
	eventually(t, "the end of deliveries", func() bool { return !delivers(b, c, "down") })
	b.Publish("keep", []byte("x"), false, 1)
	wantTopics(t, c, "keep")

	// It counts at once for who comes back.
	c.Disconnect(packets.CodeSuccess)
	c.ExpectClosed()
	b.Publish("keep", []byte("x"), false, 1)
	service.set(func() { service.rights = map[string]int{"down": 5} })
	c = b.dial(t, "", pk)
	b.Publish("keep", []byte("x"), false, 1)
	b.Publish("down", []byte("x"), false, 1)
	wantTopics(t, c, "down")
}

// delivers reports whether a message comes before the answer to a ping.
func delivers(b *broker, c *mqtttest.Client, topic string) bool {
	b.Publish(topic, []byte("x"), false, 0)
	c.Send(&packets.Pingreq{})
	for came := false; ; {
		switch c.Receive().(type) {
		case *packets.Publish:
			came = true
		case *packets.Pingresp:
			return came
		}
	}
}

// Publishing asks once for each topic.
func TestGoAuthRemembers(t *testing.T) {
	t.Parallel()
	service := newGoAuthService(t, "status", map[string]int{"up": 2})
	source := service.source(t, httpauth.Options{GoAuth: &httpauth.GoAuth{Answer: "status"}, Refresh: time.Hour})
	b, hook := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
	c := b.dial(t, "", user("c", "ann", goAuthPassword))
	for range 10 {
		wantCode(t, "publish", publish(t, c, "up"), packets.CodeSuccess)
		wantCode(t, "publish what is refused", publish(t, c, "no"), denied)
	}
	service.set(func() {
		if service.asked["up"] != 1 || service.asked["no"] != 1 {
			t.Errorf("questions: %v", service.asked)
		}
	})
	for topic, want := range map[string]string{"up": "allowed by the backend", "no": "not allowed by the backend"} {
		e, err := hook.Explain(&auth.Request{ClientID: "c", Username: "ann", Action: auth.Publish, Topic: topic})
		must(t, err)
		if got := e.Steps[len(e.Steps)-1]; got.Why != want || got.Rule != "http" {
			t.Errorf("%s is explained by %+v", topic, got)
		}
	}
}

func TestGoAuthOptions(t *testing.T) {
	t.Parallel()
	for _, g := range []httpauth.GoAuth{{}, {Answer: "xml"}, {Answer: "json", SuperuserURL: "users"}} {
		if _, err := httpauth.New(httpauth.Options{LoginURL: "http://127.0.0.1/", GoAuth: &g}); err == nil {
			t.Errorf("%+v is accepted", g)
		}
	}
}
