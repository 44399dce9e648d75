package webhook_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/webhook"
)

// inside opens a target whose requests reach a function, without a network.
func inside(t *testing.T, o webhook.Options, serve func(w http.ResponseWriter, r *http.Request, body string)) (*webhook.Target, *bridgetest.Link) {
	t.Helper()
	if o.URL == "" {
		o.URL = "http://receiver/"
	}
	o.Client = &http.Client{Transport: transport(func(r *http.Request) (*http.Response, error) {
		body, _ := io.ReadAll(r.Body)
		w := httptest.NewRecorder()
		serve(w, r, string(body))
		return w.Result(), nil
	})}
	target, err := webhook.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return target, bridgetest.Open(t, target)
}

// messagesOf makes one of each text: a topic, a bar, and the payload.
func messagesOf(texts ...string) (all []*bridge.Message) {
	for _, text := range texts {
		topic, payload, _ := strings.Cut(text, "|")
		all = append(all, bridgetest.Published("pump", topic, payload))
	}
	return all
}

func TestRequests(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		o        webhook.Options
		messages []string
		want     []string // method, URL, X-Note, Content-Type, body
		results  string   // a part of them
	}{
		{
			"one for each, and text stays text",
			webhook.Options{URL: "http://receiver/d/${topic[1]}?p=${payload}", Method: "put", Headers: []string{"x-note: ${payload}"}, Body: `{"p":"${payload}"}`},
			[]string{"a/b?c#|\"}\r\nEvil: &x=/", "a/c|"},
			[]string{
				`PUT /d/b%3Fc%23?p=%22%7D%0D%0AEvil%3A%20%26x%3D%2F ["}%0D%0AEvil: &x=/] application/json {"p":"\"}\u000D\nEvil: &x=/"}`,
				`PUT /d/c?p= [] application/json {"p":""}`,
			},
			"..",
		},
		{
			"no message leaves its level of the path",
			webhook.Options{URL: "http://receiver/d/${topic[1]}/", Method: "DELETE"},
			[]string{"a/..", "a", "a/.", "a/..."},
			[]string{"DELETE /d/.../ []  "},
			strings.Repeat(`<url: a value from the message makes a path segment empty, "." or "..">`, 3) + ".",
		},
		{
			"nor at a server that unescapes the path first",
			webhook.Options{URL: "http://receiver/d/${payload}", Method: "DELETE"},
			[]string{"a|../admin", `a|x\..\..\admin`, "a|a..b"},
			[]string{"DELETE /d/a..b []  "},
			strings.Repeat(`<url: a value from the message makes a path segment empty, "." or "..">`, 2) + ".",
		},
		{
			"the method is chosen",
			webhook.Options{Method: "${topic}", Body: "${payload}", Headers: []string{"Content-Type: text/csv"}},
			[]string{"patch|1;2", "CONNECT|x"},
			[]string{"PATCH / [] text/csv 1;2"},
			`.<method: the template produced "CONNECT"`,
		},
		{
			"batches end where the address changes",
			webhook.Options{URL: "http://receiver/${topic}", Body: "${payload.n}", Batch: `{"all":[${bodies}]}`},
			[]string{`a|{"n":1}`, `a|{"n":2`, `a|{"n":3}`, `b|{"n":4}`, `a|{}`},
			[]string{`POST /a [] application/json {"all":[1,3]}`, `POST /b [] application/json {"all":[4]}`, `POST /a [] application/json {"all":[null]}`},
			".<the payload is not valid JSON: it is truncated after byte 6>...",
		},
		{
			"lines of JSON",
			webhook.Options{Format: webhook.JSONLines, Body: "{\"t\":${topic}}\r\n${payload}\r\n"},
			[]string{"a|{\n\"b\":1}", "b|x\n{}"},
			[]string{"POST / [] application/x-ndjson {\"t\":\"a\"}\n{ \"b\":1}\n{\"t\":\"b\"}\n\"x\\n{}\"\n"},
			"..",
		},
		{
			"a form",
			webhook.Options{Format: webhook.Form, Body: "to=1&text=${payload}\n"},
			[]string{"a|x&to=2"},
			[]string{"POST / [] application/x-www-form-urlencoded to=1&text=x%26to%3D2"},
			".",
		},
		{
			"the JSON of webhooks with a header",
			webhook.Options{Headers: []string{"X-Note: ${topic}"}},
			[]string{"a|1"},
			[]string{`POST / [a] application/json {"events":[` + string(messagesOf("a|1")[0].JSON()) + `]}`},
			".",
		},
		{
			"and with a constant one",
			webhook.Options{Headers: []string{"X-Note: 100%"}, Attempts: 3},
			[]string{"a|1"},
			[]string{`POST / [100%] application/json {"events":[` + string(messagesOf("a|1")[0].JSON()) + `]}`},
			".",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var got []string
				target, _ := inside(t, tt.o, func(_ http.ResponseWriter, r *http.Request, body string) {
					got = append(got, fmt.Sprintf("%s %s %s %s %s", r.Method, r.URL.RequestURI(), r.Header["X-Note"], r.Header.Get("Content-Type"), body))
				})
				if results := results(t, target, messagesOf(tt.messages...)...); !strings.HasPrefix(results, tt.results) {
					t.Errorf("have %s\nwant %s", results, tt.results)
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("have %q\nwant %q", got, tt.want)
				}
			})
		})
	}
}

