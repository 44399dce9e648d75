package serve

import (
	"log/slog"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
)

// serving returns a broker of the configuration that serves until the test ends.
func serving(t *testing.T, cfg *config.Config, log *slog.Logger) *broker {
	t.Helper()
	b, err := newBroker(cfg, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
		b.access.Close()
	})
	if err := b.Serve(); err != nil {
		t.Fatal(err)
	}
	return b
}

// newBroker makes a broker that is alone in the world.
func newBroker(cfg *config.Config, log *slog.Logger, store mqtt.Store) (*broker, error) {
	return newBrokerIn(environment{}, cfg, log, store)
}
