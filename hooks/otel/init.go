package otel

import (
	"errors"

	"github.com/linnetmq/linnet/mqtt"
)

var _ mqtt.Initializer = (*Hook)(nil)

// Init makes AddHook refuse a Hook not created by New, and any configuration argument.
func (h *Hook) Init(config any) error {
	if h.tracer == nil || config != nil {
		return errors.New("create the hook with otel.New and pass the options there")
	}
	return nil
}
