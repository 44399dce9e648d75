package bridges

import (
	"errors"
	"log/slog"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/bridge"
)

// targets maps each kind of bridge to its constructor. The constructors read secrets and certificates, so
// that "linnet config check" finds errors there too, but do not connect.
var targets = map[string]func(b *config.Bridge, log *slog.Logger) (bridge.Target, error){
	"mqtt":     newMQTT,
	"kafka":    newKafka,
	"rabbitmq": newRabbitMQ,
	"rocketmq": newRocketMQ,
	"http":     newHTTP,
	"sql":      newSQL,
	"file":     newFile,
}

func newTarget(b *config.Bridge, log *slog.Logger) (bridge.Target, error) {
	create := targets[b.Target()]
	if create == nil {
		return nil, errors.New("a target is required; see docs/guides/bridges.md for the supported targets")
	}
	return create(b, log.With("bridge", b.Name))
}
