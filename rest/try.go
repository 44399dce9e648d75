package rest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// TryPrefix is the prefix of the client identifiers of the test clients at /api/v1/try. Options.Connect must
// ensure that no other client can use it.
const TryPrefix = "linnet-dashboard-"

// Limits on a test client.
const (
	maximumTryRequest    = 1 << 20 // bytes per request
	tryTimeout           = 10 * time.Second
	tryMessagesPerSecond = 100 // messages forwarded to the browser
)

// tryRequest is a command from the browser. One of Publish, Subscribe and Unsubscribe is set.
type tryRequest struct {
	ID          int                   `json:"id"`
	Publish     *apitypes.MessageView `json:"publish"`
	Subscribe   *subscriptionRequest  `json:"subscribe"`
	Unsubscribe string                `json:"unsubscribe"`
}

// tryResponse is the result of the request with the same ID.
type tryResponse struct {
	ID         int    `json:"id"`
	OK         bool   `json:"ok"`
	ReasonCode int    `json:"reason_code"`
	Reason     string `json:"reason"`
	// DelayedUntil is when a message to $delayed/ will be published.
	DelayedUntil time.Time `json:"delayed_until,omitzero"`
}

// tryMessage is a message that the test client received.
type tryMessage struct {
	Message receivedView `json:"message"`
}

// testClient is an MQTT client that a browser controls through a WebSocket.
type testClient struct {
	api     *streamAPI
	request *http.Request
	who     *identity
	conn    net.Conn
	client  *client.Client
	guard   tryGuard // not installed for an administrator
	limit   messageLimiter

	mu sync.Mutex // serializes writes of frames
}

// serveTry runs an MQTT 5.0 test client for as long as its WebSocket is open. The browser controls it with
// JSON messages.
func (api *streamAPI) serveTry(w http.ResponseWriter, r *http.Request) {
	who := identityOf(r.Context())
	switch {
	case api.connect == nil:
		writeError(w, r, &httpError{http.StatusNotImplemented, "this server does not support the test client"})
		return
	case !who.may(apitypes.ScopeRead) && !who.may(apitypes.ScopePublish):
		writeError(w, r, &httpError{http.StatusForbidden, missingScope(apitypes.ScopeRead) + " or " + string(apitypes.ScopePublish)})
		return
	case !isSameOrigin(r):
		writeError(w, r, &httpError{http.StatusForbidden, "cross-site WebSocket connections are not allowed; a proxy must forward the Host header"})
		return
	case !strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		w.Header().Set("Upgrade", "websocket")
		writeError(w, r, &httpError{http.StatusUpgradeRequired, "this endpoint requires a WebSocket connection"})
		return
	}
	if api.open.acquire("", streamLimits) > 0 {
		writeError(w, r, &httpError{http.StatusServiceUnavailable, fmt.Sprintf("the limit of %d open streams has been reached", maximumStreams)})
		return
	}
	defer api.open.release("")
	conn, _, _, err := ws.UpgradeHTTP(r, w)
	if err != nil {
		return // UpgradeHTTP has sent the error
	}
	defer conn.Close()
	t := &testClient{api: api, request: r, who: who, conn: conn, limit: messageLimiter{perSecond: tryMessagesPerSecond}}
	if err := t.run(r.Context()); err != nil && !errors.Is(err, io.EOF) {
		api.log.Debug("test client disconnected", "who", who.name, "err", err)
	}
}

// isSameOrigin reports whether a WebSocket was not opened by a page of another site. Browsers allow that, and
// send the user's credentials along.
func isSameOrigin(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "same-origin" || site == "none"
	}
	text := r.Header.Get("Origin")
	origin, err := url.Parse(text)
	return text == "" || err == nil && strings.EqualFold(origin.Host, r.Host)
}

// run handles requests until the browser or the broker disconnects, or ctx is done.
func (t *testClient) run(ctx context.Context) error {
	server := t.api.server
	t.guard.clientID, t.guard.prefixes = TryPrefix+rand.Text()[:12], server.Prefixes()
	if !t.who.may(apitypes.ScopeAdmin) {
		if err := server.AddHook(&t.guard, nil); err != nil {
			return err
		}
		defer func() { _ = server.RemoveHook(&t.guard) }() // a closed server has already removed it
	}
	conn, err := t.api.connect(ctx)
	if err != nil {
		return err
	}
	t.client, err = client.Connect(ctx, conn, client.Options{ClientID: t.guard.clientID, OnMessage: t.forward})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { t.watch(ctx) }) // returns when ctx is done
	defer watcher.Wait()
	defer cancel()
	defer func() { _ = t.client.Close() }() // it may be closed already
	for {
		text, err := t.read()
		if err != nil {
			return err
		}
		var request tryRequest
		if err := json.Unmarshal(text, &request); err != nil {
			return fmt.Errorf("request: %w", err)
		}
		if !t.api.keys.stillValid(t.who) {
			return errKeyInvalid
		}
		if err := t.send(t.handle(ctx, &request)); err != nil {
			return err
		}
	}
}

