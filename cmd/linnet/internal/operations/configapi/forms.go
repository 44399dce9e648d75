package configapi

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func (a *api) registerForms() {
	h := a.host
	huma.Register(h.API, h.Describe("listConfigFields", http.MethodGet, "/config/fields", "Describe the settings that the API can change"), listFields)
	huma.Register(h.API, a.change("convertConfigEntry", http.MethodPost, "/config/convert", "Convert an entry between YAML and form values, without saving it"), a.convert)
}

type configFieldList struct {
	Fields []apitypes.ConfigField `json:"fields" nullable:"false"`
}

func listFields(context.Context, *struct{}) (*body[configFieldList], error) {
	return &body[configFieldList]{configFieldList{config.Fields()}}, nil
}

type entryConversion struct {
	Text   string         `json:"text" maxLength:"65536" doc:"One entry of a list in YAML."`
	Values map[string]any `json:"values,omitempty" doc:"All of its settings, with scalars as strings. If a request has them, text is changed to match, and its comments are preserved."`
}

func (a *api) convert(ctx context.Context, in *body[entryConversion]) (*body[entryConversion], error) {
	a.host.SkipAudit(ctx)
	text, result, err := config.EditText(in.Body.Text, in.Body.Values)
	if err != nil {
		return nil, problem(invalid(err))
	}
	values, _ := result.(map[string]any)
	return &body[entryConversion]{entryConversion{text, values}}, nil
}
