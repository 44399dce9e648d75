package rest

import (
	"bytes"
	"encoding/json"
	"io"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/linnetmq/linnet/internal/timetext"
)

// acceptTimes is a middleware that converts the times in a request to RFC 3339, before they are validated. Those are the
// parameters and top-level fields with the format date-time. A duration is before now in a parameter, and after now in a field.
func acceptTimes(a huma.API) func(huma.Context, func(huma.Context)) {
	return func(ctx huma.Context, next func(huma.Context)) {
		op := ctx.Operation()
		r, _ := humago.Unwrap(ctx)
		for _, p := range op.Parameters {
			if p.In != "query" || !isTime(p.Schema) {
				continue
			}
			query := r.URL.Query()
			if t, err := timetext.Past(query.Get(p.Name), time.Now()); err == nil { // otherwise the validation reports it
				query.Set(p.Name, t.Format(time.RFC3339Nano))
				r.URL.RawQuery = query.Encode()
			}
		}
		if fields := timeFields(a, op); fields != nil && r.Body != nil {
			r.Body = &timedBody{ReadCloser: r.Body, fields: fields, limit: op.MaxBodyBytes}
		}
		next(ctx)
	}
}

func isTime(s *huma.Schema) bool { return s != nil && s.Format == "date-time" && !s.ReadOnly }

func timeFields(a huma.API, op *huma.Operation) (names []string) {
	if op.RequestBody == nil || op.RequestBody.Content["application/json"] == nil {
		return nil
	}
	schema := op.RequestBody.Content["application/json"].Schema
	if schema.Ref != "" {
		schema = a.OpenAPI().Components.Schemas.SchemaFromRef(schema.Ref)
	}
	for name, property := range schema.Properties {
		if isTime(property) {
			names = append(names, name)
		}
	}
	return names
}

// timedBody converts a body at the first Read, so that the operation's deadline applies.
type timedBody struct {
	io.ReadCloser
	fields    []string
	limit     int64 // at which the operation refuses the body
	converted io.Reader
}

// Read returns the converted body.
func (b *timedBody) Read(p []byte) (int, error) {
	if b.converted == nil {
		text, err := io.ReadAll(io.LimitReader(b.ReadCloser, b.limit))
		if err != nil {
			return 0, err
		}
		b.converted = io.MultiReader(bytes.NewReader(withStandardTimes(text, b.fields)), b.ReadCloser)
	}
	return b.converted.Read(p)
}

// withStandardTimes returns body unchanged unless one of the fields has a time in another format.
func withStandardTimes(body []byte, fields []string) []byte {
	var object map[string]json.RawMessage
	if tooManyValues(body) || json.Unmarshal(body, &object) != nil {
		return body
	}
	for _, name := range fields {
		var text string
		if json.Unmarshal(object[name], new(time.Time)) == nil || json.Unmarshal(object[name], &text) != nil {
			continue
		}
		if t, err := timetext.Future(text, time.Now()); err == nil {
			object[name] = strconv.AppendQuote(nil, t.Format(time.RFC3339Nano))
			body, _ = json.Marshal(object) // its values have just been parsed
		}
	}
	return body
}
