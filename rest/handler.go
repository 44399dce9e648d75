package rest

import (
	"bytes"
	"cmp"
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
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/browse"
	"github.com/linnetmq/linnet/rest/internal/compat"
	"github.com/linnetmq/linnet/rest/internal/recorder"
	"github.com/linnetmq/linnet/rest/internal/scan"
	"github.com/linnetmq/linnet/rest/internal/traffic"
)

// Handler serves the API. Create one with New, and call Close when done.
type Handler struct {
	server  *mqtt.Server
	options Options
	log     *slog.Logger

	credentials *credentials
	throttle    *ratelimit.Counter[throttleKey] // failed logins
	origins     *http.CrossOriginProtection
	auditor     *auditor

	tenantRequests tenantRequests
	tenantLogins   *tenantLogins

	mux     *http.ServeMux
	routed  http.Handler // mux, with compression
	api     huma.API
	node    *nodeAPI
	streams *streamAPI

	events   *clientEvents
	recorder *recorder.Recorder
	traffic  *traffic.Monitor
	browser  *browse.Browser
	scans    *scan.Limiter

	cancel context.CancelFunc // terminates streams, backups and the recorder
	once   sync.Once
	tasks  sync.WaitGroup
}

// New returns a Handler. It observes the server through a hook, which Close removes. It persists recorded
// statistics, changes and connections in the server's Notebook "history", so a server should have only one
// handler at a time.
func New(o Options) (*Handler, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	h := &Handler{
		server: o.Server, options: o, log: o.Logger, credentials: newCredentials(&o), throttle: newThrottle(),
		origins: http.NewCrossOriginProtection(), mux: http.NewServeMux(),
		scans: scan.NewLimiter(o.Server), traffic: traffic.NewMonitor(o.Server), cancel: cancel,
	}
	h.recorder = recorder.New(recorder.Options{
		Server: o.Server, Logger: o.Logger, AuditFile: o.AuditFile, DiskFree: o.DiskFree, OnSample: h.traffic.Tick, TenantOfUser: o.TenantOfUser,
	})
	h.browser = browse.New(o.Server, h.traffic)
	h.events = newClientEvents(h.recorder)
	h.auditor = &auditor{log: cmp.Or(o.Audit, o.Logger), recorder: h.recorder, remoteAddr: h.remoteAddr}
	h.node = &nodeAPI{server: o.Server, options: &h.options, done: ctx.Done()}
	h.streams = &streamAPI{
		server: o.Server, log: o.Logger, keys: o.Keys, payloads: o.Payloads, explain: o.Explain, connect: o.Connect,
		events: h.events, auditor: h.auditor, done: ctx.Done(),
	}
	h.tenantLogins = newTenantLogins(&h.options)
	h.routes()
	var err error
	if h.routed, err = compressed(h.mux); err == nil {
		err = h.server.AddHook(h.events, nil)
	}
	if err != nil {
		cancel()
		return nil, fmt.Errorf("rest: %w", err)
	}
	h.reconcileKeys()
	h.registerTenantResources()
	if observe := o.OnFailedHandshake; observe != nil {
		observe(h.recorder.HandshakeFailed)
	}
	h.tasks.Go(func() {
		if serving := o.Serving; serving != nil {
			select {
			case <-serving:
			case <-ctx.Done(): // Run still loads what Close will save
			}
		}
		h.recorder.Run(ctx)
	})
	return h, nil
}

// Close terminates all streams and backups, stops observing the server, and persists the recorded data. Call
// it before the server shuts down. Later requests are still served, but their streams close immediately.
func (h *Handler) Close() {
	h.once.Do(func() {
		h.cancel()
		h.tasks.Wait()
		h.browser.Close()
		_ = h.server.RemoveHook(h.events) // a closed server has already removed it
		h.recorder.Close()
	})
}

