package rest

// A caller that can ask a person sends the header Linnet-Confirm: effects. The promise to that caller is:
//
//   - A change that deletes or strands data, resumes something, or changes who can connect does nothing at first, and
//     responds with its effects and a confirmation.
//   - The same request with the confirmation has no other effects and no higher counts. Otherwise it asks again.
//   - What has arrived since the first question is left alone, unless its whole container is deleted.
//
// The broker stores nothing between the requests. A confirmation prevents mistakes, and grants no permission.

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"log/slog"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// Unconfirmed is the error of a change that was not made, because its effects need a confirmation.
type Unconfirmed struct {
	huma.ErrorModel
	Effects      []apitypes.Effect `json:"effects" nullable:"false" doc:"What the change would do, the most severe first."`
	Confirmation string            `json:"confirmation" doc:"To make the change, repeat the request with this value in the header Linnet-Confirm."`
}

// GetHeaders implements huma.HeadersError.
func (*Unconfirmed) GetHeaders() http.Header {
	return http.Header{apitypes.CodeHeader: {apitypes.CodeUnconfirmed}}
}

// confirmation is what a caller has been shown.
type confirmation struct {
	// Counts has the count of each effect, by question.key.
	Counts map[uint64]int64 `json:"c"`
	// Newest is the position of the newest thing that the first question covered; see question.covers.
	Newest int64 `json:"n"`
}

// question is the state of a request to an operation that asks.
type question struct {
	request string // method and path
	header  string
	// confirmed has no Counts until the caller has confirmed something.
	confirmed confirmation
}

type questionKey struct{}

// questionOf returns the zero value for an operation that does not ask.
func questionOf(ctx context.Context) *question {
	if q, ok := ctx.Value(questionKey{}).(*question); ok {
		return q
	}
	return new(question)
}

// Asking returns an operation that can call Confirm.
func (h Host) Asking(op huma.Operation) huma.Operation {
	describeAsking(h.API, &op)
	return op
}

// describeAsking documents the header and the response, and adds the middleware that reads the header.
func describeAsking(a huma.API, op *huma.Operation) {
	op.Parameters = append(slices.Clip(op.Parameters), &huma.Param{
		Name: apitypes.ConfirmHeader, In: "header", Schema: &huma.Schema{Type: huma.TypeString},
		Description: "With the value effects, a change that needs a confirmation fails with status 428, and lists its effects. " +
			"With the confirmation from that response, it is made. With lockouts, only a change that would lock devices out is added to those that fail.",
	})
	if op.Responses == nil {
		op.Responses = map[string]*huma.Response{}
	}
	op.Responses["428"] = &huma.Response{Description: http.StatusText(http.StatusPreconditionRequired), Content: map[string]*huma.MediaType{
		"application/problem+json": {Schema: a.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[Unconfirmed](), true, "")},
	}}
	op.Middlewares = append(slices.Clip(op.Middlewares), func(ctx huma.Context, next func(huma.Context)) {
		q := &question{request: ctx.Method() + " " + ctx.URL().Path, header: ctx.Header(apitypes.ConfirmHeader)}
		if !q.parseHeader() {
			writeProblem(a, ctx, fmt.Errorf("the header %s must be %s, or the confirmation from a response with status 428", apitypes.ConfirmHeader, apitypes.ConfirmEffects))
			return
		}
		next(huma.WithValue(ctx, questionKey{}, q))
	})
}

func (q *question) parseHeader() (ok bool) {
	if !q.asks() || q.header == apitypes.ConfirmEffects {
		return true
	}
	text, err := base64.RawURLEncoding.DecodeString(q.header)
	return err == nil && json.Unmarshal(text, &q.confirmed) == nil && q.isRepeat()
}

func (q *question) asks() bool { return q.header != "" && q.header != apitypes.ConfirmLockouts }

func (q *question) isRepeat() bool { return len(q.confirmed.Counts) > 0 }

