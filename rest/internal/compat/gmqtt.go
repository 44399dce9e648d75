package compat

import (
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// gmqttRoutes registers the routes of gmqtt's restapi plugin.
func (h *handlers) gmqttRoutes() {
	h.Handle("GET /clients", scopeInspect, h.gmqttClients)
	h.Handle("GET /client/{id}", scopeInspect, h.gmqttClient)
	h.Handle("GET /sessions", scopeInspect, h.gmqttSessions)
	h.Handle("GET /session/{id}", scopeInspect, h.gmqttSession)
	h.Handle("GET /subscriptions", scopeInspect, h.gmqttSubscriptions)
	h.Handle("GET /subscriptions/{id}", scopeInspect, h.gmqttSubscriptions)
	h.Handle("POST /publish", scopePublish, h.gmqttPublish)
	h.Handle("POST /subscribe", scopeAdmin, h.gmqttSubscribe)
	h.Handle("POST /unsubscribe", scopeAdmin, h.gmqttUnsubscribe)
}

// The error messages of gmqtt.
const (
	textQoS      = "invalid Qos,only support qos0 | qos1 | qos2"
	textTopic    = "invalid topic name"
	textFilter   = "invalid topic filter"
	textUTF8     = "invalid utf-8 string"
	textClientID = "invalid clientID"
	textForm     = "invalid form"
	textRetain   = "invalid retain,use true or false"
)

// gmqttPageOf is a page of a list.
type gmqttPageOf[T any] struct {
	List         []T `json:"list"`
	Page         int `json:"page"`
	PageSize     int `json:"page_size"`
	CurrentCount int `json:"current_count"`
	TotalCount   int `json:"total_count"`
	TotalPage    int `json:"total_page"`
}

type gmqttClient struct {
	ClientID     string    `json:"client_id"`
	Username     string    `json:"username"`
	RemoteAddr   string    `json:"remote_addr"`
	CleanSession bool      `json:"clean_session"`
	KeepAlive    int       `json:"keep_alive"`
	ConnectedAt  time.Time `json:"connected_at"`
}

type gmqttSession struct {
	ClientID        string    `json:"client_id"`
	Status          string    `json:"status"`
	RemoteAddr      string    `json:"remote_addr"`
	CleanSession    bool      `json:"clean_session"`
	Subscriptions   int       `json:"subscriptions"`
	MaxInflight     int       `json:"max_inflight"`
	InflightLen     int       `json:"inflight_len"`
	MaxMsgQueue     int       `json:"max_msg_queue"`
	MsgQueueLen     int       `json:"msg_queue_len"`
	MsgQueueDropped int64     `json:"msg_queue_dropped"`
	ConnectedAt     time.Time `json:"connected_at"`
	OfflineAt       time.Time `json:"offline_at"`
}

type gmqttSubscription struct {
	ClientID string    `json:"client_id"`
	QoS      byte      `json:"qos"`
	Name     string    `json:"name"`
	At       time.Time `json:"at"`
}

func asGmqttClient(s *mqtt.SessionInfo) gmqttClient {
	return gmqttClient{s.ClientID, s.Username, s.Remote, s.CleanStart, int(s.KeepAlive / time.Second), s.ConnectedAt}
}

func asGmqttSession(s *mqtt.SessionInfo) gmqttSession {
	v := gmqttSession{
		ClientID: s.ClientID, Status: "offline", RemoteAddr: s.Remote, CleanSession: s.CleanStart, Subscriptions: s.Subscriptions,
		MaxInflight: s.InflightMaximum, InflightLen: s.Inflight, MaxMsgQueue: s.QueuedMaximum, MsgQueueLen: s.Queued,
		MsgQueueDropped: s.Dropped, ConnectedAt: s.ConnectedAt, OfflineAt: s.DisconnectedAt,
	}
	if s.Connected {
		v.Status = "online"
	}
	return v
}

func asGmqttSubscription(s *mqtt.SubscriptionInfo) gmqttSubscription {
	return gmqttSubscription{s.ClientID, s.QoS, s.Filter, s.At}
}

func (h *handlers) gmqttClients(w http.ResponseWriter, r *http.Request) {
	connected := true
	h.gmqttSessionList(w, r, mqtt.SessionQuery{Connected: &connected}, func(list []mqtt.SessionInfo, p gmqttPages) any {
		return gmqttPage(p, list, asGmqttClient)
	})
}

func (h *handlers) gmqttSessions(w http.ResponseWriter, r *http.Request) {
	h.gmqttSessionList(w, r, mqtt.SessionQuery{}, func(list []mqtt.SessionInfo, p gmqttPages) any {
		return gmqttPage(p, list, asGmqttSession)
	})
}

// gmqttSessionList lists sessions in order of connection time.
func (h *handlers) gmqttSessionList(w http.ResponseWriter, r *http.Request, q mqtt.SessionQuery, page func([]mqtt.SessionInfo, gmqttPages) any) {
	p := readPages(r)
	q.Order, q.Limit = mqtt.SessionsByConnectedAt, p.size
	for {
		q.Offset = p.offset()
		got, err := h.Scans.Sessions(r.Context(), q)
		if err != nil {
			h.WriteText(w, listingStatus(err), err.Error())
			return
		}
		if p.total = got.Total; !p.clampPage() {
			h.writeJSON(w, page(got.Sessions, p))
			return
		}
	}
}

func (h *handlers) gmqttClient(w http.ResponseWriter, r *http.Request) {
	info, ok := h.Server.Session(r.PathValue("id"))
	if !ok || !info.Connected {
		h.WriteText(w, http.StatusNotFound, "Client Not Found")
		return
	}
	h.writeJSON(w, asGmqttClient(&info))
}

func (h *handlers) gmqttSession(w http.ResponseWriter, r *http.Request) {
	info, ok := h.Server.Session(r.PathValue("id"))
	if !ok {
		h.WriteText(w, http.StatusNotFound, "Session Not Found")
		return
	}
	h.writeJSON(w, asGmqttSession(&info))
}

func (h *handlers) gmqttSubscriptions(w http.ResponseWriter, r *http.Request) {
	p := readPages(r)
	q := mqtt.SubscriptionQuery{Order: mqtt.SubscriptionsByTime, Limit: p.size, ClientID: r.PathValue("id")}
	for {
		q.Offset = p.offset()
		got, err := h.Scans.Subscriptions(r.Context(), q)
		if err != nil {
			h.WriteText(w, listingStatus(err), err.Error())
			return
		}
		if p.total = got.Total; !p.clampPage() {
			h.writeJSON(w, gmqttPage(p, got.Subscriptions, asGmqttSubscription))
			return
		}
	}
}

// gmqttPages holds the page and per-page parameters, and the total number of entries.
type gmqttPages struct{ page, size, total int }

const (
	gmqttPageSize    = 20
	gmqttMaximumSize = 1000
	gmqttMaximumPage = 1 << 30
)

// readPages parses page and per-page, and uses the defaults for invalid values.
func readPages(r *http.Request) gmqttPages {
	p := gmqttPages{page: 1, size: gmqttPageSize}
	query := r.URL.Query()
	if n, err := strconv.Atoi(query.Get("page")); err == nil && n > 0 {
		p.page = min(n, gmqttMaximumPage)
	}
	if n, err := strconv.Atoi(query.Get("per-page")); err == nil && n > 0 {
		p.size = min(n, gmqttMaximumSize)
	}
	return p
}

func (p *gmqttPages) offset() int { return min((p.page-1)*p.size, maximumOffset) }

// maximumOffset limits how many entries a page number may skip, because the skipped entries have to be sorted
// too.
const maximumOffset = 10_000_000

func (p *gmqttPages) pages() int { return (p.total + p.size - 1) / p.size }

// clampPage moves to the last page if the requested page is past the end. It reports whether the query must
// be repeated.
func (p *gmqttPages) clampPage() bool {
	if last := max(1, p.pages()); p.page > last {
		p.page = last
		return p.total > 0
	}
	return false
}

func gmqttPage[In, Out any](p gmqttPages, list []In, as func(*In) Out) gmqttPageOf[Out] {
	out := gmqttPageOf[Out]{List: make([]Out, len(list)), Page: p.page, PageSize: p.size, CurrentCount: len(list), TotalCount: p.total, TotalPage: p.pages()}
	for i := range list {
		out.List[i] = as(&list[i])
	}
	return out
}

// gmqttForm parses the form of a POST, with a size limit. If that fails, it sends an error and returns false.
func (h *handlers) gmqttForm(w http.ResponseWriter, r *http.Request) bool {
	r.Body = http.MaxBytesReader(w, r.Body, h.MaximumBody)
	if r.Form != nil {
		return true
	}
	err := r.ParseMultipartForm(1 << 20) //nolint:gosec // MaxBytesReader limits the body above
	if errors.Is(err, http.ErrNotMultipart) {
		err = nil
	}
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		h.WriteText(w, http.StatusRequestEntityTooLarge, "the form is too large")
		return false
	}
	if err != nil {
		h.WriteText(w, http.StatusBadRequest, textForm)
		return false
	}
	return true
}

