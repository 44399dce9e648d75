package rest

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"
)

// MemberHeader names, in a request, the member that is to answer it.
const MemberHeader = "Linnet-Member"

// MemberOnlyHeader names, in the response to a change, the member that it applies to. Members do not share users, bans,
// API keys and other settings, and each acts only on its own sessions.
const MemberOnlyHeader = "Linnet-Member-Only"

// memberOnlyPaths are the paths under which a change applies to one member only. Calls that obviously address one process,
// such as a restart or a backup, are not among them.
var memberOnlyPaths = []string{
	"/api/v1/users", "/api/v1/bans", "/api/v1/keys", "/api/v1/clients", "/api/v1/delayed", "/api/v1/config", "/api/v1/bridges",
	"/api/v1/topics/watched", "/api/v1/log-level",
	"/api/v1/mqtt/blacklist", "/api/v1/mqtt/clients", // comqtt's routes
	"/subscribe", "/unsubscribe", // gmqtt's routes
}

// markLocalChange sets MemberOnlyHeader if this broker is a member and the request changes nothing at the others.
func (h *Handler) markLocalChange(header http.Header, r *http.Request) {
	under := func(path string) bool { return r.URL.Path == path || strings.HasPrefix(r.URL.Path, path+"/") }
	if name := h.ownName(); name != "" && changes(r) && slices.ContainsFunc(memberOnlyPaths, under) {
		header.Set(MemberOnlyHeader, name)
	}
}

// MemberQuestion is a GET request that one member passes on to another.
type MemberQuestion struct {
	URI    string `json:"uri"`
	Accept string `json:"accept,omitempty"`
	Scope  Scope  `json:"scope"` // of whoever asks; more than ScopeRead is never granted
	// Who says for the log who asks, and at which member.
	Who string `json:"who,omitempty"`
	// Alone has the member answer for itself, where it would else ask all the others.
	Alone bool `json:"alone,omitempty"`
}

// ErrNoMember is returned for a name that is not that of another member.
var ErrNoMember = errors.New("there is no member with this name: /api/v1/members lists them")

// isForOther reports whether a request names a member other than this one.
func (h *Handler) isForOther(r *http.Request) bool {
	name := r.Header.Get(MemberHeader)
	return name != "" && (h.options.Members == nil || h.options.Members().Member != name)
}

// askMember has another member answer a request. Changes are not passed on: they belong in the audit log
// of the member that makes them, under a login that it knows.
func (h *Handler) askMember(w *response, r *http.Request, who *identity) {
	q := h.questionOf(who, r.URL.RequestURI())
	q.Accept = r.Header.Get("Accept")
	if r.Method != http.MethodGet {
		h.refuse(w, r, &refusal{http.StatusForbidden, "only questions are passed on to another member: make changes at its own management API"})
		return
	}
	member, err := r.Header.Get(MemberHeader), ErrNoMember
	if h.options.AskMember != nil {
		err = h.options.AskMember(r.Context(), member, q, &passedAnswer{w, func() bool { return h.options.Keys.holds(who) }})
	}
	switch {
	case err == nil:
	case w.status != 0:
		panic(http.ErrAbortHandler) // so that the client does not take a part for the whole
	case errors.Is(err, ErrNoMember):
		h.refuse(w, r, &refusal{http.StatusNotFound, err.Error()})
	default:
		h.refuse(w, r, &refusal{http.StatusBadGateway, omission{Member: member, Reason: err.Error()}.text()})
	}
}

// questionOf returns a question as it is passed on.
func (h *Handler) questionOf(who *identity, uri string) MemberQuestion {
	return MemberQuestion{URI: uri, Scope: passedScope(who), Who: who.name + " at member " + h.ownName()}
}

// passedScope is what a login may read at other members; "": nothing.
func passedScope(who *identity) (most Scope) {
	for _, scope := range []Scope{ScopeMetrics, ScopeInspect, ScopeRead} {
		if who.may(scope) {
			most = scope
		}
	}
	return most
}

// passedAnswer sends each piece at once, as long as the login is valid: it may be a stream.
type passedAnswer struct {
	*response
	valid func() bool
}

// Write sends a part of the body.
func (w *passedAnswer) Write(b []byte) (int, error) {
	if !w.valid() {
		return 0, ErrNoSuchKey
	}
	control := http.NewResponseController(w.response)
	_ = control.SetWriteDeadline(time.Now().Add(answerPatience)) // an error means a writer without deadlines
	n, err := w.response.Write(b)
	if err == nil {
		err = control.Flush()
	}
	return n, err
}

// AnswerMember answers a question that another member has passed on. The caller knows that it is a member.
func (h *Handler) AnswerMember(ctx context.Context, q MemberQuestion, w http.ResponseWriter) {
	who := &identity{name: cmp.Or(q.Who, "another member"), alone: q.Alone}
	if ScopeRead.includes(q.Scope) {
		who.scopes = []Scope{q.Scope}
	}
	r, err := http.NewRequestWithContext(context.WithValue(withIdentity(ctx, who), auditKey, &auditRecord{}), http.MethodGet, q.URI, http.NoBody)
	if err != nil {
		plain(w, http.StatusBadRequest, err.Error())
		return
	}
	r.Header.Set("Accept", q.Accept)
	out := &response{ResponseWriter: w}
	defer h.guard(out, r)
	h.mux.ServeHTTP(out, r)
}
