package source

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"sync"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
)

// ReceiverOptions configures a Receiver. At least one of Header, Password and Signature is required, and a
// request must satisfy all that are set.
type ReceiverOptions struct {
	// Header holds the headers that requests must have, like "Authorization: Bearer" and a token.
	Header http.Header
	// Username and Password are for HTTP Basic authentication.
	Username, Password string
	// Signature, if not nil, requires requests to be signed.
	Signature *Signature
	// ID is the template for a request's idempotency key. A request that is repeated within a day succeeds,
	// but is not published again. If ID is "", or a request lacks one of its values, the request is published
	// each time.
	ID string
	// MaximumIDs is how many identifiers are stored per day; 0 means a million. Further requests on that day
	// are published each time.
	MaximumIDs int
	// MaximumSize limits the body in bytes, before and after gzip is decompressed; 0 means 1 MiB.
	MaximumSize int64
}

// Receiver is the Origin for incoming webhooks: HTTP requests from other services. Mount its Source on an
// HTTP server. The response is 200 once the message is stored, or 503 if the request should be retried.
//
// Templates may use ${payload}, the body; ${header.name}, ${query.name} and ${form.name}, whose names are
// case-insensitive; and ${at}.
type Receiver struct {
	auth    *authenticator
	id      *strictTemplate // nil if there is none
	maximum int64
	slots   ratelimit.Quota // limits the requests that are being read or stored

	in    *Intake
	dedup dedup

	open   sync.RWMutex // read-locked while a request is stored
	closed bool
}

// maxRequests is how many requests a Receiver reads and stores concurrently. With MaximumSize it bounds the
// memory. One address gets at most half of them, because a signature can be checked only after the body has
// arrived.
const maxRequests = 256

var receiverPlaceholders = bridge.Places{"payload", "payload.name", "header.name", "query.name", "form.name", "at"}

// NewReceiver returns a Receiver, or an error that names the invalid option.
func NewReceiver(o ReceiverOptions) (rc *Receiver, err error) {
	if o.MaximumSize < 0 {
		return nil, errors.New("maximum_size: must not be negative")
	}
	if o.MaximumIDs < 0 {
		return nil, errors.New("MaximumIDs must not be negative")
	}
	rc = &Receiver{
		maximum: cmp.Or(o.MaximumSize, 1<<20), slots: ratelimit.Quota{All: maxRequests},
		dedup: dedup{limit: cmp.Or(o.MaximumIDs, 1_000_000)},
	}
	if rc.auth, err = newAuthenticator(&o); err != nil {
		return nil, err
	}
	if o.ID != "" {
		id, err := parseStrict(receiverPlaceholders, o.ID, bridge.URL) // escaped, so that adjacent values cannot run together
		if err == nil && len(id.values) == 0 {
			err = errors.New("the value is the same for all requests; use a placeholder such as ${header.X-Request-ID}")
		}
		if err != nil {
			return nil, fmt.Errorf("id: %w", err)
		}
		rc.id = &id
	}
	return rc, nil
}

// Places implements Origin.
func (*Receiver) Places() bridge.Places { return receiverPlaceholders }

// Open starts accepting requests.
func (rc *Receiver) Open(in *Intake) {
	rc.in = in
	in.Behind(0)
	in.Up()
}

// Close waits for the requests that are being stored.
func (rc *Receiver) Close() {
	rc.open.Lock()
	defer rc.open.Unlock()
	rc.closed = true
}

