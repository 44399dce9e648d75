package access

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
)

type misnamedHook struct{}

func (misnamedHook) OnPublishing() {}

type validHook struct{ initialized bool }

func (h *validHook) Init(any) error {
	h.initialized = true
	return nil
}

func (*validHook) OnDeliveryCheck(*mqtt.Client, string) func(string) bool { return nil }

// "config check" and the start both call Open. The test is not parallel, because a custom build is a property of the process.
func TestOpenChecksCustomHooks(t *testing.T) {
	defer func() { cli.Custom.Hooks = nil }()
	server, cfg := mqtt.New(nil), config.Default()
	defer server.Close()
	cfg.DataDir = t.TempDir()
	open := func(hook any) error {
		cli.Custom.Hooks = func() []any { return []any{hook} }
		a, err := Open(server, cfg, slog.New(slog.DiscardHandler))
		if err == nil {
			a.Discard()
		}
		return err
	}
	for want, hook := range map[string]any{
		"OnPublishing": misnamedHook{}, "pass a pointer": validHook{}, "is nil": nil,
	} {
		if err := open(hook); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%T: got %v, want %q", hook, err, want)
		}
	}
	valid := new(validHook)
	if err := open(valid); err != nil || valid.initialized {
		t.Errorf("a valid hook: error %v, initialized %t", err, valid.initialized)
	}
}
