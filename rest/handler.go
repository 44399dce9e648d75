package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"mime"
	"net/http"
	"net/netip"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
)

// Handler serves the API. Make one with New and end it with Close.
type Handler struct {
	server   *mqtt.Server
	options  Options
	log      *slog.Logger
	auditLog *slog.Logger
	login    *login
	throttle *ratelimit.Counter[throttled] // failed logins
	origins  *http.CrossOriginProtection
	mux      *http.ServeMux
	routed   http.Handler // mux, with compression
	api      huma.API
	life     *lifeEvents
	series   *series
	changed  *changeLog
	history  *history

	strangers strangers

	scans     *scans
	streams   atomic.Int64 // open now
	traces    atomic.Int64 // among them
	streamIDs atomic.Uint32

	done  <-chan struct{}    // closed by Close: streams end
	end   context.CancelFunc // closes it
	once  sync.Once
	tasks sync.WaitGroup
}

// New returns a Handler. It observes the server through a hook, which Close removes. The
// statistics, changes and connections it remembers are also kept in the server's Notebook
// "history", so a server should have one handler at a time.
func New(o Options) (*Handler, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	h := &Handler{
		server: o.Server, options: o, log: o.Logger, auditLog: o.Audit, login: newLogin(&o), throttle: newThrottle(),
		origins: http.NewCrossOriginProtection(), mux: http.NewServeMux(),
		life: newLifeEvents(), series: newSeries(o.Server), scans: newScans(), changed: newChangeLog(o.AuditFile),
		strangers: strangers{list: newJournal[strangerView]("login", recentKept)},
	}
	h.history = newHistory(o.Server, o.Logger,
		h.series.minutes, h.series.hours, h.changed, h.strangers.list, h.life.ended, h.life.refused, h.life.present, &h.life.visits)
	if h.auditLog == nil {
		h.auditLog = o.Logger
	}
	h.routes()
	var err error
	if h.routed, err = compressed(h.mux); err != nil {
		return nil, fmt.Errorf("rest: %w", err)
	}
	if err := h.server.AddHook(h.life, nil); err != nil {
		return nil, fmt.Errorf("rest: %w", err)
	}
	ctx, end := context.WithCancel(context.Background())
	h.done, h.end = ctx.Done(), end
	h.tasks.Go(func() { h.series.run(h.done, h.history.saveSoon) })
	h.tasks.Go(func() { h.history.run(ctx) })
	return h, nil
}

// Close ends all streams and backups, stops observing the server, and stores the history: call it
// before the server ends. Requests that come later are answered, but streams end at once.
func (h *Handler) Close() {
	h.once.Do(func() {
		h.end()
		h.tasks.Wait()
		_ = h.server.RemoveHook(h.life) // a closed server has already removed it
		h.series.close()
		h.life.present.stop()
		h.history.close()
	})
}

func (h *Handler) routes() {
	h.mux.HandleFunc("GET /healthz", h.healthz)
	h.mux.HandleFunc("GET /readyz", h.readyz)
	if h.options.Metrics != nil {
		h.mux.Handle("GET /metrics", h.needs(ScopeMetrics, h.options.Metrics.ServeHTTP))
	}
	if h.options.Profiles != nil {
		h.mux.Handle(profilePath, h.needs(ScopeAdmin, h.options.Profiles.ServeHTTP))
	}
	h.mux.HandleFunc("GET /api/v1/try", h.serveTry)
	h.gmqttRoutes()
	h.comqttRoutes()
	h.v1()
}

// profilePath is where Options.Profiles are.
const profilePath = "/debug/pprof/"

// open are the paths that need no login.
func open(path string) bool { return path == "/healthz" || path == "/readyz" }

// pathsAway are served even while Options.Away reports that the broker is not here.
var pathsAway = []string{"/api/v1/health", "/api/v1/cluster"}

// v1Path identifies the routes whose errors are problem documents.
func v1Path(path string) bool { return strings.HasPrefix(path, "/api/") }

