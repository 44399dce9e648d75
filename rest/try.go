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
)

// TryPrefix is the prefix of the client identifiers of /api/v1/try.
// Options.Connect must ensure that nobody else gets one.
const TryPrefix = "linnet-dashboard-"

// The bounds of a WebSocket at /api/v1/try.
const (
	maximumTry      = 1 << 20 // bytes of a request
	tryPatience     = 10 * time.Second
	triedMostSecond = 100 // messages that are shown
)

// tryRequest is what somebody wants to try: one of publish, subscribe and unsubscribe.
type tryRequest struct {
	ID          int                 `json:"id"`
	Publish     *MessageView        `json:"publish"`
	Subscribe   *wantedSubscription `json:"subscribe"`
	Unsubscribe string              `json:"unsubscribe"`
}

// tryAnswer says what came of the request with the same ID.
type tryAnswer struct {
	ID         int    `json:"id"`
	OK         bool   `json:"ok"`
	ReasonCode int    `json:"reason_code"`
	Reason     string `json:"reason"`
}

// tryMessage is a message that came.
type tryMessage struct {
	Message receivedView `json:"message"`
}

// trial is a WebSocket with an MQTT client behind it.
type trial struct {
	handler *Handler
	request *http.Request
	who     *identity
	conn    net.Conn
	client  *client.Client
	guard   tryGuard // not added for an administrator
	limit   sampler

	mu sync.Mutex // one frame at a time is written
}

// serveTry speaks JSON over a WebSocket for an MQTT 5.0 client that lives as long as the socket.
func (h *Handler) serveTry(w http.ResponseWriter, r *http.Request) {
	who := identityOf(r.Context())
	switch {
	case h.options.Connect == nil:
		h.refuse(w, r, &refusal{http.StatusNotImplemented, "this server has no connection for it"})
		return
	case !who.may(ScopeRead) && !who.may(ScopePublish):
		h.refuse(w, r, &refusal{http.StatusForbidden, needsScope(ScopeRead) + " or " + string(ScopePublish)})
		return
	case !fromOwnPage(r):
		h.refuse(w, r, &refusal{http.StatusForbidden, "a WebSocket that a page of another site opens is refused; a proxy must pass on the Host header"})
		return
	case !strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		w.Header().Set("Upgrade", "websocket")
		h.refuse(w, r, &refusal{http.StatusUpgradeRequired, "this is a WebSocket"})
		return
	}
	defer h.streams.Add(-1)
	if h.streams.Add(1) > maximumStreams {
		h.refuse(w, r, &refusal{http.StatusServiceUnavailable, fmt.Sprintf("there are %d streams already", maximumStreams)})
		return
	}
	conn, _, _, err := ws.UpgradeHTTP(r, w)
	if err != nil {
		return // it has been answered
	}
	defer conn.Close()
	t := &trial{handler: h, request: r, who: who, conn: conn, limit: sampler{most: triedMostSecond}}
	if err := t.run(r.Context()); err != nil && !errors.Is(err, io.EOF) {
		h.log.Debug("a try ended", "who", who.name, "err", err)
	}
}

// fromOwnPage reports whether a WebSocket was not opened by another site's page:
// browsers allow that, and send the login along.
func fromOwnPage(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "same-origin" || site == "none"
	}
	text := r.Header.Get("Origin")
	origin, err := url.Parse(text)
	return text == "" || err == nil && strings.EqualFold(origin.Host, r.Host)
}

// run answers requests until the browser, the broker or ctx ends it.
func (t *trial) run(ctx context.Context) error {
	server := t.handler.server
	t.guard.clientID, t.guard.prefixes = TryPrefix+rand.Text()[:12], server.Prefixes()
	if !t.who.may(ScopeAdmin) {
		if err := server.AddHook(&t.guard, nil); err != nil {
			return err
		}
		defer func() { _ = server.RemoveHook(&t.guard) }() // a closed server has already removed it
	}
	conn, err := t.handler.options.Connect(ctx)
	if err != nil {
		return err
	}
	t.client, err = client.Connect(ctx, conn, client.Options{ClientID: t.guard.clientID, OnMessage: t.show})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { t.watch(ctx) }) // ends with ctx
	defer watcher.Wait()
	defer cancel()
	defer func() { _ = t.client.Close() }() // it may have ended already
	for {
		text, err := t.read()
		if err != nil {
			return err
		}
		var asked tryRequest
		if err := json.Unmarshal(text, &asked); err != nil {
			return fmt.Errorf("request: %w", err)
		}
		if !t.handler.options.Keys.holds(t.who) {
			return errKeyEnded
		}
		if err := t.send(t.answer(ctx, &asked)); err != nil {
			return err
		}
	}
}

