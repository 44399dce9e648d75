package source_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/source"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

const login = "X-Key: secret"

// withKey returns options that let posts with the header login in.
func withKey(id string) source.ReceiverOptions {
	return source.ReceiverOptions{Header: http.Header{"X-Key": {"secret"}}, ID: id, MaximumSize: 100}
}

// receiving starts a broker with a source for posts, and a subscriber to everything.
func receiving(t *testing.T, broker *mqtt.Options, o source.Options, r source.ReceiverOptions) (*source.Source, *mqtttest.Server, *mqtttest.Client) {
	t.Helper()
	var err error
	if o.Origin, err = source.NewReceiver(r); err != nil {
		t.Fatal(err)
	}
	o.Name = "posts"
	s, err := source.New(o)
	if err != nil {
		t.Fatal(err)
	}
	srv := mqtttest.NewServerWith(t, broker, s)
	c := mqtttest.Dial(t, srv, mqtttest.Connect("sub"))
	c.Subscribe("#", 1)
	return s, srv, c
}

// post returns the status and the body of the answer.
func post(s http.Handler, query, body string, headers ...string) string {
	r, w := httptest.NewRequest("POST", "/?"+query, strings.NewReader(body)), httptest.NewRecorder()
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
	}
	s.ServeHTTP(w, r)
	return strings.TrimSpace(fmt.Sprint(w.Code, " ", w.Body))
}

func TestMessagesOfPosts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		o                   source.Options
		query, body, header string
		answer, want        string
	}{
		{source.Options{Topic: "a/${query.Kind}/${header.x-id}"}, "kind=up", "raw", "X-ID: ../#", "200", "a/up/..%2F%23 raw"},
		{source.Options{Topic: "a", Payload: `{"t":${form.text}}`}, "", "text=%22%7D", "Content-Type: application/x-www-form-urlencoded", "200", `a {"t":"\"}"}`},
		{source.Options{Topic: "a", Payload: "${query.v}"}, "v=1", "", "", "200", "a 1"},
		{source.Options{Topic: "${payload.to}", Within: []string{"a/#"}}, "", `{"to":"a/b"}`, "", "200", `a/b {"to":"a/b"}`},
		{source.Options{Topic: "${payload.to}", Within: []string{"a/#"}}, "", `{"to":"b"}`, "", `422 «b» is not within a/#`, ""},
		{source.Options{Topic: "${payload.to}", Within: []string{"#"}}, "", `{"to":"a/+"}`, "", `422 «a/+»: `, ""},
		{source.Options{Topic: "${payload.to}", Within: []string{"$SYS/#"}}, "", `{"to":"$SYS/a"}`, "", `422 «$SYS/a»: topics that start with $`, ""},
		{source.Options{Topic: "${payload.to}", Within: []string{"#"}}, "", `{"to":"a\n"}`, "", `422 «a\n»: the topic contains a control character`, ""},
		{source.Options{Topic: "a/${payload.id}"}, "", `{"id":""}`, "", "422 the record is missing a value for the topic template a/${payload.id}", ""},
		{source.Options{Topic: "a", Payload: "${payload.n}"}, "", `{"n":7`, "", "422 the payload is not valid JSON: it is truncated", ""},
		{source.Options{Topic: "a"}, "", strings.Repeat("x", 101), "", "413 the body exceeds maximum_size (100 bytes)", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _, c := receiving(t, nil, tt.o, withKey(""))
			if got := post(s, tt.query, tt.body, login, tt.header); !strings.HasPrefix(got, tt.answer) {
				t.Errorf("%s: have %s, want %s", tt.body, got, tt.answer)
			}
			if tt.want != "" {
				if pk := c.Message(); pk.Topic+" "+string(pk.Payload) != tt.want {
					t.Errorf("have %s %s, want %s", pk.Topic, pk.Payload, tt.want)
				}
			}
			c.Ping()
			if st := s.Status(); st.Received+st.Refused != 1 || (st.Received == 1) != (tt.want != "") {
				t.Errorf("%s: %+v", tt.body, st)
			}
		})
	}
}

