package replica

import (
	"context"
	"errors"
	"net/http"

	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ErrChangingRole is returned for a request that arrives while a follower or an edge node cannot act on it.
var ErrChangingRole = errors.New("the node is starting, stopping or becoming the leader; try again")

// Control is how the management API restarts a follower or an edge node.
type Control struct {
	Node apitypes.Node
	// Restart requests a restart in place or an upgrade, and returns the version that will run.
	Restart func(ctx context.Context, upgrade bool) (version string, err error)
}

// SetControl sets the Control of the current instance, or nil when that has ended.
func (g *gateway) SetControl(c *Control) { g.control.Store(c) }

func (g *gateway) describeNode(context.Context) (*apitypes.Node, error) {
	if c := g.control.Load(); c != nil {
		return &c.Node, nil
	}
	return nil, ErrChangingRole
}

func (g *gateway) restart(ctx context.Context) (string, error) { return g.requestRestart(ctx, false) }

func (g *gateway) upgrade(ctx context.Context) (string, error) { return g.requestRestart(ctx, true) }

func (g *gateway) requestRestart(ctx context.Context, upgrade bool) (version string, err error) {
	if c := g.control.Load(); c != nil {
		return c.Restart(ctx, upgrade)
	}
	return "", ErrChangingRole
}

// manageNode adds the operations on this node to the API that it serves without a leader.
func (g *gateway) manageNode(o *rest.Options) {
	o.Reload, o.Upgrade, o.GatewayNode = g.reload, g.upgrade, g.describeNode
	o.Restart = func(ctx context.Context) error {
		_, err := g.restart(ctx)
		return err
	}
}

// PassBackRelayed makes the leader's API pass reloads, restarts and upgrades back to the node that has relayed them.
// Those three options must be set.
func PassBackRelayed(o *rest.Options) {
	restart := o.Restart
	restartNode := passBack(http.MethodPost, "/restart", func(ctx context.Context) (string, error) { return "", restart(ctx) })
	o.Restart = func(ctx context.Context) error {
		_, err := restartNode(ctx)
		return err
	}
	o.Reload, o.Upgrade = passBack(http.MethodPost, "/reload", o.Reload), passBack(http.MethodPost, "/upgrade", o.Upgrade)
	o.GatewayNode = passBack(http.MethodGet, "/node", func(context.Context) (*apitypes.Node, error) { return nil, nil })
}