func (h *Handler) routes() {
	h.mux.HandleFunc("GET /healthz", h.node.healthz)
	h.mux.HandleFunc("GET /readyz", h.node.readyz)
	if h.options.Metrics != nil {
		h.mux.Handle("GET /metrics", h.requireScope(apitypes.ScopeMetrics, h.options.Metrics.ServeHTTP))
	}
	if h.options.Profiles != nil {
		h.mux.Handle(profilePath, h.requireScope(apitypes.ScopeAdmin, h.options.Profiles.ServeHTTP))
	}
	h.mux.HandleFunc("GET /api/v1/try", h.streams.serveTry)
	compat.Register(compat.Options{
		Server: h.server, Scans: h.scans, Blacklist: blacklist{h.options.Bans}, Config: h.options.Config, MaximumBody: maximumMessageBody,
		Audit: addAudit, WriteText: writeText,
		Handle: func(pattern, scope string, handler http.HandlerFunc) {
			h.mux.HandleFunc(pattern, h.requireScope(apitypes.Scope(scope), handler))
		},
	})
	h.registerV1()
}

// profilePath is the URL prefix of Options.Profiles.
const profilePath = "/debug/pprof/"

// isPublicPath reports whether a path needs no login.
func isPublicPath(path string) bool { return path == "/healthz" || path == "/readyz" }

// standbyPaths are served even while Options.Away is set.
var standbyPaths = []string{"/api/v1/health", "/api/v1/cluster"}

// isV1Path reports whether errors on a path are sent as problem documents.
func isV1Path(path string) bool { return strings.HasPrefix(path, "/api/") }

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
	header.Set(apitypes.ConfirmHeader, apitypes.ConfirmEffects)
	who, rec := &identity{}, &auditRecord{}
	defer h.recoverPanic(out, r)
	defer func() { h.auditor.logRequest(r, rec, who, out.code(), began) }()
	if refusal := h.authenticate(out, r, &who); refusal != nil {
		writeError(out, r, refusal)
		return
	}
	out.unlimited = isChange(r) || strings.HasPrefix(r.URL.Path, profilePath)
	if h.options.Away != "" && !isPublicPath(r.URL.Path) && (who.tenant != "" || !slices.Contains(standbyPaths, r.URL.Path)) {
		why := h.options.Away + `; see "linnet cluster status" or /api/v1/cluster for details`
		if who.tenant != "" { // the reason may name nodes
			why = "the broker is temporarily unavailable"
		}
		header.Set("Retry-After", "1")
		writeError(out, r, &httpError{http.StatusServiceUnavailable, why})
		return
	}
	ctx := context.WithValue(withIdentity(r.Context(), who), auditKey, rec)
	r = r.WithContext(ctx)
	_, pattern := h.mux.Handler(r)
	if pattern == "" && isV1Path(r.URL.Path) {
		writeError(out, r, h.noRoute(out, r))
		return
	}
	if who.tenant != "" {
		h.serveConfined(out, r, who, pattern)
		return
	}
	h.serveRouted(out, r, who)
}

// outdateListings makes shared listings show the effect of a request that has been handled.
func (h *Handler) outdateListings(r *http.Request) {
	if isChange(r) && !(&apitypes.Change{Path: r.URL.Path}).Publishes() {
		h.scans.RecordChange()
	}
}

// httpError is an error response.
type httpError struct {
	status int
	text   string
}

// authenticate checks a request's credentials, origin and content type. It returns nil if the request may
// proceed.
func (h *Handler) authenticate(w http.ResponseWriter, r *http.Request, who **identity) *httpError {
	if isPublicPath(r.URL.Path) {
		return nil
	}
	found, refusal := h.caller(w, r)
	if refusal != nil {
		return refusal
	}
	*who = found
	if err := h.origins.Check(r); err != nil {
		return &httpError{http.StatusForbidden, "cross-site requests may not make changes"}
	}
	if isV1Path(r.URL.Path) && isChange(r) && r.ContentLength != 0 && !allowedContentType(r) {
		return &httpError{http.StatusUnsupportedMediaType, "the body must have Content-Type application/json or application/x-ndjson"}
	}
	return nil
}