// ServeHTTP handles a POST or PUT. Source calls it.
func (rc *Receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost && r.Method != http.MethodPut {
		w.Header().Set("Allow", "POST, PUT")
		http.Error(w, "only POST and PUT are allowed", http.StatusMethodNotAllowed)
		return
	}
	from := addressOf(r)
	if err := rc.auth.attempt(from, func() error { return rc.auth.checkHeader(r) }); err != nil {
		rc.deny(w, r, err)
		return
	}
	defer rc.slots.Leave(from, 1)
	if !rc.slots.Enter(from, 1) {
		retryLater(w)
		return
	}
	memory := requestMemory{server: rc.in.server}
	defer memory.release()
	body, err := memory.readAll(http.MaxBytesReader(w, r.Body, rc.maximum))
	if errors.Is(err, errBusy) {
		retryLater(w)
		return
	}
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		err = fmt.Errorf("the body exceeds maximum_size (%d bytes)", rc.maximum)
		rc.in.refused(err)
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		return
	} else if err != nil {
		http.Error(w, "the body is incomplete", http.StatusRequestTimeout)
		return
	}
	record, unreadable := rc.recordOf(r, body)
	if err := rc.auth.attempt(from, func() error { return rc.auth.checkSignature(r.Header, record) }); err != nil {
		rc.deny(w, r, err)
		return
	}
	if r.Header.Get("Content-Encoding") != "" { // the signature covers the bytes as they were sent
		plain, status, err := rc.decompress(r.Header, body, &memory)
		if errors.Is(err, errBusy) {
			retryLater(w)
			return
		}
		if err != nil {
			rc.in.refused(err)
			w.Header().Set("Accept-Encoding", "gzip") // RFC 9110, section 12.5.3
			http.Error(w, err.Error(), status)
			return
		}
		record, unreadable = rc.recordOf(r, plain)
	}
	if unreadable != nil {
		rc.in.refused(unreadable)
		http.Error(w, unreadable.Error(), http.StatusUnprocessableEntity)
		return
	}
	rc.storeAndRespond(w, r, record)
}

// addressOf returns the sender's address. All senders without one share a single address.
func addressOf(r *http.Request) netip.Addr {
	if from, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		return from.Addr()
	}
	return netip.IPv4Unspecified()
}

// deny logs what is wrong, but gives the sender no details.
func (rc *Receiver) deny(w http.ResponseWriter, r *http.Request, err error) {
	rc.in.denied(r.RemoteAddr, err)
	if errors.Is(err, errGuessing) {
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusTooManyRequests)
		return
	}
	if rc.auth.password != "" {
		w.Header().Set("WWW-Authenticate", `Basic realm="linnet"`)
	}
	http.Error(w, "invalid credentials or signature", http.StatusUnauthorized)
}

// retryLater responds with 503, which asks the sender to retry.
func retryLater(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "5")
	http.Error(w, "the request cannot be stored right now; retry later", http.StatusServiceUnavailable)
}

// storeAndRespond stores a request's record, and writes the response.
func (rc *Receiver) storeAndRespond(w http.ResponseWriter, r *http.Request, record *Record) {
	refusal, err := rc.store(r, record)
	switch {
	case errors.Is(err, errRepeated):
		rc.in.Repeated()
	case errors.Is(err, errBusy), err != nil && r.Context().Err() != nil:
		retryLater(w)
	case err != nil:
		rc.in.Down(err)
		retryLater(w)
	case refusal != nil:
		http.Error(w, refusal.Error(), http.StatusUnprocessableEntity)
	default:
		rc.in.Up()
	}
}

// store publishes a record. refusal is a permanent failure, err a temporary one.
func (rc *Receiver) store(r *http.Request, record *Record) (refusal, err error) {
	rc.open.RLock()
	defer rc.open.RUnlock()
	if rc.closed {
		return nil, errBusy
	}
	var notes []mqtt.Note
	if id, ok := rc.idOf(record); ok {
		var release func(stored bool)
		if notes, release, err = rc.dedup.claim(r.Context(), rc.in, id); err != nil {
			return nil, err
		}
		defer func() { release(refusal == nil && err == nil) }()
	}
	_, err = rc.in.Take(r.Context(), &Offer{Records: []Record{*record}, Notes: func(refusals []error) []mqtt.Note {
		if refusal = refusals[0]; refusal != nil {
			return nil // it may be sent again once the settings are fixed
		}
		return notes
	}})
	return refusal, err
}

func (rc *Receiver) idOf(r *Record) (id string, ok bool) {
	m := r.message()
	if rc.id == nil || bridge.CheckPayload(m, rc.id.Template) != nil {
		return "", false
	}
	return rc.id.of(m)
}

var _ Origin = (*Receiver)(nil)