func TestLogins(t *testing.T) {
	t.Parallel()
	sum := func(text string) []byte {
		mac := hmac.New(sha256.New, []byte("secret"))
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	const now = 946684800 // where fake time begins
	signed := source.ReceiverOptions{Signature: &source.Signature{Header: "X-Sig", Secret: "secret"}}
	dated := source.ReceiverOptions{Signature: &source.Signature{Header: "X-Sig", Secret: "secret", Signed: "${header.X-At}:${payload}", TimestampHeader: "x-at"}}
	at := func(sent, signed int) []string {
		return []string{fmt.Sprint("X-At: ", sent), fmt.Sprintf("X-Sig: %x", sum(fmt.Sprint(signed, ":body")))}
	}
	basic := source.ReceiverOptions{Username: "ann", Password: "secret"}
	both := withKey("")
	both.Signature = signed.Signature
	for _, tt := range []struct {
		o       source.ReceiverOptions
		headers []string
		denial  string
	}{
		{withKey(""), []string{login}, ""},
		{withKey(""), []string{"X-Key: secre"}, "X-Key is missing or incorrect"},
		{withKey(""), nil, "X-Key is missing or incorrect"},
		{basic, []string{"Authorization: Basic YW5uOnNlY3JldA=="}, ""},
		{basic, []string{"Authorization: Basic Ym9iOnNlY3JldA=="}, "username or password"},
		{signed, []string{fmt.Sprintf("X-Sig: sha256=%X", sum("body"))}, ""},
		{signed, []string{"X-Sig: " + base64.StdEncoding.EncodeToString(sum("body"))}, ""},
		{signed, []string{fmt.Sprintf("X-Sig: %x", sum("other"))}, "the signature in X-Sig is invalid"},
		{signed, []string{"X-Sig: sha256="}, "the signature in X-Sig is invalid"},
		{signed, nil, "X-Sig is missing"},
		{both, []string{login}, "X-Sig is missing"},
		{dated, at(now-299, now-299), ""},
		{dated, at(now-301, now-301), "a timestamp within five minutes"},
		{dated, at(now, now-301), "the signature in X-Sig is invalid"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _, c := receiving(t, nil, source.Options{Topic: "a"}, tt.o)
			got, st := post(s, "", "body", tt.headers...), s.Status()
			if tt.denial == "" && got == "200" {
				c.Message()
			} else if tt.denial == "" || !strings.HasPrefix(got, "401") || st.Denied != 1 || !strings.Contains(st.LastError, tt.denial) {
				t.Errorf("%q: have %s and %+v, want %q", tt.headers, got, st, tt.denial)
			}
			c.Ping()
		})
	}
}

// from is s for requests from another address.
func from(address string, s http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = address
		s.ServeHTTP(w, r)
	})
}

func TestGuessesAreSlowed(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 32)
	mac := hmac.New(sha256.New, []byte("secret"))
	for _, tt := range []struct {
		o            source.ReceiverOptions
		right, after string
	}{
		{withKey(""), login, "429"},
		{source.ReceiverOptions{Signature: &source.Signature{Header: "X-Key", Secret: "secret"}}, fmt.Sprintf("X-Key: %x", mac.Sum(nil)), "429"},
		{source.ReceiverOptions{Header: http.Header{"X-Key": {"Bearer " + long[1:]}}}, "X-Key: Bearer " + long[1:], "429"},
		{source.ReceiverOptions{Header: http.Header{"X-Key": {"Bearer " + long}}}, "X-Key: Bearer " + long, "200"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _, _ := receiving(t, nil, source.Options{Topic: "a"}, tt.o)
			expect := func(s http.Handler, times int, header, want string) {
				t.Helper()
				for range times {
					if got := post(s, "", "", header); !strings.HasPrefix(got, want) {
						t.Fatalf("%s: have %s, want %s", header, got, want)
					}
				}
			}
			expect(s, 30, tt.right, "200")
			expect(s, 20, "X-Key: wrong", "401")
			expect(s, 1, tt.right, tt.after)
			expect(from("192.0.2.7:1", s), 1, tt.right, "200")
			<-time.After(time.Second)
			expect(s, 1, tt.right, "200")
		})
	}
}