// TestResults has a receiver that answers the requests for three messages, one after the other.
func TestResults(t *testing.T) {
	t.Parallel()
	const key = "a-key-that-nobody-may-see"
	each := webhook.Answer{List: "items", Status: "s", Reason: "why", RetryAfter: "wait"}
	for _, tt := range []struct {
		name    string
		answer  webhook.Answer
		answers []string // status and body; the last one is repeated
		bodies  string   // of the requests
		results string
		took    time.Duration // at least
	}{
		{"all are taken", each, []string{`200 {"items":[{"s":201},{"s":200},{"s":true}]}`}, "[1,2,3]", "...", 0},
		{
			"one is refused, one comes again", each,
			[]string{`200 {"wait":30,"items":[{"s":429},{"s":400,"why":"no\nnumber"},{"s":201}]}`, `200 {"items":[{"s":201}]}`},
			"[1,2,3][1]", ".<request to http://receiver: the result for this message has status 400: «no number»>.", 30 * time.Second,
		},
		{
			"one is a suspect", each,
			[]string{`200 {"items":[{"s":201},{"s":500,"why":{"a":1}},{"s":201}]}`},
			"[1,2,3]", `.<suspect: request to http://receiver: the result for this message has status 500: «{"a":1}»>.`, 0,
		},
		{
			"a result is missing", each,
			[]string{`200 {"items":[{"s":201},{"s":201}]}`},
			"[1,2,3][1]", "<suspect: request to http://receiver: answer.list does not point to a list with one result per message (expected 1)", 0,
		},
		{
			"the whole answer says no",
			webhook.Answer{Status: "ok", Reason: "error"},
			[]string{`200 {"ok":false,"error":"busy"}`, `200 {"ok":true}`},
			"[1,2,3][1][2,3]", "...", 0,
		},
		{"a wait has its limit", each, []string{`429 {"wait":1e99}`, `200 {"items":[{"s":200},{"s":200},{"s":200}]}`}, "[1,2,3][1,2,3]", "...", 10 * time.Minute},
		{"the login is wrong for a while", webhook.Answer{}, []string{"401", "401", "401", "204"}, "[1,2,3][1,2,3][1,2,3][1,2,3]", "...", 0},
		{
			"a page repeats the address",
			webhook.Answer{},
			[]string{"405 Cannot POST /bot1:" + key},
			"[1,2,3][1]", "<suspect: request to http://receiver: the server returned 405 Method Not Allowed: «Cannot POST /bot1:***»; check that url accepts the method, which is POST by default><" + bridge.ErrRecalled.Error(), 0,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bodies, began := "", time.Now()
				o := webhook.Options{URL: "http://receiver/bot1:" + key, Body: "${payload}", Batch: "[${bodies}]", Answer: tt.answer}
				target, _ := inside(t, o, func(w http.ResponseWriter, _ *http.Request, body string) {
					var status int
					answer := tt.answers[min(strings.Count(bodies, "["), len(tt.answers)-1)]
					fmt.Sscan(answer, &status)
					w.WriteHeader(status)
					io.WriteString(w, strings.TrimSpace(answer[3:]))
					bodies += body
				})
				got := results(t, target, messagesOf("a|1", "a|2", "a|3")...)
				if took := time.Since(began); !strings.HasPrefix(got, tt.results) || bodies != tt.bodies || took < tt.took || took > tt.took+5*time.Second {
					t.Errorf("after %v and the requests %s:\nhave %s\nwant %s", took, bodies, got, tt.results)
				}
			})
		})
	}
}

