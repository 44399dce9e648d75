package access

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/mqtt"
)

type deniesOneFilter struct{}

func (deniesOneFilter) OnACLCheck(_ *mqtt.Client, topic string, _ bool) bool {
	return topic != "secret"
}

// It is not parallel, because a custom build is a property of the process.
func TestCustomACLNeedsADeliveryCheck(t *testing.T) {
	cli.Custom.Hooks = func() []any { return []any{deniesOneFilter{}} }
	defer func() { cli.Custom.Hooks = nil }()
	a := &Access{server: mqtt.New(nil)}
	defer a.server.Close()
	if err := a.addCustomHooks(); err == nil || !strings.Contains(err.Error(), "add OnDeliveryCheck") {
		t.Errorf("got %v", err)
	}
}