// formQoS reads the QoS, which gmqtt requires.
func formQoS(r *http.Request) (byte, bool) {
	n, err := strconv.Atoi(r.PostFormValue("qos"))
	return byte(n), err == nil && n >= 0 && n <= 2
}

// formClientID reads the client identifier. It accepts the field names of both gmqtt versions, and ours.
func formClientID(r *http.Request) (string, bool) {
	for _, name := range []string{"clientId", "clientID", "client_id"} {
		if id := r.PostFormValue(name); id != "" {
			return id, utf8.ValidString(id) && len(id) <= 65535
		}
	}
	return "", false
}

func (h *handlers) gmqttPublish(w http.ResponseWriter, r *http.Request) {
	if !h.gmqttForm(w, r) {
		return
	}
	qos, ok := formQoS(r)
	if !ok {
		h.WriteText(w, http.StatusBadRequest, textQoS)
		return
	}
	topic := r.PostFormValue("topic")
	if topics.ValidName(topic) != nil {
		h.WriteText(w, http.StatusBadRequest, textTopic)
		return
	}
	retain, err := strconv.ParseBool(cmp.Or(r.PostFormValue("retain"), "false"))
	if err != nil {
		h.WriteText(w, http.StatusBadRequest, textRetain)
		return
	}
	h.Audit(r.Context(), slog.String("topic", topic))
	pk := &packets.Publish{Topic: topic, Payload: []byte(r.PostFormValue("payload")), Retain: retain, QoS: qos}
	if err := h.Server.PublishExternal(pk); err != nil {
		h.WriteText(w, http.StatusBadRequest, err.Error())
		return
	}
	h.gmqttDone(w)
}