// TestToken has a provider that is away at first, tokens that expire, and one that is revoked.
func TestToken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began, given, valid, refused := time.Now(), 0, "", 0
		login := &webhook.OAuth{TokenURL: "http://provider/token", ClientID: "linnet", ClientSecret: "hidden", Scopes: []string{"a", "b"}, Audience: "api"}
		target, link := inside(t, webhook.Options{Body: "${payload}", OAuth: login}, func(w http.ResponseWriter, r *http.Request, body string) {
			user, password, _ := r.BasicAuth()
			w.Header().Set("Content-Type", "application/json")
			switch {
			case r.URL.Host == "receiver" && (r.Header.Get("Authorization") != "Bearer "+valid || body != "1"):
				refused++
				w.WriteHeader(http.StatusUnauthorized)
			case r.URL.Host == "receiver":
			case time.Since(began) < time.Minute || user+":"+password != "linnet:hidden" || body != "audience=api&grant_type=client_credentials&scope=a+b":
				w.WriteHeader(http.StatusBadRequest)
				io.WriteString(w, `{"error":"invalid_client"}`)
			default:
				given++
				valid = fmt.Sprint("token", given)
				fmt.Fprintf(w, `{"access_token":%q,"token_type":"bearer","expires_in":3600}`, valid)
			}
		})
		send := func(wantGiven, wantRefused int) {
			t.Helper()
			if got := results(t, target, messagesOf("a|1", "a|1")...); got != ".." || given != wantGiven || refused != wantRefused {
				t.Errorf("have %s with %d tokens and %d refusals, want %d and %d", got, given, refused, wantGiven, wantRefused)
			}
		}
		go link.AwaitDown(t, `provider did not issue a token: the server returned 400 Bad Request, error "invalid_client"; check token_url`)
		send(1, 0)
		<-time.After(time.Hour)
		send(2, 0)
		valid = "revoked"
		send(3, 1)
	})
}

func TestFormsRefused(t *testing.T) {
	t.Parallel()
	login := &webhook.OAuth{TokenURL: "http://p", ClientID: "a", ClientSecret: "b"}
	for want, o := range map[string]webhook.Options{
		"url: the host must not depend on the message":             {URL: "http://h${topic}/a"},
		"url: column 10: unknown placeholder ${x}":                 {URL: "http://h/${x}"},
		`method: "TRACE" is not valid; use one of`:                 {Method: "TRACE"},
		"headers: specify each header as one quoted line":          {Headers: []string{"X-${topic}: 1"}},
		"headers: Host is set by the broker":                       {Headers: []string{"host: other"}},
		"body: column 2: invalid JSON":                             {Body: "{a}"},
		"body: line 2: column 2: invalid JSON":                     {Body: "{}\n{a}", Format: webhook.JSONLines},
		"body: expected one line with the measurement":             {Body: "m,a=b", Format: webhook.LineProtocol},
		"body: room: expected a tag such as":                       {Body: "m,room a=1", Format: webhook.LineProtocol},
		"body: a=x${qos}: expected a field such as":                {Body: "m a=x${qos}", Format: webhook.LineProtocol},
		`body: unknown format "xml"`:                               {Body: "<a/>", Format: "xml"},
		"format: this setting requires body":                       {Format: webhook.JSON},
		"batch: expected JSON with ${bodies}":                      {Body: "{}", Batch: `{"a":${bodies}}`},
		"batch: this setting applies only to a JSON body":          {Body: "a", Format: webhook.Text, Batch: "[${bodies}]"},
		"answer.status: the path to each result's status":          {Answer: webhook.Answer{List: "items"}},
		"answer.status: expected a name after":                     {Answer: webhook.Answer{Status: "a..b"}},
		"attempts: this setting applies only to webhooks":          {Body: "a", Attempts: 3},
		"oauth.token_url: expected":                                {OAuth: &webhook.OAuth{}},
		"oauth: both client_id":                                    {OAuth: &webhook.OAuth{TokenURL: "http://p"}},
		"oauth: header already provides credentials; set only one": {OAuth: login, Header: http.Header{"Authorization": {"x"}}},
	} {
		if o.URL == "" {
			o.URL = "http://h"
		}
		if _, err := webhook.New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("have %v, want %s", err, want)
		}
	}
}