// caller returns the identity behind a request, or the response that refuses it. Single sign-on takes precedence
// over a password, because a proxy may forward the credentials of its own login prompt.
func (h *Handler) caller(w http.ResponseWriter, r *http.Request) (*identity, *httpError) {
	user, err := h.externalUser(r)
	if who := h.externalIdentity(user); who != nil {
		return who, nil
	}
	switch who, wait := h.identify(r); {
	case who != nil:
		return who, nil
	case wait > 0:
		w.Header().Set("Retry-After", strconv.Itoa(retryAfter(wait)))
		return nil, &httpError{http.StatusTooManyRequests, "too many login attempts for this username from this address; API keys are still accepted"}
	case user != nil:
		h.auditor.recordFailedLogin(r, user.Name, http.StatusForbidden)
		return nil, &httpError{http.StatusForbidden, errNoScopes.Error()}
	case err != nil:
		w.Header().Add("WWW-Authenticate", `Bearer error="invalid_token"`) // RFC 6750, section 3
		return nil, &httpError{http.StatusUnauthorized, err.Error()}
	case !fromScript(r):
		w.Header().Add("WWW-Authenticate", `Basic realm="Authorization Required"`)
	}
	if r.URL.Path == "/metrics" {
		return nil, &httpError{http.StatusUnauthorized, "send an API key as a bearer token; to create one, run linnet keys add prometheus --scope metrics\n"}
	}
	return nil, &httpError{http.StatusUnauthorized, ""}
}

// fromScript reports whether the request comes from a page's script, such as the dashboard's. A challenge
// would make the browser open its own login dialog over that page.
func fromScript(r *http.Request) bool {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode != "navigate"
	}
	// Browsers omit Sec-Fetch-Mode on unencrypted pages.
	return strings.Contains(r.Header.Get("Cookie"), "linnet_") && !strings.Contains(r.Header.Get("Accept"), "text/html")
}

// identify returns the identity behind a request's credentials, or nil if they are invalid. A positive wait
// means that the caller is throttled after too many failures.
func (h *Handler) identify(r *http.Request) (who *identity, wait time.Duration) {
	if l := attachedLogin(r); l != nil {
		if !l.Valid() {
			return nil, 0
		}
		return l.who, 0
	}
	name, _, _ := r.BasicAuth() // "" with a token
	from := throttleKeyOf(addrOf(h.remoteAddr(r)), name)
	who = h.credentials.verify(r, func() bool { return h.throttle.Wait(from, time.Now()) > 0 })
	if who == nil || who.guessable { // random secrets cannot be guessed, so they work even from a throttled address
		if wait := h.throttle.Wait(from, time.Now()); wait > 0 {
			return nil, wait
		}
	}
	if who == nil && hasCredentials(r) {
		h.throttle.Add(from, 1, time.Now())
	}
	return who, 0
}

// retryAfter rounds a wait up to whole seconds.
func retryAfter(wait time.Duration) int { return int(wait/time.Second) + 1 }

// allowedContentType reports whether the body has a type that the API accepts. An HTML form cannot send any
// of these.
func allowedContentType(r *http.Request) bool {
	kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return err == nil && (kind == "application/json" || kind == ndjson || kind == octets && r.URL.Path == "/api/v1/retained/import" ||
		(kind == "text/csv" || kind == "text/x-passwd") && r.URL.Path == "/api/v1/user-database/import")
}

// remoteAddr returns the address of a request's client.
func (h *Handler) remoteAddr(r *http.Request) string {
	if h.options.From != nil {
		return h.options.From(r)
	}
	return r.RemoteAddr
}

// addrOf parses an address with or without a port. It returns the zero Addr if that fails.
func addrOf(text string) netip.Addr {
	if ap, err := netip.ParseAddrPort(text); err == nil {
		return ap.Addr()
	}
	addr, _ := netip.ParseAddr(text) // the zero Addr on error
	return addr
}

