package rest

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// comqttRoutes registers the comqtt routes that have an equivalent here. As in comqtt, errors are JSON
// strings.
func (h *Handler) comqttRoutes() {
	const at = "/api/v1/mqtt"
	h.mux.HandleFunc("GET "+at+"/config", h.requireScope(ScopeAdmin, h.comqttConfig))
	h.mux.HandleFunc("GET "+at+"/stat/overall", h.requireScope(ScopeInspect, func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, h.server.Stats()) }))
	h.mux.HandleFunc("GET "+at+"/stat/online", h.requireScope(ScopeInspect, func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, h.server.Stats().ClientsConnected)
	}))
	h.mux.HandleFunc("GET "+at+"/clients", h.requireScope(ScopeInspect, h.comqttClients))
	h.mux.HandleFunc("GET "+at+"/clients/{id}", h.requireScope(ScopeInspect, h.comqttClient))
	h.mux.HandleFunc("POST "+at+"/clients/{id}/disconnect", h.requireScope(ScopeAdmin, h.comqttDisconnect))
	h.mux.HandleFunc("DELETE "+at+"/retained/{topic...}", h.requireScope(ScopeAdmin, h.comqttDeleteRetained))
	h.mux.HandleFunc("POST "+at+"/message", h.requireScope(ScopePublish, h.comqttMessage))
	h.comqttLists(at)
	h.comqttBlacklist(at)
}

type comqttClientItem struct {
	ID              string   `json:"id"`
	IP              string   `json:"ip"`
	Online          bool     `json:"online"`
	Username        string   `json:"username"`
	TopicFilters    []string `json:"topic_filters"`
	ProtocolVersion byte     `json:"protocol_version"`
	SessionClean    bool     `json:"session_clean"`
	InflightCount   int      `json:"inflight_count"`
	ConnectedAt     int64    `json:"connected_at"`
	BytesReceived   int64    `json:"bytes_received"`
	BytesSent       int64    `json:"bytes_sent"`
	KeepAlive       int      `json:"keepalive"`
}

func (h *Handler) comqttItem(s *mqtt.SessionInfo) comqttClientItem {
	v := comqttClientItem{
		ID: s.ClientID, IP: s.Remote, Online: s.Connected, Username: s.Username, TopicFilters: []string{},
		ProtocolVersion: byte(s.Version), SessionClean: s.CleanStart, InflightCount: s.Inflight,
		BytesReceived: s.BytesReceived, BytesSent: s.BytesSent, KeepAlive: int(s.KeepAlive.Seconds()),
	}
	if !s.ConnectedAt.IsZero() {
		v.ConnectedAt = s.ConnectedAt.Unix()
	}
	page, err := h.server.Subscriptions(mqtt.SubscriptionQuery{ClientID: s.ClientID, Limit: 1000})
	if err != nil {
		return v // fails only for an empty client identifier, which no session has
	}
	for i := range page.Subscriptions {
		v.TopicFilters = append(v.TopicFilters, page.Subscriptions[i].Filter)
	}
	slices.Sort(v.TopicFilters)
	return v
}

func (h *Handler) comqttConfig(w http.ResponseWriter, _ *http.Request) {
	if h.options.Config != nil {
		writeJSON(w, h.options.Config())
		return
	}
	o := h.server.Options()
	o.Logger = nil
	writeJSON(w, o)
}

func (h *Handler) comqttClients(w http.ResponseWriter, r *http.Request) {
	p := comqttPages(r)
	got, err := h.sessions(r.Context(), mqtt.SessionQuery{
		Order: mqtt.SessionsByClientID, Offset: p.offset(), Limit: p.size, Search: r.URL.Query().Get("search"),
	})
	if err != nil {
		comqttError(w, listingStatus(err), err.Error())
		return
	}
	items := make([]comqttClientItem, len(got.Sessions))
	for i := range got.Sessions {
		items[i] = h.comqttItem(&got.Sessions[i])
	}
	writeJSON(w, comqttPage[comqttClientItem]{items, got.Total, p.page, p.size})
}

// comqttPage is a page of a list.
type comqttPage[T any] struct {
	Items    []T `json:"items"`
	Total    int `json:"total"`
	Page     int `json:"page"`
	PageSize int `json:"page_size"`
}

func comqttPages(r *http.Request) gmqttPages {
	p := readPages(r)
	if size := queryInt(r, "page_size"); size > 0 {
		p.size = min(size, 100)
	}
	return p
}

func (h *Handler) comqttClient(w http.ResponseWriter, r *http.Request) {
	info, ok := h.server.Session(r.PathValue("id"))
	if !ok {
		comqttError(w, http.StatusNotFound, mqtt.ErrNoSession.Error())
		return
	}
	writeJSON(w, h.comqttItem(&info))
}

func (h *Handler) comqttDisconnect(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	addAudit(r.Context(), slog.String("client_id", id))
	err := h.server.Disconnect(id, packets.ErrAdministrativeAction, "")
	if errors.Is(err, mqtt.ErrNoSession) || errors.Is(err, mqtt.ErrNotConnected) {
		comqttError(w, http.StatusNotFound, err.Error())
		return
	}
	if err != nil {
		comqttError(w, http.StatusInternalServerError, err.Error())
		return
	}
	writeJSON(w, map[string]string{"id": id})
}

func (h *Handler) comqttDeleteRetained(w http.ResponseWriter, r *http.Request) {
	topic := r.PathValue("topic")
	addAudit(r.Context(), slog.String("topic", topic))
	cleared, err := h.server.ClearRetained(topic)
	switch {
	case err != nil:
		comqttError(w, http.StatusBadRequest, err.Error())
	case !cleared:
		comqttError(w, http.StatusNotFound, "this topic has no retained message")
	default:
		writeJSON(w, map[string]string{"topic": topic})
	}
}

// comqttPublish is the body of POST message.
type comqttPublish struct {
	TopicName string `json:"topic_name"`
	Payload   string `json:"payload"`
	Retain    bool   `json:"retain"`
	QoS       byte   `json:"qos"`
}

func (h *Handler) comqttMessage(w http.ResponseWriter, r *http.Request) {
	m, err := readComqttMessage(http.MaxBytesReader(w, r.Body, maximumMessageBody))
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		comqttError(w, http.StatusRequestEntityTooLarge, "the message is too large")
		return
	}
	if err == nil {
		addAudit(r.Context(), slog.String("topic", m.TopicName))
		err = h.server.PublishExternal(&packets.Publish{Topic: m.TopicName, Payload: []byte(m.Payload), Retain: m.Retain, QoS: m.QoS})
	}
	if err != nil {
		comqttError(w, http.StatusBadRequest, err.Error())
		return
	}
	writeJSON(w, m)
}

func comqttError(w http.ResponseWriter, status int, text string) {
	b, err := json.Marshal(text)
	if err != nil {
		b = []byte(`""`) // cannot happen: strings always encode
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(b) // the client is gone, so there is nobody to report the error to
}