// Bodies that do not come from one address leave room for the posts of another.
func TestSlowSenderLeavesRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _, _ := receiving(t, nil, source.Options{Topic: "a"}, withKey(""))
		var slow sync.WaitGroup
		defer slow.Wait()
		for range 256 {
			body, sender := io.Pipe()
			defer sender.CloseWithError(io.ErrUnexpectedEOF)
			r := httptest.NewRequest("POST", "/", body)
			r.Header.Set("X-Key", "secret")
			slow.Go(func() { s.ServeHTTP(httptest.NewRecorder(), r) })
		}
		synctest.Wait()
		if same, other := post(s, "", "", login), post(from("192.0.2.7:1", s), "", "", login); !strings.HasPrefix(same, "503") || other != "200" {
			t.Errorf("have %s, and %s from another address", same, other)
		}
	})
}

// The limit of identifiers holds over a restart, for one day, and costs no post.
func TestIdentifiersAreLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk, r := bridgetest.NewDisk(), withKey("${payload}")
		r.MaximumIDs = 2
		run := func(ids string, received int64, lastError string) {
			t.Helper()
			s, srv, _ := receiving(t, disk.Options(t), source.Options{Topic: "a"}, r)
			defer srv.Close()
			for _, id := range ids {
				if got := post(s, "", string(id), login); got != "200" {
					t.Errorf("%c of %s: %s", id, ids, got)
				}
			}
			if st := s.Status(); st.Received != received || !strings.HasPrefix(st.LastError, lastError) {
				t.Errorf("%s: have %+v, want %d received and %q", ids, st, received, lastError)
			}
		}
		run("11", 1, "")
		run("223311", 3, "today's limit of 2 stored request IDs")
		run("44", 2, "")
		<-time.After(24 * time.Hour)
		run("1255", 1, "")
	})
}

// TestPostsComeOnce has the same post come several times at once, after a restart, and after
// some days, when nothing of it is left.
func TestPostsComeOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk, o := bridgetest.NewDisk(), source.Options{Topic: "a/${query.to}", QoS: 1}
		s, srv, c := receiving(t, disk.Options(t), o, withKey("${query.id}"))
		expect := func(query, answer string, published bool) {
			t.Helper()
			if got := post(s, query, "", login); !strings.HasPrefix(got, answer) {
				t.Errorf("%s: have %s, want %s", query, got, answer)
			}
			if published {
				c.Message()
			}
			c.Ping()
		}
		expect("id=1", "422", false) // and so it is not remembered
		var posting sync.WaitGroup
		for range 10 {
			posting.Go(func() { post(s, "id=1&to=x", "", login) })
		}
		posting.Wait()
		c.Message()
		expect("id=1&to=x", "200", false)
		expect("to=x", "200", true)
		expect("to=x", "200", true)
		srv.Close()
		if got := post(s, "id=2&to=x", "", login); !strings.HasPrefix(got, "503") {
			t.Errorf("after the end: %s", got)
		}

		<-time.After(47 * time.Hour)
		s, srv, c = receiving(t, disk.Options(t), o, withKey("${query.id}"))
		expect("id=1&to=x", "200", false)
		if st := s.Status(); st.Repeated != 1 || st.Received != 0 {
			t.Errorf("%+v", st)
		}
		srv.Close()
		<-time.After(2 * time.Hour)
		s, srv, c = receiving(t, disk.Options(t), o, withKey("${query.id}"))
		expect("id=1&to=x", "200", true)
		notes := 0
		if err := srv.Notebook("sources").Range("", "", func(string, []byte) bool { notes++; return true }); err != nil || notes != 1 {
			t.Errorf("%d notes, %v", notes, err)
		}
	})
}

