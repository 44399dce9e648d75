package rest

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/apitypes"
)

// MemberHeader is the request header that names the member that should handle the request.
const MemberHeader = "Linnet-Member"

// MemberOnlyHeader is the response header that names the only member that a change applies to. Members do not
// share users, bans, API keys and other settings, and each acts only on its own sessions.
const MemberOnlyHeader = "Linnet-Member-Only"

// memberOnlyPaths are the paths under which a change applies to one member only. Calls that obviously address one process,
// such as a restart or a backup, are not among them.
var memberOnlyPaths = []string{
	"/api/v1/users", "/api/v1/bans", "/api/v1/keys", "/api/v1/clients", "/api/v1/delayed", "/api/v1/config", "/api/v1/bridges",
	"/api/v1/topics/watched", "/api/v1/log-level",
	"/api/v1/mqtt/blacklist", "/api/v1/mqtt/clients", // comqtt's routes
	"/subscribe", "/unsubscribe", // gmqtt's routes
}

// markLocalChange sets MemberOnlyHeader if this broker is a member and the request's change does not reach
// its peers.
func (ms *memberSet) markLocalChange(header http.Header, r *http.Request) {
	under := func(path string) bool { return r.URL.Path == path || strings.HasPrefix(r.URL.Path, path+"/") }
	if name := ms.name(); name != "" && isChange(r) && slices.ContainsFunc(memberOnlyPaths, under) {
		header.Set(MemberOnlyHeader, name)
	}
}

// MemberQuestion is a GET request that one member forwards to another.
type MemberQuestion struct {
	URI    string `json:"uri"`
	Accept string `json:"accept,omitempty"`
	Scope  Scope  `json:"scope"` // the caller's scope; more than ScopeRead is never granted
	// Who identifies the caller and the forwarding member, for the log.
	Who string `json:"who,omitempty"`
	// Alone makes the member respond only for itself, without querying its peers.
	Alone bool `json:"alone,omitempty"`
}

// ErrNoMember is returned for a name that is not that of another member.
var ErrNoMember = errors.New("no member with this name; see /api/v1/members")

// isForPeer reports whether a request is addressed to another member.
func (ms *memberSet) isForPeer(r *http.Request) bool {
	name := r.Header.Get(MemberHeader)
	return name != "" && (ms.state == nil || ms.state().Member != name)
}

// proxyToPeer forwards a request to another member. Changes are not forwarded, because they belong in the
// audit log of the member that makes them, under a login that it knows.
func (h *Handler) proxyToPeer(w *response, r *http.Request, who *identity) {
	q := h.members.questionOf(who, r.URL.RequestURI())
	q.Accept = r.Header.Get("Accept")
	if r.Method != http.MethodGet {
		writeError(w, r, &httpError{http.StatusForbidden, "only read requests are proxied to another member; use that member's management API to make changes"})
		return
	}
	member, err := r.Header.Get(MemberHeader), ErrNoMember
	if h.options.AskMember != nil {
		err = h.options.AskMember(r.Context(), member, q, &proxyWriter{w, func() bool { return h.options.Keys.stillValid(who) }})
	}
	switch {
	case err == nil:
	case w.status != 0:
		panic(http.ErrAbortHandler) // so that the client does not mistake a partial response for a complete one
	case errors.Is(err, ErrNoMember):
		writeError(w, r, &httpError{http.StatusNotFound, err.Error()})
	default:
		writeError(w, r, &httpError{http.StatusBadGateway, apitypes.Omission{Member: member, Reason: err.Error()}.String()})
	}
}

// questionOf builds the request that is forwarded to a peer.
func (ms *memberSet) questionOf(who *identity, uri string) MemberQuestion {
	return MemberQuestion{URI: uri, Scope: forwardedScope(who), Who: who.name + " at member " + ms.name()}
}

// forwardedScope returns the widest read scope of an identity, or "" if it has none.
func forwardedScope(who *identity) (limit Scope) {
	for _, scope := range []Scope{ScopeMetrics, ScopeInspect, ScopeRead} {
		if who.may(scope) {
			limit = scope
		}
	}
	return limit
}

// proxyWriter relays a peer's response, which may be a stream. It flushes every write, and fails once the
// login is no longer valid.
type proxyWriter struct {
	*response
	valid func() bool
}

// Write sends a part of the body.
func (w *proxyWriter) Write(b []byte) (int, error) {
	if !w.valid() {
		return 0, ErrNoSuchKey
	}
	control := http.NewResponseController(w.response)
	_ = control.SetWriteDeadline(time.Now().Add(responseTimeout)) // fails only if the writer has no deadlines
	n, err := w.response.Write(b)
	if err == nil {
		err = control.Flush()
	}
	return n, err
}

// AnswerMember handles a request that another member has forwarded. The caller must have authenticated that
// member.
func (h *Handler) AnswerMember(ctx context.Context, q MemberQuestion, w http.ResponseWriter) {
	who := &identity{name: cmp.Or(q.Who, "another member"), fromPeer: true, alone: q.Alone}
	if ScopeRead.includes(q.Scope) {
		who.scopes = []Scope{q.Scope}
	}
	r, err := http.NewRequestWithContext(context.WithValue(withIdentity(ctx, who), auditKey, &auditRecord{}), http.MethodGet, q.URI, http.NoBody)
	if err != nil {
		writeText(w, http.StatusBadRequest, err.Error())
		return
	}
	r.Header.Set("Accept", q.Accept)
	out := &response{ResponseWriter: w}
	defer h.recoverPanic(out, r)
	h.mux.ServeHTTP(out, r)
}
