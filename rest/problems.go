package rest

import (
	"fmt"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/textfile"
)

// Limits on the size of an error response.
const (
	maximumDetails    = 20  // validation errors that are listed individually
	maximumErrorBytes = 500 // per string
)

// shortenProblems is a huma.Transformer that limits the size of error responses, so that they do not echo a
// large request.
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
			Message: textfile.Excerpt(e.Message, maximumErrorBytes), Location: textfile.Excerpt(e.Location, maximumErrorBytes), Value: shortValue(e.Value),
		})
	}
	if more := len(p.Errors) - maximumDetails; more > 0 {
		short.Errors = append(short.Errors, &huma.ErrorDetail{Message: fmt.Sprintf("and %d more", more)})
	}
	return &short, nil
}

// shortValue abbreviates a request value for an error response.
func shortValue(v any) any {
	left := maximumErrorBytes
	if text, ok := v.(string); ok {
		return textfile.Excerpt(text, left)
	}
	if fitsIn(v, &left) {
		return v
	}
	switch v := v.(type) {
	case []any:
		return fmt.Sprintf("a list of length %d", len(v))
	case map[string]any:
		return fmt.Sprintf("an object of size %d", len(v))
	}
	return nil
}

// fitsIn subtracts a value's approximate JSON size from left, and reports whether left was enough.
func fitsIn(v any, left *int) bool {
	*left--
	switch v := v.(type) {
	case string:
		*left -= len(v)
	case []any:
		for _, e := range v {
			if !fitsIn(e, left) {
				return false
			}
		}
	case map[string]any:
		for name, e := range v {
			if *left -= len(name); !fitsIn(e, left) {
				return false
			}
		}
	}
	return *left >= 0
}
