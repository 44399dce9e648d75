package pubsub

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"syscall"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/listeners/quic"
)

// dial connects, and on failure suggests flags that may help.
func dial(ctx context.Context, o client.Options) (*client.Client, error) {
	o.DialQUIC = quic.Dial
	c, err := client.Dial(ctx, o)
	if err == nil {
		return c, nil
	}
	if remedy := remedyFor(err); remedy != "" {
		err = fmt.Errorf("%w: %s", err, remedy)
	}
	return nil, err
}

func remedyFor(err error) string {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "no broker listens there; start one, or name its address with --host and --port"
	case unknown:
		return "name the file with the certificate of that authority: --cafile ca.pem"
	case errors.Is(err, client.ErrNoTLS):
		return "leave out the flags for TLS, or name the port for it, mostly --port 8883"
	case errors.Is(err, client.ErrTLS):
		return "add --tls, or --cafile ca.pem for an authority of your own"
	case errors.Is(err, client.ErrHTTP):
		return "name the port for MQTT, mostly --port 1883, or connect by WebSocket: --url ws://HOST:PORT/mqtt"
	}
	return ""
}
