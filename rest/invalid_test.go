package rest

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/test/need"
)

// impossible are values that the description allows and that cannot be, by the
// name of the parameter, or of the operation and the parameter.
var impossible = map[string][]string{
	"filter":                  {"a/#/b", "a#"},
	"cursor":                  {"%", "AAAA"},
	"prefix":                  {"a"},
	"listSubscriptions.topic": {"a/+", "#"},
	"why.topic":               {"a/+"},
	"trace.topic":             {"a/#/b"},
}

// impossibleBodies are the same of bodies.
var impossibleBodies = map[string][]string{
	"watchTopics": {`{"filter":"a/#/b"}`, `{"filter":"$share/g/a"}`},
	"publish": {
		`{"topic":"a/+"}`, `{"topic":"a","payload":"a","payload_base64":"AA=="}`, `{"topic":"a","response_topic":"#"}`,
		`{"topic":"a","message_expiry_interval":4294967296}`, `{"topic":"a","payload_base64":"*"}`,
	},
	"addBan":     {`{"client_id":"c","until":"2020-01-01T00:00:00Z"}`},
	"createKey":  {`{"name":"n","scopes":["read"],"expires":"2020-01-01T00:00:00Z"}`, `{"name":"n","scopes":["write"]}`},
	"addMachine": {`{"address":"nowhere"}`},
	"backup":     {`{"name":"../up"}`},
}

// Every parameter, and every field of every body, with a value of another type,
// beyond its bounds, outside its enumeration, in another format, or missing where
// it is required: the answer is 422 and a problem, and nothing else.
func TestInvalidValues(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	a := populated(t)
	all := operations(a.handler)
	tried := 0
	for _, id := range slices.Sorted(maps.Keys(all)) {
		op, valid := all[id], validCalls[id]
		refused := func(what, path, body string) {
			tried++
			kind := func(*http.Request) {}
			if body != "" {
				kind = header("Content-Type", "application/json")
			}
			resp := a.do(op.Method, path, body, kind)
			text, err := io.ReadAll(resp.Body)
			var p problem
			if err == nil {
				err = json.Unmarshal(text, &p)
			}
			if err != nil || resp.StatusCode != http.StatusUnprocessableEntity || p.Status != resp.StatusCode || p.Title == "" ||
				resp.Header.Get("Content-Type") != "application/problem+json" || op.Responses["422"] == nil {
				t.Errorf("%s, %s: %d %s %.200s, %v", id, what, resp.StatusCode, resp.Header.Get("Content-Type"), text, err)
			}
		}
		for _, p := range op.Parameters {
			if p.In == "header" { // any text in If-Match is a tag; TestConfirmation covers Linnet-Confirm
				continue
			}
			values := invalidTexts(p)
			if values = append(append(values, impossible[p.Name]...), impossible[id+"."+p.Name]...); len(values) == 0 {
				t.Errorf("%s: no value of %s is invalid", id, p.Name)
			}
			for _, v := range values {
				refused(fmt.Sprintf("%s=%.40q", p.Name, v), withParameter(t, op, valid, p, &v), valid.body)
			}
			if p.Required && p.In == "query" {
				refused(p.Name+" is missing", withParameter(t, op, valid, p, nil), valid.body)
			}
		}
		path := "/api/v1" + strings.ReplaceAll(valid.path, "{key}", "none")
		for _, body := range impossibleBodies[id] {
			refused(body, path, body)
		}
		schema := bodySchema(op)
		if schema == nil {
			continue
		}
		var whole any
		if err := json.Unmarshal([]byte(valid.body), &whole); err != nil {
			t.Fatal(err)
		}
		x := &spoiler{t, a.handler.api.OpenAPI().Components.Schemas, func(what string, body any) {
			text, err := json.Marshal(body)
			if err != nil {
				t.Fatal(err)
			}
			refused(what, path, string(text))
		}}
		x.spoil("body", schema, whole, func(v any) any { return v })
	}
	if tried < 300 {
		t.Errorf("only %d calls", tried)
	}
}

// withParameter is the path of a valid call with another value of a parameter,
// or without it.
func withParameter(t *testing.T, op *huma.Operation, valid call, p *huma.Param, value *string) string {
	t.Helper()
	path, query, _ := strings.Cut("/api/v1"+valid.path, "?")
	if p.In == "path" {
		return strings.ReplaceAll(op.Path, "{"+p.Name+"}", url.PathEscape(*value)) + "?" + query
	}
	values, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}
	if values.Del(p.Name); value != nil {
		values.Set(p.Name, *value)
	}
	if p.Name == "filter" && op.OperationID == "listSubscriptions" {
		values.Del("topic") // one of them at most
	}
	return path + "?" + values.Encode()
}