// watch closes the connection as soon as ctx, the broker, the client or the login
// ends. Until then it pings the browser, since proxies end a connection that is quiet
// (nginx after 60 s: ngx_http_proxy_module, proxy_read_timeout).
func (t *trial) watch(ctx context.Context) {
	defer t.conn.Close()
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.handler.done:
			return
		case <-t.client.Done():
			return
		case <-beat.C:
			if _, err := t.Write(ws.CompiledPing); err != nil || !t.handler.options.Keys.holds(t.who) {
				return
			}
		}
	}
}

// read returns the next text of the browser.
func (t *trial) read() ([]byte, error) {
	control := wsutil.ControlFrameHandler(t, ws.StateServerSide)
	frames := wsutil.Reader{Source: t.conn, State: ws.StateServerSide, CheckUTF8: true, MaxFrameSize: maximumTry, OnIntermediate: control}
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
		text, err := io.ReadAll(io.LimitReader(&frames, maximumTry+1))
		if len(text) > maximumTry {
			err = fmt.Errorf("a request has more than %d bytes", maximumTry)
		}
		return text, err
	}
}

// Write writes one frame, or gives up.
func (t *trial) Write(frame []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.conn.SetWriteDeadline(time.Now().Add(tryPatience)) // an error shows at the write
	return t.conn.Write(frame)
}

func (t *trial) send(v any) error {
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

// show sends the browser a message, unless there are too many.
func (t *trial) show(pk *packets.Publish) {
	if skipped, wanted := t.limit.take(time.Now()); wanted {
		_ = t.send(tryMessage{receivedView{MessageView: viewMessage(pk), Skipped: skipped}}) // the reader notices the end
	}
}

// answer carries out a request.
func (t *trial) answer(ctx context.Context, asked *tryRequest) tryAnswer {
	ctx, cancel := context.WithTimeout(ctx, tryPatience)
	defer cancel()
	code, err := packets.CodeSuccess, error(nil)
	switch {
	case asked.Publish != nil:
		err = t.publish(ctx, asked.Publish)
	case !t.who.may(ScopeRead):
		err = errors.New(needsScope(ScopeRead))
	case asked.Subscribe != nil:
		code, err = t.subscribe(ctx, asked.Subscribe)
	default:
		code, err = first(t.client.Unsubscribe(ctx, packets.Properties{}, asked.Unsubscribe))
	}
	if err != nil {
		refused, _ := errors.AsType[packets.Code](err) // 0 without one
		return tryAnswer{ID: asked.ID, ReasonCode: int(refused), Reason: err.Error()}
	}
	return tryAnswer{ID: asked.ID, OK: !code.Failed(), ReasonCode: int(code), Reason: grantedText(code)}
}

func first(codes []packets.Code, err error) (packets.Code, error) {
	if err != nil || len(codes) == 0 {
		return packets.CodeSuccess, err
	}
	return codes[0], nil
}

func (t *trial) subscribe(ctx context.Context, w *wantedSubscription) (packets.Code, error) {
	code, err := first(t.client.Subscribe(ctx, packets.Properties{}, packets.Subscription{
		Filter: w.Filter, QoS: w.QoS, NoLocal: w.NoLocal, RetainAsPublished: w.RetainAsPublished, RetainHandling: w.RetainHandling,
	}))
	if t.guard.refused.Swap(false) {
		return 0, errTakesMessages
	}
	return code, err
}

// publish publishes as a client does, and writes a line to the audit log.
func (t *trial) publish(ctx context.Context, m *MessageView) (err error) {
	began, status := time.Now(), http.StatusOK
	defer func() {
		if err != nil {
			status = http.StatusUnprocessableEntity
		}
		rec := &auditRecord{attrs: []slog.Attr{slog.String("operation", "try"), slog.String("topic", m.Topic)}}
		t.handler.audit(t.request, rec, t.who, status, began)
	}()
	if !t.who.may(ScopePublish) {
		return errors.New(needsScope(ScopePublish))
	}
	pk, err := m.packet()
	if err != nil {
		return err
	}
	return t.client.Publish(ctx, pk)
}