// ServeHTTP answers one request: it authenticates the caller, refuses
// cross-site requests, handles the request and records changes in the audit
// log.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	out := &response{ResponseWriter: w}
	header := out.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	who, rec := &identity{}, &auditRecord{}
	defer h.guard(out, r)
	defer func() { h.note(r, rec, who, out.code(), began) }()
	if refusal := h.admit(out, r, &who); refusal != nil {
		h.refuse(out, r, refusal)
		return
	}
	out.unlimited = changes(r) || strings.HasPrefix(r.URL.Path, profilePath)
	if h.options.Away != "" && !open(r.URL.Path) && !slices.Contains(pathsAway, r.URL.Path) {
		header.Set("Retry-After", "1")
		h.refuse(out, r, &refusal{http.StatusServiceUnavailable, h.options.Away + `: "linnet cluster status" and /api/v1/cluster say more`})
		return
	}
	ctx := context.WithValue(withIdentity(r.Context(), who), auditKey, rec)
	r = r.WithContext(ctx)
	if _, pattern := h.mux.Handler(r); pattern == "" && v1Path(r.URL.Path) {
		h.refuse(out, r, h.noRoute(out, r))
		return
	}
	if h.isForOther(r) {
		h.askMember(out, r, who)
		return
	}
	h.markLocalChange(header, r)
	h.routed.ServeHTTP(out, r)
}

// refusal is an answer other than what was asked for.
type refusal struct {
	status int
	text   string
}

// admit says why a request is not carried out, nil if it is.
func (h *Handler) admit(w http.ResponseWriter, r *http.Request, who **identity) *refusal {
	if open(r.URL.Path) && r.Header.Get(MemberHeader) == "" { // strangers get no names or addresses of members
		return nil
	}
	found, wait := h.identify(r)
	if wait > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(retryAfter(wait)))
		return &refusal{http.StatusTooManyRequests, "too many attempts to log in with this name from this address; an API key is still accepted"}
	}
	if found == nil {
		if !fromPage(r) {
			w.Header().Add("WWW-Authenticate", `Basic realm="Authorization Required"`)
		}
		return &refusal{http.StatusUnauthorized, ""}
	}
	*who = found
	if err := h.origins.Check(r); err != nil {
		return &refusal{http.StatusForbidden, "cross-site requests may not make changes"}
	}
	if v1Path(r.URL.Path) && changes(r) && r.ContentLength != 0 && !knownContent(r) {
		return &refusal{http.StatusUnsupportedMediaType, "the body must have Content-Type application/json or application/x-ndjson"}
	}
	return nil
}

// fromPage reports whether the request comes from a page's script, such as the
// dashboard's. A challenge would make the browser open its own login dialog over
// that page.
func fromPage(r *http.Request) bool {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode != "navigate"
	}
	// Browsers leave that out where the page is not encrypted.
	return strings.Contains(r.Header.Get("Cookie"), "linnet_") && !strings.Contains(r.Header.Get("Accept"), "text/html")
}

// identify authenticates a request; it returns nil if that fails. A wait above
// 0 means that the caller has failed too often.
func (h *Handler) identify(r *http.Request) (who *identity, wait time.Duration) {
	if l := rememberedLogin(r); l != nil {
		if !l.Valid() {
			return nil, 0
		}
		return l.who, 0
	}
	name, _, _ := r.BasicAuth() // "" with a token
	from := throttledOf(addrOf(h.from(r)), name)
	who = h.login.who(r)
	if who == nil || who.guessable { // otherwise it was not guessed, whatever others try from this address
		if wait := h.throttle.Wait(from, time.Now()); wait > 0 {
			return nil, wait
		}
	}
	if who == nil && sentLogin(r) {
		h.throttle.Add(from, 1, time.Now())
	}
	return who, 0
}

// retryAfter is a wait in whole seconds.
func retryAfter(wait time.Duration) int { return int(wait/time.Second) + 1 }

// knownContent reports whether the body has a type which no form of a web page sends.
func knownContent(r *http.Request) bool {
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return err == nil && (kind == "application/json" || kind == ndjson || kind == octets && r.URL.Path == "/api/v1/retained/import")
}

// from returns the address of a request's client.
func (h *Handler) from(r *http.Request) string {
	if h.options.From != nil {
		return h.options.From(r)
	}
	return r.RemoteAddr
}

