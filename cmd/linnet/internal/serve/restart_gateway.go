package serve

import (
	"context"
	"errors"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/rest"
)

// gatewayRestart is a request of the management API to restart or upgrade a follower or an edge node.
type gatewayRestart struct {
	cause  cause
	result chan error
}

// acceptRestarts delivers those requests until stop is called. It checks a new binary in the request's goroutine, so
// that the node can become the leader meanwhile.
func (g *gatewayReloader) acceptRestarts(setControl func(*replica.Control)) (_ <-chan gatewayRestart, stop func()) {
	requests, stopped := make(chan gatewayRestart), make(chan struct{})
	node := rest.DescribeProcess(cli.Release(), time.Now())
	node.RestartFailed = g.cause == failedRestart
	setControl(&replica.Control{Node: node, Restart: func(ctx context.Context, isUpgrade bool) (version string, err error) {
		r := gatewayRestart{restart, make(chan error)}
		if version = node.Version; isUpgrade {
			r.cause = upgrade
			if version, err = g.checkSuccessor(ctx); err != nil {
				return "", err
			}
		}
		select {
		case requests <- r:
			return version, <-r.result
		case <-stopped:
			return "", replica.ErrChangingRole
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}})
	return requests, func() { setControl(nil); close(stopped) }
}

// relayedRestartDelay allows time for a response to travel to the leader and back.
const relayedRestartDelay = 250 * time.Millisecond

// answerRestart returns nil if the configuration is invalid.
func (g *gatewayReloader) answerRestart(ctx context.Context, r gatewayRestart) *restartRequest {
	next, _, err := g.loadAndPropose(ctx, false)
	if err != nil {
		r.result <- errors.Join(err, g.sockets.Trim())
		return nil
	}
	r.result <- nil
	g.log.Info("restarting, new connections will wait", "upgrade", r.cause == upgrade)
	<-time.After(relayedRestartDelay)
	return &restartRequest{config: next, cause: r.cause}
}
