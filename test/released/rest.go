package released

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// document is what we read of an OpenAPI description.
type document struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	Parameters []struct {
		Name, In string
		Required bool
		Schema   *schema
	}
	RequestBody *struct {
		Required bool
		Content  map[string]media
	} `json:"requestBody"`
	Responses map[string]struct{ Content map[string]media }
}

type media struct{ Schema *schema }

// REST describes the management API as its own OpenAPI document does.
func REST() ([]string, error) {
	text, err := openAPI()
	if err != nil {
		return nil, err
	}
	return describeREST(text)
}

// openAPI returns the OpenAPI document of the management API.
func openAPI() ([]byte, error) {
	secret := rand.Text()
	h, err := rest.New(rest.Options{Server: mqtt.New(nil), Logger: slog.New(slog.DiscardHandler), Secret: secret})
	if err != nil {
		return nil, err
	}
	defer h.Close()
	request := httptest.NewRequestWithContext(context.Background(), http.MethodGet, "/api/v1/openapi.json", http.NoBody)
	request.SetBasicAuth(rest.AdminUser, secret)
	answer := httptest.NewRecorder()
	h.ServeHTTP(answer, request)
	if answer.Code != http.StatusOK {
		return nil, fmt.Errorf("the OpenAPI document: status %d: %s", answer.Code, answer.Body)
	}
	return answer.Body.Bytes(), nil
}

// describeREST describes the operations of an OpenAPI document.
func describeREST(text []byte) ([]string, error) {
	var doc document
	if err := json.Unmarshal(text, &doc); err != nil {
		return nil, fmt.Errorf("the OpenAPI document: %w", err)
	}
	d := describer{facts: facts{}, schemas: map[string]*schema{}}
	for name, s := range doc.Components.Schemas {
		d.schemas["#/components/schemas/"+name] = s
	}
	for path, methods := range doc.Paths {
		for method, op := range methods {
			if err := d.operation(strings.ToUpper(method)+" "+path, &op); err != nil {
				return nil, err
			}
		}
	}
	return d.facts.sorted(), nil
}

func (d *describer) operation(name string, op *operation) error {
	d.facts.add(name + " exists")
	d.demands = true
	for _, p := range op.Parameters {
		if p.Required {
			d.facts.add(name + asks + p.In + " " + p.Name)
		}
		if err := d.value(name+" "+p.In+" "+p.Name, p.Schema, nil); err != nil {
			return err
		}
	}
	if op.RequestBody != nil {
		if op.RequestBody.Required {
			d.facts.add(name + asks + "body")
		}
		if err := d.content(name+" body", op.RequestBody.Content); err != nil {
			return err
		}
	}
	d.demands = false
	for status, answer := range op.Responses {
		at := name + " " + status
		if status >= "400" { // problem documents, which are the same everywhere
			at = "problem"
		}
		d.facts.add(at + " answer")
		if err := d.content(at, answer.Content); err != nil {
			return err
		}
	}
	return nil
}

func (d *describer) content(name string, content map[string]media) error {
	for kind, m := range content {
		d.facts.add(name + " " + kind)
		if m.Schema == nil {
			continue
		}
		if err := d.value(name+" ", m.Schema, nil); err != nil {
			return err
		}
	}
	return nil
}