// requireScope wraps a handler so that it rejects callers without the given scope.
func (h *Handler) requireScope(scope apitypes.Scope, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !identityOf(r.Context()).may(scope) {
			writeError(w, r, &httpError{http.StatusForbidden, missingScope(scope)})
			return
		}
		next(w, r)
	}
}

func missingScope(scope apitypes.Scope) string {
	return "this request requires the scope " + string(scope)
}

// noRoute asks the mux why no route matches, and returns the error for a problem document.
func (h *Handler) noRoute(w http.ResponseWriter, r *http.Request) *httpError {
	probe := &headerRecorder{header: make(http.Header)}
	h.mux.ServeHTTP(probe, r)
	if allow := probe.header.Get("Allow"); allow != "" {
		w.Header().Set("Allow", allow)
		return &httpError{http.StatusMethodNotAllowed, "method not allowed; this path supports " + allow}
	}
	w.Header().Set(apitypes.CodeHeader, apitypes.CodeUnknownPath)
	return &httpError{http.StatusNotFound, "unknown path; see /api/v1/openapi.json for the available paths"}
}

// problem is an error in the format of RFC 9457.
type problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail,omitempty"`
}

// writeError sends a problem document, or plain text on routes outside /api/.
func writeError(w http.ResponseWriter, r *http.Request, why *httpError) {
	if !isV1Path(r.URL.Path) {
		writeText(w, why.status, why.text)
		return
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(problem{http.StatusText(why.status), why.status, why.text}); err != nil {
		writeText(w, why.status, why.text) // cannot happen: a problem always encodes
		return
	}
	w.Header().Set("Content-Type", "application/problem+json")
	w.WriteHeader(why.status)
	_, _ = w.Write(b.Bytes()) // the client is gone, so there is nobody to report the error to
}

// writeText sends a plain text response, as gmqtt does.
func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(textfile.Excerpt(text, maximumErrorBytes))) // the client is gone, so there is nobody to report the error to
}

// recoverPanic turns a panic into an error response that does not reveal the stack.
func (h *Handler) recoverPanic(w *response, r *http.Request) {
	p := recover()
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler { //nolint:errorlint,err113 // recover returns the very value
		panic(p)
	}
	err := logPanic(h.log, r, p)
	if w.status == 0 {
		writeError(w, r, &httpError{http.StatusInternalServerError, err.Error()})
	}
}

// errInternal is the error that callers see after a panic.
var errInternal = errors.New("internal server error; see the server's log")

// logPanic logs a recovered panic with its stack, and returns errInternal.
func logPanic(log *slog.Logger, r *http.Request, p any) error {
	log.Error("panic in the management api", "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
	return errInternal
}

// responseTimeout is how long a client may take to read a response, or one chunk of a streamed response.
const responseTimeout = 30 * time.Second

// response is a ResponseWriter that records the status. Its write deadline starts with the first write, so
// the caller gets the result however long the work took.
type response struct {
	http.ResponseWriter
	status    int
	unlimited bool // no write deadline; set for changes, which a client would repeat without a response, and for profiles, which have their own duration
}

// WriteHeader records and sends the status.
func (w *response) WriteHeader(status int) {
	if w.status >= http.StatusOK { // huma reports an error if it cannot write a body, as when the caller has gone
		return
	}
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
			end = time.Now().Add(responseTimeout)
		}
		_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(end) // fails only if the writer has no deadlines
	}
}

// Unwrap gives http.ResponseController access to the underlying writer.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *response) code() int {
	if w.status == 0 {
		return http.StatusOK
	}
	return w.status
}

// headerRecorder is a ResponseWriter that keeps only the header.
type headerRecorder struct{ header http.Header }

// Header returns the header.
func (d *headerRecorder) Header() http.Header { return d.header }

// Write discards the body.
func (d *headerRecorder) Write(b []byte) (int, error) { return len(b), nil }

// WriteHeader discards the status.
func (d *headerRecorder) WriteHeader(int) {}
