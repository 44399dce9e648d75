package bridge

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Path selects a value in a JSON document. The zero value selects the whole document.
type Path []step

// ParsePath parses a path like state.values[0] or sensors["PM2.5"].
func ParsePath(text string) (Path, error) {
	if text != "" && !strings.HasPrefix(text, "[") {
		text = "." + text
	}
	return parsePath(text)
}

// Member returns the path to a member of the object that p selects. The name must not be empty.
func (p Path) Member(name string) Path { return append(slices.Clip(p), step{name: name}) }

// Element returns the path to an element of the array that p selects. Indexes start at 0.
func (p Path) Element(index int) Path { return append(slices.Clip(p), step{index: index}) }

// Find returns the raw JSON of the selected value, or nil if there is none. It scans only as far as
// necessary, so the result may be invalid JSON if the document is; CheckJSON detects that.
func (p Path) Find(text []byte) []byte { return find(text, p) }

// ErrNoJSON is matched by the errors of CheckJSON.
var ErrNoJSON = errors.New("the payload is not valid JSON")

// CheckJSON returns nil if the payload is valid JSON, and otherwise an error with the position of the
// problem.
func CheckJSON(payload []byte) error {
	if json.Valid(payload) {
		return nil
	}
	var value json.RawMessage
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(payload, &value))
	switch {
	case !ok:
		return ErrNoJSON
	case len(payload) == 0:
		return fmt.Errorf("%w: it is empty", ErrNoJSON)
	case strings.HasPrefix(syntax.Error(), "unexpected end"):
		return fmt.Errorf("%w: it is truncated after byte %d", ErrNoJSON, len(payload))
	}
	return fmt.Errorf("%w: byte %d: %w", ErrNoJSON, syntax.Offset, syntax)
}
