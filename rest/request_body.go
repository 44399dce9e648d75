package rest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
)

// Estimates of the memory that a request needs.
const (
	memoryPerByte  = 4   // the buffer as it grows, the values for validation, and the decoded input
	memoryPerValue = 256 // see maximumValues
	// freeRequestMemory is not charged, so that the API can be used to fix a memory shortage. Like the packets that are not
	// charged, it amounts to 64 KiB.
	freeRequestMemory = memoryPerByte * 64 << 10
)

// serveRouted passes a request to its route. Its body is charged to the memory budget and to the caller's tenant, and can be
// read only while the login is valid.
func (h *Handler) serveRouted(w *response, r *http.Request, who *identity) {
	defer h.outdateListings(r)
	if r.Body == nil || r.ContentLength == 0 || !isChange(r) {
		h.routed.ServeHTTP(w, r)
		return
	}
	b := &requestBody{ReadCloser: r.Body, server: h.server, keys: h.options.Keys, who: who, streamed: strings.HasSuffix(r.URL.Path, "/import")}
	if !b.streamed {
		b.declared = min(r.ContentLength, maximumBulkBody)
	}
	defer func() { h.server.ReleaseMemory(who.view.tenant, b.reserved) }()
	r.Body = b // ServeHTTP has copied the request
	if h.routed.ServeHTTP(&refusableResponse{w, b}, r); b.refusal != nil && w.status == 0 {
		w.Header().Del("Content-Encoding")
		w.Header().Del("Content-Length")
		if b.refusal.status == http.StatusServiceUnavailable {
			w.Header().Set("Retry-After", "1")
		}
		if b.streamed {
			b.refusal.text += "; earlier lines may have been imported"
		}
		writeError(w, r, b.refusal)
	}
}

// requestBody reserves memory at the first Read, which is after the route has checked the caller's scope.
type requestBody struct {
	io.ReadCloser
	server   *mqtt.Server
	keys     *Keys
	who      *identity
	declared int64 // the Content-Length, if it is known and the whole body is held
	streamed bool  // an import, which holds only some lines at a time

	reserved          int64
	size, values      int64 // what was read so far; of the current line, if streamed
	inString, escaped bool
	refusal           *httpError
}

// Read fails once the body is refused.
func (b *requestBody) Read(p []byte) (n int, err error) {
	if b.reserve(); b.refusal == nil {
		n, err = b.ReadCloser.Read(p)
		b.count(p[:n])
		b.reserve()
	}
	switch {
	case b.refusal != nil:
	case !b.who.view.active():
		b.refusal = &httpError{http.StatusForbidden, errTenantInactive.Error()}
	case !b.keys.stillValid(b.who):
		b.refusal = &httpError{http.StatusUnauthorized, errKeyInvalid.Error()}
	default:
		return n, err
	}
	return 0, errors.New(b.refusal.text)
}

// count counts bytes and JSON values, like tooManyValues.
func (b *requestBody) count(data []byte) {
	for _, c := range data {
		switch b.size++; {
		case c == '\n' && b.streamed:
			b.reserve()
			b.size, b.values, b.inString, b.escaped = 0, 0, false, false
		case b.escaped:
			b.escaped = false
		case c == '"':
			b.inString = !b.inString
		case b.inString:
			b.escaped = c == '\\'
		case c == ',' || c == '[' || c == '{':
			b.values++
		}
	}
}

// reserve raises the reservation to what the body needs, or sets refusal.
func (b *requestBody) reserve() {
	needed := memoryPerByte*max(b.declared, b.size) + memoryPerValue*min(b.values, maximumValues)
	if b.refusal != nil || needed <= max(b.reserved, freeRequestMemory) {
		return
	}
	if b.server.ReserveMemory(b.who.view.tenant, needed-b.reserved) {
		b.reserved = needed
		return
	}
	b.refusal = &httpError{http.StatusServiceUnavailable, fmt.Sprintf("the memory budget has no room for this request, which needs about %d bytes; retry later, or send smaller requests", needed)}
	if needed > b.server.MemoryBudget()/2 {
		b.refusal = &httpError{http.StatusRequestEntityTooLarge, fmt.Sprintf("this request needs about %d bytes of memory, which is too much for the memory budget; send smaller requests", needed)}
	}
}

// refusableResponse discards a route's response once the body is refused. Routes report any failed read as a bad request or
// an internal error.
type refusableResponse struct {
	*response
	body *requestBody
}

// WriteHeader sends the status, unless the body is refused.
func (w *refusableResponse) WriteHeader(status int) {
	if w.body.refusal == nil {
		w.response.WriteHeader(status)
	}
}

// Write sends a part of the response, unless the body is refused.
func (w *refusableResponse) Write(b []byte) (int, error) {
	if w.body.refusal != nil && w.status == 0 {
		return len(b), nil
	}
	return w.response.Write(b)
}

// authorizedWriter fails once a login is no longer valid.
type authorizedWriter struct {
	io.Writer
	keys *Keys
	who  *identity
}

// Write sends a part of a long response.
func (w *authorizedWriter) Write(b []byte) (int, error) {
	if !w.keys.stillValid(w.who) {
		return 0, errKeyInvalid
	}
	return w.Writer.Write(b)
}