// A post that a full queue refuses is to come again, and is published then.
func TestPostComesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, srv, c := receiving(t, nil, source.Options{Topic: "a", QoS: 1}, withKey("${payload}"))
		full, err := srv.AddCollector("linnet:full", mqtt.CollectorOptions{Filters: []string{"a"}, MaximumMessages: 1, QueuePolicy: mqtt.RejectPublish})
		if err != nil {
			t.Fatal(err)
		}
		if first, second := post(s, "", "1", login), post(s, "", "2", login); first != "200" || !strings.HasPrefix(second, "503") || s.Status().Connected || !s.Status().Blocked {
			t.Errorf("have %s and %s: %+v", first, second, s.Status())
		}
		full.Remove()
		if got := post(s, "", "2", login); got != "200" || !s.Status().Connected || s.Status().Blocked {
			t.Errorf("have %s: %+v", got, s.Status())
		}
		for _, want := range []string{"1", "2"} {
			if pk := mqtttest.Expect[*packets.Publish](c); string(pk.Payload) != want {
				t.Errorf("have %s, want %s", pk.Payload, want)
			}
		}
		c.Ping()
	})
}

// A source has no dead-letter queue, so it waits for a tenant's limit.
func TestPostAboveTenantsLimitComesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		origin, err := source.NewReceiver(withKey("${payload}"))
		if err != nil {
			t.Fatal(err)
		}
		s, err := source.New(source.Options{Name: "posts", Origin: origin, Topic: "a/x", QoS: 1})
		if err != nil {
			t.Fatal(err)
		}
		srv := mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true}, s)
		if _, err := srv.Tenants().Create(t.Context(), "a", mqtt.TenantSettings{}, true); err != nil {
			t.Fatal(err)
		}
		if _, err := srv.AddConsumerGroup("g", mqtt.ConsumerGroupOptions{Tenant: "a", Filter: "x", MaximumBytes: 1, QueuePolicy: mqtt.RejectPublish}); err != nil {
			t.Fatal(err)
		}
		if first, second := post(s, "", "1", login), post(s, "", "2", login); first != "200" || !strings.HasPrefix(second, "503") || !s.Status().Blocked {
			t.Errorf("have %s and %s: %+v", first, second, s.Status())
		}
	})
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]source.ReceiverOptions{
		"anyone could publish":                     {},
		"X-Key has no value":                       {Header: http.Header{"X-Key": {""}}},
		"password: a value is required":            {Username: "ann"},
		"signature: both":                          {Signature: &source.Signature{Header: "X"}},
		"signed: must contain ${payload},":         {Signature: &source.Signature{Header: "X", Secret: "s", Signed: "${header.a}"}},
		"and the timestamp header":                 {Signature: &source.Signature{Header: "X", Secret: "s", TimestampHeader: "X-At"}},
		"id: the value is the same for all":        withKey("a"),
		"id: column 1: unknown placeholder ${key}": withKey("${key}"),
	} {
		if _, err := source.NewReceiver(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("have %v, want %s", err, want)
		}
	}
	for want, o := range map[string]source.Options{
		"publish: the first topic level depends on":         {Topic: "a${query.x}/b"},
		`publish: "a/+/x"`:                                  {Topic: "a/+/${query.x}"},
		"publish: \"$SYS/a\": topics that start":            {Topic: "$SYS/a"},
		"payload: column 1: unknown placeholder ${topic}; ": {Topic: "a", Payload: "${topic}"},
		`within: "#/a"`:                                     {Topic: "a", Within: []string{"#/a"}},
	} {
		o.Name = "posts"
		o.Origin, _ = source.NewReceiver(withKey(""))
		if _, err := source.New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("have %v, want %s", err, want)
		}
	}
}

func TestBodiesCountAgainstTheMemoryBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := withKey("")
		o.MaximumSize = 1 << 20
		s, _, _ := receiving(t, &mqtt.Options{MemoryBudget: 1 << 20}, source.Options{Topic: "a", Payload: "x"}, o)
		for _, tc := range []struct {
			size int
			want string
		}{{200_000, "200"}, {500_000, "503"}, {200_000, "200"}} {
			if got := post(s, "", strings.Repeat("x", tc.size), login); !strings.HasPrefix(got, tc.want) {
				t.Errorf("%d bytes: got %s, want %s", tc.size, got, tc.want)
			}
		}
	})
}
