package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// comqttRoutes registers the comqtt routes that have an equivalent here. As in comqtt, errors are JSON
// strings.
func (h *handlers) comqttRoutes() {
	const at = "/api/v1/mqtt"
	h.Handle("GET "+at+"/config", scopeAdmin, h.comqttConfig)
	h.Handle("GET "+at+"/stat/overall", scopeInspect, func(w http.ResponseWriter, _ *http.Request) { h.writeJSON(w, h.Server.Stats()) })
	h.Handle("GET "+at+"/stat/online", scopeInspect, func(w http.ResponseWriter, _ *http.Request) {
		h.writeJSON(w, h.Server.Stats().ClientsConnected)
	})
	h.Handle("GET "+at+"/clients", scopeInspect, h.comqttClients)
	h.Handle("GET "+at+"/clients/{id}", scopeInspect, h.comqttClient)
	h.Handle("POST "+at+"/clients/{id}/disconnect", scopeAdmin, h.comqttDisconnect)
	h.Handle("DELETE "+at+"/retained/{topic...}", scopeAdmin, h.comqttDeleteRetained)
	h.Handle("POST "+at+"/message", scopePublish, h.comqttMessage)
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

func (h *handlers) comqttItem(s *mqtt.SessionInfo) comqttClientItem {
	v := comqttClientItem{
		ID: s.ClientID, IP: s.Remote, Online: s.Connected, Username: s.Username, TopicFilters: []string{},
		ProtocolVersion: byte(s.Version), SessionClean: s.CleanStart, InflightCount: s.Inflight,
		BytesReceived: s.BytesReceived, BytesSent: s.BytesSent, KeepAlive: int(s.KeepAlive.Seconds()),
	}
	if !s.ConnectedAt.IsZero() {
		v.ConnectedAt = s.ConnectedAt.Unix()
	}
	page, err := h.Server.Subscriptions(mqtt.SubscriptionQuery{ClientID: s.ClientID, Limit: 1000})
	if err != nil {
		return v // fails only for an empty client identifier, which no session has
	}
	for i := range page.Subscriptions {
		v.TopicFilters = append(v.TopicFilters, page.Subscriptions[i].Filter)
	}
	slices.Sort(v.TopicFilters)
	return v
}

func (h *handlers) comqttConfig(w http.ResponseWriter, _ *http.Request) {
	if h.Config != nil {
		h.writeJSON(w, h.Config())
		return
	}
	o := h.Server.Options()
	o.Logger = nil
	h.writeJSON(w, o)
}

func (h *handlers) comqttClients(w http.ResponseWriter, r *http.Request) {
	p := comqttPages(r)
	got, err := h.Scans.Sessions(r.Context(), mqtt.SessionQuery{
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
	h.writeJSON(w, comqttPage[comqttClientItem]{items, got.Total, p.page, p.size})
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

func (h *handlers) comqttClient(w http.ResponseWriter, r *http.Request) {
	info, ok := h.Server.Session(r.PathValue("id"))
	if !ok {
		comqttError(w, http.StatusNotFound, mqtt.ErrNoSession.Error())
		return
	}
	h.writeJSON(w, h.comqttItem(&info))
}

func (h *handlers) comqttDisconnect(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	h.Audit(r.Context(), slog.String("client_id", id))
	err := h.Server.Disconnect(id, packets.ErrAdministrativeAction, "")
	if errors.Is(err, mqtt.ErrNoSession) || errors.Is(err, mqtt.ErrNotConnected) {
		comqttError(w, http.StatusNotFound, err.Error())
		return
	}
	if err != nil {
		comqttError(w, http.StatusInternalServerError, err.Error())
		return
	}
	h.writeJSON(w, map[string]string{"id": id})
}

func (h *handlers) comqttDeleteRetained(w http.ResponseWriter, r *http.Request) {
	topic := r.PathValue("topic")
	h.Audit(r.Context(), slog.String("topic", topic))
	cleared, err := h.Server.ClearRetained(topic)
	switch {
	case err != nil:
		comqttError(w, http.StatusBadRequest, err.Error())
	case !cleared:
		comqttError(w, http.StatusNotFound, "this topic has no retained message")
	default:
		h.writeJSON(w, map[string]string{"topic": topic})
	}
}

// comqttPublish is the body of POST message.
type comqttPublish struct {
	TopicName string `json:"topic_name"`
	Payload   string `json:"payload"`
	Retain    bool   `json:"retain"`
	QoS       byte   `json:"qos"`
}

func (h *handlers) comqttMessage(w http.ResponseWriter, r *http.Request) {
	m, err := readComqttMessage(http.MaxBytesReader(w, r.Body, h.MaximumBody))
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		comqttError(w, http.StatusRequestEntityTooLarge, "the message is too large")
		return
	}
	if err == nil {
		h.Audit(r.Context(), slog.String("topic", m.TopicName))
		err = h.Server.PublishExternal(&packets.Publish{Topic: m.TopicName, Payload: []byte(m.Payload), Retain: m.Retain, QoS: m.QoS})
	}
	if err != nil {
		comqttError(w, http.StatusBadRequest, err.Error())
		return
	}
	h.writeJSON(w, m)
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

// queryInt returns an integer query parameter, or 0 if it is missing or invalid.
func queryInt(r *http.Request, name string) int {
	n, err := strconv.Atoi(r.URL.Query().Get(name))
	if err != nil {
		return 0
	}
	return n
}

// readComqttMessage reads the body of comqtt's POST message.
func readComqttMessage(body io.Reader) (m comqttPublish, err error) {
	text, err := io.ReadAll(body)
	if err != nil {
		return m, fmt.Errorf("read the message: %w", err)
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return m, fmt.Errorf("the message is not valid JSON in the expected format: %w", err)
	}
	return m, nil
}