// addrOf reads an address with or without a port; it is not valid where there is none.
func addrOf(text string) netip.Addr {
	if ap, err := netip.ParseAddrPort(text); err == nil {
		return ap.Addr()
	}
	addr, _ := netip.ParseAddr(text) // the zero Addr otherwise
	return addr
}

// needs wraps a handler that needs a scope.
func (h *Handler) needs(scope Scope, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !identityOf(r.Context()).may(scope) {
			h.refuse(w, r, &refusal{http.StatusForbidden, needsScope(scope)})
			return
		}
		next(w, r)
	}
}

func needsScope(scope Scope) string { return "this needs the scope " + string(scope) }

// noRoute asks the mux why no route fits, for a problem document.
func (h *Handler) noRoute(w http.ResponseWriter, r *http.Request) *refusal {
	probe := &discard{header: make(http.Header)}
	h.mux.ServeHTTP(probe, r)
	if allow := probe.header.Get("Allow"); allow != "" {
		w.Header().Set("Allow", allow)
		return &refusal{http.StatusMethodNotAllowed, "this path has the methods " + allow}
	}
	return &refusal{http.StatusNotFound, "there is no such path; /api/v1/openapi.json lists them"}
}

// problem is an error in the format of RFC 9457.
type problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail,omitempty"`
}

// refuse answers with a problem document, or with plain text on old routes.
func (h *Handler) refuse(w http.ResponseWriter, r *http.Request, why *refusal) {
	if !v1Path(r.URL.Path) {
		plain(w, why.status, why.text)
		return
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(problem{http.StatusText(why.status), why.status, why.text}); err != nil {
		plain(w, why.status, why.text) // it always has an encoding
		return
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(why.status)
	_, _ = w.Write(b.Bytes()) // the client is gone, so there is nobody to report the error to
}

// plain answers with text, as gmqtt does.
func plain(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(textfile.Excerpt(text, mostErrorBytes))) // the client is gone, so there is nobody to report the error to
}

// guard answers after a panic, without revealing the stack.
func (h *Handler) guard(w *response, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler { //nolint:errorlint,err113 // recover returns the very value
		panic(p)
	}
	err := h.panicked(r, p)
	if w.status == 0 {
		h.refuse(w, r, &refusal{http.StatusInternalServerError, err.Error()})
	}
}

// errFault is what strangers are told of a panic.
var errFault = errors.New("internal server error; see the server's log")

// panicked logs what recover returned, with the stack, and returns errFault.
func (h *Handler) panicked(r *http.Request, p any) error {
	h.log.Error("panic in the management api", "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
	return errFault
}

// answerPatience is how long a reader may take for an answer, or for a piece of one of
// unknown length.
const answerPatience = 30 * time.Second

// response remembers the status it was given. The time for an answer starts when writing
// begins, however long the work took, so the caller learns the outcome.
type response struct {
	http.ResponseWriter
	status    int
	unlimited bool // after a change: a program that gets no answer would repeat it; and for profiles, which say how long they take
}

// WriteHeader notes and sends the status.
func (w *response) WriteHeader(status int) {
	w.begin(status)
	w.ResponseWriter.WriteHeader(status)
}

// Write sends a part of the body.
func (w *response) Write(b []byte) (int, error) {
	w.begin(http.StatusOK)
	return w.ResponseWriter.Write(b)
}

func (w *response) begin(status int) {
	if w.status == 0 {
		w.status = status
		var end time.Time
		if !w.unlimited {
			end = time.Now().Add(answerPatience)
		}
		_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(end) // an error means a writer without deadlines
	}
}

// Unwrap lets http.ResponseController find what the writer can do.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *response) code() int {
	if w.status == 0 {
		return http.StatusOK
	}
	return w.status
}

// discard is a response writer that keeps only the header.
type discard struct{ header http.Header }

// Header returns the header.
func (d *discard) Header() http.Header { return d.header }

// Write takes the body.
func (d *discard) Write(b []byte) (int, error) { return len(b), nil }

// WriteHeader takes the status.
func (d *discard) WriteHeader(int) {}
