package source

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"sync"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
)

// ReceiverOptions configure a Receiver. Header, Password or Signature must be given; a request must pass
// all that are.
type ReceiverOptions struct {
	// Header holds the headers that requests must have, like "Authorization: Bearer" and a token.
	Header http.Header
	// Username and Password are for HTTP Basic authentication.
	Username, Password string
	// Signature, if not nil, is how requests are signed.
	Signature *Signature
	// ID is the template for a post's identifier. A post repeated within a day is answered but not
	// published. If ID is "", or a post lacks one of its values, the post is published each time.
	ID string
	// MaximumIDs is how many identifiers are stored per day; 0 means a million. Further posts on that day
	// are published each time.
	MaximumIDs int
	// MaximumSize limits the body in bytes, before and after gzip is decompressed; 0 means 1 MiB.
	MaximumSize int64
}

// Receiver is the Origin for posts from other services. Give its Source to an HTTP server. A request is
// answered with 200 once its message is stored, and with 503 if it should be retried.
//
// Templates have ${payload}, the body; ${header.name}, ${query.name} and ${form.name}, whose names may be
// in any case; and ${at}.
type Receiver struct {
	login   *login
	id      *whole // nil if there is none
	maximum int64
	places  ratelimit.Places // of the requests that are being read or stored

	in   *Intake
	seen seen

	open   sync.RWMutex // read-locked while a request is stored
	closed bool
}

// mostRequests is how many a Receiver reads and stores at a time. With MaximumSize it bounds the memory.
// One address gets half of them, as a signature can be checked only when the body has come.
const mostRequests = 256

var receiverPlaces = bridge.Places{"payload", "payload.name", "header.name", "query.name", "form.name", "at"}

// NewReceiver returns a Receiver, or an error that names the invalid option.
func NewReceiver(o ReceiverOptions) (x *Receiver, err error) {
	if o.MaximumSize < 0 {
		return nil, errors.New("maximum_size: it must not be negative")
	}
	if o.MaximumIDs < 0 {
		return nil, errors.New("MaximumIDs must not be negative")
	}
	x = &Receiver{
		maximum: cmp.Or(o.MaximumSize, 1<<20), places: ratelimit.Places{All: mostRequests},
		seen: seen{most: cmp.Or(o.MaximumIDs, 1_000_000)},
	}
	if x.login, err = newLogin(&o); err != nil {
		return nil, err
	}
	if o.ID != "" {
		id, err := parseWhole(receiverPlaces, o.ID, bridge.URL) // so that no value passes for a part of the next
		if err == nil && len(id.values) == 0 {
			err = errors.New("it is the same for all posts: write a place like ${header.X-Request-ID}")
		}
		if err != nil {
			return nil, fmt.Errorf("id: %w", err)
		}
		x.id = &id
	}
	return x, nil
}

// Places implements Origin, as do the next two methods.
func (*Receiver) Places() bridge.Places { return receiverPlaces }

// Open lets requests in.
func (x *Receiver) Open(in *Intake) {
	x.in = in
	in.Behind(0)
	in.Up()
}

// Close waits for the requests that are being stored.
func (x *Receiver) Close() {
	x.open.Lock()
	defer x.open.Unlock()
	x.closed = true
}

// ServeHTTP takes a POST or PUT. Source calls it.
func (x *Receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost && r.Method != http.MethodPut {
		w.Header().Set("Allow", "POST, PUT")
		http.Error(w, "only POST and PUT are possible here", http.StatusMethodNotAllowed)
		return
	}
	from := addressOf(r)
	if err := x.login.attempt(from, func() error { return x.login.checkHeader(r) }); err != nil {
		x.deny(w, r, err)
		return
	}
	defer x.places.Leave(from, 1)
	if !x.places.Enter(from, 1) {
		later(w)
		return
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, x.maximum))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		err = fmt.Errorf("the body has more than %d bytes, which is maximum_size", x.maximum)
		x.in.refused(err)
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		return
	} else if err != nil {
		http.Error(w, "the body is incomplete", http.StatusRequestTimeout)
		return
	}
	record, unreadable := x.recordOf(r, body)
	if err := x.login.attempt(from, func() error { return x.login.checkSignature(r.Header, record) }); err != nil {
		x.deny(w, r, err)
		return
	}
	if r.Header.Get("Content-Encoding") != "" { // the signature is that of the bytes as they were sent
		plain, status, err := x.decompress(r.Header, body)
		if err != nil {
			x.in.refused(err)
			w.Header().Set("Accept-Encoding", "gzip") // RFC 9110, section 12.5.3
			http.Error(w, err.Error(), status)
			return
		}
		record, unreadable = x.recordOf(r, plain)
	}
	if unreadable != nil {
		x.in.refused(unreadable)
		http.Error(w, unreadable.Error(), http.StatusUnprocessableEntity)
		return
	}
	x.answer(w, r, record)
}

// addressOf returns the sender's address. All that have none count as one.
func addressOf(r *http.Request) netip.Addr {
	if from, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		return from.Addr()
	}
	return netip.IPv4Unspecified()
}

// deny logs what is wrong, but gives the sender no details.
func (x *Receiver) deny(w http.ResponseWriter, r *http.Request, err error) {
	x.in.denied(r.RemoteAddr, err)
	if errors.Is(err, errGuessing) {
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusTooManyRequests)
		return
	}
	if x.login.password != "" {
		w.Header().Set("WWW-Authenticate", `Basic realm="linnet"`)
	}
	http.Error(w, "the login or the signature is wrong", http.StatusUnauthorized)
}

// later asks a sender to try again.
func later(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "5")
	http.Error(w, "it cannot be stored now: send it again", http.StatusServiceUnavailable)
}

// answer answers a request when its record is stored, or cannot be.
func (x *Receiver) answer(w http.ResponseWriter, r *http.Request, record *Record) {
	refusal, err := x.store(r, record)
	switch {
	case errors.Is(err, errRepeated):
		x.in.Repeated()
	case errors.Is(err, errBusy), err != nil && r.Context().Err() != nil:
		later(w)
	case err != nil:
		x.in.Down(err)
		later(w)
	case refusal != nil:
		http.Error(w, refusal.Error(), http.StatusUnprocessableEntity)
	default:
		x.in.Up()
	}
}

// store publishes a record. refusal is a permanent failure, err a temporary one.
func (x *Receiver) store(r *http.Request, record *Record) (refusal, err error) {
	x.open.RLock()
	defer x.open.RUnlock()
	if x.closed {
		return nil, errBusy
	}
	var notes []mqtt.Note
	if id, ok := x.idOf(record); ok {
		var release func(stored bool)
		if notes, release, err = x.seen.claim(r.Context(), x.in, id); err != nil {
			return nil, err
		}
		defer func() { release(refusal == nil && err == nil) }()
	}
	_, err = x.in.Take(r.Context(), &Offer{Records: []Record{*record}, Notes: func(refusals []error) []mqtt.Note {
		if refusal = refusals[0]; refusal != nil {
			return nil // it may be posted again once the settings are fixed
		}
		return notes
	}})
	return refusal, err
}

func (x *Receiver) idOf(r *Record) (id string, ok bool) {
	m := r.message()
	if x.id == nil || bridge.CheckPayload(m, x.id.Template) != nil {
		return "", false
	}
	return x.id.of(m)
}

var _ Origin = (*Receiver)(nil)
