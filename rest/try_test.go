package rest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// tried is a WebSocket to try things with.
type tried struct {
	net.Conn
	t *testing.T
}

// try opens one with an API key.
func (a *testAPI) try(t *testing.T, token string) *tried {
	t.Helper()
	dialer := ws.Dialer{Header: ws.HandshakeHeaderHTTP{"Authorization": {"Bearer " + token}}}
	conn, _, _, err := dialer.Dial(t.Context(), strings.Replace(a.http.URL, "http", "ws", 1)+"/api/v1/try")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(mqtttest.Patience)); err != nil {
		t.Fatal(err)
	}
	return &tried{conn, t}
}

func (c *tried) say(format string, args ...any) {
	c.t.Helper()
	if err := wsutil.WriteClientText(c, fmt.Appendf(nil, format, args...)); err != nil {
		c.t.Fatal(err)
	}
}

// withClients lets an API make clients in the server.
func withClients(t *testing.T) func(*Options) {
	t.Helper()
	return func(o *Options) {
		own := listeners.NewMemory("own")
		o.Connect = own.Dial
		if err := o.Server.AddListener(own); err != nil {
			t.Fatal(err)
		}
	}
}

// Messages come while requests are answered, and the end of the API ends it all.
func TestTryIsConcurrent(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, withClients(t))
	conn := a.try(t, a.token(apitypes.ScopeAdmin))
	conn.say(`{"id":1,"subscribe":{"filter":"#","qos":1}}`)
	const messages = 50
	for i := range messages {
		conn.say(`{"id":%d,"publish":{"topic":"t","payload":"%d","qos":1}}`, i+2, i)
	}
	answers, received := 0, 0
	for answers < messages+1 || received < messages {
		text, err := wsutil.ReadServerText(conn)
		switch {
		case err != nil:
			t.Fatalf("after %d answers and %d messages: %v", answers, received, err)
		case strings.Contains(string(text), `"message"`):
			received++
		case strings.Contains(string(text), `"ok":true`):
			answers++
		default:
			t.Fatalf("%s", text)
		}
	}
	a.handler.Close()
	if _, err := wsutil.ReadServerText(conn); err == nil {
		t.Error("it goes on after the end of the API")
	}
}

// Who may only look takes no messages away from the members of a shared subscription.
func TestTryShared(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, withClients(t))
	for scope, want := range map[apitypes.Scope]string{apitypes.ScopeRead: "requires the scope admin", apitypes.ScopeAdmin: `"ok":true`} {
		conn := a.try(t, a.token(scope))
		for _, filter := range []string{"$share/workers/jobs/#", "$exclusive/jobs"} {
			conn.say(`{"id":1,"subscribe":{"filter":%q}}`, filter)
			if text, err := wsutil.ReadServerText(conn); err != nil || !strings.Contains(string(text), want) {
				t.Errorf("%s with the scope %s: %s %v, want %s", filter, scope, text, err, want)
			}
		}
	}
}

func TestTryWithRevokedKey(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, withClients(t))
	conn := a.try(t, a.token(apitypes.ScopeAdmin))
	if err := a.keys.Revoke(a.keys.List()[0].ID); err != nil {
		t.Fatal(err)
	}
	conn.say(`{"id":1,"publish":{"topic":"t","payload":"x"}}`)
	if text, err := wsutil.ReadServerText(conn); err == nil {
		t.Errorf("a revoked key publishes: %s", text)
	}
}

// endsWithKey fails the test unless f, for an API key that lasts an hour, ends with it.
func endsWithKey(t *testing.T, f func(ctx context.Context, t *testing.T, h *Handler)) {
	t.Helper()
	const lasts = time.Hour
	synctest.Test(t, func(t *testing.T) {
		keys, err := OpenKeys(filepath.Join(t.TempDir(), "keys.json"))
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		key, _, err := keys.Create("short", []apitypes.Scope{apitypes.ScopeRead}, began.Add(lasts))
		if err != nil {
			t.Fatal(err)
		}
		o := Options{Server: mqtttest.NewServer(t).Server, Logger: slog.New(slog.DiscardHandler), Keys: keys}
		withClients(t)(&o)
		h, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		f(withIdentity(t.Context(), &identity{key: key.ID, scopes: key.Scopes}), t, h)
		if after := time.Since(began); after < lasts || after > lasts+heartbeat {
			t.Errorf("it ended after %v, the key after %v", after, lasts)
		}
	})
}

func TestStreamEndsWithKey(t *testing.T) {
	t.Parallel()
	endsWithKey(t, func(ctx context.Context, t *testing.T, h *Handler) {
		r := httptest.NewRecorder()
		h.streams.serveFeed(ctx, &eventWriter{w: r, control: http.NewResponseController(r)}, newFeed(), nil, nil)
		if text := r.Body.String(); !strings.Contains(text, errKeyInvalid.Error()) {
			t.Errorf("the last event does not say why: %s", text)
		}
	})
}

// A quiet one is pinged, so that no proxy ends it before.
func TestTryEndsWithKey(t *testing.T) {
	t.Parallel()
	endsWithKey(t, func(ctx context.Context, t *testing.T, h *Handler) {
		browser, conn := net.Pipe()
		var running sync.WaitGroup
		running.Go(func() {
			_ = (&testClient{api: h.streams, who: identityOf(ctx), conn: conn}).run(ctx) // it ends with an error
		})
		defer running.Wait()
		last := time.Now()
		for {
			header, err := ws.ReadHeader(browser) // pings have no more
			if err != nil {
				return
			}
			if quiet := time.Since(last); header.OpCode != ws.OpPing || quiet > heartbeat {
				t.Errorf("%v after %v, want a ping after %v", header.OpCode, quiet, heartbeat)
			}
			last = time.Now()
		}
	})
}