func (h *handlers) gmqttSubscribe(w http.ResponseWriter, r *http.Request) {
	if !h.gmqttForm(w, r) {
		return
	}
	qos, ok := formQoS(r)
	if !ok {
		h.WriteText(w, http.StatusBadRequest, textQoS)
		return
	}
	filter, clientID, ok := h.formFilter(w, r)
	if !ok {
		return
	}
	codes, err := h.Server.SubscribeClient(clientID, []packets.Subscription{{Filter: filter, QoS: qos}}, 0)
	switch {
	case errors.Is(err, mqtt.ErrNoSession): // succeeds without effect, as in gmqtt
	case err != nil:
		h.WriteText(w, http.StatusBadRequest, err.Error())
		return
	case codes[0].Failed():
		h.WriteText(w, http.StatusForbidden, codes[0].Error())
		return
	}
	h.gmqttDone(w)
}

func (h *handlers) gmqttUnsubscribe(w http.ResponseWriter, r *http.Request) {
	if !h.gmqttForm(w, r) {
		return
	}
	filter, clientID, ok := h.formFilter(w, r)
	if !ok {
		return
	}
	_, err := h.Server.UnsubscribeClient(clientID, []string{filter})
	if err != nil && !errors.Is(err, mqtt.ErrNoSession) {
		h.WriteText(w, http.StatusBadRequest, err.Error())
		return
	}
	h.gmqttDone(w)
}

// formFilter reads the topic filter and the client identifier. If either is invalid, it sends an error and ok
// is false.
func (h *handlers) formFilter(w http.ResponseWriter, r *http.Request) (filter, clientID string, ok bool) {
	filter = r.PostFormValue("topic")
	if !utf8.ValidString(filter) {
		h.WriteText(w, http.StatusBadRequest, textUTF8)
		return "", "", false
	}
	if topics.ValidFilter(filter) != nil {
		h.WriteText(w, http.StatusBadRequest, textFilter)
		return "", "", false
	}
	if clientID, ok = formClientID(r); !ok {
		h.WriteText(w, http.StatusBadRequest, textClientID)
		return "", "", false
	}
	h.Audit(r.Context(), slog.String("client_id", clientID), slog.String("filter", filter))
	return filter, clientID, true
}

// gmqttDone sends gmqtt's success response.
func (h *handlers) gmqttDone(w http.ResponseWriter) {
	h.writeJSON(w, struct {
		Code   int   `json:"code"`
		Result []int `json:"result"`
	}{Result: []int{}})
}