// covers reports whether a request applies to a thing. position is the thing's time or serial number, which must be
// higher for one that arrives later.
func (q *question) covers(position int64) bool {
	if !q.isRepeat() {
		q.confirmed.Newest = max(q.confirmed.Newest, position)
	}
	return position <= q.confirmed.Newest
}

// pin returns the present position at first, and the same one when the request is repeated.
func (q *question) pin(present int64) int64 {
	q.covers(present)
	return q.confirmed.Newest
}

// key identifies an effect of this request.
func (q *question) key(e *apitypes.Effect) uint64 {
	subject := e.Subject
	if e.Code.IsLive() && e.Count == 0 { // its figures are in the subject
		subject = ""
	}
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%q %s %q", q.request, e.Code, subject) // a hash accepts everything
	return h.Sum64()
}

func (q *question) isUnconfirmed(e apitypes.Effect) bool {
	n, found := q.confirmed.Counts[q.key(&e)]
	return !found || e.Count > n && !e.Code.IsLive()
}

// ask returns the response that lists effects. Earlier ones stay confirmed, so that an effect that comes and goes is asked about once.
func (q *question) ask(effects []apitypes.Effect) *Unconfirmed {
	next := confirmation{Counts: map[uint64]int64{}, Newest: q.confirmed.Newest}
	maps.Copy(next.Counts, q.confirmed.Counts)
	for i := range effects {
		next.Counts[q.key(&effects[i])] = effects[i].Count
	}
	text, _ := json.Marshal(next) // numbers always encode
	const status = http.StatusPreconditionRequired
	return &Unconfirmed{
		Title: http.StatusText(status), Status: status, Detail: "this change needs a confirmation: " + effectsText(effects),
		Effects: effects, Confirmation: base64.RawURLEncoding.EncodeToString(text),
	}
}

func effectsText(effects []apitypes.Effect) string {
	var texts []string
	for i := range effects {
		texts = append(texts, effects[i].Text)
	}
	return strings.Join(texts, " ")
}

// Asks reports whether the caller of an operation from Host.Asking wants to confirm effects. Otherwise they need not be computed.
func Asks(ctx context.Context) bool { return questionOf(ctx).asks() }

// AsksAboutLockouts is like Asks, but also true for a caller that wants to confirm only those.
func AsksAboutLockouts(ctx context.Context) bool { return questionOf(ctx).header != "" }

// Confirm returns an *Unconfirmed if the caller wants to confirm effects, and has not confirmed these. Call it once, before
// anything is changed. It ignores zero Effects.
func Confirm(ctx context.Context, effects ...apitypes.Effect) error {
	if !Asks(ctx) {
		return nil
	}
	return RequireConfirmation(ctx, effects...)
}

// RequireConfirmation is like Confirm for every caller.
func RequireConfirmation(ctx context.Context, effects ...apitypes.Effect) error {
	q := questionOf(ctx)
	effects = slices.DeleteFunc(slices.Clone(effects), func(e apitypes.Effect) bool { return e.Code == "" })
	slices.SortStableFunc(effects, apitypes.CompareEffects)
	if slices.ContainsFunc(effects, q.isUnconfirmed) {
		if q.asks() {
			skipAudit(ctx) // a question is not an attempt
		}
		return q.ask(effects)
	}
	if len(effects) > 0 {
		addAudit(ctx, slog.String("confirmed", effectsText(effects)))
	}
	return nil
}

// confirmComputed is Confirm for effects that are expensive to compute. It returns a response.
func confirmComputed(ctx context.Context, compute func() ([]apitypes.Effect, error)) error {
	if !Asks(ctx) {
		return nil
	}
	effects, err := compute()
	if err != nil {
		return problemOf(err)
	}
	return Confirm(ctx, effects...)
}

// wholeSelectionDoc describes the deletions that otherwise work one page at a time.
const wholeSelectionDoc = " With the header Linnet-Confirm: effects, one request covers all pages."

var (
	_ huma.StatusError  = (*Unconfirmed)(nil)
	_ huma.HeadersError = (*Unconfirmed)(nil)
)
