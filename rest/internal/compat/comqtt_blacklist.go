package compat

import (
	"context"
	"errors"
	"net/http"
)

// Blacklist manages the bans whose only criterion is a client identifier. Add and Remove return
// ErrNoBans if the server has no ban list.
type Blacklist interface {
	List() (clientIDs []string)
	Add(ctx context.Context, clientID string) error
	Remove(ctx context.Context, clientID string) (found bool, err error)
}

// ErrNoBans is the error of a Blacklist on a server without a ban list.
var ErrNoBans = errors.New("this server has no ban list")

// comqttBlacklist registers comqtt's blacklist routes. They map to bans, permanent or temporary, whose only
// criterion is the client identifier.
func (h *handlers) comqttBlacklist(at string) {
	h.Handle("GET "+at+"/blacklist", scopeInspect, h.comqttBlacklisted)
	h.Handle("POST "+at+"/blacklist/{id}", scopeAdmin, h.comqttBan)
	h.Handle("DELETE "+at+"/blacklist/{id}", scopeAdmin, h.comqttUnban)
}

func (h *handlers) comqttBlacklisted(w http.ResponseWriter, _ *http.Request) {
	h.writeJSON(w, append([]string{}, h.Blacklist.List()...))
}

func (h *handlers) comqttBan(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	if err := h.Blacklist.Add(r.Context(), id); err != nil {
		comqttError(w, blacklistStatus(err), err.Error())
		return
	}
	h.writeJSON(w, id)
}

// comqttUnban removes a ban. As in comqtt, the response is empty if there was none.
func (h *handlers) comqttUnban(w http.ResponseWriter, r *http.Request) {
	id := r.PathValue("id")
	found, err := h.Blacklist.Remove(r.Context(), id)
	if err != nil {
		comqttError(w, blacklistStatus(err), err.Error())
		return
	}
	if found {
		h.writeJSON(w, id)
	}
}

func blacklistStatus(err error) int {
	if errors.Is(err, ErrNoBans) {
		return http.StatusNotImplemented
	}
	return http.StatusInternalServerError
}
