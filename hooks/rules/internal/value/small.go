package value

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Small is a value that is small enough to store for each of many topics. Its JSON encoding preserves its
// type.
type Small struct{ V any }

// maxSmallBytes is the maximum length of a string in a Small.
const maxSmallBytes = 256

// ErrNotSmall is the error of Keep.
var ErrNotSmall = errors.New("a list, an object or a long string is too large to store as per-topic state")

// Keep returns a copy of a value that references no other memory.
func Keep(v any) (Small, error) {
	switch x := v.(type) {
	case nil, bool, int, Huge, float64, time.Time, time.Duration:
		return Small{v}, nil
	case string:
		if len(x) <= maxSmallBytes {
			return Small{strings.Clone(x)}, nil
		}
	}
	return Small{}, ErrNotSmall
}

// MarshalJSON writes a letter for the type, and the value.
func (s Small) MarshalJSON() ([]byte, error) {
	text := ""
	switch v := s.V.(type) {
	case bool:
		text = "b" + strconv.FormatBool(v)
	case int, Huge:
		text = "w" + fmt.Sprint(v)
	case float64:
		text = "f" + strconv.FormatFloat(v, 'g', -1, 64)
	case string:
		text = "s" + strconv.Quote(v) // it need not be UTF-8
	case time.Time:
		text = "t" + v.Format(time.RFC3339Nano)
	case time.Duration:
		text = "d" + v.String()
	}
	return json.Marshal(text)
}

// UnmarshalJSON reads what MarshalJSON writes.
func (s *Small) UnmarshalJSON(b []byte) (err error) {
	var text string
	if err := json.Unmarshal(b, &text); err != nil || text == "" {
		return err
	}
	switch rest := text[1:]; text[0] {
	case 'b':
		s.V, err = strconv.ParseBool(rest)
	case 'w':
		s.V, err = Truncate(rest)
	case 'f':
		s.V, err = strconv.ParseFloat(rest, 64)
	case 's':
		s.V, err = strconv.Unquote(rest)
	case 't':
		s.V, err = time.Parse(time.RFC3339Nano, rest)
	case 'd':
		s.V, err = time.ParseDuration(rest)
	default:
		err = fmt.Errorf("unknown value type %q", text[0])
	}
	return err
}
