package bridges

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/testport"
)

func TestPreviewOfEachTarget(t *testing.T) {
	t.Parallel()
	set := New(nil, new(payload.Decoder), nil)
	const filters = "filters: [s/#], "
	for settings, want := range map[string]string{
		filters + `sql: {url: 'postgres://u:p@db/d', statement: 'INSERT INTO r VALUES (${payload.t}, ${payload.temp})'}`: "VALUES ('21', NULL) false}] [{${payload.t} 21 false} {${payload.temp}  true}]",

		filters + `http: {url: 'http://h/${topic[1]}', body: '{"v": ${payload.t}}'}`: `{Request POST http://h/a false} {Headers Content-Type: application/json false} {Body {"v": 21} false}`,

		filters + `http: {url: 'http://h/in'}`:                         `{Body {"events":[{`,
		filters + `http: {url: 'http://h/${payload.none}/x'}`:          "path segment empty",
		filters + `kafka: {brokers: ['k:1'], topic: '${topic}'}`:       "{Topic s.a false}",
		filters + `rabbitmq: {addresses: ['r:1'], username: u}`:        "{Routing key s.a false}",
		filters + `rocketmq: {endpoints: ['r:1'], topic: '${topic}'}`:  "{Topic s-a false}",
		filters + `file: {directory: d, payload: '[${payload.t}]'}`:    "{Line [21] false}",
		`mqtt: {addresses: ['mqtt://m'], topics: [{filter: s/#}]}`:     "{Topic s/a false}",
		`mqtt: {addresses: ['mqtt://m'], topics: [{filter: other/#}]}`: "does not match",
	} {
		p, err := set.newPreviewer(&configOf(t, "bridges: [{name: b, "+settings+"}]").Bridges[0])
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range []apitypes.RuleMessage{{Topic: "s/a", Payload: `{"t":21}`}, {Topic: "s/a", Payload: "\xa1\x61t\x15", ContentType: "application/cbor"}} {
			if got := fmt.Sprint(p.Output(&m)); !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s", settings, got, want)
			}
		}
	}
}

func TestSendTest(t *testing.T) {
	t.Parallel()
	var accepted atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/in" {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		accepted.Add(1)
	}))
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	set, addresses := New(nil, new(payload.Decoder), nil), strings.NewReplacer("SERVER", server.URL, "CLOSED", testport.Address(t))
	for settings, want := range map[string]string{
		`filters: [a], http: {url: 'SERVER/in', timeout: 1m}`:                        "<nil>",
		`filters: [a], http: {url: 'SERVER/wrong', timeout: 1m}`:                     "404",
		`filters: [a], kafka: {brokers: ['CLOSED']}`:                                 "refused",
		`filters: [a], rabbitmq: {addresses: ['CLOSED'], username: u}`:               "refused",
		`filters: [a], rocketmq: {endpoints: ['CLOSED']}`:                            "refused",
		`filters: [a], sql: {url: 'postgres://u:p@CLOSED/d', statement: 'x ${at}'}`:  "refused",
		`filters: [a], file: {directory: d}`:                                         "no test message",
		`mqtt: {addresses: ['mqtt://CLOSED'], topics: [{filter: a}]}`:                "refused",
		`mqtt: {addresses: ['mqtt://CLOSED'], topics: [{filter: a, direction: in}]}`: "only receives",
	} {
		b := configOf(t, "bridges: [{name: b, "+addresses.Replace(settings)+"}]").Bridges[0]
		if _, err := set.sendTest(ctx, b, &apitypes.RuleMessage{Topic: "a"}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", settings, err, want)
		}
	}
	if n := accepted.Load(); n != 1 {
		t.Errorf("the server accepted %d requests, want 1", n)
	}
}

func TestSendTestWithSavedSettings(t *testing.T) {
	t.Parallel()
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := configOf(t, fmt.Sprintf("bridges: [{name: b, mqtt: {addresses: ['mqtt://%s'], username: u, password_file: %q, offline_queue: none, timeout: 1m, topics: [{filter: a}]}}]",
		serving(t, "").Listeners()[0].Address(), password))
	tester := Tester{Bridges: New(serving(t, ""), new(payload.Decoder), slog.New(slog.DiscardHandler))}
	if err := applied(tester.Bridges.Prepare(cfg)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := tester.bridgeFor(&testMessageRequest{Replaces: "other"}); err == nil {
		t.Error("no error for an unknown bridge")
	}
	b, _, err := tester.bridgeFor(&testMessageRequest{Replaces: "b"})
	if err == nil {
		_, err = tester.Bridges.sendTest(t.Context(), b, &apitypes.RuleMessage{Topic: "a"})
	}
	if err != nil {
		t.Error(err)
	}
}
