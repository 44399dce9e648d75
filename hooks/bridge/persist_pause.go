package bridge

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/linnetmq/linnet/mqtt"
)

// StorePause sets whether a bridge that is not running starts paused, and returns the previous setting.
func StorePause(ctx context.Context, s *mqtt.Server, name string, paused bool) (was bool, err error) {
	notebook := s.Notebook(stateNotebook)
	record, err := notebook.Get(name)
	var state storedState
	if err = cmp.Or(err, json.Unmarshal([]byte(cmp.Or(string(record), emptyState)), &state)); err != nil {
		return false, fmt.Errorf("read the state of bridge %s: %w", name, err)
	}
	was, state.Paused = state.Paused, paused
	record, _ = json.Marshal(state) // numbers always encode
	return was, notebook.Write(ctx, mqtt.Note{Key: name, Value: record})
}
