package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"
)

// memberTimeout is how long a query to all members waits for each one.
const memberTimeout = 3 * time.Second

var errMemberTimeout = errors.New("it does not answer")

// memberFailure names a member that is missing from a combined response, and the reason.
type memberFailure struct {
	Member string `json:"member"`
	Reason string `json:"reason"`
	status int    // HTTP status of its response; 0 if there was none
}

func (o memberFailure) text() string { return "member " + o.Member + ": " + o.Reason }

// memberName returns the name of this member, or "" if the broker is not a member.
func (h *Handler) memberName() string {
	if m := h.server.Members(); m != nil {
		return m.Name()
	}
	return ""
}

// peerNames returns the other members that a request also covers, in order.
func (h *Handler) peerNames(ctx context.Context) (names []string) {
	if h.memberName() == "" || h.options.AskMember == nil || identityOf(ctx).alone {
		return nil
	}
	for _, m := range h.server.Members().Status() {
		names = append(names, m.Name)
	}
	return names
}

// queryMember sends a request to one member, possibly this one, with the caller's permissions. The member
// responds only for itself.
func (h *Handler) queryMember(ctx context.Context, member, uri string, w *memberReply) error {
	q := h.questionOf(identityOf(ctx), "/api/v1"+uri)
	q.Alone = true
	if member == h.memberName() {
		h.AnswerMember(ctx, q, w)
	} else if err := h.options.AskMember(ctx, member, q, w); err != nil {
		if ctx.Err() != nil {
			return errMemberTimeout
		}
		return err
	}
	if w.status == http.StatusOK {
		return nil
	}
	var p problem
	_ = json.Unmarshal(w.body.Bytes(), &p) // on error, the status text is used
	return errors.New(cmp.Or(p.Detail, http.StatusText(w.status)))
}

// memberResult is the response of one member.
type memberResult[T any] struct {
	member string
	body   T
}

// gather queries members concurrently, and returns their responses in the same order. A member that responds
// with 404 is in neither result.
func gather[T any](ctx context.Context, h *Handler, members []string, uri string) (parts []memberResult[T], missing []memberFailure) {
	return gatherEach[T](ctx, h, members, func(string) string { return uri })
}

// gatherEach is like gather, with a separate URI for each member.
func gatherEach[T any](ctx context.Context, h *Handler, members []string, uriFor func(member string) string) (parts []memberResult[T], missing []memberFailure) {
	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	replies, errs := make([]memberReply, len(members)), make([]error, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() { errs[i] = h.queryMember(ctx, member, uriFor(member), &replies[i]) })
	}
	asking.Wait()
	for i, err := range errs {
		p := memberResult[T]{member: members[i]}
		if err == nil {
			err = json.Unmarshal(replies[i].body.Bytes(), &p.body)
		}
		if err == nil {
			parts = append(parts, p)
		} else if replies[i].status != http.StatusNotFound {
			missing = append(missing, memberFailure{Member: p.member, Reason: err.Error(), status: replies[i].status})
		}
	}
	return parts, missing
}

// memberReply is a ResponseWriter that collects a member's response.
type memberReply struct {
	status int
	body   bytes.Buffer
	event  func(name string, data []byte) // receives the events of a stream as they arrive; nil for other responses
}

// Header returns a header that is discarded.
func (*memberReply) Header() http.Header { return http.Header{} }

// WriteHeader records the status.
func (w *memberReply) WriteHeader(status int) { w.status = status }

// Write appends to the body. It expects events in the format that eventWriter writes.
func (w *memberReply) Write(b []byte) (int, error) {
	w.body.Write(b)
	for w.event != nil {
		end := bytes.Index(w.body.Bytes(), []byte("\n\n"))
		if end < 0 {
			break
		}
		name, data, _ := bytes.Cut(w.body.Next(end+2), []byte("\ndata: "))
		w.event(string(bytes.TrimPrefix(name, []byte("event: "))), data)
	}
	return len(b), nil
}
