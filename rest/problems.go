package rest

import (
	"fmt"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Limits on the size of an error response.
const (
	maximumDetails    = 20  // validation errors that are listed individually
	maximumErrorBytes = 500 // per string
)

// shortenProblems is a huma.Transformer that limits the size of error responses, so that they do not echo a
// large request or a secret.
func shortenProblems(_ huma.Context, _ string, v any) (any, error) {
	p, ok := v.(*huma.ErrorModel)
	if !ok {
		return v, nil
	}
	short := *p
	short.Detail = textfile.Excerpt(p.Detail, maximumErrorBytes)
	short.Errors = nil
	for _, e := range p.Errors[:min(len(p.Errors), maximumDetails)] {
		short.Errors = append(short.Errors, &huma.ErrorDetail{
			Message: textfile.Excerpt(e.Message, maximumErrorBytes), Location: textfile.Excerpt(e.Location, maximumErrorBytes), Value: shortValue(e),
		})
	}
	if more := len(p.Errors) - maximumDetails; more > 0 {
		short.Errors = append(short.Errors, &huma.ErrorDetail{Message: fmt.Sprintf("and at least %d more", more)}) // huma stops at 100
	}
	return &short, nil
}

// shortValue describes a request value for an error response. It never repeats a part of the body, which may be a secret.
func shortValue(e *huma.ErrorDetail) any {
	switch v := e.Value.(type) {
	case []any:
		return fmt.Sprintf("a list of length %d", len(v))
	case map[string]any:
		return fmt.Sprintf("an object of size %d", len(v))
	}
	if !strings.HasPrefix(e.Location, "query.") && !strings.HasPrefix(e.Location, "path.") {
		return nil
	}
	if text, ok := e.Value.(string); ok {
		return textfile.Excerpt(text, maximumErrorBytes)
	}
	return e.Value
}
