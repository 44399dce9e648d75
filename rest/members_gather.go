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

// memberPatience is how long an answer about all members waits for one of them.
const memberPatience = 3 * time.Second

var errMemberSilent = errors.New("it does not answer")

// omission is what an answer about all members lacks.
type omission struct {
	Member string `json:"member"`
	Reason string `json:"reason"`
	status int    // of its answer; 0: there is none
}

func (o omission) text() string { return "member " + o.Member + ": " + o.Reason }

// ownName returns the name of this member, "" if the broker is none.
func (h *Handler) ownName() string {
	if m := h.server.Members(); m != nil {
		return m.Name()
	}
	return ""
}

// otherMembers returns the names of those that a request is also about, in order.
func (h *Handler) otherMembers(ctx context.Context) (names []string) {
	if h.ownName() == "" || h.options.AskMember == nil || identityOf(ctx).alone {
		return nil
	}
	for _, m := range h.server.Members().Status() {
		names = append(names, m.Name)
	}
	return names
}

// askAlone has a member, which may be this one, answer for itself, with the rights of whoever asks here.
func (h *Handler) askAlone(ctx context.Context, member, uri string, w *memberReply) error {
	q := h.questionOf(identityOf(ctx), "/api/v1"+uri)
	q.Alone = true
	if member == h.ownName() {
		h.AnswerMember(ctx, q, w)
	} else if err := h.options.AskMember(ctx, member, q, w); err != nil {
		if ctx.Err() != nil {
			return errMemberSilent
		}
		return err
	}
	if w.status == http.StatusOK {
		return nil
	}
	var p problem
	_ = json.Unmarshal(w.body.Bytes(), &p) // else the status says enough
	return errors.New(cmp.Or(p.Detail, http.StatusText(w.status)))
}

// part is the answer of one member.
type part[T any] struct {
	member string
	body   T
}

// gather asks members at once, and returns their answers in the same order. One that says 404 has no part,
// and is not missing.
func gather[T any](ctx context.Context, h *Handler, members []string, uri string) (parts []part[T], missing []omission) {
	return gatherEach[T](ctx, h, members, func(string) string { return uri })
}

// gatherEach is gather with a question for each member.
func gatherEach[T any](ctx context.Context, h *Handler, members []string, uriFor func(member string) string) (parts []part[T], missing []omission) {
	ctx, cancel := context.WithTimeout(ctx, memberPatience)
	defer cancel()
	replies, errs := make([]memberReply, len(members)), make([]error, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() { errs[i] = h.askAlone(ctx, member, uriFor(member), &replies[i]) })
	}
	asking.Wait()
	for i, err := range errs {
		p := part[T]{member: members[i]}
		if err == nil {
			err = json.Unmarshal(replies[i].body.Bytes(), &p.body)
		}
		if err == nil {
			parts = append(parts, p)
		} else if replies[i].status != http.StatusNotFound {
			missing = append(missing, omission{Member: p.member, Reason: err.Error(), status: replies[i].status})
		}
	}
	return parts, missing
}

// memberReply takes the answer of a member.
type memberReply struct {
	status int
	body   bytes.Buffer
	event  func(name string, data []byte) // gets the events of a stream as they come; nil: it is none
}

// Header returns a header that nobody reads.
func (*memberReply) Header() http.Header { return http.Header{} }

// WriteHeader takes the status.
func (w *memberReply) WriteHeader(status int) { w.status = status }

// Write takes a part of the body. Events are as eventWriter writes them.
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
