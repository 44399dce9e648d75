package cluster

import (
	"context"
	"net"
)

// Network carries the connections between nodes, under TLS if they use it. Addresses have the form host:port.
type Network interface {
	// Listen accepts connections. ctx applies only to the call.
	Listen(ctx context.Context, address string) (net.Listener, error)
	// Dial connects to a listener. Its error must be a *net.OpError whose Op is "dial"; see retryStaleConns.
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// tcp is the default Network.
type tcp struct{}

func (tcp) Listen(ctx context.Context, address string) (net.Listener, error) {
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}

func (tcp) Dial(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Control: setUserTimeout}).DialContext(ctx, "tcp", address)
}
