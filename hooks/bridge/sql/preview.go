package sql

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/linnetmq/linnet/hooks/bridge"
)

var _ bridge.Previewer = (*Target)(nil)

// Preview implements bridge.Previewer.
func (t *Target) Preview(m *bridge.Message) ([]bridge.PreviewPart, error) {
	s := t.statement
	if err := bridge.CheckPayload(m, s.template); err != nil {
		return nil, err
	}
	var text strings.Builder
	for i := range s.values {
		text.WriteString(s.literals[i] + displayedParameter(s.values[i].Of(m)))
	}
	return []bridge.PreviewPart{{Name: "Statement", Value: text.String() + s.literals[len(s.values)]}}, nil
}

// displayedParameter formats a parameter like an SQL literal. The result is never sent to a database.
func displayedParameter(value any) string {
	switch v := value.(type) {
	case nil:
		return "NULL"
	case time.Time:
		return "'" + v.Format(bridge.TimeLayout) + "'"
	case []byte:
		if !utf8.Valid(v) {
			return fmt.Sprintf("X'%x'", v)
		}
		return "'" + strings.ReplaceAll(string(v), "'", "''") + "'"
	}
	return fmt.Sprint(value)
}