// watch closes the WebSocket when ctx is done, the handler or the MQTT client closes, or the login becomes
// invalid. Until then it pings the browser, because proxies close idle connections (nginx after 60 s:
// ngx_http_proxy_module, proxy_read_timeout).
func (t *testClient) watch(ctx context.Context) {
	defer t.conn.Close()
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.api.done:
			return
		case <-t.client.Done():
			return
		case <-beat.C:
			if _, err := t.Write(ws.CompiledPing); err != nil || !t.api.keys.stillValid(t.who) {
				return
			}
		}
	}
}

// read returns the next message from the browser.
func (t *testClient) read() ([]byte, error) {
	control := wsutil.ControlFrameHandler(t, ws.StateServerSide)
	frames := wsutil.Reader{Source: t.conn, State: ws.StateServerSide, CheckUTF8: true, MaxFrameSize: maximumTryRequest, OnIntermediate: control}
	for {
		header, err := frames.NextFrame()
		switch {
		case err != nil:
			return nil, err
		case header.OpCode.IsControl():
			if err := control(header, &frames); err != nil {
				return nil, err
			}
			continue
		}
		text, err := io.ReadAll(io.LimitReader(&frames, maximumTryRequest+1))
		if len(text) > maximumTryRequest {
			err = fmt.Errorf("the request exceeds %d bytes", maximumTryRequest)
		}
		return text, err
	}
}

// Write writes one frame, with a timeout.
func (t *testClient) Write(frame []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.conn.SetWriteDeadline(time.Now().Add(tryTimeout)) // the write reports any error
	return t.conn.Write(frame)
}

func (t *testClient) send(v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	frame, err := ws.CompileFrame(ws.NewTextFrame(text))
	if err != nil {
		return err
	}
	_, err = t.Write(frame)
	return err
}

// forward sends a message to the browser, subject to the rate limit.
func (t *testClient) forward(pk *packets.Publish) {
	if skipped, wanted := t.limit.allow(time.Now()); wanted {
		_ = t.send(tryMessage{receivedView{MessageView: viewMessage(pk), Skipped: skipped}}) // the read loop notices a broken connection
	}
}

// handle executes a request.
func (t *testClient) handle(ctx context.Context, request *tryRequest) tryResponse {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	code, err := packets.CodeSuccess, error(nil)
	switch {
	case request.Publish != nil:
		err = t.publish(ctx, request.Publish)
	case !t.who.may(apitypes.ScopeRead):
		err = errors.New(missingScope(apitypes.ScopeRead))
	case request.Subscribe != nil:
		code, err = t.subscribe(ctx, request.Subscribe)
	default:
		code, err = firstCode(t.client.Unsubscribe(ctx, packets.Properties{}, request.Unsubscribe))
	}
	if err != nil {
		refused, _ := errors.AsType[packets.Code](err) // 0 if the error has no Reason Code
		return tryResponse{ID: request.ID, ReasonCode: int(refused), Reason: err.Error()}
	}
	response := tryResponse{ID: request.ID, OK: !code.Failed(), ReasonCode: int(code), Reason: grantedText(code)}
	if request.Publish != nil {
		if _, due, ok := t.api.server.DelayOf(request.Publish.Topic); ok {
			response.DelayedUntil = due.UTC()
		}
	}
	return response
}

func firstCode(codes []packets.Code, err error) (packets.Code, error) {
	if err != nil || len(codes) == 0 {
		return packets.CodeSuccess, err
	}
	return codes[0], nil
}

func (t *testClient) subscribe(ctx context.Context, w *subscriptionRequest) (packets.Code, error) {
	code, err := firstCode(t.client.Subscribe(ctx, packets.Properties{}, packets.Subscription{
		Filter: w.Filter, QoS: w.QoS, NoLocal: w.NoLocal, RetainAsPublished: w.RetainAsPublished, RetainHandling: w.RetainHandling,
	}))
	if t.guard.refused.Swap(false) {
		return 0, errSharedNeedsAdmin
	}
	return code, err
}

// publish publishes a message through the MQTT client, and writes a line to the audit log.
func (t *testClient) publish(ctx context.Context, m *apitypes.MessageView) (err error) {
	began, status := time.Now(), http.StatusOK
	defer func() {
		if err != nil {
			status = http.StatusUnprocessableEntity
		}
		rec := &auditRecord{attrs: []slog.Attr{slog.String("operation", "try"), slog.String("topic", m.Topic)}}
		t.api.auditor.logChange(t.request, rec, t.who, status, began)
	}()
	if !t.who.may(apitypes.ScopePublish) {
		return errors.New(missingScope(apitypes.ScopePublish))
	}
	pk, err := packetOf(m)
	if err != nil {
		return err
	}
	return t.client.Publish(ctx, pk)
}
