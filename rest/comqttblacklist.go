package rest

import "net/http"

// comqttBlacklist registers comqtt's blacklist routes. They map to bans, permanent or temporary, whose only
// criterion is the client identifier.
func (h *Handler) comqttBlacklist(at string) {
	h.mux.HandleFunc("GET "+at+"/blacklist", h.requireScope(ScopeInspect, h.comqttBlacklisted))
	h.mux.HandleFunc("POST "+at+"/blacklist/{id}", h.requireScope(ScopeAdmin, h.comqttBan))
	h.mux.HandleFunc("DELETE "+at+"/blacklist/{id}", h.requireScope(ScopeAdmin, h.comqttUnban))
}

func (h *Handler) comqttBlacklisted(w http.ResponseWriter, _ *http.Request) {
	ids := []string{}
	if h.options.Bans != nil {
		for _, b := range h.options.Bans.List() {
			if b.ClientID != "" && b.Username == "" && b.Network == "" {
				ids = append(ids, b.ClientID)
			}
		}
	}
	writeJSON(w, ids)
}

func (h *Handler) comqttBan(w http.ResponseWriter, r *http.Request) {
	b := Ban{ClientID: r.PathValue("id")}
	auditBan(r.Context(), &b)
	if h.options.Bans == nil {
		comqttError(w, http.StatusNotImplemented, noBans)
		return
	}
	if err := h.options.Bans.Add(b); err != nil {
		comqttError(w, http.StatusInternalServerError, err.Error())
		return
	}
	writeJSON(w, b.ClientID)
}

// comqttUnban removes a ban. As in comqtt, the response is empty if there was none.
func (h *Handler) comqttUnban(w http.ResponseWriter, r *http.Request) {
	b := Ban{ClientID: r.PathValue("id")}
	auditBan(r.Context(), &b)
	if h.options.Bans == nil {
		comqttError(w, http.StatusNotImplemented, noBans)
		return
	}
	found, err := h.options.Bans.Remove(b)
	if err != nil {
		comqttError(w, http.StatusInternalServerError, err.Error())
		return
	}
	if found {
		writeJSON(w, b.ClientID)
	}
}