// invalidTexts are texts that the description of a parameter forbids.
func invalidTexts(p *huma.Param) (list []string) {
	s := p.Schema
	switch s.Type {
	case "integer", "number":
		list = append(list, "x", "0x1")
		if s.Minimum != nil {
			list = append(list, fmt.Sprint(*s.Minimum-1))
		}
		if s.Maximum != nil {
			list = append(list, fmt.Sprint(*s.Maximum+1))
		}
	case "boolean":
		list = append(list, "perhaps")
	case "array":
		list = append(list, "nonsense")
		if s.MaxItems != nil {
			item := "1"
			if len(s.Items.Enum) > 0 {
				item = fmt.Sprint(s.Items.Enum[0])
			}
			list = append(list, strings.Repeat(item+",", *s.MaxItems)+item)
		}
	case "string":
		for _, v := range invalidStrings(s) {
			if v != "" { // that is a parameter which is missing
				list = append(list, v)
			}
		}
	}
	return list
}

// invalidStrings are strings that a schema forbids.
func invalidStrings(s *huma.Schema) (list []string) {
	switch {
	case len(s.Enum) > 0:
		list = append(list, "nonsense")
	case s.Format == "date-time":
		list = append(list, "yesterday", "2026-01-32T00:00:00Z")
	case s.Pattern != "":
		list = append(list, "%")
	}
	if s.MaxLength != nil {
		list = append(list, strings.Repeat("a", *s.MaxLength+1))
	}
	if s.MinLength != nil && *s.MinLength > 0 {
		list = append(list, "")
	}
	return list
}

func bodySchema(op *huma.Operation) *huma.Schema {
	if op.RequestBody == nil || op.RequestBody.Content["application/json"] == nil {
		return nil
	}
	return op.RequestBody.Content["application/json"].Schema
}

// spoiler makes bodies with one value that their schema forbids.
type spoiler struct {
	t       *testing.T
	schemas huma.Registry
	try     func(what string, body any)
}

// spoil spoils a value and each value within it; whole puts it into the body.
func (x *spoiler) spoil(what string, s *huma.Schema, valid any, whole func(any) any) {
	if s.Ref != "" {
		s = x.schemas.SchemaFromRef(s.Ref)
	}
	for _, v := range invalidJSON(s, valid) {
		text, _ := json.Marshal(v) //nolint:errchkjson // it is for people
		x.try(fmt.Sprintf("%s: %.40s", what, text), whole(v))
	}
	switch s.Type {
	case "object":
		object, given := valid.(map[string]any)
		if !given {
			x.t.Errorf("%s: the valid call has none to spoil", what)
			return
		}
		for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
			with := func(v any) any {
				changed := maps.Clone(object)
				changed[key] = v
				return whole(changed)
			}
			x.spoil(what+"."+key, s.Properties[key], object[key], with)
		}
		for _, key := range s.Required {
			without := maps.Clone(object)
			delete(without, key)
			x.try(what+"."+key+" is missing", whole(without))
			without[key] = nil // where it is not required, that is the same as missing
			x.try(what+"."+key+" is null", whole(without))
		}
	case "array":
		list, _ := valid.([]any)
		if len(list) == 0 {
			x.t.Errorf("%s: the valid call has none to spoil", what)
			return
		}
		x.spoil(what+"[0]", s.Items, list[0], func(v any) any { return whole([]any{v}) })
	}
}

// invalidJSON are values that a schema forbids.
func invalidJSON(s *huma.Schema, valid any) (list []any) {
	switch s.Type {
	case "integer", "number":
		list = append(list, "x", true, []any{})
		if s.Type == "integer" {
			list = append(list, 1.5)
		}
		if s.Minimum != nil {
			list = append(list, *s.Minimum-1)
		}
		if s.Maximum != nil {
			list = append(list, *s.Maximum+1)
		}
	case "boolean":
		list = append(list, "true", 1)
	case "string":
		list = append(list, 7, true, map[string]any{})
		for _, v := range invalidStrings(s) {
			list = append(list, v)
		}
	case "array":
		list = append(list, "x", 7, map[string]any{})
		if s.MinItems != nil && *s.MinItems > 0 {
			list = append(list, []any{})
		}
		if items, ok := valid.([]any); ok && s.MaxItems != nil {
			list = append(list, slices.Repeat(items[:1], *s.MaxItems+1))
		}
	case "object":
		list = append(list, "x", 7, []any{})
	}
	return list
}
